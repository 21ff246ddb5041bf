//! The options of a run, and the counters that its processes share.

use std::sync::atomic::{AtomicU8, AtomicU32, AtomicU64};

/// The highest number of items in a run.
pub const MAX_ITEMS: usize = 1 << 20;
/// How many consumers run at a time.
pub(super) const CONSUMERS: usize = 5;

/// How many items to send, and how many consumers to kill.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// How many items the producer sends.
    pub items: u64,
    /// How many consumers are killed.
    pub kills: u64,
    /// The seed of the random numbers.
    pub seed: u64,
}

/// Counters that the processes share. They are not in `/dev/shm`.
pub struct Board {
    /// How often each item was acknowledged. A killed consumer may not have counted its last one.
    pub(super) acked: [AtomicU8; MAX_ITEMS],
    /// How often each item was claimed.
    pub(super) claimed: [AtomicU8; MAX_ITEMS],
    /// The item that each consumer is about to acknowledge, or 0.
    pub(super) current: [AtomicU64; CONSUMERS],
    pub(super) done: AtomicU64,
    /// How many acknowledgements came after the lease had expired.
    pub(super) late: AtomicU64,
    pub(super) ended: AtomicU32,
    pub(super) joined: [AtomicU32; CONSUMERS],
    /// Not 0: no more consumers are killed, so the producer may send the last item.
    pub(super) calm: AtomicU32,
}
