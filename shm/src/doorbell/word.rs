//! The futex word of one [`Doorbell`]: `{rings:30 | RUNG | PARKED}`.
//!
//! A waiter *arms* the doorbell by setting PARKED, checks for work, and sleeps. A ringer that finds PARKED first
//! *announces* the ring (it counts it and sets RUNG), then wakes the sleepers, and then clears both bits. The
//! documentation of [`doorbell`](super) shows why no wake-up is lost.

use crate::crash_point;
use crate::futex;
use crate::sync::{AtomicU32, Ordering, fence};

/// Bit 0 of a doorbell word: a thread sleeps here, or is about to.
pub const PARKED: u32 = 1;

/// Bit 1: a ringer has announced that it wakes the sleepers, and has not yet cleared PARKED in `settle`.
pub(super) const RUNG: u32 = 2;

/// What one ring adds to the word.
pub(super) const ONE_RING: u32 = 4;

/// Refers to the futex word of a doorbell, in shared memory or on the heap. The word starts as zero.
#[derive(Clone, Copy, Debug)]
pub struct Doorbell<'a>(pub &'a AtomicU32);

impl<'a> Doorbell<'a> {
    /// Announces that this thread is about to sleep, and returns the value to sleep on. The caller must then check for
    /// work. If there is none, sleep on [`word`](Self::word) with [`futex::wait`]. When the wait is over,
    /// [`disarm`](Self::disarm).
    ///
    /// This is for a process that parks one thread at a time. Several threads go through [`Parking`](super::Parking).
    #[must_use = "the armed value is what futex::wait must expect"]
    pub fn arm(&self) -> u32 {
        self.arm_with(|| fence(Ordering::SeqCst))
    }

    /// Clears PARKED, because no thread sleeps here any more. Do not call this while another thread of the process is
    /// parked here: see [`Parking`](super::Parking).
    #[inline]
    pub fn disarm(&self) {
        self.0.fetch_and(!PARKED, Ordering::Relaxed);
    }

    /// Wakes the threads that are parked here, if there are any, and returns whether there were. The caller must store
    /// its work before the call. Lock-free and async-signal-safe.
    pub fn wake(&self) -> bool {
        self.wake_with(|| fence(Ordering::SeqCst))
    }

    /// Like [`wake`](Self::wake), for a caller that has executed `fence(SeqCst)` since it stored its work. So one fence
    /// serves many doorbells.
    #[inline]
    pub fn wake_after_fence(&self) -> bool {
        self.wake_with(|| ())
    }

    /// Whether a thread is parked here at this moment.
    pub fn is_parked(&self) -> bool {
        self.0.load(Ordering::Relaxed) & PARKED != 0
    }

    /// Whether PARKED is set, and no ringer is about to clear it.
    #[inline]
    pub(super) fn is_armed(&self) -> bool {
        self.0.load(Ordering::Relaxed) & (PARKED | RUNG) == PARKED
    }

    /// How many rings found a parked thread. The count wraps at 2^30.
    pub fn rings(&self) -> u32 {
        self.0.load(Ordering::Relaxed) / ONE_RING
    }

    /// The word to sleep on.
    #[inline]
    pub fn word(&self) -> &'a AtomicU32 {
        self.0
    }

    #[inline]
    pub(crate) fn arm_with(&self, fence: impl FnOnce()) -> u32 {
        let mut word = self.0.load(Ordering::Relaxed);
        let armed = loop {
            let armed = (word & !RUNG) | PARKED;
            match self.0.compare_exchange_weak(word, armed, Ordering::Relaxed, Ordering::Relaxed) {
                Ok(_) => break armed,
                Err(now) => word = now,
            }
        };
        // ORDERING(park.ring): PARKED is set before this thread checks for work. Pairs with the fence of `wake`, which
        // is between the ringer's store of the work and its load of PARKED. Model: doorbell::models.
        fence();
        crash_point!("doorbell.armed");
        armed
    }

    #[inline]
    fn wake_with(&self, fence: impl FnOnce()) -> bool {
        let Some(announced) = self.announce_with(fence) else { return false };
        crash_point!("doorbell.announced");
        futex::wake_all(self.0);
        self.settle(announced);
        true
    }

    /// The first half of a ring. Returns the announced word if threads are parked here. The caller must then wake them.
    #[inline]
    pub(crate) fn announce_with(&self, fence: impl FnOnce()) -> Option<u32> {
        // ORDERING(park.ring): the work is stored before the read of PARKED. Pairs with the fence of `arm`. Model:
        // doorbell::models.
        fence();
        let mut word = self.0.load(Ordering::Relaxed);
        while word & PARKED != 0 {
            let announced = word.wrapping_add(ONE_RING) | RUNG;
            match self.0.compare_exchange_weak(word, announced, Ordering::Relaxed, Ordering::Relaxed) {
                Ok(_) => return Some(announced),
                Err(now) => word = now,
            }
        }
        None
    }

    /// The second half of a ring, after the wake: clears PARKED, unless the word has changed since the announcement.
    #[inline]
    pub(crate) fn settle(&self, announced: u32) {
        // When this fails, a thread has armed or left, or another ringer has announced. That ringer then settles.
        let _ = self.0.compare_exchange(announced, announced & !(PARKED | RUNG), Ordering::Relaxed, Ordering::Relaxed);
    }
}
