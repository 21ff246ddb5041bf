//! Applies the rules and the namespace: which nodes and endpoints cross, and under which names.

use crate::names::Namespace;
use crate::rule::{Class, Direction, Rule};
use crate::rules::{Crossing, Peer, Refusal, Rules};
use shoal_rmw::{Detail, Kind};
use std::collections::{HashMap, HashSet};

/// How the domain and the network see each other.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// `ROS_DOMAIN_ID` on the network.
    pub domain_id: usize,
    /// The prefix that the names of the domain have on the network.
    pub namespace: Namespace,
    /// The topics, services and actions that do not get this prefix.
    pub exempt: Vec<Rule>,
    /// The rules. They refer to the names in the domain, without the prefix.
    pub rules: Rules,
}

/// The fully qualified name of a node.
pub fn full_name(namespace: &str, name: &str) -> String {
    format!("{}/{name}", namespace.trim_end_matches('/'))
}

impl View {
    /// Selects the entries that the network may see, nodes first, and returns each one with its node. Adds the entries
    /// that a rule keeps from crossing to `refused`.
    pub fn outwards<'a>(
        &self,
        entries: impl Iterator<Item = &'a Detail>,
        refused: &mut Vec<Refusal>,
    ) -> Vec<(&'a Detail, &'a Detail)> {
        let mut passes = |verdict: Result<(), Refusal>| verdict.map_err(|refusal| refused.push(refusal)).is_ok();
        let (mut nodes, endpoints): (Vec<_>, Vec<_>) = entries.partition(|entry| entry.kind == Kind::Node);
        nodes.retain(|node| passes(self.rules.permit_node(&node.full_name(), Direction::Out)));
        let named: HashMap<_, _> = nodes.iter().map(|node| (node.slot, (*node, node.full_name()))).collect();
        let endpoints = endpoints.into_iter().filter_map(|endpoint| {
            let (node, node_name) = named.get(&endpoint.node?)?;
            let crossing = Crossing::of(endpoint.kind, &endpoint.name, Direction::Out, Some(node_name));
            passes(self.rules.permit(crossing, Peer::Any)).then_some((endpoint, *node))
        });
        let endpoints: Vec<_> = endpoints.collect();
        let used: HashSet<_> = endpoints.iter().map(|(_, node)| node.slot).collect();
        nodes.retain(|node| used.contains(&node.slot) || self.rules.show_bare_nodes());
        nodes.into_iter().map(|node| (node, node)).chain(endpoints).collect()
    }

    /// Returns the namespace that a remote node gets in the domain, unless a rule keeps the node out.
    pub fn admit_node(&self, namespace: &str, name: &str) -> Result<String, Refusal> {
        // A node outside the bridge's namespace may have endpoints inside it, so the node is admitted, too.
        let namespace = self.namespace.to_domain(namespace).unwrap_or_else(|| namespace.to_owned());
        self.rules.permit_node(&full_name(&namespace, name), Direction::In).map(|()| namespace)
    }

    /// Whether a remote node with this namespace on the network is shown also if none of its endpoints crosses.
    pub fn shows_bare_node(&self, namespace: &str) -> bool {
        self.rules.show_bare_nodes() && self.namespace.to_domain(namespace).is_some()
    }

    /// Returns the name that a remote endpoint gets in the domain, unless a rule keeps the endpoint out. `node` is the
    /// full name of its node in the domain. `Ok(None)`: the endpoint is outside the bridge's namespace.
    pub fn admit_endpoint(&self, kind: Kind, name: &str, node: &str) -> Result<Option<String>, Refusal> {
        let Some(name) = self.to_domain(kind, name) else { return Ok(None) };
        self.rules.permit(Crossing::of(kind, &name, Direction::In, Some(node)), Peer::Any).map(|()| Some(name))
    }

    fn is_exempt(&self, kind: Kind, name: &str) -> bool {
        let class = if matches!(kind, Kind::Service | Kind::Client) { Class::Service } else { Class::Topic };
        self.exempt.iter().any(|rule| rule.covers(class, name))
    }

    /// The name that a local topic or service has on the network.
    pub fn to_network(&self, kind: Kind, name: &str) -> String {
        if self.is_exempt(kind, name) { name.to_owned() } else { self.namespace.to_network(name) }
    }

    /// The name that a topic or service of the network has in the domain. `None`: it is outside the bridge's namespace.
    pub fn to_domain(&self, kind: Kind, name: &str) -> Option<String> {
        let candidates = self.namespace.to_domain(name).into_iter().chain([name.to_owned()]);
        candidates.into_iter().find(|inside| self.to_network(kind, inside) == name)
    }
}
