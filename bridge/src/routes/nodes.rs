//! The network's nodes, as the domain sees them.
//!
//! Two bridges of one domain find the same nodes. Each node is shown by one of them, and the other waits until that one
//! has left. If both did, messages could pass each other, and readers would take the late ones for old ones. So a bridge
//! leaves new nodes for a while to one with a lower context id.

use crate::format::frame::Site;
use crate::format::token::NodeToken;
use shoal_rmw::{remote_identity, Context, Detail, Kind, Node, Result};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};
use xxhash_rust::xxh3::xxh3_64;

/// How many bits of an identity others see.
const IDENTITY: u64 = u64::MAX >> 2;

/// By this, bridges know that they mean the same node. The nodes of a site share their feeds, so they count as one.
fn identity(node: &NodeToken) -> u64 {
    let NodeToken { domain, session, id, enclave, namespace, name, site } = node;
    site.unwrap_or_else(|| xxh3_64(format!("{domain}/{session}/{id}/{enclave}/{namespace}/{name}").as_bytes()))
        & IDENTITY
}

/// The nodes that this bridge shows, and those that others show.
#[derive(Default)]
pub(crate) struct Nodes {
    /// They stay as long as one of their tokens.
    shown: HashMap<NodeToken, Weak<Node>>,
    /// Their identities.
    own: HashSet<u64>,
    /// The lowest context id of those that show a node, by its identity.
    others: HashMap<u64, u64>,
    /// The lowest context id of another bridge.
    first: Option<u64>,
}

impl Nodes {
    /// Looks which nodes other bridges show.
    pub(crate) fn refresh(&mut self, own_context: u64, entries: &[Detail]) {
        self.shown.retain(|_, node| node.strong_count() > 0);
        self.own = self.shown.keys().map(identity).collect();
        self.others.clear();
        self.first = None;
        for entry in entries.iter().filter(|entry| entry.kind == Kind::Node && entry.ctx_id != own_context) {
            if let Some(identity) = remote_identity(entry) {
                let lowest = self.others.entry(identity).or_insert(entry.ctx_id);
                *lowest = entry.ctx_id.min(*lowest);
                self.first = self.first.into_iter().chain([entry.ctx_id]).min();
            }
        }
    }

    /// Whether another bridge shows this node, so that this one must not.
    pub(crate) fn is_elsewhere(&self, own_context: u64, node: &NodeToken) -> bool {
        !self.others.is_empty() && self.is_site_elsewhere(own_context, identity(node))
    }

    /// The same for the nodes of a site.
    pub(crate) fn is_site_elsewhere(&self, own_context: u64, site: Site) -> bool {
        let identity = site & IDENTITY;
        self.others.get(&identity).is_some_and(|other| !self.own.contains(&identity) || *other < own_context)
    }

    /// Whether another bridge comes first with a node that is new.
    pub(crate) fn defers(&self, own_context: u64, node: &NodeToken) -> bool {
        self.first.is_some_and(|first| first < own_context) && !self.own.contains(&identity(node))
    }

    /// How many nodes this bridge shows.
    pub(crate) fn count(&self) -> usize {
        self.shown.values().filter(|node| node.strong_count() > 0).count()
    }

    /// The node in the domain that stands for this one.
    pub(crate) fn get(&mut self, context: &Arc<Context>, node: &NodeToken) -> Result<Arc<Node>> {
        if let Some(shown) = self.shown.get(node).and_then(Weak::upgrade) {
            return Ok(shown);
        }
        let shown = Node::new_remote(context, &node.name, &node.namespace, identity(node))?;
        self.shown.insert(node.clone(), Arc::downgrade(&shown));
        self.own.insert(identity(node));
        Ok(shown)
    }
}
