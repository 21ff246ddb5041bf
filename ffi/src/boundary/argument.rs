//! C arguments as safe Rust values. Each access to a pointer checks for NULL first, and the error names the argument.

use std::ffi::{CStr, OsStr, c_char};
use std::marker::PhantomData;
use std::os::unix::ffi::OsStrExt;
use std::ptr::NonNull;

use super::Failure;
use crate::sys;

/// The lifetime of one call from C. The pointer arguments of the call may be used until it returns.
pub struct Call(());

impl Call {
    pub(super) fn new() -> Call {
        Call(())
    }
}

/// A C type that an exported function can have as an argument.
pub trait Argument: Sized {
    /// The safe wrapper that the body of the exported function receives.
    type Received<'call>;

    /// Wraps the argument `name` of a call.
    ///
    /// # Safety
    /// A pointer is NULL, or points to a live object of its type during the whole call, as the function's header
    /// requires.
    unsafe fn receive<'call>(self, name: &'static str, call: &'call Call) -> Self::Received<'call>;

    /// For tests: NULL or zero as an argument of this type.
    #[cfg(feature = "test-hooks")]
    fn zero() -> Self;

    /// For tests: a handle of another RMW implementation as an argument of this type.
    #[cfg(feature = "test-hooks")]
    fn foreign() -> Self {
        Self::zero()
    }
}

/// A `const T *` argument.
pub struct In<'call, T> {
    pointer: *const T,
    name: &'static str,
    call: PhantomData<&'call T>,
}

impl<T> Clone for In<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for In<'_, T> {}

impl<'call, T> In<'call, T> {
    /// Wraps a pointer that is a field of another argument. Errors call it `name`.
    ///
    /// # Safety
    /// `pointer` is NULL, or points to a live object during 'call.
    pub unsafe fn from_raw(pointer: *const T, name: &'static str) -> In<'call, T> {
        In { pointer, name, call: PhantomData }
    }

    /// The argument's name in the C header.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// The same argument as a pointer to another type.
    pub fn cast<U>(self) -> In<'call, U> {
        In { pointer: self.pointer.cast(), name: self.name, call: PhantomData }
    }

    /// The pointer; `RMW_RET_INVALID_ARGUMENT` for NULL.
    pub fn pointer(&self) -> Result<*const T, Failure> {
        if self.pointer.is_null() {
            return Err(is_null(self.name));
        }
        Ok(self.pointer)
    }

    /// The pointer, without a check for NULL.
    pub fn pointer_or_null(&self) -> *const T {
        self.pointer
    }

    /// The `count` values that the argument points to. NULL is allowed when `count` is 0.
    pub fn array(&self, count: usize) -> Result<&'call [T], Failure> {
        if count == 0 {
            return Ok(&[]);
        }
        let start = self.pointer()?;
        // SAFETY: the caller of `receive` promised live objects for 'call; the function's header requires `count` of
        // them.
        Ok(unsafe { std::slice::from_raw_parts(start, count) })
    }

    /// The value that the argument points to; `None` for NULL.
    pub fn get_or_null(&self) -> Option<&'call T> {
        // SAFETY: the caller of `receive` guarantees NULL or a live object, for 'call.
        unsafe { self.pointer.as_ref() }
    }

    /// The value that the argument points to; `RMW_RET_INVALID_ARGUMENT` for NULL.
    pub fn get(&self) -> Result<&'call T, Failure> {
        // SAFETY: the caller of `receive` promised a live object or NULL, for 'call.
        unsafe { self.pointer.as_ref() }.ok_or_else(|| is_null(self.name))
    }
}

impl<'call> In<'call, c_char> {
    /// The string argument in any encoding, as needed for paths; `RMW_RET_INVALID_ARGUMENT` for NULL.
    pub fn os_text(&self) -> Result<&'call OsStr, Failure> {
        // SAFETY: a string argument ends with NUL, and does not change during the call.
        Ok(OsStr::from_bytes(unsafe { CStr::from_ptr(self.pointer()?) }.to_bytes()))
    }

    /// The string argument; `RMW_RET_INVALID_ARGUMENT` for NULL and for text that is not UTF-8.
    pub fn text(&self) -> Result<&'call str, Failure> {
        let start = self.pointer()?;
        // SAFETY: a string argument ends with NUL, and does not change during the call.
        let text = unsafe { CStr::from_ptr(start) };
        text.to_str().map_err(|_| Failure::invalid(format!("{} {text:?} is not UTF-8", self.name)))
    }
}

