//! What all handles have in common: the identifier of their RMW, and a pointer to a Rust value.

use std::ffi::{CStr, c_char, c_void};

use crate::boundary::{Failure, In, InOut};
use crate::programs::signal_handler;

/// The name of this implementation, which every handle that it makes carries.
pub const IDENTIFIER: &CStr = c"rmw_shoal";

/// A C struct with the identifier of the implementation that made it, and a pointer to a private Rust value.
///
/// # Safety
/// When the identifier is that of this implementation, `data` is NULL, or a box of `Data` that [`expose`] has leaked.
pub unsafe trait Handle: Sized {
    type Data;

    /// The name of this kind of handle in error messages.
    const WHAT: &'static str;

    /// The identifier of the RMW implementation that created the handle.
    fn identifier(&self) -> *const c_char;

    fn data(&self) -> *mut c_void;
}

/// Implements [`Handle`] for a C struct. `$field` is its field with the private value.
macro_rules! handle {
    ($c:ty => $data:ty, $field:ident, $what:literal) => {
        // SAFETY: only the constructor of `Data` in the same file fills the field, and with a box of that type.
        unsafe impl $crate::handle::Handle for $c {
            type Data = $data;

            const WHAT: &'static str = $what;

            fn identifier(&self) -> *const std::ffi::c_char {
                self.implementation_identifier
            }

            fn data(&self) -> *mut std::ffi::c_void {
                self.$field.cast()
            }
        }
    };
}
pub(super) use handle;

/// Fails with `RMW_RET_INCORRECT_RMW_IMPLEMENTATION` unless the identifier is that of rmw_shoal. If the pointers
/// differ, the strings are compared, because a process may have loaded two copies of the plugin.
///
/// # Safety
/// `identifier` is NULL or a C string. The RMW API demands that of the identifier in each of its structs.
#[inline]
pub unsafe fn check_ours(identifier: *const c_char, name: &str) -> Result<(), Failure> {
    if identifier == IDENTIFIER.as_ptr() {
        return Ok(());
    }
    // SAFETY: the caller promises NULL or a C string.
    unsafe { check_ours_by_text(identifier, name) }
}

/// # Safety
/// As for [`check_ours`].
#[cold]
unsafe fn check_ours_by_text(identifier: *const c_char, name: &str) -> Result<(), Failure> {
    if identifier.is_null() {
        return Err(Failure::foreign(format!("{name} is zero-initialized: no RMW implementation has made it")));
    }
    // SAFETY: the caller promises a C string.
    let maker = unsafe { CStr::from_ptr(identifier) };
    if maker == IDENTIFIER {
        return Ok(());
    }
    let maker = maker.to_string_lossy();
    if !maker.starts_with("rmw_") {
        let cause =
            "most likely it was destroyed, perhaps by another thread; stop using an entity before destroying it";
        return Err(Failure::foreign(format!("{name} does not name an RMW implementation as its maker: {cause}")));
    }
    Err(Failure::foreign(format!("{name} was made by {maker}, not by rmw_shoal; do not mix RMW implementations")))
}

impl<'call, T: Handle> In<'call, T> {
    /// The Rust value of a handle. Checks that the handle is not NULL, that this implementation made it, and that it
    /// was not destroyed.
    #[inline]
    pub fn handle(&self) -> Result<&'call T::Data, Failure> {
        let outer = self.get()?;
        // SAFETY: the identifier comes from a struct of the RMW API.
        unsafe { check_ours(outer.identifier(), self.name()) }?;
        let data: *const T::Data = outer.data().cast_const().cast();
        // SAFETY: this implementation created the handle, so `data` is NULL, or a box of this type that lives until the
        // handle is destroyed.
        unsafe { data.as_ref() }.ok_or_else(|| was_destroyed(self.name(), T::WHAT))
    }
}

#[cold]
fn was_destroyed(name: &str, what: &str) -> Failure {
    Failure::invalid(format!("{name} is a {what} that was destroyed"))
}

impl<'call, T: Handle> InOut<'call, T> {
    /// As [`In::handle`].
    pub fn handle(&self) -> Result<&'call T::Data, Failure> {
        self.shared().handle()
    }

    /// Takes a handle back from C, to destroy it: frees the C struct, and returns the Rust value. Checks as
    /// [`In::handle`] does.
    pub fn reclaim(self) -> Result<Box<T::Data>, Failure> {
        self.handle()?;
        signal_handler::check_may_destroy()?;
        let outer = self.pointer()?;
        // SAFETY: `handle` has checked the handle, so the box comes from `expose`. The caller does not use the handle
        // any more.
        let outer = unsafe { Box::from_raw(outer) };
        // SAFETY: the private value is the second box of `expose`, and only this handle pointed to it.
        Ok(unsafe { Box::from_raw(outer.data().cast()) })
    }
}

/// Gives a value to C as a handle. `outer` builds the C struct; it gets the pointer to the private value, and the
/// value.
pub fn expose<T: Handle>(data: T::Data, outer: impl FnOnce(*mut c_void, &T::Data) -> T) -> *mut T {
    let data = Box::into_raw(Box::new(data));
    // SAFETY: the box is new, and nothing else uses it yet.
    let outer = outer(data.cast(), unsafe { &*data });
    Box::into_raw(Box::new(outer))
}
