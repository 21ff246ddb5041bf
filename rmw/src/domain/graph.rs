//! Graph queries: what the registry holds, in the form in which ROS asks for it.

use std::sync::Arc;

use shoal_registry::{Detail, Gid, Kind, Qos, Registry, SlotId, SlotState, TypeHash};

use crate::domain::context::Context;
pub use crate::domain::graph_cache::{NamesAndTypes, NodeName};
use crate::values::error::{Error, Result};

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

/// Begins a query: removes the entities of killed processes, and returns the registry.
fn swept(context: &Context) -> Result<&Registry> {
    context.check()?;
    context.registry().sweep();
    context.free_closed_writers();
    Ok(context.registry())
}

/// All nodes and endpoints, with all the data that they have registered.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn entries(context: &Context) -> Result<Vec<Detail>> {
    let registry = swept(context)?;
    let is_seen = |entry: &Detail| entry.state == SlotState::Live && registry.scope().sees(entry.scope);
    Ok(registry.graph().entries_of(&Kind::ALL).filter(is_seen).collect())
}

/// Every node. A name that several nodes share is listed once for each of them.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn node_names(context: &Context) -> Result<Vec<Arc<NodeName>>> {
    Ok(context.graph_cache().nodes(swept(context)?))
}

/// Topics that have a publisher or a subscription.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn topic_names_and_types(context: &Context) -> Result<Arc<NamesAndTypes>> {
    Ok(context.graph_cache().topics.get(swept(context)?, &[Kind::Publisher, Kind::Subscription]))
}

/// Services that have a server or a client.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn service_names_and_types(context: &Context) -> Result<Arc<NamesAndTypes>> {
    Ok(context.graph_cache().services.get(swept(context)?, &[Kind::Service, Kind::Client]))
}

/// The names and types of the endpoints of one `kind` that belong to the nodes with this name and namespace.
///
/// # Errors
/// [`Error::NodeNameNonExistent`] when there is no such node.
pub fn by_node(context: &Context, name: &str, namespace: &str, kind: Kind) -> Result<NamesAndTypes> {
    let found = context.graph_cache().of_node(swept(context)?, (name, namespace), kind);
    found.ok_or_else(|| Error::NodeNameNonExistent(format!("no node '{name}' in namespace '{namespace}'")))
}

/// Number of endpoints of one kind under one name, of whatever type.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn count(context: &Context, kind: Kind, name: &str) -> Result<usize> {
    let registry = swept(context)?;
    let mut count = 0;
    for_each_candidate(registry, kind, name, |slot| {
        count += usize::from(registry.graph().has_name(slot, name) == Some(true));
    });
    Ok(count)
}

/// The endpoints of one kind under one name.
///
/// # Errors
/// The context was shut down or belongs to a parent process.
pub fn endpoints(context: &Context, kind: Kind, topic: &str) -> Result<Vec<EndpointInfo>> {
    let registry = swept(context)?;
    let describe = |slot| {
        // Callers derive their own QoS from these endpoints and never revise it, so skip the endpoints of a killed
        // process that has not been reaped yet.
        let is_wanted = |entry: &Detail| entry.name == topic && registry.context_alive(entry.ctx, entry.ctx_id);
        let entry = registry.graph().detail(slot).filter(is_wanted)?;
        // An endpoint is destroyed before its node. If the node is gone, the endpoint is gone, too.
        let (node_name, node_namespace) = registry.graph().names_of(entry.node?)?;
        let Detail { type_name, type_hash, gid, qos, .. } = entry;
        Some(EndpointInfo { node_name, node_namespace, type_name, type_hash, gid, qos, kind })
    };
    let mut endpoints = Vec::new();
    for_each_candidate(registry, kind, topic, |slot| endpoints.extend(describe(slot)));
    Ok(endpoints)
}

/// Calls `f` for the live endpoints of one kind whose name has the same hash as `name`.
fn for_each_candidate(registry: &Registry, kind: Kind, name: &str, mut f: impl FnMut(SlotId)) {
    registry.for_each_peer(kind, shoal_registry::TopicHash::of(name), 0, |found| {
        if found.state == SlotState::Live && registry.graph().has_owner(&found) {
            f(found.slot);
        }
    });
}
