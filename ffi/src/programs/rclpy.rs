//! Detects whether the calling thread is a Python thread, whose wait sets and type supports need care in all versions of
//! rclpy. Its callers have the reasons.

use std::ffi::c_void;
use std::sync::OnceLock;

type ThreadState = unsafe extern "C" fn() -> *mut c_void;

/// Whether the process has a Python interpreter, and that interpreter knows the calling thread.
pub fn is_python_thread() -> bool {
    // Only a successful lookup is cached, because a program may load the interpreter later.
    static FOUND: OnceLock<ThreadState> = OnceLock::new();
    let thread_state = FOUND.get().copied().or_else(|| look_up().map(|found| *FOUND.get_or_init(|| found)));
    // SAFETY: any thread may call this CPython function at any time, even without the GIL.
    thread_state.is_some_and(|thread_state| !unsafe { thread_state() }.is_null())
}

fn look_up() -> Option<ThreadState> {
    // SAFETY: the name ends with NUL. The result is NULL, or the function of CPython's stable ABI with this signature.
    unsafe {
        let found = libc::dlsym(libc::RTLD_DEFAULT, c"PyGILState_GetThisThreadState".as_ptr());
        std::mem::transmute::<*mut c_void, Option<ThreadState>>(found)
    }
}
