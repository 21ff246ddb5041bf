//! A mutex that inherits priority.
//!
//! While a thread waits for this mutex, the kernel runs the holder at the waiter's priority, if that is higher. So a
//! real-time thread waits only for the rest of the critical section, and not for every thread that could preempt the
//! holder. A waiter never spins or yields: the holder may need the same CPU.
//!
//! # Rules
//! 1. The word is 0, or the thread ID of the holder. The kernel sets the highest bit while threads wait.
//! 2. Without contention, locking and unlocking are one compare-and-swap each.
//! 3. Otherwise the kernel queues the thread (`FUTEX_LOCK_PI`), and hands the word to the waiter of the highest
//!    priority (`FUTEX_UNLOCK_PI`).
//! 4. If the holder locks the mutex again without a time-out, it unwinds with [`SelfDeadlock`] instead of hanging.
//!
//! The word is private to the process, so no peer can damage it or die while holding it. All other state is in the
//! kernel: the mutex allocates nothing, and a thread that holds it across `fork` can unlock it in the child.

#[cfg(test)]
mod models;
#[cfg(all(test, not(loom)))]
mod tests;

use std::sync::atomic::{AtomicU32, Ordering, fence};
use std::time::{Duration, Instant};

use parking_lot::lock_api::{self, GuardNoSend, RawMutex as _};

use crate::background::is_real_time;

/// A mutex that inherits priority. It has the methods of parking_lot's, and is not poisoned by a panic.
pub type Mutex<T> = lock_api::Mutex<RawMutex, T>;

/// Holds a [`Mutex`] until it is dropped.
pub type MutexGuard<'a, T> = lock_api::MutexGuard<'a, RawMutex, T>;

/// The payload with which `lock` unwinds if its own thread holds the mutex, as in a signal handler.
#[derive(Debug)]
pub struct SelfDeadlock;

/// The bit that the kernel sets in the word while threads wait.
const WAITERS: u32 = 1 << 31;

/// How long a thread sleeps before it tries again, if the kernel refuses to queue it.
const RETRY_INTERVAL: Duration = Duration::from_micros(50);

/// How many real-time threads of this process wait for a mutex. This is only a hint, and needs no memory order.
static BLOCKED_REAL_TIME_THREADS: AtomicU32 = AtomicU32::new(0);

/// Whether a real-time thread waits for some mutex. A thread that holds one must not sleep then.
pub fn is_real_time_thread_blocked() -> bool {
    BLOCKED_REAL_TIME_THREADS.load(Ordering::Relaxed) > 0
}

/// The word of a mutex. The product uses std's atomic, because statics cannot hold loom's. The model uses loom's.
trait Word {
    /// Stores `new` if the word is `old`, and returns whether it did.
    fn replace(&self, old: u32, new: u32, order: Ordering) -> bool;
}

impl Word for AtomicU32 {
    #[inline]
    fn replace(&self, old: u32, new: u32, order: Ordering) -> bool {
        self.compare_exchange(old, new, order, Ordering::Relaxed).is_ok()
    }
}

/// The memory orders of the mutex. A loom model overrides one of them with a weaker one, to show that it is needed.
trait Strength {
    // ORDERING(mutex.hand_over): Acquire: this thread sees what the last holder did. Pairs with `release`.
    const ACQUIRED: Ordering = Ordering::Acquire;
    // ORDERING(mutex.hand_over): Release: the next holder sees what this thread did. Pairs with `acquire`.
    const RELEASED: Ordering = Ordering::Release;
}

struct Full;
impl Strength for Full {}

#[inline]
fn acquire<S: Strength>(word: &impl Word, thread: u32) -> bool {
    word.replace(0, thread, S::ACQUIRED)
}

#[inline]
fn release<S: Strength>(word: &impl Word, thread: u32) -> bool {
    word.replace(thread, 0, S::RELEASED)
}

/// The lock of a [`Mutex`], without a value.
#[derive(Debug)]
pub struct RawMutex(AtomicU32);

impl RawMutex {
    /// Waits for the mutex. Returns false if the time `end` is reached first.
    #[cold]
    fn lock_slow(&self, end: Option<Instant>) -> bool {
        // Only this thread can remove its own ID from the word, so the load needs no memory order.
        if end.is_none() && self.0.load(Ordering::Relaxed) & !WAITERS == thread_id() {
            std::panic::resume_unwind(Box::new(SelfDeadlock));
        }
        let count = u32::from(is_real_time());
        BLOCKED_REAL_TIME_THREADS.fetch_add(count, Ordering::Relaxed);
        let is_locked = self.wait_in_kernel(end);
        BLOCKED_REAL_TIME_THREADS.fetch_sub(count, Ordering::Relaxed);
        is_locked
    }

