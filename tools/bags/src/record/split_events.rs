//! rosbag2's topic `/events/write_split`, from which uploaders learn that a file is complete.

use crate::file::bag::BagWriter;
use crate::services::interfaces::{self, Fields, Layout, Value};
use crate::topic::Serialized;
use shoal_rmw::{Error, Node, Publisher, Qos, Result, TypeInfo};
use std::path::Path;
use std::sync::Arc;

pub(super) const TOPIC: &str = "/events/write_split";

/// rosbag2 uses a depth of 1. But a snapshot may close several files at once, and an uploader may be busy.
const DEPTH: u32 = 100;

/// Publishes an event for each closed file.
pub(super) struct SplitEvents {
    publisher: Arc<Publisher>,
    layout: Layout,
    node_name: String,
    /// How many files have had their events.
    announced: usize,
}

impl SplitEvents {
    pub(super) fn new(node: &Arc<Node>, node_name: &str) -> Result<SplitEvents> {
        let unknown = || Error::Other("the installed type of its messages is too new for shoal".into());
        let model = interfaces::write_split_event().ok_or_else(unknown)?;
        let layout = Layout::of(&model, model.name()).ok_or_else(unknown)?;
        let ty = TypeInfo { name: model.name().to_owned(), hash: model.hash(), fixed_size: None, loanable_size: None };
        let publisher = Publisher::new(node, TOPIC, ty, Qos { depth: DEPTH, ..Qos::default() })?;
        Ok(SplitEvents { publisher, layout, node_name: format!("/{node_name}"), announced: 0 })
    }

    /// Publishes the events of the files that were closed since the last call.
    pub(super) fn publish(&mut self, bag: &BagWriter) -> Result<()> {
        let (closed, count) = bag.closed.since(self.announced);
        self.announced = count;
        for (index, file) in closed.iter().enumerate() {
            let next = closed.get(index + 1).map(AsRef::as_ref).or(bag.open_file());
            let event = Fields::of("closed_file", full_path(file))
                .with("opened_file", next.map_or(Value::Text(String::new()), full_path))
                .with("node_name", Value::Text(self.node_name.clone()));
            self.publisher.publish(&Serialized(&self.layout.write(&event)))?;
        }
        Ok(())
    }
}

fn full_path(file: &Path) -> Value {
    Value::Text(std::path::absolute(file).as_deref().unwrap_or(file).display().to_string())
}
