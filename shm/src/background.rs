//! Threads that the plugin starts for itself, inside the program of a user.

use std::io;
use std::mem::MaybeUninit;
use std::thread::{Builder, JoinHandle};

/// Signals of faults that a thread causes itself. If they were blocked they would end the process, for example when a
/// page of a shared file is gone.
pub(crate) const FAULT_SIGNALS: [libc::c_int; 5] =
    [libc::SIGBUS, libc::SIGSEGV, libc::SIGFPE, libc::SIGILL, libc::SIGTRAP];

/// Starts a thread that blocks all signals, so that they go to the user's threads. The signals of its own faults stay
/// unblocked, even if the calling thread blocks them.
///
/// # Errors
/// The operating system cannot start a thread.
pub fn spawn(builder: Builder, work: impl FnOnce() + Send + 'static) -> io::Result<JoinHandle<()>> {
    let (mut others, mut before) = (MaybeUninit::<libc::sigset_t>::uninit(), MaybeUninit::uninit());
    // SAFETY: both sets live through the calls, and sigfillset initializes the one that is read. With valid signal
    // numbers and SIG_SETMASK none of the calls fails.
    unsafe {
        libc::sigfillset(others.as_mut_ptr());
        for signal in FAULT_SIGNALS {
            libc::sigdelset(others.as_mut_ptr(), signal);
        }
        libc::pthread_sigmask(libc::SIG_SETMASK, others.as_ptr(), before.as_mut_ptr());
    }
    let started = builder.spawn(work);
    // SAFETY: pthread_sigmask has initialized `before`.
    unsafe { libc::pthread_sigmask(libc::SIG_SETMASK, before.as_ptr(), std::ptr::null_mut()) };
    started
}

/// Gives the calling thread the ordinary scheduling policy. A new thread inherits a real-time priority from the thread
/// that starts it.
pub fn drop_real_time_priority() {
    let ordinary = libc::sched_param { sched_priority: 0 };
    // SAFETY: the parameter lives through the call. If the call fails, the thread keeps its policy.
    unsafe { libc::pthread_setschedparam(libc::pthread_self(), libc::SCHED_OTHER, &ordinary) };
}

/// Asks the kernel whether the calling thread has a real-time policy now.
pub fn is_real_time() -> bool {
    // SAFETY: `sched_getscheduler` takes no pointer. 0 is the calling thread.
    let policy = unsafe { libc::sched_getscheduler(0) } & !libc::SCHED_RESET_ON_FORK;
    matches!(policy, libc::SCHED_FIFO | libc::SCHED_RR | libc::SCHED_DEADLINE)
}