/// A `T *` argument.
pub struct InOut<'call, T> {
    pointer: *mut T,
    name: &'static str,
    call: PhantomData<&'call mut T>,
}

impl<T> Clone for InOut<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for InOut<'_, T> {}

impl<'call, T> From<InOut<'call, T>> for In<'call, T> {
    fn from(argument: InOut<'call, T>) -> Self {
        argument.shared()
    }
}

impl<'call, T> InOut<'call, T> {
    /// The same argument, read only.
    pub fn shared(&self) -> In<'call, T> {
        In { pointer: self.pointer, name: self.name, call: PhantomData }
    }

    /// The pointer; `RMW_RET_INVALID_ARGUMENT` for NULL.
    pub fn pointer(&self) -> Result<*mut T, Failure> {
        NonNull::new(self.pointer).map(NonNull::as_ptr).ok_or_else(|| is_null(self.name))
    }

    /// The same argument as a pointer to another type.
    pub fn cast<U>(self) -> InOut<'call, U> {
        InOut { pointer: self.pointer.cast(), name: self.name, call: PhantomData }
    }

    /// A copy of the value that the argument points to.
    pub fn read(&self) -> Result<T, Failure>
    where
        T: Copy,
    {
        self.shared().get().copied()
    }

    /// Writes the values to the C array that the argument points to. NULL is allowed when there are no values.
    pub fn write_array(&self, values: impl Iterator<Item = T>) -> Result<(), Failure> {
        for (index, value) in values.enumerate() {
            // SAFETY: the function's header requires room for as many values as this function's caller passes.
            unsafe { self.pointer()?.add(index).write(value) };
        }
        Ok(())
    }

    /// Overwrites the value that the argument points to.
    pub fn write(&self, value: T) -> Result<(), Failure> {
        let target = self.pointer()?;
        // SAFETY: the caller of `receive` promised a live object, which this call may write.
        unsafe { target.write(value) };
        Ok(())
    }
}

#[cold]
#[track_caller]
fn is_null(name: &str) -> Failure {
    Failure::invalid(format!("{name} is NULL"))
}

impl<T: 'static> Argument for *const T {
    type Received<'call> = In<'call, T>;

    unsafe fn receive<'call>(self, name: &'static str, _call: &'call Call) -> In<'call, T> {
        In { pointer: self, name, call: PhantomData }
    }

    #[cfg(feature = "test-hooks")]
    fn zero() -> Self {
        std::ptr::null()
    }

    #[cfg(feature = "test-hooks")]
    fn foreign() -> Self {
        super::hooks::foreign_object().cast()
    }
}

impl<T: 'static> Argument for *mut T {
    type Received<'call> = InOut<'call, T>;

    unsafe fn receive<'call>(self, name: &'static str, _call: &'call Call) -> InOut<'call, T> {
        InOut { pointer: self, name, call: PhantomData }
    }

    #[cfg(feature = "test-hooks")]
    fn zero() -> Self {
        std::ptr::null_mut()
    }

    #[cfg(feature = "test-hooks")]
    fn foreign() -> Self {
        super::hooks::foreign_object().cast()
    }
}

macro_rules! by_value {
    ($($ty:ty),* $(,)?) => {$(
        impl Argument for $ty {
            type Received<'call> = $ty;

            unsafe fn receive(self, _name: &'static str, _call: &Call) -> $ty {
                self
            }

            #[cfg(feature = "test-hooks")]
            fn zero() -> Self {
                // SAFETY: zero is a valid value of integers, and of structs of integers or optional function pointers.
                unsafe { std::mem::zeroed() }
            }
        }
    )*};
}
by_value!(
    bool,
    u32,
    u64,
    usize,
    sys::rmw_time_t,
    sys::rmw_qos_profile_t,
    sys::rcutils_allocator_t,
    sys::rmw_event_callback_t
);
