//! Registering a publisher, subscription, service or client in the ROS graph. Each claims a slot in the registry.

use std::sync::Arc;

use shoal_registry::{KEEP_ALL_DEPTH, Kind, Qos, Registration, SERVICE_DEPTH, SlotId, TopicHash, match_key};

use crate::domain::matching::{Channel, kept};
use crate::entities::node::Node;
use crate::values::error::{Error, Result};
use crate::values::messages::TypeInfo;

/// Longest topic or service name in bytes (`RMW_TOPIC_MAX_NAME_LENGTH`).
pub const TOPIC_NAME_MAX: usize = 247;

/// `rmw_qos_profile_services_default`'s depth.
const SERVICES_DEFAULT_DEPTH: u32 = 10;

/// How many unread requests a service keeps of each client, and how many unread responses a client keeps of each
/// service. A KEEP_LAST depth below that of the default QoS profile is used as it is. Any other profile gets at least
/// [`SERVICE_DEPTH`], because a user who sends eleven requests with the default profile wants eleven responses.
pub(crate) fn unread_per_peer(qos: &Qos) -> u32 {
    match kept(qos.history, qos.depth) {
        depth @ ..SERVICES_DEFAULT_DEPTH => depth.max(1),
        depth => depth.clamp(SERVICE_DEPTH, KEEP_ALL_DEPTH),
    }
}

/// The description of an endpoint that is about to enter the graph.
pub(crate) struct EndpointSpec<'a> {
    pub(crate) kind: Kind,
    pub(crate) name: &'a str,
    pub(crate) ty: &'a TypeInfo,
    pub(crate) qos: &'a Qos,
    pub(crate) flags: u64,
}

/// An endpoint that is in the registry, but not yet in the graph.
pub(crate) struct Registered {
    pub(crate) slot: SlotId,
    pub(crate) channel: Channel,
    pub(crate) endpoint: u32,
}

/// Claims a registry slot. The caller makes the slot visible in the graph when the endpoint is ready.
pub(crate) fn register(node: &Arc<Node>, entry: EndpointSpec<'_>) -> Result<Registered> {
    register_as(node, node.context().next_endpoint(), entry)
}

/// Works like [`register`], for an endpoint that has its number already.
pub(crate) fn register_as(node: &Arc<Node>, endpoint: u32, entry: EndpointSpec<'_>) -> Result<Registered> {
    let context = node.context();
    context.check()?;
    context.free_closed_writers();
    let EndpointSpec { kind, name, ty, qos, flags } = entry;
    if name.is_empty() || name.len() > TOPIC_NAME_MAX {
        return Err(Error::InvalidArgument(format!(
            "the name '{name}' has {} bytes; topic and service names must have 1 to {TOPIC_NAME_MAX}",
            name.len()
        )));
    }
    let registration = Registration {
        kind,
        name,
        type_name: &ty.name,
        node: Some(node.slot()),
        type_hash: ty.hash,
        qos: *qos,
        endpoint,
        flags: flags | node.flags(),
        site: node.site(),
    };
    let slot = context
        .claim(&registration)
        .map_err(|source| Error::claim(format!("{kind:?} '{name}'").to_lowercase(), source))?;
    let channel = Channel { topic: TopicHash::of(name), match_key: match_key(name, &ty.name, &ty.hash) };
    Ok(Registered { slot, channel, endpoint })
}
