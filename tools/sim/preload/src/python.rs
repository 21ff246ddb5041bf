//! Reads the stack frames of a Python program, and installs the profiler hook that makes its lines preemption points.
//! This uses the interpreter's C API, as of Python 3.9.

use crate::interpose::{is_same_library, weak_symbol};
use crate::protocol::preemption;
use core::ffi::{CStr, c_char, c_int};
use core::mem::transmute;
use core::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

/// Calls a function of Python whose arguments are pointers. The result is 0 if the program does not have it.
macro_rules! python {
    ($name:literal $(, $argument:expr)*) => {
        invoke(weak_symbol!($name), [$($argument),*])
    };
}

/// # Safety
/// The arguments must be valid for the function, and the thread must hold the interpreter's lock if it needs that.
unsafe fn invoke<const N: usize>(function: usize, arguments: [usize; N]) -> usize {
    type Function = unsafe extern "C" fn(usize, usize, usize) -> usize;
    let [a, b, c] = core::array::from_fn(|index| arguments.get(index).copied().unwrap_or(0));
    // SAFETY: on both architectures, a function ignores the arguments that it does not have.
    unsafe { transmute::<usize, Option<Function>>(function).map_or(0, |function| function(a, b, c)) }
}

/// `PyTrace_CALL`, `PyTrace_RETURN` and `PyTrace_C_RETURN`.
const CALL: c_int = 0;
const RETURN: c_int = 3;
const RETURN_FROM_C: c_int = 6;

/// The profile function of all threads.
pub type Profiler = unsafe extern "C" fn(usize, Frame, c_int) -> c_int;

static IS_PROFILED: AtomicBool = AtomicBool::new(false);

/// A frame of the current thread, which holds the interpreter's lock. The thread's stack keeps it alive.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct Frame(usize);

impl Frame {
    fn caller(self) -> Option<Self> {
        // SAFETY: the type vouches for the frame and the lock.
        unsafe {
            let caller = python!("PyFrame_GetBack", self.0);
            python!("Py_DecRef", caller);
            (caller != 0).then_some(Self(caller))
        }
    }

    pub fn line(self) -> u32 {
        // SAFETY: the type vouches for the frame and the lock.
        unsafe { python!("PyFrame_GetLineNumber", self.0) as c_int }.max(0) as u32
    }

    /// The path of the frame's file. A NUL byte follows the returned text.
    pub fn path(&self) -> &str {
        static KEY: AtomicUsize = AtomicUsize::new(0);
        self.text_of_code(c"co_filename", &KEY)
    }

    pub fn function(&self) -> &str {
        static KEY: AtomicUsize = AtomicUsize::new(0);
        self.text_of_code(c"co_name", &KEY)
    }

    /// Reads a string attribute of the frame's code object. `key` caches the attribute's name as a Python string.
    fn text_of_code(&self, attribute: &CStr, key: &AtomicUsize) -> &str {
        // SAFETY: the type vouches for the frame and the lock. The frame keeps its code alive, and the code its texts.
        unsafe {
            if key.load(Relaxed) == 0 {
                key.store(python!("PyUnicode_InternFromString", attribute.as_ptr() as usize), Relaxed);
            }
            let code = python!("PyFrame_GetCode", self.0);
            let text = python!("PyObject_GetAttr", code, key.load(Relaxed));
            let bytes = python!("PyUnicode_AsUTF8", text) as *const c_char;
            python!("Py_DecRef", text);
            python!("Py_DecRef", code);
            if bytes.is_null() {
                python!("PyErr_Clear");
                return &"\0"[..0];
            }
            core::str::from_utf8_unchecked(CStr::from_ptr(bytes).to_bytes())
        }
    }

    /// This frame, its caller, and so on.
    pub fn outwards(self) -> impl Iterator<Item = Self> {
        core::iter::successors(Some(self), |frame| frame.caller())
    }

    /// Whether the frame belongs to the standard library, whose loops depend on variables and paths.
    fn is_standard(self) -> bool {
        preemption::is_in_standard_library(self.path())
    }

