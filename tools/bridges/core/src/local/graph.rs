//! What a bridge reads from the domain's graph before it creates proxies.

use crate::member::ZENOH_NODE;
use shoal_rmw::{Detail, Kind, TypeHash};
use std::collections::{HashMap, HashSet};

/// All bridges of a domain together may use this many of its 65,536 slots for nodes and endpoints.
pub const MAX_PROXIES: usize = 49_152;

/// Whether an entry is the node of a bridge itself. The names of all such nodes begin with that of the Zenoh bridge's.
pub fn is_bridge_node(entry: &Detail) -> bool {
    entry.kind == Kind::Node && entry.name.starts_with(ZENOH_NODE)
}

/// How many slots the bridge with the context `own_context` may use, given what the domain's other bridges use.
pub fn slots_for_proxies(entries: &[Detail], own_context: u64) -> usize {
    let others = entries.iter().filter(|entry| entry.ctx_id != own_context);
    let bridges: HashSet<_> = others.filter(|entry| is_bridge_node(entry)).map(|entry| entry.ctx_id).collect();
    MAX_PROXIES.saturating_sub(entries.iter().filter(|entry| bridges.contains(&entry.ctx_id)).count())
}

/// The type hashes of the local endpoints. The domain matches endpoints by the hash, so the proxy of an endpoint
/// without one, such as those of ROS 2 Humble, needs the hash that the local endpoints use.
#[derive(Default)]
pub struct TypeHashes(HashMap<(String, String), TypeHash>);

impl TypeHashes {
    /// Records a local endpoint. If the endpoints of a topic or service disagree, the first one counts.
    pub fn record(&mut self, local: &Detail) {
        if local.type_hash.is_known() {
            self.0.entry((local.name.clone(), local.type_name.clone())).or_insert(local.type_hash);
        }
    }

    /// The hash for this type on the topic or service that has this name in the domain.
    pub fn get(&self, name: &str, type_name: &str) -> Option<TypeHash> {
        self.0.get(&(name.to_owned(), type_name.to_owned())).copied()
    }
}
