//! Sleeping on one word, and waking whoever sleeps there.

use super::deadline::Deadline;
use crate::sync::{AtomicU32, address};

/// How a sleep ended. In every case the caller must check its condition again, because the kernel may also wake a
/// thread spuriously.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum WaitEnd {
    /// Another thread woke the sleepers of the word.
    Woken,
    /// The word did not have the expected value, so the thread did not sleep.
    Changed,
    /// The deadline passed.
    TimedOut,
    /// A signal handler ran.
    Signal,
}

/// Sleeps while `word` is `expected`, until another thread wakes its sleepers, the deadline passes or a signal comes.
/// Without a deadline the sleep may last forever.
#[inline]
pub fn wait(word: &AtomicU32, expected: u32, deadline: Option<Deadline>) -> WaitEnd {
    let Some(address) = address(word) else { return WaitEnd::Changed };
    let until = deadline.map(Deadline::timespec);
    let until = until.as_ref().map_or(std::ptr::null(), std::ptr::from_ref);
    // SAFETY: `word` and the deadline live through the call, and the kernel only reads them. FUTEX_WAIT_BITSET takes an
    // absolute time, of CLOCK_MONOTONIC unless a flag says otherwise.
    let result = unsafe {
        libc::syscall(
            libc::SYS_futex,
            address,
            libc::FUTEX_WAIT_BITSET,
            expected,
            until,
            std::ptr::null::<u32>(),
            libc::FUTEX_BITSET_MATCH_ANY,
        )
    };
    end_of(result)
}

/// Wakes all threads that sleep on the word, and returns how many. It is async-signal-safe and keeps errno.
#[inline]
pub fn wake_all(word: &AtomicU32) -> u32 {
    let Some(address) = address(word) else { return 0 };
    // SAFETY: the word lives through the call, which neither reads nor writes it. errno is this thread's own.
    let woken = unsafe {
        let errno = libc::__errno_location();
        let before = *errno;
        let woken = libc::syscall(libc::SYS_futex, address, libc::FUTEX_WAKE, i32::MAX);
        *errno = before;
        woken
    };
    u32::try_from(woken).unwrap_or(0)
}

/// Interprets the result of a futex system call. That call must be the thread's last system call, because this function
/// reads errno.
#[inline]
pub(super) fn end_of(result: libc::c_long) -> WaitEnd {
    if result >= 0 {
        return WaitEnd::Woken;
    }
    end_of_error()
}

fn end_of_error() -> WaitEnd {
    match std::io::Error::last_os_error().raw_os_error() {
        Some(libc::ETIMEDOUT) => WaitEnd::TimedOut,
        Some(libc::EINTR) => WaitEnd::Signal,
        // EAGAIN: the word had another value. After any other error the thread has not slept either, so the caller
        // checks again.
        _ => WaitEnd::Changed,
    }
}
