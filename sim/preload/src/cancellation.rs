//! The two signals with which glibc cancels a thread, and changes the user of all threads.
//!
//! Its handlers ignore a signal from another process, and in a run each signal comes from the supervisor.

use crate::system::{call, hidden, input, number, output, SIGSET_SIZE};
use core::ffi::c_int;
use core::mem::transmute;
use core::sync::atomic::{AtomicUsize, Ordering::Relaxed};

const FIRST_SIGNAL: usize = 32;
/// The handlers of glibc.
static HANDLERS: [AtomicUsize; 2] = [const { AtomicUsize::new(0) }; 2];

/// The beginning of a `siginfo_t`.
#[repr(C)]
struct Info {
    _before_sender: [c_int; 4],
    sender: c_int,
}

#[link(name = "pthread")]
extern "C" {
    fn pthread_setcanceltype(kind: c_int, old: &mut c_int) -> c_int;
    pub fn pthread_testcancel();
}

unsafe extern "C" fn on_signal(signal: c_int, info: &mut Info, context: usize) {
    type Handler = unsafe extern "C" fn(c_int, &mut Info, usize);
    // SAFETY: `wrap_handlers` has stored the handler of this signal.
    unsafe {
        info.sender = call(number::GETPID, []) as c_int;
        transmute::<usize, Handler>(HANDLERS[signal as usize - FIRST_SIGNAL].load(Relaxed))(signal, info, context);
    }
}

/// Call this after a function that may have installed one of the handlers, and before the next scheduling point.
pub fn wrap_handlers() {
    const SIG_IGN: usize = 1;
    let own = on_signal as *const () as usize;
    for (signal, handler) in (FIRST_SIGNAL..).zip(&HANDLERS) {
        // The kernel's `struct sigaction` begins with the handler.
        let mut action = [0_usize; 4];
        // SAFETY: `action` is large enough, and the new handler has the signature of the old one.
        unsafe {
            call(number::RT_SIGACTION, [signal, 0, output(&mut action), SIGSET_SIZE]);
            if action[0] > SIG_IGN && action[0] != own {
                handler.store(core::mem::replace(&mut action[0], own), Relaxed);
                call(number::RT_SIGACTION, [signal, input(&action), 0, SIGSET_SIZE]);
            }
        }
    }
}

#[no_mangle]
unsafe extern "C" fn pthread_cancel(thread: usize) -> c_int {
    // SAFETY: the C library has this function, and this is the caller's argument.
    let result = unsafe { transmute::<usize, unsafe extern "C" fn(usize) -> c_int>(hidden(c"pthread_cancel"))(thread) };
    wrap_handlers();
    result
}

/// Lets a cancellation end the thread during a wait. No frame of this library may have a destructor.
pub fn cancellable<T>(wait: impl FnOnce() -> T) -> T {
    const ASYNCHRONOUS: c_int = 1;
    let mut before = 0;
    // SAFETY: the wait holds no resources.
    unsafe {
        pthread_setcanceltype(ASYNCHRONOUS, &mut before);
        let result = wait();
        pthread_setcanceltype(before, &mut 0);
        result
    }
}
