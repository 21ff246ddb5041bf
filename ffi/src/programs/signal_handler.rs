//! Detects a signal handler that has interrupted a call of the plugin, as when a program's own handler calls `exit`.
//! During such an exit, the plugin destroys nothing and calls no callback.
//!
//! The interrupted call may hold any lock, also that of `malloc`. A flag for each thread would slow every call down, so
//! the exit handler walks the stack instead, and searches for a frame of the plugin below a signal frame.
//!
//! After a crash the stack may be damaged, and walking it would crash again. So an exit from the handler of a fault
//! always counts as an interruption. The kernel blocks a signal while its handler runs, which reveals such a handler.
//!
//! A call of the same thread that needs the interrupted publisher or subscription fails. As on DDS, the exit can still
//! hang in a lock of rclcpp, or in a destructor that joins a thread which needs that entity.

use std::ffi::{c_int, c_void};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use shoal_rmw::Error;

/// Whether the process exits in a signal handler that has interrupted a call of the plugin.
static IS_CALL_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// The signals of a crash.
const FAULTS: [c_int; 5] = [libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE, libc::SIGABRT];

/// How many of the [`FAULTS`] the program blocks outside of signal handlers, as one that uses `sigwait` may.
static USUALLY_BLOCKED: AtomicUsize = AtomicUsize::new(0);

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

/// Call this when a context is created.
pub fn record_signal_mask() {
    USUALLY_BLOCKED.store(blocked_faults(), Ordering::Relaxed);
}

/// Call this in an exit handler, before the program's static destructors run.
pub fn begin_exit() {
    let has_crashed = blocked_faults() > USUALLY_BLOCKED.load(Ordering::Relaxed);
    IS_CALL_INTERRUPTED.store(has_crashed || has_interrupted_a_call(), Ordering::Relaxed);
}

/// How many of the [`FAULTS`] the calling thread blocks.
fn blocked_faults() -> usize {
    // SAFETY: all zeros are a valid `sigset_t`. Without a new mask, `pthread_sigmask` only reads the current one.
    unsafe {
        let mut blocked: libc::sigset_t = std::mem::zeroed();
        libc::pthread_sigmask(libc::SIG_BLOCK, std::ptr::null(), &mut blocked);
        FAULTS.into_iter().filter(|signal| libc::sigismember(&blocked, *signal) == 1).count()
    }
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
