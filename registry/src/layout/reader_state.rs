//! What a subscription, service or client stores about its reading: statistics for observers, and its progress for
//! the data writers. All times are in ns of CLOCK_MONOTONIC.

use super::dropped::Dropped;
use super::words::words;
use crate::diagnostics::loss_cause::{LossCause, LossCauses};
use crate::diagnostics::reader_stats::{AgeSum, Skips, TakeCounts};
use shoal_shm::sync::{AtomicU64, Ordering};

words! {
    /// The reading half of an endpoint. Only the endpoint writes these words, unless a field says otherwise, and its
    /// threads do not do so concurrently. A peer must check afterwards that the slot was not reused.
    pub struct ReaderState {
        /// When the newest sample that it took was sent.
        newest: AtomicU64,
        /// How old that sample was at the take.
        last_age: AtomicU64,
        /// An [`AgeSum`].
        ages: AtomicU64,
        /// Of a subscription or service: its [`TakeCounts`].
        take_counts: AtomicU64,
        /// How many samples its content filter has rejected.
        rejected: AtomicU64,
        /// Its [`Skips`].
        skips: [AtomicU64; 2],
        /// Of a reliable KEEP_ALL client: the [`Position`](super::Position) of the last response that it has read.
        pub(crate) last_response: AtomicU64,
        /// See [`ack_table`](Self::ack_table). This word begins a cache line that a take does not write.
        ack_table: AtomicU64,
        /// A subscription's own slot id, while it asks to read ahead. The publisher that invites it clears the word.
        pub(crate) read_ahead_request: AtomicU64,
        /// How many samples it has lost although its QoS would have kept them, for each [`LossCause`].
        lost: [AtomicU64; LossCause::ALL.len()],
        pub(crate) dropped: Dropped,
    }
}

impl ReaderState {
    /// The descriptor of the table in which a subscription or service records how far it has read each data writer,
    /// or 0.
    #[inline]
    pub fn ack_table(&self) -> &AtomicU64 {
        &self.ack_table
    }

    /// Records the take of a sample that was sent at `sent_at`.
    #[inline]
    pub(crate) fn took(&self, sent_at: u64, now: u64) {
        let age = now.saturating_sub(sent_at);
        self.newest.store(sent_at, Ordering::Relaxed);
        self.last_age.store(age, Ordering::Relaxed);
        self.ages.store(self.ages().with(age).0, Ordering::Relaxed);
    }

    /// Stores [`take_counts`](Self::take_counts).
    #[inline]
    pub fn store_take_counts(&self, counts: TakeCounts) {
        self.take_counts.store(counts.word(), Ordering::Relaxed);
    }

    /// Counts samples that the content filter has rejected.
    pub fn count_rejected(&self, count: u64) {
        self.rejected.store(self.rejections().wrapping_add(count), Ordering::Relaxed);
    }

    /// Records that newer samples have replaced unread ones.
    pub(crate) fn record_skip(&self) {
        // The time of the last take is the sample's send time plus its age at that take.
        Skips::add(&self.skips, self.newest().saturating_add(self.last_age()));
    }

    pub(crate) fn count_lost(&self, count: u64, cause: LossCause) {
        let total = &self.lost[cause as usize];
        total.store(total.load(Ordering::Relaxed).saturating_add(count), Ordering::Relaxed);
    }

    /// When the newest sample that the endpoint has taken was sent. 0 if it has taken none.
    pub fn newest(&self) -> u64 {
        self.newest.load(Ordering::Relaxed)
    }

    pub(crate) fn last_age(&self) -> u64 {
        self.last_age.load(Ordering::Relaxed)
    }

    #[inline]
    pub(crate) fn ages(&self) -> AgeSum {
        AgeSum(self.ages.load(Ordering::Relaxed))
    }

    /// How many samples a subscription or service has taken and missed.
    #[inline]
    pub fn take_counts(&self) -> TakeCounts {
        TakeCounts::of(self.take_counts.load(Ordering::Relaxed))
    }

    pub(crate) fn rejections(&self) -> u64 {
        self.rejected.load(Ordering::Relaxed)
    }

    pub(crate) fn skips(&self) -> Skips {
        Skips::load(&self.skips)
    }

    /// How many samples the endpoint has lost although its QoS would have kept them.
    pub fn losses(&self) -> LossCauses {
        LossCauses(self.lost.each_ref().map(|total| total.load(Ordering::Relaxed)))
    }
}
