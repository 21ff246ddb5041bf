//! The proxies of the network's nodes.
//!
//! Two bridges of one domain discover the same remote nodes. Only one bridge creates the proxy of each node, and the
//! other takes over when the first has left. If both had a proxy, messages could overtake each other, and subscriptions
//! would discard the late messages as duplicates. So a bridge waits for a while before it creates the proxy of a new
//! node, if a bridge with a lower context ID could create it.

use crate::format::frame::Site;
use crate::format::token::NodeToken;
use shoal_bridge_core::member::ZENOH_NODE;
use shoal_bridge_core::time::least;
use shoal_rmw::tools::remote_identity;
use shoal_rmw::{Context, Detail, Kind, Node, Result};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};
use xxhash_rust::xxh3::xxh3_64;

/// The number by which two bridges recognize the same remote node. All nodes of a site get the same number, so that one
/// bridge represents them all: each message crosses to a site only once.
fn identity(node: &NodeToken) -> u64 {
    let NodeToken { domain, session, id, enclave, namespace, name, site } = node;
    site.unwrap_or_else(|| xxh3_64(format!("{domain}/{session}/{id}/{enclave}/{namespace}/{name}").as_bytes()))
}

/// The remote nodes that this bridge represents, and the remote nodes that other bridges represent.
#[derive(Default)]
pub(crate) struct Nodes {
    /// The proxy nodes of this bridge. A node exists as long as one of its entities refers to it.
    proxies: HashMap<NodeToken, Weak<Node>>,
    /// The identities of the nodes in `proxies`.
    own: HashSet<u64>,
    /// For each identity: the lowest context ID of the other bridges that represent a node with this identity.
    others: HashMap<u64, u64>,
    /// The lowest context ID of the other Zenoh bridges in the domain.
    first: Option<u64>,
}

impl Nodes {
    /// Finds out from the graph which nodes other bridges represent.
    pub(crate) fn refresh(&mut self, own_context: u64, entries: &[Detail]) {
        self.proxies.retain(|_, node| node.strong_count() > 0);
        self.own = self.proxies.keys().map(identity).collect();
        self.others.clear();
        self.first = None;
        for entry in entries.iter().filter(|entry| entry.kind == Kind::Node && entry.ctx_id != own_context) {
            if let Some(identity) = remote_identity(entry) {
                let lowest = self.others.entry(identity).or_insert(entry.ctx_id);
                *lowest = entry.ctx_id.min(*lowest);
                self.first = least([self.first, (entry.name == ZENOH_NODE).then_some(entry.ctx_id)]);
            }
        }
    }

    /// Whether another bridge represents this node, so that this one must not.
    pub(crate) fn is_elsewhere(&self, own_context: u64, node: &NodeToken) -> bool {
        !self.others.is_empty() && self.is_site_elsewhere(own_context, identity(node))
    }

    /// Whether another bridge represents the nodes of this site.
    pub(crate) fn is_site_elsewhere(&self, own_context: u64, site: Site) -> bool {
        self.others.get(&site).is_some_and(|other| !self.own.contains(&site) || *other < own_context)
    }

    /// Whether this bridge should leave a new node to another bridge for now.
    pub(crate) fn defers(&self, own_context: u64, node: &NodeToken) -> bool {
        self.first.is_some_and(|first| first < own_context) && !self.own.contains(&identity(node))
    }

    pub(crate) fn count(&self) -> usize {
        self.proxies.values().filter(|node| node.strong_count() > 0).count()
    }

    /// Returns the proxy for a remote node, and creates it if necessary.
    pub(crate) fn get(&mut self, context: &Arc<Context>, node: &NodeToken) -> Result<Arc<Node>> {
        if let Some(proxy) = self.proxies.get(node).and_then(Weak::upgrade) {
            return Ok(proxy);
        }
        let proxy = Node::new_remote(context, &node.name, &node.namespace, identity(node))?;
        self.proxies.insert(node.clone(), Arc::downgrade(&proxy));
        self.own.insert(identity(node));
        Ok(proxy)
    }
}
