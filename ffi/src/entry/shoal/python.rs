//! shoal.h: what the package `shoal` of Python needs.

use std::ffi::c_void;

use crate::boundary::{exports, Failure, In, InOut};
use crate::entry::endpoints;
use crate::{python, sys};

exports! {
    /// Replaces the functions of a type of rclpy by ones that take its messages in place.
    fn shoal_python_take_in_place(
        type_support: *const sys::rosidl_message_type_support_t,
        description: *mut c_void,
        functions: *mut sys::shoal_python_functions_t,
    ) -> sys::rmw_ret_t = take_in_place;
}

fn take_in_place(
    type_support: In<sys::rosidl_message_type_support_t>,
    description: InOut<c_void>,
    functions: InOut<sys::shoal_python_functions_t>,
) -> Result<(), Failure> {
    let (description, ordinary) = (description.pointer()?, functions.read()?);
    let layout = endpoints::message_type(type_support)?.layout().map_err(|why| Failure::error(why.to_string()))?;
    // SAFETY: shoal.h demands it of the caller.
    functions.write(unsafe { python::in_place(&layout, description, ordinary) }?)
}
