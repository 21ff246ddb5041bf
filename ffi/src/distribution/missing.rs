//! Fallback declarations for names that older headers lack: those of Humble, and for one name those of Jazzy before rmw
//! 7.3.2. `sys` imports them with a glob, so a declaration in the installed headers shadows the one here.
//!
//! The values do not matter, because a client library that lacks a name never passes that value or calls that function.
#![allow(non_camel_case_types, dead_code, missing_docs)]

use std::ffi::{c_char, c_void};

use crate::sys::{self, rmw_client_t, rmw_event_type_t, rmw_gid_t, rmw_node_t, rmw_ret_t};

/// Above the values of all enums of the RMW API.
const UNUSED: u32 = 1 << 16;

pub const RMW_EVENT_PUBLISHER_INCOMPATIBLE_TYPE: rmw_event_type_t = UNUSED;
pub const RMW_EVENT_SUBSCRIPTION_INCOMPATIBLE_TYPE: rmw_event_type_t = UNUSED + 1;
pub const RMW_EVENT_PUBLICATION_MATCHED: rmw_event_type_t = UNUSED + 2;
pub const RMW_EVENT_SUBSCRIPTION_MATCHED: rmw_event_type_t = UNUSED + 3;
pub const RMW_QOS_POLICY_RELIABILITY_BEST_AVAILABLE: sys::rmw_qos_reliability_policy_e = UNUSED;
pub const RMW_QOS_POLICY_DURABILITY_BEST_AVAILABLE: sys::rmw_qos_durability_policy_e = UNUSED;
pub const RMW_QOS_POLICY_LIVELINESS_BEST_AVAILABLE: sys::rmw_qos_liveliness_policy_e = UNUSED;

pub type rmw_incompatible_type_status_t = sys::rmw_liveliness_lost_status_t;

#[repr(C)]
#[derive(Clone, Copy)]
pub struct rmw_matched_status_t {
    pub total_count: usize,
    pub total_count_change: usize,
    pub current_count: usize,
    pub current_count_change: i32,
}

pub type rosidl_dynamic_typesupport_dynamic_data_t = c_void;
pub type rosidl_dynamic_typesupport_serialization_support_t = c_void;

// `exports!` compares the signature of each exported function with a declaration.
unsafe extern "C" {
    pub fn rmw_count_clients(node: *const rmw_node_t, name: *const c_char, count: *mut usize) -> rmw_ret_t;
    pub fn rmw_count_services(node: *const rmw_node_t, name: *const c_char, count: *mut usize) -> rmw_ret_t;
    pub fn rmw_event_type_is_supported(event_type: rmw_event_type_t) -> bool;
    pub fn rmw_get_gid_for_client(client: *const rmw_client_t, gid: *mut rmw_gid_t) -> rmw_ret_t;
    pub fn rmw_take_dynamic_message(
        subscription: *const sys::rmw_subscription_t,
        message: *mut sys::rosidl_dynamic_typesupport_dynamic_data_t,
        taken: *mut bool,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> rmw_ret_t;
    pub fn rmw_take_dynamic_message_with_info(
        subscription: *const sys::rmw_subscription_t,
        message: *mut sys::rosidl_dynamic_typesupport_dynamic_data_t,
        taken: *mut bool,
        info: *mut sys::rmw_message_info_t,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> rmw_ret_t;
    pub fn rmw_serialization_support_init(
        library: *const c_char,
        allocator: *mut sys::rcutils_allocator_t,
        support: *mut sys::rosidl_dynamic_typesupport_serialization_support_t,
    ) -> rmw_ret_t;
}
