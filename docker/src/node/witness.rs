//! Records which nodes are in the graph, as a ROS client sees it, and when the memory is free again.

use super::input::Input;
use crate::note::{Event, RecordWriter, now};
use crate::problem::{Result, at};
use nix::sys::statvfs::statvfs;
use shoal_bench::rmw_api::Session;
use std::time::Duration;

/// How often the witness checks the memory while that is short.
const TICK: Duration = Duration::from_millis(20);

/// Whether less than a quarter of `/dev/shm` is free.
pub fn is_memory_short() -> Result<bool> {
    let space = at("/dev/shm", statvfs("/dev/shm"))?;
    Ok(space.blocks_free() < space.blocks() / 4)
}

pub fn run(session: &Session, input: &Input, notes: &mut RecordWriter) -> Result<()> {
    let mut before = (Vec::new(), false);
    while !input.has_ended() {
        let mut nodes = session.node_names()?;
        nodes.sort_unstable();
        let is_memory_short = is_memory_short()?;
        if nodes != before.0 || is_memory_short != before.1 {
            notes.write(Event::Graph { at: now(), nodes: nodes.clone(), is_memory_short });
            notes.keep();
            before = (nodes, is_memory_short);
        }
        session.wait(&[], &[], &[], is_memory_short.then_some(TICK))?;
    }
    notes.write(Event::Leaving { at: now() });
    notes.write(Event::Left { at: now() });
    Ok(())
}
