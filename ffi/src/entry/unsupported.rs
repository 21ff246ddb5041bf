//! The calls that the plugin refuses with `RMW_RET_UNSUPPORTED`. `refusals.txt` is the only list of them and of their
//! reasons. The plugin's tests trigger each refusal in the list, and the coverage check of the C programs reads it,
//! too.
//!
//! The functions here refuse every call. Those for dynamic messages (whose type is only known at run time) and for
//! network flows (which shared memory does not have) first check their arguments, as their headers demand. Those for
//! preallocation check nothing: callers such as the conformance suite of ROS pass any arguments to find out whether the
//! middleware has this feature.

use std::ffi::c_char;

use crate::boundary::{Failure, In, InOut, exports};
use crate::handle::Handle;
use crate::sys;

exports! {
    /// Unsupported: would take a dynamic message.
    fn rmw_take_dynamic_message(
        subscription: *const sys::rmw_subscription_t,
        dynamic_message: *mut sys::rosidl_dynamic_typesupport_dynamic_data_t,
        taken: *mut bool,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> sys::rmw_ret_t = |subscription, message, taken, _allocation| take_dynamic(subscription, message, taken);
    /// Unsupported: would take a dynamic message with its message info.
    fn rmw_take_dynamic_message_with_info(
        subscription: *const sys::rmw_subscription_t,
        dynamic_message: *mut sys::rosidl_dynamic_typesupport_dynamic_data_t,
        taken: *mut bool,
        message_info: *mut sys::rmw_message_info_t,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> sys::rmw_ret_t = |subscription, message, taken, info, _allocation| {
        take_dynamic_with_info(subscription, message, taken, info)
    };
    /// Unsupported: would initialize the serialization of dynamic messages.
    fn rmw_serialization_support_init(
        serialization_lib_name: *const c_char,
        allocator: *mut sys::rcutils_allocator_t,
        serialization_support: *mut sys::rosidl_dynamic_typesupport_serialization_support_t,
    ) -> sys::rmw_ret_t = support_init;
    /// Unsupported: would list the network flows of a publisher.
    fn rmw_publisher_get_network_flow_endpoints(
        publisher: *const sys::rmw_publisher_t,
        allocator: *mut sys::rcutils_allocator_t,
        network_flow_endpoint_array: *mut sys::rmw_network_flow_endpoint_array_t,
    ) -> sys::rmw_ret_t = |handle, allocator, out| {
        get_network_flows("rmw_publisher_get_network_flow_endpoints", handle, allocator, out)
    };
    /// Unsupported: would list the network flows of a subscription.
    fn rmw_subscription_get_network_flow_endpoints(
        subscription: *const sys::rmw_subscription_t,
        allocator: *mut sys::rcutils_allocator_t,
        network_flow_endpoint_array: *mut sys::rmw_network_flow_endpoint_array_t,
    ) -> sys::rmw_ret_t = |handle, allocator, out| {
        get_network_flows("rmw_subscription_get_network_flow_endpoints", handle, allocator, out)
    };
    /// Unsupported: would preallocate memory for publishing.
    fn rmw_init_publisher_allocation(
        type_support: *const sys::rosidl_message_type_support_t,
        message_bounds: *const sys::rosidl_runtime_c__Sequence__bound,
        allocation: *mut sys::rmw_publisher_allocation_t,
    ) -> sys::rmw_ret_t = |_types, _bounds, _out| Err(refuse("rmw_init_publisher_allocation"));
    /// Unsupported: would free memory that was preallocated for publishing.
    fn rmw_fini_publisher_allocation(allocation: *mut sys::rmw_publisher_allocation_t) -> sys::rmw_ret_t
        = |_allocation| Err(refuse("rmw_fini_publisher_allocation"));
    /// Unsupported: would preallocate memory for taking.
    fn rmw_init_subscription_allocation(
        type_support: *const sys::rosidl_message_type_support_t,
        message_bounds: *const sys::rosidl_runtime_c__Sequence__bound,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> sys::rmw_ret_t = |_types, _bounds, _out| Err(refuse("rmw_init_subscription_allocation"));
    /// Unsupported: would free memory that was preallocated for taking.
    fn rmw_fini_subscription_allocation(allocation: *mut sys::rmw_subscription_allocation_t) -> sys::rmw_ret_t
        = |_allocation| Err(refuse("rmw_fini_subscription_allocation"));
    /// Unsupported: would compute the largest serialized size of a message within bounds.
    fn rmw_get_serialized_message_size(
        type_support: *const sys::rosidl_message_type_support_t,
        message_bounds: *const sys::rosidl_runtime_c__Sequence__bound,
        size: *mut usize,
    ) -> sys::rmw_ret_t = |_types, _bounds, _size| Err(refuse("rmw_get_serialized_message_size"));
}

const LIST: &str = include_str!("refusals.txt");

/// The functions that refuse every call, even with valid arguments, each with its reason.
pub fn always() -> impl Iterator<Item = (&'static str, &'static str)> {
    marked("always ")
}

/// The functions that refuse only certain requests, each with its reason.
pub fn partly() -> impl Iterator<Item = (&'static str, &'static str)> {
    marked("partly ")
}

fn marked(mark: &'static str) -> impl Iterator<Item = (&'static str, &'static str)> {
    LIST.lines().filter_map(move |line| line.strip_prefix(mark)?.split_once(": "))
}

/// The `RMW_RET_UNSUPPORTED` failure of the function `name`, with its reason from `refusals.txt`.
pub fn refuse(name: &str) -> Failure {
    match always().chain(partly()).find(|(refused, _)| *refused == name) {
        Some((_, reason)) => Failure::unsupported(reason),
        None => Failure::error(format!("{name} refused this call, but is missing in refusals.txt; please report it")),
    }
}

type DynamicMessage<'call> = InOut<'call, sys::rosidl_dynamic_typesupport_dynamic_data_t>;

fn take_dynamic(
    subscription: In<sys::rmw_subscription_t>,
    message: DynamicMessage,
    taken: InOut<bool>,
) -> Result<(), Failure> {
    subscription.handle()?;
    message.pointer()?;
    taken.pointer()?;
    Err(refuse("rmw_take_dynamic_message"))
}

fn take_dynamic_with_info(
    subscription: In<sys::rmw_subscription_t>,
    message: DynamicMessage,
    taken: InOut<bool>,
    info: InOut<sys::rmw_message_info_t>,
) -> Result<(), Failure> {
    subscription.handle()?;
    message.pointer()?;
    taken.pointer()?;
    info.pointer()?;
    Err(refuse("rmw_take_dynamic_message_with_info"))
}

fn support_init(
    _library: In<c_char>,
    allocator: InOut<sys::rcutils_allocator_t>,
    support: InOut<sys::rosidl_dynamic_typesupport_serialization_support_t>,
) -> Result<(), Failure> {
    allocator.pointer()?;
    support.pointer()?;
    Err(refuse("rmw_serialization_support_init"))
}

fn get_network_flows<T: Handle>(
    name: &str,
    handle: In<T>,
    allocator: InOut<sys::rcutils_allocator_t>,
    out: InOut<sys::rmw_network_flow_endpoint_array_t>,
) -> Result<(), Failure> {
    handle.handle()?;
    allocator.pointer()?;
    out.pointer()?;
    Err(refuse(name))
}
