//! The functions of `since_jazzy.rs` for Humble, which has neither type hashes nor discovery options.

use shoal_message::TypeHash;
use shoal_rmw::discovery::DiscoveryRange;

use crate::boundary::Failure;
use crate::sys::{self, rcutils_allocator_t, rmw_init_options_t, rmw_ret_t};

/// The hash of a message type. Humble generates none, so `compute` derives it from the type's fields.
///
/// # Safety
/// Always safe.
pub unsafe fn message_hash(
    _: Option<&sys::rosidl_message_type_support_t>,
    compute: impl FnOnce() -> TypeHash,
) -> TypeHash {
    compute()
}

/// Like [`message_hash`], for a service type.
///
/// # Safety
/// Always safe.
pub unsafe fn service_hash(_: &sys::rosidl_service_type_support_t, compute: impl FnOnce() -> TypeHash) -> TypeHash {
    compute()
}

/// False, because Humble has no keys.
pub fn is_key(_: &sys::rosidl_typesupport_introspection_c__MessageMember) -> bool {
    false
}

/// NULL, because the type support of a service does not refer to those of its messages.
pub fn service_messages(_: &sys::rosidl_service_type_support_t) -> [*const sys::rosidl_message_type_support_t; 2] {
    [std::ptr::null(); 2]
}

/// Does nothing: the description of an endpoint has no type hash.
pub fn report_hash(_: &mut sys::rmw_topic_endpoint_info_t, _: TypeHash) {}

/// What `ROS_LOCALHOST_ONLY` asks for.
pub fn discovery(options: &rmw_init_options_t) -> Result<DiscoveryRange, Failure> {
    let is_local = options.localhost_only == sys::RMW_LOCALHOST_ONLY_ENABLED;
    Ok(if is_local { DiscoveryRange::Localhost } else { DiscoveryRange::SystemDefault })
}

pub fn static_peers(_: &rmw_init_options_t) -> Vec<String> {
    Vec::new()
}

/// Does nothing.
pub fn forget_discovery(_: &mut rmw_init_options_t) {}

/// Does nothing.
///
/// # Safety
/// Always safe.
pub unsafe fn init_discovery(_: &mut rmw_init_options_t, _: &mut rcutils_allocator_t) -> rmw_ret_t {
    sys::RMW_RET_OK
}

/// Does nothing.
///
/// # Safety
/// Always safe.
pub unsafe fn copy_discovery(
    _: &rmw_init_options_t,
    _: &mut rmw_init_options_t,
    _: &mut rcutils_allocator_t,
) -> rmw_ret_t {
    sys::RMW_RET_OK
}

/// Does nothing.
///
/// # Safety
/// Always safe.
pub unsafe fn free_discovery(_: &mut rmw_init_options_t) -> rmw_ret_t {
    sys::RMW_RET_OK
}

/// The function of libtracetools that records an event. It checks by itself whether the event is enabled.
pub fn tracepoint(event: &str) -> Option<(String, Option<String>)> {
    let name = match event {
        "rmw_publisher_init" | "rmw_subscription_init" | "rmw_take" => event,
        // Humble's event of this name has only one argument.
        "rmw_publish_message" => "rmw_publish",
        _ => return None,
    };
    Some((format!("ros_trace_{name}"), None))
}
