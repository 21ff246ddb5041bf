//! What differs between the ROS 2 distributions. `build.rs` reads the installed headers, and sets `cfg(ros_has)`.
//!
//! Start with this file, which has the small differences. Humble differs in much more, so `humble.rs` and
//! `since_jazzy.rs` implement the same functions twice. `identity.rs` checks that the plugin runs on the distribution
//! that it was built for.
//!
//! # Using what only some distributions have
//! 1. Add the name to `NOT_EVERYWHERE` in `ffi/build.rs`.
//! 2. Use it under `cfg(ros_has = "…")` in this file, and say here what the other distributions do. To make a whole
//!    file conditional, put the condition on its `mod` declaration. In C and C++, use `__has_include`.
//! 3. If only Humble lacks the name, write the same function in both `since_jazzy.rs` and `humble.rs`, or declare a
//!    name that Humble never uses in `missing.rs`. `.ci/full` does not compile for Humble, so build with a sourced
//!    Humble (*unchecked*).

#[cfg_attr(ros_has = "rosidl_type_hash_t", path = "distribution/since_jazzy.rs")]
#[cfg_attr(not(ros_has = "rosidl_type_hash_t"), path = "distribution/humble.rs")]
mod api;
mod identity;
pub(crate) mod missing;
// Only `build.rs` asks whether a distribution has ended.
#[allow(dead_code)]
mod release;

use std::ffi::{c_char, c_void};

use shoal_rmw::Gid;

use crate::sys;
pub(crate) use api::*;
pub use identity::{NAME, mismatch};

/// Whether this is Humble, whose client libraries do not ask for events about incompatible types.
pub const IS_HUMBLE: bool = cfg!(not(ros_has = "rosidl_type_hash_t"));

/// Whether this is Humble or Jazzy, whose conformance suites contradict two of their headers.
pub const IS_BEFORE_KILTED: bool = sys::RMW_EVENT_INVALID != 0;

/// A GID as the C structs have it: 16 bytes, and on Humble 8 more, which are zero.
pub type StoredGid = [u8; sys::RMW_GID_STORAGE_SIZE as usize];

/// Converts a GID to the array of the C structs.
pub fn stored_gid(Gid(bytes): Gid) -> StoredGid {
    let mut stored = StoredGid::default();
    stored[..bytes.len()].copy_from_slice(&bytes);
    stored
}

/// The GID at the start of the array of a C struct.
pub fn gid_in(stored: &StoredGid) -> Gid {
    Gid(std::array::from_fn(|index| stored[index]))
}

/// The ID of a client's request. Humble declares its bytes as signed.
pub fn request_id(Gid(client): Gid, sequence_number: i64) -> sys::rmw_request_id_t {
    sys::rmw_request_id_t { writer_guid: client.map(|byte| byte as _), sequence_number }
}

/// The client that has sent a request.
pub fn client_of(request: &sys::rmw_request_id_t) -> Gid {
    Gid(request.writer_guid.map(|byte| byte.to_ne_bytes()[0]))
}

/// The message that `rmw_send_response` takes.
#[cfg(ros_has = "const_ros_response")]
pub type ResponsePointer = *const c_void;
/// The message that `rmw_send_response` takes. It is not const up to Lyrical, although the function only reads it.
#[cfg(not(ros_has = "const_ros_response"))]
pub type ResponsePointer = *mut c_void;

/// The liveliness policy MANUAL_BY_NODE. Where ROS has removed it, the plugin treats and reports such a publisher as
/// MANUAL_BY_TOPIC.
pub const MANUAL_BY_NODE: sys::rmw_qos_liveliness_policy_e = {
    #[cfg(ros_has = "RMW_QOS_POLICY_LIVELINESS_MANUAL_BY_NODE")]
    let policy = sys::RMW_QOS_POLICY_LIVELINESS_MANUAL_BY_NODE;
    #[cfg(not(ros_has = "RMW_QOS_POLICY_LIVELINESS_MANUAL_BY_NODE"))]
    let policy = sys::RMW_QOS_POLICY_LIVELINESS_MANUAL_BY_TOPIC;
    policy
};

/// Sets `is_cft_supported` in the handle of a subscription, on the distributions that have this field.
#[cfg_attr(not(ros_has = "is_cft_supported"), expect(unused_variables))]
pub fn offer_content_filter(subscription: &mut sys::rmw_subscription_t) {
    #[cfg(ros_has = "is_cft_supported")]
    {
        subscription.is_cft_supported = true;
    }
}

/// Removes `acceptable_buffer_backends` (a list of devices, such as "cuda") from the options, and returns it. Returns
/// NULL on distributions without this field.
#[cfg_attr(not(ros_has = "acceptable_buffer_backends"), expect(unused_variables))]
pub fn take_buffer_backends(options: &mut sys::rmw_subscription_options_t) -> *const c_char {
    #[cfg(ros_has = "acceptable_buffer_backends")]
    let list = std::mem::replace(&mut options.acceptable_buffer_backends, std::ptr::null());
    #[cfg(not(ros_has = "acceptable_buffer_backends"))]
    let list = std::ptr::null();
    list
}

/// The functions of ROS's buffer back ends. `None` if ROS has no registry of them.
pub fn buffer_backends() -> Option<&'static sys::shoal_backends_t> {
    #[cfg(ros_has = "shoal_ros_backends")]
    // SAFETY: a constant of `backends.cc`.
    let functions = Some(unsafe { &sys::shoal_ros_backends });
    #[cfg(not(ros_has = "shoal_ros_backends"))]
    let functions = None;
    functions
}