    fn wait_in_kernel(&self, end: Option<Instant>) -> bool {
        loop {
            let left = end.map(|end| end.saturating_duration_since(Instant::now()));
            let is_locked = match left {
                None => self.futex(libc::FUTEX_LOCK_PI, None),
                // `FUTEX_LOCK_PI` cannot be used here: only `FUTEX_LOCK_PI2` takes a time of the monotonic clock. It
                // needs Linux 5.14.
                Some(left) => self.futex(libc::FUTEX_LOCK_PI2, Some(monotonic_after(left))),
            };
            if is_locked {
                // The kernel has stored this thread's ID. Pairs with the fence of `unlock_slow`.
                fence(Full::ACQUIRED);
                return true;
            }
            if end.is_some_and(|end| end <= Instant::now()) {
                return false;
            }
            // The call failed early, so an old kernel or a sandbox lacks the operation. Poll, without inheritance.
            std::thread::sleep(RETRY_INTERVAL);
            if self.try_lock().is_some() {
                return true;
            }
        }
    }

    #[cold]
    fn unlock_slow(&self) {
        fence(Full::RELEASED);
        if !self.futex(libc::FUTEX_UNLOCK_PI, None) {
            // The kernel refuses in a forked child, where this thread has a new ID. The waiters exist only in the
            // parent, so clearing the word is enough.
            self.0.store(0, Full::RELEASED);
        }
    }

    fn futex(&self, operation: libc::c_int, end: Option<libc::timespec>) -> bool {
        let end = end.as_ref().map_or(std::ptr::null(), std::ptr::from_ref);
        // SAFETY: the mutex's word and the deadline `end` live through the call. The kernel changes the word only
        // atomically.
        unsafe { libc::syscall(libc::SYS_futex, self.0.as_ptr(), operation | libc::FUTEX_PRIVATE_FLAG, 0, end) == 0 }
    }
}

// SAFETY: the word holds the ID of one thread at a time, and only that thread, or the kernel on its behalf, replaces
// that ID.
unsafe impl lock_api::RawMutex for RawMutex {
    const INIT: RawMutex = RawMutex(AtomicU32::new(0));

    /// The kernel lets only the holder unlock.
    type Guard = GuardNoSend;

    #[inline]
    fn lock(&self) -> GuardNoSend {
        if self.try_lock().is_none() {
            self.lock_slow(None);
        }
        GuardNoSend::new()
    }

    #[inline]
    fn try_lock(&self) -> Option<GuardNoSend> {
        acquire::<Full>(&self.0, thread_id()).then(GuardNoSend::new)
    }

    #[inline]
    unsafe fn unlock(&self, _: GuardNoSend) {
        let holder = self.0.load(Ordering::Relaxed) & !WAITERS;
        if !release::<Full>(&self.0, holder) {
            self.unlock_slow();
        }
    }

    fn is_locked(&self) -> bool {
        self.0.load(Ordering::Relaxed) != 0
    }
}

// SAFETY: both methods return a guard only where `lock` would have returned.
unsafe impl lock_api::RawMutexTimed for RawMutex {
    type Duration = Duration;
    type Instant = Instant;

    fn try_lock_for(&self, timeout: Duration) -> Option<GuardNoSend> {
        self.try_lock().or_else(|| self.lock_slow(Instant::now().checked_add(timeout)).then(GuardNoSend::new))
    }

    fn try_lock_until(&self, end: Instant) -> Option<GuardNoSend> {
        self.try_lock().or_else(|| self.lock_slow(Some(end)).then(GuardNoSend::new))
    }
}

/// The kernel's ID of the calling thread, without a system call.
///
/// The C library caches the ID and updates it after `fork`, but exposes it only inside the ID of the thread's CPU-time
/// clock. Linux defines that clock ID as `!thread_id << 3`, plus three low bits for the kind of clock.
#[inline]
fn thread_id() -> u32 {
    let mut clock: libc::clockid_t = 0;
    // SAFETY: the calling thread exists, so the call succeeds. `clock` lives through the call.
    unsafe { libc::pthread_getcpuclockid(libc::pthread_self(), &mut clock) };
    !(clock >> 3) as u32
}

/// The time that CLOCK_MONOTONIC will show after `left`.
fn monotonic_after(left: Duration) -> libc::timespec {
    let mut now = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the clock exists on every Linux, and `now` lives through the call.
    unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC, &mut now) };
    let end = Duration::new(now.tv_sec as u64, now.tv_nsec as u32).saturating_add(left);
    libc::timespec { tv_sec: end.as_secs().try_into().unwrap_or(libc::time_t::MAX), tv_nsec: end.subsec_nanos().into() }
}
