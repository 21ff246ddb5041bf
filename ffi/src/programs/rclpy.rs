//! Workarounds that need the Python interpreter, if the process has one. All versions of rclpy need them.
//!
//! Most functions query CPython: whether the calling thread is a Python thread, holds the GIL, or is handling a Ctrl-C.
//! [`report_failure_of_worker`] also wraps `os._exit`, so that a failed worker of `multiprocessing` is noticed.
//!
//! Tests for Ctrl-C and for workers: `tests/ros/cases/black_box.py`.

use std::ffi::{c_int, c_void};
use std::ptr::{NonNull, null_mut};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::python::api::{Api, Object, symbol};

/// Two functions of CPython, which any thread may call at any time, even without the GIL.
#[derive(Clone, Copy)]
struct Interpreter {
    thread_state: unsafe extern "C" fn() -> *mut c_void,
    holds_lock: unsafe extern "C" fn() -> c_int,
}

/// Only a successful lookup is cached, because a program may load the interpreter later.
static INTERPRETER: OnceLock<Interpreter> = OnceLock::new();

/// Bounds the walk along an exception's `__context__` chain, which may be a cycle.
const MAX_CHAINED_EXCEPTIONS: usize = 16;

/// Makes `os._exit` call the C function at the address `HANDLER` first.
const WRAP_EXIT: &str = "
import ctypes, os
handler = ctypes.CFUNCTYPE(None, ctypes.c_int, ctypes.c_void_p)(HANDLER)
original = os._exit
def _exit(status):
    if status != 0:
        handler(status, None)
    original(status)
os._exit = _exit
";

/// Whether the process has a Python interpreter, and that interpreter knows the calling thread.
pub fn is_python_thread() -> bool {
    let interpreter = INTERPRETER.get().or_else(|| look_up().map(|found| INTERPRETER.get_or_init(|| found)));
    // SAFETY: see `Interpreter`.
    interpreter.is_some_and(|python| !unsafe { (python.thread_state)() }.is_null())
}

/// Whether the calling thread holds the GIL. If so, this is not a signal handler that has interrupted another call,
/// because Python runs its handlers between statements.
///
/// This takes no lock. It uses only the cached symbols, and returns false until [`is_python_thread`] has found them.
pub fn holds_interpreter_lock() -> bool {
    // SAFETY: see `Interpreter`.
    INTERPRETER.get().is_some_and(|python| unsafe { !(python.thread_state)().is_null() && (python.holds_lock)() != 0 })
}

fn look_up() -> Option<Interpreter> {
    type ThreadState = Option<unsafe extern "C" fn() -> *mut c_void>;
    type HoldsLock = Option<unsafe extern "C" fn() -> c_int>;
    // SAFETY: the names end with NUL. Each result is NULL, or the function that has this signature since Python 3.4.
    unsafe {
        let find = |name: &std::ffi::CStr| libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr());
        Some(Interpreter {
            thread_state: std::mem::transmute::<*mut c_void, ThreadState>(find(c"PyGILState_GetThisThreadState"))?,
            holds_lock: std::mem::transmute::<*mut c_void, HoldsLock>(find(c"PyGILState_Check"))?,
        })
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

/// A worker of `multiprocessing` exits through `os._exit`, which runs no exit handler. In such a worker, this makes
/// `os._exit` call `handler` first, unless the status is 0.
pub fn report_failure_of_worker(handler: extern "C" fn(c_int, *mut c_void)) {
    static IS_WRAPPED: AtomicBool = AtomicBool::new(false);
    if !is_worker() || IS_WRAPPED.swap(true, Ordering::Relaxed) {
        return;
    }
    let Ok(run) = symbol("PyRun_SimpleString\0") else { return };
    // The script gets its own globals, so that the program's names stay as they are.
    let line = format!("exec(\"\"\"{WRAP_EXIT}\"\"\", {{'HANDLER': {}}})\0", handler as usize);
    // SAFETY: CPython's function has this signature. This thread holds the GIL, and the line ends with NUL.
    unsafe { std::mem::transmute::<NonNull<c_void>, unsafe extern "C" fn(*const u8) -> c_int>(run)(line.as_ptr()) };
}

/// Whether the caller is Python code in a worker of `multiprocessing`. This reads the variable behind
/// `parent_process()` instead of calling it, because Python code that runs here could swallow a pending Ctrl-C.
fn is_worker() -> bool {
    if !holds_interpreter_lock() {
        return false;
    }
    let (Ok(api), Ok(none)) = (Api::get(), symbol("_Py_NoneStruct\0")) else { return false };
    // SAFETY: this thread holds the GIL. The names end with NUL, and the references are borrowed or NULL.
    unsafe {
        let module = (api.PyDict_GetItemString)((api.PyImport_GetModuleDict)(), c"multiprocessing.process".as_ptr());
        let variables = if module.is_null() { null_mut() } else { (api.PyModule_GetDict)(module) };
        if variables.is_null() {
            (api.PyErr_Clear)();
            return false;
        }
        let parent = (api.PyDict_GetItemString)(variables, c"_parent_process".as_ptr());
        !parent.is_null() && parent != none.as_ptr()
    }
}
