//! Finds the fake device of the tests (`tests/c/test_device.c`), which stands in for a GPU. If a test has loaded that
//! library before it creates a node, each `uint8[]` of a C message acts as a device buffer, on every distribution.

use std::ffi::c_char;
use std::sync::OnceLock;

use shoal_message::cdr::{BufferFunctions, SequenceAccess};

use super::introspection::Member;
use crate::sys;

fn loaded() -> Option<&'static (sys::shoal_test_device_t, BufferFunctions)> {
    static LOADED: OnceLock<Option<(sys::shoal_test_device_t, BufferFunctions)>> = OnceLock::new();
    let find = || {
        // SAFETY: the name is a string. A variable of this name has the type that `backends.h` declares.
        let device = unsafe {
            let found = libc::dlsym(libc::RTLD_DEFAULT, c"shoal_test_device".as_ptr());
            // Clear the error, which the next caller of `dlerror` would mistake for its own.
            libc::dlerror();
            *found.cast::<sys::shoal_test_device_t>().as_ref()?
        };
        Some((device, BufferFunctions { view: device.view?, fetch: device.fetch?, resize: device.resize? }))
    };
    LOADED.get_or_init(find).as_ref()
}

/// Access to a field of a C message, if it is a `uint8[]`.
pub(super) fn access(member: &Member) -> Option<SequenceAccess> {
    if u32::from(member.type_id_) != sys::rosidl_typesupport_introspection_c__ROS_TYPE_UINT8 || member.is_upper_bound_ {
        return None;
    }
    loaded().map(|(_, functions)| SequenceAccess::Buffer(functions))
}

/// The test device's replacement for ROS's buffer back ends.
pub fn backends() -> Option<&'static sys::shoal_backends_t> {
    loaded().map(|(device, _)| &device.backends)
}

/// The test device's replacement for the subscription option `acceptable_buffer_backends`.
pub fn accepted() -> Option<*const c_char> {
    // SAFETY: the function has no arguments.
    loaded()?.0.accepted.map(|accepted| unsafe { accepted() })
}
