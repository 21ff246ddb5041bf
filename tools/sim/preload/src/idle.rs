//! The retry loop that replaces a sleep in the kernel: try the call without blocking, tell the supervisor that the
//! thread is idle, and try again. Like the real sleep, it is a cancellation point for `pthread_cancel`.

use crate::interpose::next_symbol;
use crate::protocol::{NEVER, RESTARTED, Timespec, event, request};
use crate::supervisor::{ask_once, now, page, scheduling_point};
use crate::system::EINTR;
use crate::{handlers, preemption};
use core::ffi::c_int;
use core::mem::transmute;
use core::sync::atomic::Ordering::Relaxed;

/// How a call waits.
#[derive(Clone, Copy)]
pub struct Wait {
    pub until: u64,
    /// One of [`event`].
    pub event: usize,
    /// Whether the call continues after a signal handler with `SA_RESTART`.
    pub restarts: bool,
}

impl Wait {
    /// The wait of `poll` and its relatives. `None` if the timeout is invalid.
    pub fn for_io(timeout: Option<&Timespec>) -> Option<Self> {
        let length = timeout.map_or(Some(NEVER), |timeout| timeout.total())?;
        Some(Self { until: now().saturating_add(length), event: event::IO, restarts: false })
    }

    /// A wait without a timeout, or none at all.
    pub fn blocking(is_blocking: bool, event: usize) -> Self {
        Self { until: if is_blocking { NEVER } else { 0 }, event, restarts: true }
    }

    /// Calls `attempt` until it returns something other than `nothing`, or the time is up, or a signal interrupts.
    pub fn retry(self, nothing: isize, mut attempt: impl FnMut() -> isize) -> isize {
        page().has_polled.store(true, Relaxed);
        scheduling_point();
        preemption::point();
        let mut is_interrupted = false;
        loop {
            // SAFETY: each call that waits is a cancellation point, and no frame of this library has a destructor.
            unsafe { pthread_testcancel() };
            let result = attempt();
            if result != nothing || now() >= self.until {
                return result;
            }
            if is_interrupted {
                return EINTR;
            }
            let answer = cancellable(|| ask_once(request::IDLE, [self.until as usize, self.event]));
            is_interrupted = answer == EINTR || (answer == RESTARTED && !self.restarts);
            // A wait for a child tries once more, because the signal may be the SIGCHLD that brings its result.
            if is_interrupted && self.event != event::CHILD {
                return EINTR;
            }
        }
    }
}

/// Sleeps until a virtual time. Returns false if a signal has interrupted the sleep.
pub fn sleep_until(until: u64) -> bool {
    Wait { until, event: event::NONE, restarts: false }.retry(0, || 0) == 0
}

#[link(name = "pthread")]
unsafe extern "C" {
    fn pthread_setcanceltype(kind: c_int, old: &mut c_int) -> c_int;
    fn pthread_testcancel();
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_cancel(thread: usize) -> c_int {
    // SAFETY: the C library has this function, and this is the caller's argument.
    let result =
        unsafe { transmute::<usize, unsafe extern "C" fn(usize) -> c_int>(next_symbol(c"pthread_cancel"))(thread) };
    handlers::wrap_glibc_handlers();
    result
}

/// Lets a cancellation end the thread during a wait. No frame of this library may have a destructor.
#[inline(never)]
fn cancellable<T>(wait: impl FnOnce() -> T) -> T {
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
