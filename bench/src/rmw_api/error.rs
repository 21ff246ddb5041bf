//! The error type for calls of an RMW.

use rmw_shoal::sys;
use std::ffi::CStr;

/// Why a call has failed, with the message of the RMW.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A library or symbol is missing.
    #[error("{what}: {reason}")]
    Load {
        /// The library or symbol.
        what: String,
        /// The error of the loader.
        reason: libloading::Error,
    },
    /// A call of the RMW failed.
    #[error("{call} failed: {message}")]
    Call {
        /// The function.
        call: &'static str,
        /// The RMW's error message.
        message: String,
    },
    /// An argument is wrong: a name contains a NUL, or a type has no introspection.
    #[error("{0}")]
    Argument(String),
}

/// The result type of all calls.
pub type Result<T> = std::result::Result<T, Error>;

/// Turns the return code of `call` into a result.
#[inline]
pub(super) fn check(call: &'static str, code: sys::rmw_ret_t) -> Result<()> {
    if code == sys::RMW_RET_OK {
        return Ok(());
    }
    Err(failure(call))
}

/// Reads and resets the error state of this thread.
#[cold]
pub(super) fn failure(call: &'static str) -> Error {
    // SAFETY: thread-local state; the string is copied before it is reset.
    let message = unsafe {
        let text = sys::rcutils_get_error_string();
        let message = CStr::from_ptr(text.str_.as_ptr()).to_string_lossy().into_owned();
        sys::rcutils_reset_error();
        message
    };
    Error::Call { call, message }
}
