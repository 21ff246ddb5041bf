//! Lets tests call every exported function.

use std::cell::Cell;
use std::ffi::c_void;

use crate::sys;

/// An exported function that a test can call without knowing its arguments.
pub struct Export {
    /// The symbol.
    pub name: &'static str,
    /// Calls the function with NULL for every pointer and zero for every number.
    pub with_zeros: fn() -> Answer,
    /// Calls the function with handles of another RMW implementation.
    pub with_foreign: fn() -> Answer,
}

/// What an exported function returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// A return code.
    Code(sys::rmw_ret_t),
    /// A boolean.
    Flag(bool),
    /// A pointer that is NULL.
    Null,
    /// Any other pointer.
    Pointer,
}

impl Answer {
    pub(super) fn pointer(is_null: bool) -> Answer {
        if is_null { Answer::Null } else { Answer::Pointer }
    }
}

thread_local! {
    static PANIC_IN: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Makes each later call of the function `name` on this thread panic, until the test gives another name or `None`.
pub fn panic_in(name: Option<&'static str>) {
    PANIC_IN.set(name);
}

pub(super) fn panic_if_requested(name: &str) {
    if PANIC_IN.get() == Some(name) {
        panic!("asked for by a test in {name}");
    }
}

/// Memory that passes for a handle of another RMW implementation, of any handle type. It is larger than any RMW struct.
/// Most structs have the implementation identifier as their first word, but a context and its options have it second,
/// so both words point to a foreign identifier. The rest is zero.
pub(super) fn foreign_object() -> *mut c_void {
    let mut words = vec![std::ptr::null::<c_void>(); 512];
    words[0] = c"rmw_foreign".as_ptr().cast();
    words[1] = words[0];
    words.leak().as_mut_ptr().cast()
}
