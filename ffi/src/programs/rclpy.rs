//! Detects whether the calling thread is a Python thread, whose wait sets and type supports need care in all versions
//! of rclpy, and whether it handles a Ctrl-C. The callers have the reasons.
//!
//! Tests of the latter: `tests/ros/cases/black_box.py`.

use std::ffi::{c_int, c_void};
use std::ptr::null_mut;
use std::sync::OnceLock;

use crate::python::api::{symbol, Api, Object};

type ThreadState = unsafe extern "C" fn() -> *mut c_void;

/// Only a successful lookup is cached, because a program may load the interpreter later.
static THREAD_STATE: OnceLock<ThreadState> = OnceLock::new();

/// A program may link its exceptions in a circle.
const MAX_CHAINED_EXCEPTIONS: usize = 16;

/// Whether the process has a Python interpreter, and that interpreter knows the calling thread.
pub fn is_python_thread() -> bool {
    if THREAD_STATE.get().is_none() {
        if let Some(found) = look_up() {
            THREAD_STATE.get_or_init(|| found);
        }
    }
    is_known_python_thread()
}

/// Works like [`is_python_thread`], but takes no lock. It knows only an interpreter that an earlier call of that has found.
fn is_known_python_thread() -> bool {
    // SAFETY: any thread may call this CPython function at any time, even without the GIL.
    THREAD_STATE.get().is_some_and(|thread_state| !unsafe { thread_state() }.is_null())
}

fn look_up() -> Option<ThreadState> {
    // SAFETY: the name ends with NUL. The result is NULL, or the function of CPython's stable ABI with this signature.
    unsafe {
        let found = libc::dlsym(libc::RTLD_DEFAULT, c"PyGILState_GetThisThreadState".as_ptr());
        std::mem::transmute::<*mut c_void, Option<ThreadState>>(found)
    }
}

/// Whether the calling thread is in an `except` or `finally` block for a `KeyboardInterrupt`, or for an exception that
/// was raised in such a block, as by `sys.exit`.
pub fn handles_keyboard_interrupt() -> bool {
    if !holds_interpreter_lock() {
        return false;
    }
    let (Ok(class), Ok(none)) = (symbol("PyExc_KeyboardInterrupt\0"), symbol("_Py_NoneStruct\0")) else { return false };
    let Ok(api) = Api::get() else { return false };
    // SAFETY: this thread holds the GIL, `class` is the variable of CPython that points to the class, and each
    // reference that the calls return is new or NULL.
    unsafe {
        let class = class.cast::<Object>().read();
        let (mut kind, mut value, mut traceback) = (null_mut(), null_mut(), null_mut());
        (api.PyErr_GetExcInfo)(&mut kind, &mut value, &mut traceback);
        let [_kind, value, _traceback] = [kind, value, traceback].map(|object| api.own(object));
        // Without an exception, the value may be `None`, which has no context.
        let first = value.filter(|value| value.get() != none.as_ptr());
        std::iter::successors(first, |exception| api.own((api.PyException_GetContext)(exception.get())))
            .take(MAX_CHAINED_EXCEPTIONS)
            .any(|exception| (api.PyErr_GivenExceptionMatches)(exception.get(), class) != 0)
    }
}

/// Whether Python code makes this call. Python runs its signal handlers between two statements, so such a call
/// interrupts no other call of its thread. Call [`is_python_thread`] once before.
pub fn holds_interpreter_lock() -> bool {
    // SAFETY: the signature of this function since Python 3.4. Any thread may call it at any time.
    is_known_python_thread()
        && symbol("PyGILState_Check\0").is_ok_and(|check| unsafe {
            std::mem::transmute::<*mut c_void, unsafe extern "C" fn() -> c_int>(check.as_ptr())() != 0
        })
}
