//! Detects a signal handler that has interrupted a call of the plugin, as when a program's own handler calls `exit`.
//! During such an exit, the plugin destroys nothing and calls no callback.
//!
//! The interrupted call may hold any lock, also that of `malloc`. A flag for each thread would slow every call down, so
//! the exit handler walks the stack instead, and searches for a frame of the plugin below a signal frame.
//!
//! A call of the same thread that needs the interrupted publisher or subscription fails. As on DDS, the exit can still
//! hang in a lock of rclcpp, or in a destructor that joins a thread which needs that entity.

use std::ffi::{c_int, c_void};
use std::sync::atomic::{AtomicBool, Ordering};

use shoal_rmw::Error;

/// Whether the process exits in a signal handler that has interrupted a call of the plugin.
static IS_CALL_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// `_URC_NO_REASON`: the unwinder goes on to the next frame.
const CONTINUE: c_int = 0;

/// `_URC_END_OF_STACK`.
const STOP: c_int = 5;

type Visitor = extern "C" fn(frame: *mut c_void, search: *mut c_void) -> c_int;

// The unwinder of C++ exceptions and Rust panics. It allocates nothing.
unsafe extern "C" {
    fn _Unwind_Backtrace(visit: Visitor, search: *mut c_void) -> c_int;
    fn _Unwind_GetIPInfo(frame: *mut c_void, is_interrupted: *mut c_int) -> *mut c_void;
}

#[derive(Default)]
struct Search {
    has_passed_signal: bool,
    has_found_call: bool,
}

/// Call this in an exit handler, before the program's static destructors run.
pub fn begin_exit() {
    IS_CALL_INTERRUPTED.store(has_interrupted_a_call(), Ordering::Relaxed);
}

/// Call this before destroying anything. During an `exit` that has interrupted a call, that call never releases its
/// locks. The program's static destructors must then destroy nothing. Another process cleans up, as after a kill.
///
/// # Errors
/// [`Error::ShutDown`], which the caller's C function returns as a success.
pub fn check_may_destroy() -> shoal_rmw::Result<()> {
    if IS_CALL_INTERRUPTED.load(Ordering::Relaxed) {
        return Err(Error::ShutDown);
    }
    Ok(())
}

/// Whether the calling thread is in a signal handler, and was in a call of the plugin when the signal arrived.
fn has_interrupted_a_call() -> bool {
    let mut search = Search::default();
    // SAFETY: `visit` gets the pointer only during this call.
    unsafe { _Unwind_Backtrace(visit, (&raw mut search).cast()) };
    search.has_found_call
}

extern "C" fn visit(frame: *mut c_void, search: *mut c_void) -> c_int {
    let mut is_interrupted = 0;
    // SAFETY: the unwinder passes one of its frames, and the pointer of `has_interrupted_a_call`.
    let (code, search) = unsafe { (_Unwind_GetIPInfo(frame, &mut is_interrupted), &mut *search.cast::<Search>()) };
    search.has_passed_signal |= is_interrupted != 0;
    let plugin_code = visit as Visitor as *const c_void;
    if search.has_passed_signal && library_of(code) == library_of(plugin_code) {
        search.has_found_call = true;
        return STOP;
    }
    CONTINUE
}

/// The address at which the library with this code is loaded, or NULL.
fn library_of(code: *const c_void) -> *mut c_void {
    // SAFETY: all zeros are a valid `Dl_info`, and `dladdr` accepts any address.
    unsafe {
        let mut found: libc::Dl_info = std::mem::zeroed();
        libc::dladdr(code, &mut found);
        found.dli_fbase
    }
}
