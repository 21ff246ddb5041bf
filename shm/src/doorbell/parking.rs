//! The threads of one process that are parked at one doorbell. A thread *arms* it, by setting the bit PARKED, before it
//! sleeps.

use super::word::Doorbell;
use crate::futex::{self, Deadline, WaitEnd};
use crate::sync::{fence, AtomicU32, Mutex, Ordering};

/// Counts the threads of this process that are parked at a doorbell. A process has one `Parking` for each doorbell that
/// it owns. The lock makes changing the count and changing PARKED one step. Ringers never take the lock.
#[derive(Debug)]
pub struct Parking {
    threads: Mutex<u32>,
}

impl Parking {
    /// Creates a count with no parked threads.
    pub fn new() -> Parking {
        Parking { threads: Mutex::new(0) }
    }

    /// Parks the calling thread by arming the doorbell. The caller must then check for work, and call [`Parked::sleep`]
    /// if there is none.
    #[inline]
    pub fn park<'a>(&'a self, doorbell: Doorbell<'a>) -> Parked<'a> {
        self.park_with(doorbell, || fence(Ordering::SeqCst))
    }

    #[inline]
    pub(crate) fn park_with<'a>(&'a self, doorbell: Doorbell<'a>, fence: impl FnOnce()) -> Parked<'a> {
        let mut threads = self.threads.lock();
        *threads += 1;
        let armed = doorbell.arm_with(fence);
        drop(threads);
        Parked { parking: self, doorbell, armed }
    }

    /// How many threads are parked.
    pub fn threads(&self) -> u32 {
        *self.threads.lock()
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
        let mut threads = self.parking.threads.lock();
        *threads -= 1;
        if *threads == 0 {
            self.doorbell.disarm();
        }
    }
}
