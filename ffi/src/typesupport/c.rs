//! Access to messages in C, where every container is a struct `{data, size, capacity}`.

use std::ffi::c_void;

use shoal_message::cdr::{ContainerLayout, Heap, Resize, SequenceAccess, StringAccess};

use super::introspection::{Binding, InitFunction, Member};
use super::{buffers, test_device};
use crate::strings::default_allocator;
use crate::sys;

pub(super) static BINDING: Binding = Binding {
    identifier: c"rosidl_typesupport_introspection_c",
    string: StringAccess::Struct,
    wstring: StringAccess::Struct,
    sequence,
    call_resize,
    call_init,
    container_layout,
    heap: Heap { allocate, free },
    bool_vector: None,
};

fn sequence(member: &Member, resize: Resize) -> Option<SequenceAccess> {
    Some(test_device::access(member).or(buffers::in_c(member)).unwrap_or(SequenceAccess::Struct { resize }))
}

fn container_layout(member: &Member) -> Option<ContainerLayout> {
    Some(buffers::layout_in_c(member))
}

/// Allocates as the sequences of the ROS C runtime do.
extern "C" fn allocate(bytes: usize) -> *mut u8 {
    let allocator = default_allocator();
    // SAFETY: a function of the allocator, with its own state.
    allocator.allocate.map_or(std::ptr::null_mut(), |allocate| unsafe { allocate(bytes, allocator.state) }.cast())
}

/// # Safety
/// The memory comes from the default allocator, and nothing uses it any more.
unsafe extern "C" fn free(first: *mut u8, _bytes: usize) {
    let allocator = default_allocator();
    if let Some(deallocate) = allocator.deallocate {
        // SAFETY: the caller guarantees what `# Safety` of this function requires.
        unsafe { deallocate(first.cast(), allocator.state) };
    }
}

/// Replaces the sequence by a new one of this size. It is called only when the capacity is too small.
///
/// # Safety
/// `function` is the resize function of a C introspection member, and `container` its sequence.
unsafe fn call_resize(function: *const (), container: *mut c_void, size: usize) -> bool {
    // SAFETY: the caller guarantees that `function` is a resize function, which has this type.
    let resize: unsafe extern "C" fn(*mut c_void, usize) -> bool = unsafe { std::mem::transmute(function) };
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe { resize(container, size) }
}

/// # Safety
/// `function` is the init function of a C introspection type, and `message` zeroed memory of the type's size.
unsafe fn call_init(function: InitFunction, message: *mut c_void) -> bool {
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe { function(message, sys::ROSIDL_RUNTIME_C_MSG_INIT_ALL) };
    true
}
