//! Sleeping on several words at once.

use super::deadline::Deadline;
use super::one::{WaitEnd, end_of, wait};
use crate::sync::{AtomicU32, Ordering, address};
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// How many words the kernel takes in one futex_waitv.
const MAX_WORDS: usize = 128;

/// One word of futex_waitv, as the kernel wants it.
#[repr(C)]
#[derive(Clone, Copy)]
struct Waiter {
    expected: u64,
    address: u64,
    flags: u32,
    reserved: u32,
}

/// FUTEX2_SIZE_U32, without FUTEX2_PRIVATE.
const SHARED_U32: u32 = 2;

/// How long a thread sleeps between two polls, if the kernel cannot wait for several words.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Set when the kernel has refused futex_waitv: it is older than Linux 5.16, or a sandbox forbids the call.
static NO_WAITV: AtomicBool = AtomicBool::new(false);

/// Sleeps while each word has its expected value, until another thread wakes the sleepers of one of them, the deadline
/// passes or a signal comes. Without words it sleeps until the deadline or a signal.
///
/// With more than 128 words, or a kernel without futex_waitv, the thread wakes every 5 ms to poll the words.
pub fn wait_any(words: &[(&AtomicU32, u32)], deadline: Option<Deadline>) -> WaitEnd {
    match words {
        [] => wait(&AtomicU32::new(0), 0, deadline),
        [(word, expected)] => wait(word, *expected, deadline),
        _ if words.len() > MAX_WORDS || NO_WAITV.load(Ordering::Relaxed) => poll_words(words, deadline),
        _ => wait_many(words, deadline),
    }
}

fn wait_many(words: &[(&AtomicU32, u32)], deadline: Option<Deadline>) -> WaitEnd {
    let mut waiters = [Waiter { expected: 0, address: 0, flags: 0, reserved: 0 }; MAX_WORDS];
    for (waiter, (word, expected)) in waiters.iter_mut().zip(words) {
        let Some(address) = address(word) else { return WaitEnd::Changed };
        *waiter = Waiter { expected: u64::from(*expected), address: address as u64, flags: SHARED_U32, reserved: 0 };
    }
    let until = deadline.map(Deadline::timespec);
    let until = until.as_ref().map_or(std::ptr::null(), std::ptr::from_ref);
    // SAFETY: the waiters, their words and the deadline live through the call, and the kernel only reads them. `Waiter`
    // has the layout of the kernel's `struct futex_waitv`, and the array has at least as many as the call says.
    let result = unsafe {
        libc::syscall(libc::SYS_futex_waitv, waiters.as_ptr(), words.len() as u32, 0_u32, until, libc::CLOCK_MONOTONIC)
    };
    let is_unsupported = matches!(std::io::Error::last_os_error().raw_os_error(), Some(libc::ENOSYS | libc::EPERM));
    if result < 0 && is_unsupported {
        NO_WAITV.store(true, Ordering::Relaxed);
        return poll_words(words, deadline);
    }
    end_of(result)
}

/// The fallback for futex_waitv: repeatedly checks all words, and sleeps on the first word for a short time.
pub(super) fn poll_words(words: &[(&AtomicU32, u32)], deadline: Option<Deadline>) -> WaitEnd {
    loop {
        if words.iter().any(|(word, expected)| word.load(Ordering::Relaxed) != *expected) {
            return WaitEnd::Changed;
        }
        if deadline.is_some_and(Deadline::passed) {
            return WaitEnd::TimedOut;
        }
        let next_poll = Deadline::after(POLL_INTERVAL);
        let (word, expected) = words[0];
        match wait(word, expected, Some(deadline.map_or(next_poll, |end| end.min(next_poll)))) {
            WaitEnd::TimedOut => {}
            end => return end,
        }
    }
}
