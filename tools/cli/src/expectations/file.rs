//! The content of the file of `doctor --expect`: the robot's nodes, and its *interfaces*, which are its topics, services
//! and actions. An interface has *senders* (publishers or clients) and *readers* (subscribers or servers).
//!
//! ```toml
//! nodes = ["/lidar", "/mapper", { name = "/worker_*", count = 2 }]
//!
//! [topics."/scan"]
//! publishers = ["/lidar"]
//! subscribers = [{ name = "/mapper", min-rate = 2 }]
//! min-rate = 8
//!
//! [services]
//! "/save_map" = { servers = ["/mapper"] }
//! ```

use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Part {
    Node,
    Topic,
    Service,
    Action,
}

impl Part {
    pub fn word(self) -> &'static str {
        match self {
            Part::Node => "node",
            Part::Topic => "topic",
            Part::Service => "service",
            Part::Action => "action",
        }
    }

    pub fn sender(self) -> &'static str {
        if self == Part::Topic { "publisher" } else { "client" }
    }

    pub fn reader(self) -> &'static str {
        if self == Part::Topic { "subscriber" } else { "server" }
    }
}

/// The kind and the full name of an interface or a node.
pub type Id = (Part, String);

#[derive(Debug, Default, PartialEq)]
pub struct Expectations {
    pub nodes: Entries,
    pub interfaces: BTreeMap<Id, Interface>,
}

#[derive(Debug, Default, PartialEq)]
pub struct Interface {
    /// `None`: the file does not name them, and a topic then needs any publisher.
    pub senders: Option<Entries>,
    pub readers: Entries,
    /// For all senders together.
    pub limits: Limits,
    /// The longest gap of each transform, by its [name](transform_name). A static transform has none.
    pub transforms: BTreeMap<String, Option<u64>>,
}

/// Times are in ns.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Limits {
    pub min_rate: Option<f64>,
    pub max_rate: Option<f64>,
    pub max_gap: Option<u64>,
    pub max_age: Option<u64>,
    pub max_stamp_offset: Option<u64>,
    pub frame: Option<String>,
    pub is_latched: bool,
}

impl Limits {
    /// Whether they cannot hold without a message.
    pub fn needs_messages(&self) -> bool {
        self.min_rate.is_some() || self.max_gap.is_some() || self.is_latched
    }
}

/// A node in a list.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    /// How often the node runs, or how many such endpoints it has.
    pub count: usize,
    pub must_be_active: bool,
    pub limits: Limits,
}

/// By the full names of the nodes. A name that ends in `*` stands for all other names with that beginning.
#[derive(Debug, Default, PartialEq)]
pub struct Entries(pub BTreeMap<String, Entry>);

impl Entries {
    /// The entry for a node, and its name in the list.
    pub fn find(&self, node: &str) -> Option<(&String, &Entry)> {
        let is_like = |name: &str| name.strip_suffix('*').is_some_and(|start| node.starts_with(start));
        let longest_pattern = || self.0.iter().filter(|(name, _)| is_like(name)).max_by_key(|(name, _)| name.len());
        self.0.get_key_value(node).or_else(longest_pattern)
    }

    pub fn has(&self, node: &str) -> bool {
        self.find(node).is_some()
    }

    /// Whether `name` is the entry for this node.
    pub fn is_entry_of(&self, name: &str, node: &str) -> bool {
        self.find(node).is_some_and(|(found, _)| found == name)
    }
}

impl Expectations {
    /// The nodes and the interfaces.
    pub fn ids(&self) -> impl Iterator<Item = Id> {
        self.nodes.0.keys().map(|name| (Part::Node, name.clone())).chain(self.interfaces.keys().cloned())
    }
}

pub fn transform_name(parent: &str, child: &str) -> String {
    format!("{parent} -> {child}")
}
