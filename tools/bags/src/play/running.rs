//! Finds the topics that running nodes publish. Their subscribers cannot tell played messages from live ones, so a
//! played command may move a robot.

use shoal_rmw::{Context, Kind, Result, graph};
use std::collections::{BTreeSet, HashMap};

/// Every node, or every recorder, publishes these.
const SHARED_TOPICS: [&str; 3] = ["/rosout", "/parameter_events", "/events/write_split"];

/// The nodes that publish each topic, at the start of the playback.
pub(super) struct RunningPublishers(HashMap<String, BTreeSet<String>>);

impl RunningPublishers {
    pub(super) fn find(context: &Context) -> Result<RunningPublishers> {
        let mut entries = graph::entries(context)?;
        entries.retain(|entry| entry.ctx_id != context.id());
        let of_kind = |kind| entries.iter().filter(move |entry| entry.kind == kind);
        let nodes: HashMap<_, _> = of_kind(Kind::Node).map(|node| (Some(node.slot), node.full_name())).collect();
        let mut topics = HashMap::<_, BTreeSet<_>>::new();
        for publisher in of_kind(Kind::Publisher).filter(|entry| !SHARED_TOPICS.contains(&entry.name.as_str())) {
            topics.entry(publisher.name.clone()).or_default().extend(nodes.get(&publisher.node).cloned());
        }
        Ok(RunningPublishers(topics))
    }

    /// A warning if nodes publish the topic. Each topic gets only one.
    pub(super) fn take_warning(&mut self, topic: &str) -> Option<String> {
        let nodes = Vec::from_iter(self.0.remove(topic)?).join(", ");
        Some(format!(
            "{topic} is also published by {nodes}, so its subscribers get both live and played messages; to keep them \
             apart, play in another domain, or use --remap or --exclude-topics"
        ))
    }
}
