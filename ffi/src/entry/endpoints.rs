//! Helpers that the entry points of publishers, subscriptions, services and clients share: checks of options,
//! conversions of types and GIDs, and `rmw_compare_gids_equal`.

use std::sync::Arc;

use shoal_rmw::{Error, Gid, KeyFields, Kind, Node, Qos, TypeInfo};

use super::unsupported::refuse;
use crate::boundary::{Failure, In, InOut, exports};
use crate::distribution::stored_gid;
use crate::handle::{IDENTIFIER, NodeData, check_ours};
use crate::typesupport::{MessageType, ServiceType};
use crate::{log, sys};

exports! {
    /// Whether two GIDs are equal.
    fn rmw_compare_gids_equal(
        gid1: *const sys::rmw_gid_t,
        gid2: *const sys::rmw_gid_t,
        result: *mut bool,
    ) -> sys::rmw_ret_t = compare_gids;
}

/// Checks the options that were passed to the C function `name`. Shared memory has no network flows, so a required
/// unique flow is an error, and an optional one a warning. An RMW-specific `payload` is ignored with a warning.
pub(super) fn check_options(
    name: &str,
    topic: &str,
    flow: sys::rmw_unique_network_flow_endpoints_requirement_t,
    payload: *const std::ffi::c_void,
) -> Result<(), Failure> {
    if flow == sys::RMW_UNIQUE_NETWORK_FLOW_ENDPOINTS_STRICTLY_REQUIRED {
        return Err(refuse(name));
    }
    if flow == sys::RMW_UNIQUE_NETWORK_FLOW_ENDPOINTS_OPTIONALLY_REQUIRED {
        log::warn(&format!("{topic} gets no unique network flow: its messages go through shared memory"));
    }
    if !payload.is_null() {
        log::warn(&format!("{topic}: the RMW-specific payload of the options is ignored, as rmw_shoal defines none"));
    }
    Ok(())
}

/// The message type that a type support argument describes, with the plan that serializes its messages.
pub(super) fn message_type(handle: In<'_, sys::rosidl_message_type_support_t>) -> Result<Arc<MessageType>, Failure> {
    let pointer = handle.pointer()?;
    // SAFETY: a message type support, whose libraries rcl keeps loaded as long as any endpoint or message of the type
    // is in use.
    unsafe { MessageType::of(pointer) }.map_err(|e| Failure::error(format!("{}: {e}", handle.name())))
}

/// The service type that a type support argument describes, with the plans that serialize its requests and responses.
pub(super) fn service_type(handle: In<'_, sys::rosidl_service_type_support_t>) -> Result<Arc<ServiceType>, Failure> {
    let pointer = handle.pointer()?;
    // SAFETY: a service type support, whose libraries rcl keeps loaded as long as anything of the type is in use.
    unsafe { ServiceType::of(pointer) }.map_err(|e| Failure::error(format!("{}: {e}", handle.name())))
}

/// The QoS profiles of all endpoints of one kind on a topic. The list is empty after a shutdown.
pub(super) fn profiles_of(node: &NodeData, kind: Kind, topic: &str) -> Result<Vec<Qos>, Failure> {
    match node.node.get().and_then(|node| shoal_rmw::graph::endpoints(node.context(), kind, topic)) {
        Err(Error::ShutDown) => Ok(Vec::new()),
        found => Ok(found?.iter().map(|endpoint| endpoint.qos).collect()),
    }
}

/// A message type as the graph shows it.
pub(super) fn message_info(message: &MessageType) -> TypeInfo {
    TypeInfo {
        name: message.name.clone(),
        hash: message.hash,
        fixed_size: message.plan.fixed_size(),
        loanable_size: message.loanable_size(),
    }
}

/// A service type as the graph shows it, without the sizes of its request and response.
pub(super) fn service_info(service: &ServiceType) -> TypeInfo {
    TypeInfo { name: service.name.clone(), hash: service.hash, fixed_size: None, loanable_size: None }
}

/// Returns the key fields of a type, if it has any, and publishes their description in the domain. Call this before
/// creating the endpoint, so that a bridge which discovers the endpoint also finds its keys.
pub fn described_keys(node: &Node, message: &MessageType) -> shoal_rmw::Result<Option<KeyFields>> {
    let Some(keys) = message.key_fields() else { return Ok(None) };
    node.context().describe_keys(&keys)?;
    Ok(Some(keys))
}

pub(super) fn to_gid(gid: Gid) -> sys::rmw_gid_t {
    sys::rmw_gid_t { implementation_identifier: IDENTIFIER.as_ptr(), data: stored_gid(gid) }
}

fn compare_gids(gid1: In<sys::rmw_gid_t>, gid2: In<sys::rmw_gid_t>, result: InOut<bool>) -> Result<(), Failure> {
    let (one, other) = (gid1.get()?, gid2.get()?);
    result.pointer()?;
    for (gid, name) in [(one, gid1.name()), (other, gid2.name())] {
        // SAFETY: the identifier comes from a struct of the RMW API.
        unsafe { check_ours(gid.implementation_identifier, name) }?;
    }
    result.write(one.data == other.data)
}
