//! Nodes: names in the graph, the graph's guard condition, and how a process that fails reports its nodes as dead.

use std::collections::BTreeSet;
use std::sync::Arc;

use shoal_registry::{FLAG_PASSIVE, FLAG_REMOTE, JoinOptions, Registration, Registry, SlotId};

use crate::domain::context::Context;
use crate::domain::matching::FLAG_FORWARDED;
use crate::entities::guard_condition::GuardCondition;
use crate::values::error::{Error, Result};

/// Longest node name, and longest namespace, in bytes (`RMW_NODE_NAME_MAX_NAME_LENGTH`).
const NODE_NAME_MAX: usize = 255;

/// A node in the graph.
pub struct Node {
    context: Arc<Context>,
    slot: SlotId,
    flags: u64,
    site: u64,
    /// Set only for a passive node: the topics on which its subscriptions are ordinary ones.
    active_topics: Option<BTreeSet<String>>,
    graph: Arc<GuardCondition>,
}

impl Node {
    /// Enters a node into the graph. Several nodes may have the same name.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn new(context: &Arc<Context>, name: &str, namespace: &str) -> Result<Arc<Self>> {
        let node = Self::register(context, name, namespace, 0, 0)?;
        context.on_node_created();
        Ok(Arc::new(node))
    }

    /// Works like [`new`](Self::new), for a node that only watches. Its subscriptions are best effort and
    /// [passive](shoal_registry::Detail::is_passive): no other node counts or matches them, and no bridge carries a
    /// topic for them. The `active_topics` are exempt. The node's context takes no part in lock-step runs.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn new_passive(
        context: &Arc<Context>,
        name: &str,
        namespace: &str,
        active_topics: BTreeSet<String>,
    ) -> Result<Arc<Self>> {
        let mut node = Self::register(context, name, namespace, FLAG_PASSIVE, 0)?;
        node.flags = 0;
        node.active_topics = Some(active_topics);
        Ok(Arc::new(node))
    }

    /// Works like [`new`](Self::new), for a node on another computer that this process represents. The node's endpoints
    /// match only endpoints of local nodes. Other processes can read `identity` with
    /// [`remote_identity`](crate::tools::remote_identity).
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn new_remote(context: &Arc<Context>, name: &str, namespace: &str, identity: u64) -> Result<Arc<Self>> {
        Self::register(context, name, namespace, FLAG_REMOTE, identity).map(Arc::new)
    }

    /// Works like [`new`](Self::new), for a node on another computer that other bridges pass on like a local one.
    /// Subscriptions treat the messages of its publishers as [relayed](crate::tools::Relayed).
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn new_forwarded(context: &Arc<Context>, name: &str, namespace: &str) -> Result<Arc<Self>> {
        Self::register(context, name, namespace, FLAG_FORWARDED, 0).map(Arc::new)
    }

    fn register(context: &Arc<Context>, name: &str, namespace: &str, flags: u64, site: u64) -> Result<Self> {
        context.check()?;
        for (what, text) in [("node name", name), ("namespace", namespace)] {
            if text.is_empty() || text.len() > NODE_NAME_MAX {
                return Err(Error::InvalidArgument(format!(
                    "{what} '{text}' has {} bytes; it must have 1 to {NODE_NAME_MAX}",
                    text.len()
                )));
            }
        }
        let registration =
            Registration { endpoint: context.next_endpoint(), flags, site, ..Registration::of_node(name, namespace) };
        let registry = context.registry();
        let slot = context.claim(&registration).map_err(|source| Error::claim(format!("node '{name}'"), source))?;
        registry.slots().publish(slot);
        Ok(Self {
            context: context.clone(),
            slot,
            flags,
            site,
            active_topics: None,
            graph: GuardCondition::graph(context),
        })
    }

    /// Takes the node out of the graph, together with its endpoints that still exist. The RMW API needs the node to
    /// destroy an endpoint, so the user can no longer destroy those endpoints. Samples that they have sent can still be
    /// read.
    pub fn leave(self: Arc<Self>) {
        if Arc::strong_count(&self) > 1 && self.context.is_intact() {
            let registry = self.context.registry();
            let left = registry.graph().snapshot().into_iter().filter(|entry| entry.node == Some(self.slot));
            // Closing takes the endpoints' registry slots out of the graph without freeing them. They must not be
            // freed, because the endpoints may still write into them.
            registry.slots().close_all(left.map(|entry| entry.slot));
            registry.slots().withdraw(self.slot);
        }
    }

    /// The guard condition that is triggered by every change of the graph.
    pub fn graph_guard(&self) -> &Arc<GuardCondition> {
        &self.graph
    }

    /// The context the node belongs to.
    pub fn context(&self) -> &Arc<Context> {
        &self.context
    }

    pub(crate) fn slot(&self) -> SlotId {
        self.slot
    }

    /// Whether the node represents a node on another computer.
    pub(crate) fn is_remote(&self) -> bool {
        self.flags & FLAG_REMOTE != 0
    }

    /// Whether the node's subscriptions of this topic are [passive](Self::new_passive).
    pub fn is_passive_for(&self, topic: &str) -> bool {
        self.active_topics.as_ref().is_some_and(|active| !active.contains(topic))
    }

    /// Whether a bridge has created the node for one on another computer, also if other bridges forward it.
    pub(crate) fn is_proxy(&self) -> bool {
        self.flags & (FLAG_REMOTE | FLAG_FORWARDED) != 0
    }

    /// The registration flags that all endpoints of the node inherit.
    pub(crate) fn flags(&self) -> u64 {
        self.flags
    }

    /// The site that all endpoints of the node inherit.
    pub(crate) fn site(&self) -> u64 {
        self.site
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if self.context.is_intact() {
            self.context.registry().slots().withdraw(self.slot);
            self.context.free_closed_writers();
        }
    }
}

/// A report lists at most this many nodes, because some processes keep creating nodes with new names.
const MAX_REPORTED_NODES: usize = 256;

/// What a process needs to report its failure to a domain, even after it has left that domain.
pub struct FailureReport {
    domain: JoinOptions,
    /// The name and the namespace of each node.
    nodes: BTreeSet<(String, String)>,
}

impl FailureReport {
    /// A report without nodes, for the domain of this context.
    pub fn new(context: &Context) -> FailureReport {
        FailureReport { domain: context.join_options().clone(), nodes: BTreeSet::new() }
    }

    /// Whether the report is for the domain of this context.
    pub fn is_for(&self, context: &Context) -> bool {
        let other = context.join_options();
        self.domain.root == other.root && self.domain.domain == other.domain
    }

    /// Records a node that the process has created.
    pub fn add_node(&mut self, name: &str, namespace: &str) {
        if self.nodes.len() < MAX_REPORTED_NODES {
            self.nodes.insert((name.to_owned(), namespace.to_owned()));
        }
    }

    /// Makes the nodes count as dead. Waits for no other process, and does nothing if the domain is empty.
    pub fn send(&self) {
        let Some(registry) = Registry::try_join(&self.domain) else { return };
        for (name, namespace) in &self.nodes {
            registry.report_failed_node(name, namespace);
        }
    }
}
