//! The failure of an exported function.

use std::ffi::CString;
use std::panic::Location;

use crate::distribution::IS_BEFORE_KILTED;
use crate::sys;
use crate::text::from_array;

/// A return code and a message, boxed so that a `Result` fits into registers. `None` is a time-out, which must not
/// allocate.
#[derive(Debug)]
pub struct Failure(Option<Box<Details>>);

#[derive(Debug)]
struct Details {
    code: sys::rmw_ret_t,
    message: String,
    at: &'static Location<'static>,
    after_shutdown: bool,
}

impl Failure {
    #[track_caller]
    fn new(code: sys::rmw_ret_t, message: String) -> Failure {
        Failure(Some(Box::new(Details { code, message, at: Location::caller(), after_shutdown: false })))
    }

    /// `RMW_RET_ERROR`: a failure that is not caused by the caller's arguments.
    #[track_caller]
    #[cold]
    pub fn error(message: impl Into<String>) -> Failure {
        Failure::new(sys::RMW_RET_ERROR, message.into())
    }

    /// `RMW_RET_INVALID_ARGUMENT`.
    #[track_caller]
    #[cold]
    pub fn invalid(message: impl Into<String>) -> Failure {
        Failure::new(sys::RMW_RET_INVALID_ARGUMENT, message.into())
    }

    /// `RMW_RET_INCORRECT_RMW_IMPLEMENTATION`.
    #[track_caller]
    pub fn foreign(message: impl Into<String>) -> Failure {
        Failure::new(sys::RMW_RET_INCORRECT_RMW_IMPLEMENTATION, message.into())
    }

    /// `RMW_RET_UNSUPPORTED`.
    #[track_caller]
    pub fn unsupported(message: impl Into<String>) -> Failure {
        Failure::new(sys::RMW_RET_UNSUPPORTED, message.into())
    }

    /// `RMW_RET_BAD_ALLOC`.
    #[track_caller]
    pub fn bad_alloc(message: impl Into<String>) -> Failure {
        Failure::new(sys::RMW_RET_BAD_ALLOC, message.into())
    }

    /// `RMW_RET_TIMEOUT` without a message, because an expired timeout is not an error.
    pub fn timed_out() -> Failure {
        Failure(None)
    }

    /// The failure of a function of rmw or rcutils, with the text that it left in the error state.
    #[track_caller]
    pub fn of_library(code: sys::rmw_ret_t, function: &str) -> Failure {
        // SAFETY: returns a struct by value and reads only thread-local state.
        let text = unsafe { sys::rcutils_get_error_string() };
        Failure::new(code, format!("{function} failed: {}", from_array(&text.str_)))
    }

    /// Turns `RMW_RET_INVALID_ARGUMENT` into `RMW_RET_ERROR` on Humble and Jazzy. For two functions, the conformance
    /// tests of those distributions expect the latter code, although the C header requires the former.
    pub fn with_conformance_code(mut self) -> Failure {
        if let Some(details) = &mut self.0
            && IS_BEFORE_KILTED
            && details.code == sys::RMW_RET_INVALID_ARGUMENT
        {
            details.code = sys::RMW_RET_ERROR;
        }
        self
    }

    /// The `RMW_RET_*` code.
    pub fn code(&self) -> sys::rmw_ret_t {
        self.0.as_ref().map_or(sys::RMW_RET_TIMEOUT, |details| details.code)
    }

    /// Whether the call failed because its context was already shut down.
    pub fn is_after_shutdown(&self) -> bool {
        self.0.as_ref().is_some_and(|details| details.after_shutdown)
    }

    /// The text for the user, without the name of the function.
    pub fn message(&self) -> Option<&str> {
        self.0.as_ref().map(|details| &*details.message)
    }

    /// Sets the rcutils error state of this thread, and replaces any error that rmw or rcutils have set during the
    /// call.
    pub(super) fn record(&self, function: &str) {
        let Some(Details { message, at, .. }) = self.0.as_deref() else { return };
        let text = c_string(&format!("{function}: {message}"));
        let file = c_string(at.file());
        // SAFETY: both strings end with NUL and outlive the calls, which copy them.
        unsafe {
            sys::rcutils_reset_error();
            sys::rcutils_set_error_state(text.as_ptr(), file.as_ptr(), at.line() as usize);
        }
    }
}

impl From<shoal_rmw::Error> for Failure {
    #[track_caller]
    #[cold]
    fn from(e: shoal_rmw::Error) -> Failure {
        use shoal_rmw::ErrorKind;
        let code = match e.kind() {
            ErrorKind::Error => sys::RMW_RET_ERROR,
            ErrorKind::BadAlloc => sys::RMW_RET_BAD_ALLOC,
            ErrorKind::InvalidArgument => sys::RMW_RET_INVALID_ARGUMENT,
            ErrorKind::Unsupported => sys::RMW_RET_UNSUPPORTED,
            ErrorKind::Timeout => sys::RMW_RET_TIMEOUT,
            ErrorKind::NodeNameNonExistent => sys::RMW_RET_NODE_NAME_NON_EXISTENT,
        };
        let after_shutdown = matches!(e, shoal_rmw::Error::ShutDown);
        Failure(Some(Box::new(Details { code, message: e.to_string(), at: Location::caller(), after_shutdown })))
    }
}

fn c_string(text: &str) -> CString {
    CString::new(text.replace('\0', "\\0")).unwrap_or_default()
}
