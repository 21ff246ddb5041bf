//! Lets several threads of a process park at one doorbell. They share the doorbell's PARKED bit: each thread sets the
//! bit (*arms* the doorbell), and only the last one to leave may clear it (*disarms*).

use super::word::Doorbell;
use crate::futex::{self, Deadline, WaitEnd};
use crate::sync::{AtomicU32, Mutex, Ordering, fence};

/// The bit of the count that is set while the last thread to leave clears PARKED.
const DISARMING: u32 = 1 << 31;

/// Counts the threads of this process that are parked at a doorbell. A process has one `Parking` for each doorbell that
/// it owns. Ringers never use it.
///
/// # Rules
/// 1. A thread counts itself before it arms the doorbell. If it finds DISARMING in the count, it first waits for the
///    lock.
/// 2. The last thread to leave clears PARKED, unless a ringing process is about to clear it. It takes the lock, and
///    sets DISARMING by a compare-and-swap that fails if any thread is counted. It clears PARKED, and then DISARMING.
///
/// So PARKED is never cleared after a counted thread has set it, and a thread that was woken takes no lock.
#[derive(Debug)]
pub struct Parking {
    threads: AtomicU32,
    disarming: Mutex<()>,
}

/// The steps of the protocol whose order matters. A model runs the protocol with one of them weakened.
pub(super) trait Strength {
    // ORDERING(park.leave): Acquire: a thread arms after the last disarming has ended. Pairs with `DISARMED`.
    const COUNTED: Ordering = Ordering::Acquire;
    // ORDERING(park.leave): Release: PARKED is cleared before DISARMING is. Pairs with `COUNTED`.
    const DISARMED: Ordering = Ordering::Release;
    /// Whether a thread that finds DISARMING waits for the lock.
    const WAITS: bool = true;
}

pub(super) struct Full;
impl Strength for Full {}

impl Parking {
    /// Creates a count with no parked threads.
    pub fn new() -> Parking {
        Parking { threads: AtomicU32::new(0), disarming: Mutex::new(()) }
    }

    /// Parks the calling thread by arming the doorbell. The caller must then check for work, and call [`Parked::sleep`]
    /// if there is none.
    #[inline]
    pub fn park<'a>(&'a self, doorbell: Doorbell<'a>) -> Parked<'a> {
        self.park_with::<Full>(doorbell, || fence(Ordering::SeqCst))
    }

    #[inline]
    pub(super) fn park_with<'a, S: Strength>(&'a self, doorbell: Doorbell<'a>, fence: impl FnOnce()) -> Parked<'a> {
        if self.threads.fetch_add(1, S::COUNTED) & DISARMING != 0 && S::WAITS {
            self.wait_until_disarmed();
        }
        Parked { parking: self, doorbell, armed: doorbell.arm_with(fence) }
    }

    #[cold]
    fn wait_until_disarmed(&self) {
        drop(self.disarming.lock());
    }

    /// Uncounts the calling thread. The last thread calls `clear`, which must clear PARKED.
    #[inline]
    pub(super) fn leave<S: Strength>(&self, doorbell: Doorbell<'_>, clear: impl FnOnce(Doorbell<'_>)) {
        // AcqRel: the last thread sees the arming of those that have left. Otherwise PARKED might stay set needlessly.
        if self.threads.fetch_sub(1, Ordering::AcqRel) == 1 && doorbell.is_armed() {
            self.disarm::<S>(doorbell, clear);
        }
    }

    #[inline(never)]
    fn disarm<S: Strength>(&self, doorbell: Doorbell<'_>, clear: impl FnOnce(Doorbell<'_>)) {
        let _disarming = self.disarming.lock();
        if self.threads.compare_exchange(0, DISARMING, Ordering::Acquire, Ordering::Relaxed).is_ok() {
            clear(doorbell);
            self.threads.fetch_sub(DISARMING, S::DISARMED);
        }
    }

    /// How many threads are parked.
    pub fn threads(&self) -> u32 {
        self.threads.load(Ordering::Relaxed) & !DISARMING
    }
}

impl Default for Parking {
    fn default() -> Parking {
        Parking::new()
    }
}

/// A parked thread. Dropping this unparks it.
#[must_use = "dropping it unparks the thread"]
#[derive(Debug)]
pub struct Parked<'a> {
    parking: &'a Parking,
    doorbell: Doorbell<'a>,
    armed: u32,
}

impl Parked<'_> {
    /// The armed value of the doorbell word. The thread sleeps only while the word has this value.
    pub fn armed(&self) -> u32 {
        self.armed
    }

    /// The doorbell word and its armed value, for [`futex::wait_any`].
    pub fn word(&self) -> (&AtomicU32, u32) {
        (self.doorbell.word(), self.armed)
    }

    /// Whether the word has changed since it was armed, so that a sleep would return at once. The caller checks for
    /// work as after a sleep.
    pub fn has_rung(&self) -> bool {
        self.doorbell.word().load(Ordering::Relaxed) != self.armed
    }

    /// Sleeps until somebody rings, the deadline passes or a signal comes. The caller must then [`rearm`](Self::rearm)
    /// and check for work again.
    #[inline]
    pub fn sleep(&self, deadline: Option<Deadline>) -> WaitEnd {
        futex::wait(self.doorbell.word(), self.armed, deadline)
    }

    /// Arms the doorbell again after a sleep, because a ring clears PARKED.
    pub fn rearm(&mut self) {
        self.armed = self.doorbell.arm();
    }
}

impl Drop for Parked<'_> {
    #[inline]
    fn drop(&mut self) {
        self.parking.leave::<Full>(self.doorbell, |doorbell| doorbell.disarm());
    }
}
