//! Finds the introspection of a type, given the type support handle that rcl passes.

use std::ffi::{CStr, c_char};

use super::introspection::{Binding, TypeSupportError};
use super::{c, cpp};
use crate::sys;
use crate::text::from_pointer;

/// An introspection handle, and how to read the messages of its language.
pub(super) struct Found<T: 'static> {
    pub handle: &'static T,
    pub binding: &'static Binding,
}

/// A type support handle of a message or service type. It can find the other type supports of the same type.
pub(super) trait Handle: Sized + 'static {
    fn identifier(&self) -> *const c_char;
    /// # Safety
    /// `self` is part of a loaded type support library.
    unsafe fn find(&self, identifier: &CStr) -> *const Self;
}

macro_rules! impl_handle {
    ($handle:ty) => {
        impl Handle for $handle {
            fn identifier(&self) -> *const c_char {
                self.typesupport_identifier
            }

            unsafe fn find(&self, identifier: &CStr) -> *const Self {
                // SAFETY: the handle's own function, called with the handle. In C++ it is noexcept.
                self.func.map_or(std::ptr::null(), |find| unsafe { find(self, identifier.as_ptr()) })
            }
        }
    };
}

impl_handle!(sys::rosidl_message_type_support_t);
impl_handle!(sys::rosidl_service_type_support_t);

/// Finds the introspection of a message or service type.
///
/// # Safety
/// `handle` is NULL or a type support whose libraries stay loaded.
pub(super) unsafe fn find_introspection<T: Handle>(handle: *const T) -> Result<Found<T>, TypeSupportError> {
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    let given = unsafe { handle.as_ref() }.ok_or(TypeSupportError::NullHandle)?;
    let identifier = given.identifier();
    // SAFETY: an identifier is a string constant of the library.
    let got = if identifier.is_null() { c"(null)" } else { unsafe { CStr::from_ptr(identifier) } };
    let mut details = Vec::new();
    for binding in bindings(got) {
        // SAFETY: the type support's libraries are loaded. The handle's library keeps the library of the result loaded.
        match unsafe { given.find(binding.identifier).as_ref() } {
            Some(handle) => return Ok(Found { handle, binding }),
            None => details.push(take_error()),
        }
    }
    Err(TypeSupportError::NoIntrospection { got: got.to_string_lossy().into_owned(), details: details.join("; ") })
}

/// The bindings (C and C++) in the order in which to try them. The caller's own language comes first, because asking
/// for the other one loads another library or fails with an error text.
fn bindings(given: &CStr) -> [&'static Binding; 2] {
    if given.to_bytes().ends_with(b"_cpp") { [&cpp::BINDING, &c::BINDING] } else { [&c::BINDING, &cpp::BINDING] }
}

/// Takes the text of a failed look-up from the rcutils error state, and clears the state.
fn take_error() -> String {
    // SAFETY: both functions only use the state of this thread.
    unsafe {
        let text = from_pointer(sys::rcutils_get_error_string().str_.as_ptr());
        sys::rcutils_reset_error();
        text
    }
}
