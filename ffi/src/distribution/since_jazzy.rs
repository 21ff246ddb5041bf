//! Type hashes, discovery options and tracepoints, as all distributions after Humble have them. `humble.rs` has the
//! same functions.

use std::ffi::{CStr, c_void};

use shoal_message::TypeHash;
use shoal_rmw::discovery::DiscoveryRange;

use super::identity::symbol;
use crate::boundary::Failure;
use crate::sys::{self, rcutils_allocator_t, rmw_discovery_options_t, rmw_init_options_t, rmw_ret_t};
use crate::text::from_array;

/// The hash of a message type: the one that rosidl has generated. Only Humble calls `_compute`.
///
/// # Safety
/// `handle` is a type support of a loaded library.
pub unsafe fn message_hash(
    handle: Option<&sys::rosidl_message_type_support_t>,
    _compute: impl FnOnce() -> TypeHash,
) -> TypeHash {
    // SAFETY: the handle's own function is called with the handle, and returns NULL or a constant of the library.
    from_c(handle.and_then(|handle| unsafe { handle.get_type_hash_func?(handle).as_ref() }))
}

/// Like [`message_hash`], for a service type.
///
/// # Safety
/// As for [`message_hash`].
pub unsafe fn service_hash(
    handle: &sys::rosidl_service_type_support_t,
    _compute: impl FnOnce() -> TypeHash,
) -> TypeHash {
    // SAFETY: the handle's own function is called with the handle, and returns NULL or a constant of the library.
    from_c(handle.get_type_hash_func.and_then(|get| unsafe { get(handle).as_ref() }))
}

fn from_c(hash: Option<&sys::rosidl_type_hash_t>) -> TypeHash {
    hash.map_or(TypeHash::NONE, |hash| TypeHash { version: hash.version, value: hash.value })
}

/// The type supports of a service's request and response. Each may be NULL.
pub fn service_messages(handle: &sys::rosidl_service_type_support_t) -> [*const sys::rosidl_message_type_support_t; 2] {
    [handle.request_typesupport, handle.response_typesupport]
}

pub fn report_hash(endpoint: &mut sys::rmw_topic_endpoint_info_t, hash: TypeHash) {
    endpoint.topic_type_hash = sys::rosidl_type_hash_t { version: hash.version, value: hash.value };
}

/// The discovery range that the options request.
pub fn discovery(options: &rmw_init_options_t) -> Result<DiscoveryRange, Failure> {
    match options.discovery_options.automatic_discovery_range {
        sys::RMW_AUTOMATIC_DISCOVERY_RANGE_OFF => Ok(DiscoveryRange::Off),
        sys::RMW_AUTOMATIC_DISCOVERY_RANGE_LOCALHOST => Ok(DiscoveryRange::Localhost),
        sys::RMW_AUTOMATIC_DISCOVERY_RANGE_SUBNET => Ok(DiscoveryRange::Subnet),
        sys::RMW_AUTOMATIC_DISCOVERY_RANGE_SYSTEM_DEFAULT => Ok(DiscoveryRange::SystemDefault),
        other => Err(Failure::invalid(format!(
            "options has automatic_discovery_range {other}; set it to OFF, LOCALHOST, SUBNET or SYSTEM_DEFAULT"
        ))),
    }
}

/// The addresses of the computers on which the options ask to discover nodes.
pub fn static_peers(options: &rmw_init_options_t) -> Vec<String> {
    let discovery = &options.discovery_options;
    if discovery.static_peers.is_null() {
        return Vec::new();
    }
    // SAFETY: the options own an array of this many addresses.
    let peers = unsafe { std::slice::from_raw_parts(discovery.static_peers, discovery.static_peers_count) };
    peers.iter().map(|peer| from_array(&peer.peer_address)).collect()
}

/// Finds a function of librmw that Humble lacks. If the plugin were linked against it, Humble could not load the
/// plugin, and users would see an undefined symbol instead of the error about mismatched distributions.
///
/// # Safety
/// `F` is a pointer to a function with the signature that `name` has.
unsafe fn find_function<F>(name: &CStr) -> Option<F> {
    let address = symbol(name);
    // SAFETY: the caller guarantees that `F` points to this function.
    (!address.is_null()).then(|| unsafe { std::mem::transmute_copy::<*mut c_void, F>(&address) })
}

/// Empties the discovery options without freeing them.
pub fn forget_discovery(options: &mut rmw_init_options_t) {
    // SAFETY: zeros are what `rmw_get_zero_initialized_discovery_options` returns.
    options.discovery_options = unsafe { std::mem::zeroed() };
}

/// Gives empty discovery options their defaults.
///
/// # Safety
/// `allocator` is valid.
pub unsafe fn init_discovery(options: &mut rmw_init_options_t, allocator: &mut rcutils_allocator_t) -> rmw_ret_t {
    type Init = unsafe extern "C" fn(*mut rmw_discovery_options_t, usize, *mut rcutils_allocator_t) -> rmw_ret_t;
    const _: Init = sys::rmw_discovery_options_init;
    // SAFETY: the line above checks the signature. The caller guarantees a valid allocator.
    unsafe {
        let Some(init) = find_function::<Init>(c"rmw_discovery_options_init") else { return sys::RMW_RET_ERROR };
        init(&mut options.discovery_options, 0, allocator)
    }
}

/// Copies discovery options into empty ones.
///
/// # Safety
/// `source` is initialized, and `allocator` is valid.
pub unsafe fn copy_discovery(
    source: &rmw_init_options_t,
    target: &mut rmw_init_options_t,
    allocator: &mut rcutils_allocator_t,
) -> rmw_ret_t {
    type Options = rmw_discovery_options_t;
    type Duplicate = unsafe extern "C" fn(*const Options, *mut rcutils_allocator_t, *mut Options) -> rmw_ret_t;
    const _: Duplicate = sys::rmw_discovery_options_copy;
    // SAFETY: the line above checks the signature. The caller guarantees valid options and a valid allocator.
    unsafe {
        let Some(copy) = find_function::<Duplicate>(c"rmw_discovery_options_copy") else { return sys::RMW_RET_ERROR };
        copy(&source.discovery_options, allocator, &mut target.discovery_options)
    }
}

/// Frees the discovery options.
///
/// # Safety
/// The options own their parts, which are not used afterwards.
pub unsafe fn free_discovery(options: &mut rmw_init_options_t) -> rmw_ret_t {
    type Fini = unsafe extern "C" fn(*mut rmw_discovery_options_t) -> rmw_ret_t;
    const _: Fini = sys::rmw_discovery_options_fini;
    // SAFETY: the line above checks the signature. The caller guarantees that the options own their parts.
    unsafe {
        let Some(fini) = find_function::<Fini>(c"rmw_discovery_options_fini") else { return sys::RMW_RET_ERROR };
        fini(&mut options.discovery_options)
    }
}

/// The functions of libtracetools for an event: the one that records it, and the one that checks whether it is enabled.
pub fn tracepoint(event: &str) -> Option<(String, Option<String>)> {
    Some((format!("ros_trace_do_{event}"), Some(format!("ros_trace_enabled_{event}"))))
}

/// Whether a field is a key. Jazzy marks keys too, but its middlewares ignore them.
pub fn is_key(member: &sys::rosidl_typesupport_introspection_c__MessageMember) -> bool {
    member.is_key_ && !super::IS_BEFORE_KILTED
}