    /// The frame at which this profiler event is a preemption point, if any. It is never in the standard library. The
    /// interpreter itself switches threads at the start of a function, and after a call into C.
    pub fn at_switch(self, event: c_int) -> Option<Self> {
        match event {
            CALL => self.caller().into_iter().chain([self]).find(|frame| !frame.is_standard()),
            RETURN_FROM_C if !self.is_standard() => Some(self),
            RETURN if self.is_standard() => self.caller().filter(|caller| !caller.is_standard()),
            _ => None,
        }
    }
}

/// Whether the current thread runs Python code.
pub fn is_python_thread() -> bool {
    // SAFETY: this needs no lock, and works at any time.
    weak_symbol!("PyFrame_GetCode") != 0 && unsafe { python!("PyGILState_GetThisThreadState") } != 0
}

fn holds_lock() -> bool {
    // SAFETY: this needs no lock.
    is_python_thread() && unsafe { python!("PyGILState_Check") } as c_int != 0
}

/// Whether the profiler finds the preemption points of the current thread.
pub fn has_line_preemption() -> bool {
    IS_PROFILED.load(Relaxed) && is_python_thread()
}

/// Sets the profiler of this thread and the new one, if the interpreter is about to start one with the function `main`.
pub fn profile_if_python_starts_thread(main: usize, profiler: Profiler) {
    if !holds_lock() || !is_same_library(main, weak_symbol!("PyFrame_GetCode")) {
        return;
    }
    IS_PROFILED.store(true, Relaxed);
    // SAFETY: the thread holds the lock, and is in a call from Python. The new thread has its state already.
    unsafe {
        if weak_symbol!("PyEval_SetProfileAllThreads") != 0 {
            python!("PyEval_SetProfileAllThreads", profiler as usize);
            return;
        }
        // In these older versions cProfile uses the same hook, so do not replace a profiler that the program has set.
        let own = python!("PyObject_CallNoArgs", python!("PySys_GetObject", c"getprofile".as_ptr() as usize));
        python!("Py_DecRef", own);
        if own == weak_symbol!("_Py_NoneStruct") {
            python!("PyEval_SetProfile", profiler as usize);
        }
        let newest = python!("PyInterpreterState_ThreadHead", python!("PyInterpreterState_Get"));
        python!("_PyEval_SetProfile", newest, profiler as usize);
    }
}

/// Gives up the interpreter's lock, and returns the state of the thread.
///
/// # Safety
/// The thread must be in the profiler, and must call [`lock`] before it leaves that.
pub unsafe fn unlock() -> usize {
    // SAFETY: the profiler has the lock, and may let other threads run, like any Python function.
    unsafe { python!("PyEval_SaveThread") }
}

/// # Safety
/// `state` must be the result of [`unlock`].
pub unsafe fn lock(state: usize) {
    // SAFETY: the caller vouches for the state.
    unsafe { python!("PyEval_RestoreThread", state) };
}

fn current_frames() -> impl Iterator<Item = Frame> {
    // SAFETY: the callers hold the lock.
    let innermost = unsafe { python!("PyEval_GetFrame") };
    (innermost != 0).then_some(Frame(innermost)).into_iter().flat_map(Frame::outwards)
}

/// Calls `visit` with the current thread's frames, innermost first, while it returns true. Visits none if a held thread
/// might keep this one from getting the interpreter's lock.
pub fn visit_frames(visit: impl FnMut(Frame) -> bool) {
    if holds_lock() {
        current_frames().all(visit);
    } else if is_python_thread() && !IS_PROFILED.load(Relaxed) {
        with_lock(|| _ = current_frames().all(visit));
    }
}

/// Runs `work`. In a Python thread, takes the interpreter's lock first.
pub fn with_lock(work: impl FnOnce()) {
    if !is_python_thread() {
        return work();
    }
    // SAFETY: the thread has a state, and gives the lock back.
    unsafe {
        let before = python!("PyGILState_Ensure");
        work();
        python!("PyGILState_Release", before);
    }
}

/// Whether a function `NAME` has called the current one, `NAME_async`, in the same file, as in rclpy's blocking calls.
pub fn is_in_synchronous_call() -> bool {
    if !holds_lock() {
        return false;
    }
    let mut frames = current_frames();
    let (Some(inner), Some(outer)) = (frames.next(), frames.next()) else { return false };
    inner.function().strip_suffix("_async") == Some(outer.function()) && inner.path() == outer.path()
}
