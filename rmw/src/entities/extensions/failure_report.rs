//! How a process that exits with a failure tells its domain.

use std::collections::BTreeSet;

use shoal_registry::{JoinOptions, Registry};

use crate::domain::context::Context;

/// A report names the first nodes of its process. Some processes keep creating nodes with new names.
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

    /// Notes a node that the process has created.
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
