//! Graph queries: what the registry holds, in the form in which ROS asks for it.

use std::collections::{BTreeMap, BTreeSet};

use shoal_registry::{Detail, Gid, Kind, Qos, SlotId, SlotState, TypeHash};

use crate::domain::context::Context;
use crate::values::error::{Error, Result};

/// A node in the graph.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeName {
    /// Name without namespace.
    pub name: String,
    /// The node's namespace, for example `/`.
    pub namespace: String,
    context: (u16, u64),
}

impl NodeName {
    /// Enclave of the node's context; empty if the context has left since.
    pub fn enclave(&self, context: &Context) -> String {
        let (index, id) = self.context;
        context.registry().graph().enclave_of(index, id).unwrap_or_default()
    }
}

/// A publisher, subscription, service or client in the graph.
#[derive(Clone, Debug)]
pub struct EndpointInfo {
    /// The name of the endpoint's node.
    pub node_name: String,
    /// The namespace of the endpoint's node.
    pub node_namespace: String,
    /// The type name, for example `std_msgs/msg/String`.
    pub type_name: String,
    /// REP-2011 type hash.
    pub type_hash: TypeHash,
    /// Identity, unique in the domain.
    pub gid: Gid,
    /// The QoS profile in use.
    pub qos: Qos,
    /// Publisher, subscription, service or client.
    pub kind: Kind,
}

/// Topic or service names, each with the sorted list of types that are used with that name.
pub type NamesAndTypes = Vec<(String, Vec<String>)>;

/// The live entities of these kinds that the context sees. First removes the entities of killed processes.
fn live<'a>(context: &'a Context, kinds: &'a [Kind]) -> Result<impl Iterator<Item = Detail> + 'a> {
    context.check()?;
    context.registry().sweep();
    context.free_closed_writers();
    let registry = context.registry();
    let is_seen = |entry: &Detail| entry.state == SlotState::Live && registry.scope().sees(entry.scope);
    Ok(registry.graph().entries_of(kinds).filter(is_seen))
}

/// All nodes and endpoints, with all the data that they have registered.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn entries(context: &Context) -> Result<Vec<Detail>> {
    Ok(live(context, &Kind::ALL)?.collect())
}

/// Every node. A name that several nodes share is listed once for each of them.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn node_names(context: &Context) -> Result<Vec<NodeName>> {
    let nodes = live(context, &[Kind::Node])?;
    Ok(nodes
        .map(|node| NodeName {
            namespace: node.namespace().to_owned(),
            name: node.name,
            context: (node.ctx, node.ctx_id),
        })
        .collect())
}

/// Topics that have a publisher or a subscription.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn topic_names_and_types(context: &Context) -> Result<NamesAndTypes> {
    Ok(collect(live(context, &[Kind::Publisher, Kind::Subscription])?))
}

/// Services that have a server or a client.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn service_names_and_types(context: &Context) -> Result<NamesAndTypes> {
    Ok(collect(live(context, &[Kind::Service, Kind::Client])?))
}

/// The names and types of the endpoints of one `kind` that belong to the nodes with this name and namespace.
///
/// # Errors
/// [`Error::NodeNameNonExistent`] when there is no such node.
pub fn by_node(context: &Context, name: &str, namespace: &str, kind: Kind) -> Result<NamesAndTypes> {
    let (nodes, entries): (Vec<_>, Vec<_>) =
        live(context, &[Kind::Node, kind])?.partition(|entry| entry.kind == Kind::Node);
    let is_named = |node: &&Detail| node.name == name && node.namespace() == namespace;
    let slots: Vec<SlotId> = nodes.iter().filter(is_named).map(|node| node.slot).collect();
    if slots.is_empty() {
        return Err(Error::NodeNameNonExistent(format!("no node '{name}' in namespace '{namespace}'")));
    }
    Ok(collect(entries.into_iter().filter(|entry| entry.node.is_some_and(|node| slots.contains(&node)))))
}

/// Number of endpoints of one kind under one name, of whatever type.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn count(context: &Context, kind: Kind, name: &str) -> Result<usize> {
    Ok(named(context, kind, name)?.len())
}

/// The endpoints of one kind under one name.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn endpoints(context: &Context, kind: Kind, topic: &str) -> Result<Vec<EndpointInfo>> {
    let registry = context.registry();
    // Callers derive their own QoS from these endpoints and never revise it, so skip the endpoints of a killed process
    // that has not been reaped yet.
    let living =
        named(context, kind, topic)?.into_iter().filter(|entry| registry.context_alive(entry.ctx, entry.ctx_id));
    let described = living.filter_map(|entry| {
        // An endpoint is destroyed before its node. If the node is gone, the endpoint is gone, too.
        let node = registry.graph().detail(entry.node?)?;
        Some(EndpointInfo {
            node_namespace: node.namespace().to_owned(),
            node_name: node.name,
            type_name: entry.type_name,
            type_hash: entry.type_hash,
            gid: entry.gid,
            qos: entry.qos,
            kind,
        })
    });
    Ok(described.collect())
}

/// The live entities of one kind and name.
fn named(context: &Context, kind: Kind, name: &str) -> Result<Vec<Detail>> {
    context.check()?;
    let registry = context.registry();
    registry.sweep();
    context.free_closed_writers();
    let mut slots = Vec::new();
    registry.for_each_peer(kind, shoal_registry::TopicHash::of(name), 0, |found| {
        if found.state == SlotState::Live && registry.graph().has_owner(&found) {
            slots.push(found.slot);
        }
    });
    let entries = slots.into_iter().filter_map(|slot| registry.graph().detail(slot));
    Ok(entries.filter(|entry| entry.name == name).collect())
}

fn collect(entries: impl Iterator<Item = Detail>) -> NamesAndTypes {
    let mut names: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for entry in entries {
        names.entry(entry.name).or_default().insert(entry.type_name);
    }
    names.into_iter().map(|(name, types)| (name, types.into_iter().collect())).collect()
}
