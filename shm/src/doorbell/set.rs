//! The doorbells of one context. There are several, so that a sample wakes only the threads that wait for it.
//!
//! # Rules
//! 1. Each thread parks at one doorbell, given by its [`DoorbellId`]. Before it parks, it sets this doorbell's bit in
//!    the mask of each endpoint for which it waits.
//! 2. A process that has stored work for an endpoint executes a fence, reads the endpoint's mask, and rings those
//!    doorbells. If it does not know which endpoint the work is for, it rings all doorbells of the context.
//! 3. A bit stays in the mask after the wait. At worst that costs a needless ring.
//!
//! The waiter executes the fence of parking after it has stored the bit and PARKED. So the ringer sees both, or the
//! waiter sees the work.

use super::word::Doorbell;
use crate::bits::bits;
use crate::sync::{AtomicU32, Ordering, fence};
use std::sync::atomic::AtomicU8;

/// How many doorbells a context has. They fill a cache line.
pub const DOORBELLS: usize = 16;

/// One of the doorbells of a context, by its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DoorbellId(u8);

impl DoorbellId {
    /// The doorbell of the thread that runs the callbacks.
    pub const CALLBACKS: DoorbellId = DoorbellId(DOORBELLS as u8 - 1);

    /// The doorbell of the calling thread. If a process has more waiting threads than doorbells, some threads share
    /// one.
    #[inline]
    pub fn of_thread() -> DoorbellId {
        static THREADS: AtomicU8 = AtomicU8::new(0);
        thread_local! {
            static OWN: DoorbellId = DoorbellId(THREADS.fetch_add(1, Ordering::Relaxed) % DoorbellId::CALLBACKS.0);
        }
        OWN.with(|own| *own)
    }

    /// The index of this doorbell among the doorbells of a context.
    pub fn index(self) -> usize {
        usize::from(self.0)
    }

    /// The doorbell's bit in a mask of doorbells.
    pub fn name(self) -> u16 {
        1 << self.0
    }
}

/// All doorbells of a context.
#[derive(Clone, Copy, Debug)]
pub struct Doorbells<'a>(pub &'a [AtomicU32; DOORBELLS]);

impl<'a> Doorbells<'a> {
    /// The doorbell with this id.
    #[inline]
    pub fn at(&self, doorbell: DoorbellId) -> Doorbell<'a> {
        Doorbell(&self.0[doorbell.index()])
    }

    /// Wakes every thread that is parked at any of these doorbells, and returns whether there was one. The caller must
    /// store its work before the call. Lock-free and async-signal-safe.
    pub fn wake(&self) -> bool {
        fence(Ordering::SeqCst);
        self.wake_after_fence()
    }

    /// Like [`wake`](Self::wake), for a caller that has executed `fence(SeqCst)` since it stored its work.
    pub fn wake_after_fence(&self) -> bool {
        self.wake_mask(u16::MAX)
    }

    /// Wakes the threads that are parked at the doorbells whose bits are set in `mask`. The caller must have stored
    /// its work, executed `fence(SeqCst)`, and then read `mask`.
    #[inline]
    pub fn wake_mask(&self, mask: u16) -> bool {
        let mut woke = false;
        for bit in bits(mask.into()) {
            woke |= self.at(DoorbellId(bit.trailing_zeros() as u8)).wake_after_fence();
        }
        woke
    }

    /// Whether a thread is parked at any of these doorbells at this moment.
    pub fn is_parked(&self) -> bool {
        self.0.iter().any(|word| Doorbell(word).is_parked())
    }

    /// How many rings found a parked thread. The count wraps at 2^30.
    pub fn rings(&self) -> u32 {
        self.0.iter().fold(0, |rings, word| (rings + Doorbell(word).rings()) % (1 << 30))
    }
}
