//! The options of a run, and the counters that its processes share.

use std::sync::atomic::AtomicU64;

#[derive(clap::Parser, Clone, Copy)]
#[command(about = "Send bytes through a stream, and measure throughput, memory and what is left if a side is killed")]
pub struct Options {
    /// How many bytes to send
    #[arg(long, default_value_t = 10 << 30)]
    pub bytes: u64,
    /// How many chunks may be in flight
    #[arg(long, default_value_t = 8)]
    pub window: usize,
    /// The size of a chunk in bytes
    #[arg(long, default_value_t = 64 << 10)]
    pub chunk: usize,
}

impl Options {
    pub(super) fn chunks(&self) -> u64 {
        self.bytes.div_ceil(self.chunk as u64)
    }
}

/// Counters that the processes share. They are not in `/dev/shm`.
pub struct Board {
    pub(super) sent: AtomicU64,
    pub(super) consumed: AtomicU64,
    pub(super) peak: AtomicU64,
    /// How the stream ended for the consumer: [`NOT_ENDED`], [`FINISHED`] or [`BROKEN`].
    pub(super) ended: AtomicU64,
    /// The number of the last chunk, as the end of the stream reported it.
    pub(super) last: AtomicU64,
    pub(super) deserted: AtomicU64,
}

pub(super) const NOT_ENDED: u64 = 0;
pub(super) const FINISHED: u64 = 1;
pub(super) const BROKEN: u64 = 2;
