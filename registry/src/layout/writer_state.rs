//! What a publisher, client or service stores about its writing, apart from its hot cell. All times are in ns of
//! CLOCK_MONOTONIC.

use super::hot::HotCell;
use super::words::words;
use crate::memory::retention::WriterFacts;
use shoal_shm::sync::{AtomicU64, Ordering};
use shoal_shm::{ending, read_ahead};

words! {
    /// The writing half of an endpoint, in three cache lines. Only the endpoint writes these words, unless a field says
    /// otherwise. A peer must check afterwards that the slot was not reused.
    pub struct WriterState {
        /// When it sent its newest sample.
        pub(crate) last_sent: AtomicU64,
        /// When a publisher last asserted its liveliness, or 0.
        asserted: AtomicU64,
        /// How many of its samples were dropped because shared memory was short. Evictors add to this word too.
        dropped: AtomicU64,
        /// The generation of the graph at which it closed, or 0. Its reaper may write this word.
        pub(crate) closed_at: AtomicU64,
        /// A publisher's transfers to subscriptions that read ahead.
        pub(crate) transfers: [AtomicU64; read_ahead::WORDS],

        /// See [`wake_at`](Self::wake_at). This word begins a cache line that a send does not write.
        wake_at: AtomicU64,
        /// 1 if a publisher's stream is broken. Its reaper may write this word.
        broken: AtomicU64,
        /// The descriptor of a publisher's key table.
        pub(crate) key_table: AtomicU64,
        /// The [`WriterFacts`] by which it has decided on its newest sample.
        facts: AtomicU64,
        proxy_losses: ProxyLosses,

        /// Where a publisher's days have ended.
        pub(crate) days: [AtomicU64; ending::WORDS],
    }
}

words! {
    /// The messages of a remote publisher that a bridge's proxy will never publish. Subscriptions add them to their
    /// lost event. Messages that are lost on the way concern every subscription, and lost history concerns only those
    /// that get the publisher's history.
    pub struct ProxyLosses {
        on_the_way: AtomicU64,
        history: AtomicU64,
        history_counted_at: AtomicU64,
        before_history: AtomicU64,
    }
}

const BROKEN: u64 = 1;

impl WriterState {
    /// The sequence number whose acknowledgement a publisher or client waits for, or 0 if it is not waiting.
    #[inline]
    pub fn wake_at(&self) -> &AtomicU64 {
        &self.wake_at
    }

    /// Records that the publisher is alive at `now`. The caller then wakes the peers that wait for liveliness changes.
    pub fn assert_alive(&self, now: u64) {
        // ORDERING(liveliness.assert): before the fence of the thread that then rings the doorbells. Pairs with
        // `last_assertion`, after the waiting thread's fence.
        self.asserted.store(now, Ordering::Release);
    }

    /// When the publisher last asserted its liveliness. 0: never.
    pub fn last_assertion(&self) -> u64 {
        // ORDERING(liveliness.assert): Acquire; pairs with `assert_alive`.
        self.asserted.load(Ordering::Acquire)
    }

    /// Stores the facts for evictors and reapers. Call this before a sample is offered: an evictor reads the offers
    /// first, so the facts that it finds are at least as new as the samples that it can evict.
    #[inline]
    pub fn set_facts(&self, facts: &WriterFacts) {
        let word = facts.pack();
        // Peers read this cache line, so it stays in their caches.
        if self.facts.load(Ordering::Relaxed) != word {
            self.facts.store(word, Ordering::Relaxed);
        }
    }

    /// The stored facts. They have no backlog, and a work queue has no items in them.
    pub fn facts(&self, has_ended: bool) -> WriterFacts {
        WriterFacts::unpack(self.facts.load(Ordering::Relaxed), has_ended)
    }

    /// Counts a sample that was dropped because shared memory was short.
    pub fn count_drop(&self) {
        self.dropped.fetch_add(1, Ordering::Relaxed);
    }

    /// How many samples were dropped because shared memory was short.
    pub fn drops(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Breaks the publisher's stream. Usually the reaper calls this: it has learnt of the death from the kernel, so it
    /// also sees everything that the process stored before. A proxy publisher calls this itself when its original on
    /// another computer has died.
    pub(crate) fn mark_broken(&self) {
        ending::finish(&self.broken, BROKEN);
    }

    /// The last sequence number of the publisher with this cell, if its stream is broken.
    pub(crate) fn last_of_broken(&self, hot: &HotCell) -> Option<u64> {
        ending::last(&self.broken, BROKEN, hot.head())
    }

    /// What a proxy publisher has lost.
    pub fn proxy_losses(&self) -> &ProxyLosses {
        &self.proxy_losses
    }
}

impl ProxyLosses {
    /// Counts messages that are lost on the way.
    pub fn count_lost_on_the_way(&self, count: u64) {
        self.on_the_way.store(self.lost_on_the_way().saturating_add(count), Ordering::Relaxed);
    }

    /// Counts lost messages of the history. The subscriptions that joined before `counted_at` know of them already.
    pub fn count_lost_history(&self, count: u64, counted_at: u64) {
        self.history_counted_at.store(counted_at, Ordering::Relaxed);
        self.history.store(self.lost_history().saturating_add(count), Ordering::Relaxed);
    }

    /// Stores [`lost_before_history`](Self::lost_before_history).
    pub fn set_lost_before_history(&self, count: u64) {
        self.before_history.store(count, Ordering::Relaxed);
    }

    /// How many messages were lost on the way.
    pub fn lost_on_the_way(&self) -> u64 {
        self.on_the_way.load(Ordering::Relaxed)
    }

    /// How many messages of the history were lost.
    pub fn lost_history(&self) -> u64 {
        self.history.load(Ordering::Relaxed)
    }

    /// The subscriptions that joined before this time do not count [`lost_history`](Self::lost_history).
    pub fn history_counted_at(&self) -> u64 {
        self.history_counted_at.load(Ordering::Relaxed)
    }

    /// How many losses of both kinds are older than the remote publisher's history. A late joiner does not count those.
    pub fn lost_before_history(&self) -> u64 {
        self.before_history.load(Ordering::Relaxed)
    }

    /// How many losses are still part of the history, so that a late joiner misses them. The caller passes the two
    /// totals that it has loaded, because a second load could include a newer loss.
    pub fn missing_history(&self, lost_on_the_way: u64, lost_history: u64) -> u64 {
        lost_on_the_way.saturating_add(lost_history).saturating_sub(self.lost_before_history())
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::layout::words::Words;
    use shoal_shm::doorbell::Doorbell;
    use shoal_shm::model;
    use shoal_shm::sync::{Arc, AtomicU32, thread};

    /// A publisher asserts its liveliness, and rings a subscription that waits for this.
    fn first_assertion(ring: fn(&Doorbell<'_>) -> bool) {
        let cell: [AtomicU64; WriterState::LEN] = std::array::from_fn(|_| AtomicU64::new(0));
        let scene = Arc::new((cell, AtomicU32::new(0)));
        let theirs = scene.clone();
        let publisher = thread::spawn(move || {
            WriterState::of(&theirs.0).expect("a whole state").assert_alive(5);
            ring(&Doorbell(&theirs.1))
        });
        let armed = Doorbell(&scene.1).arm();
        let asserted = WriterState::of(&scene.0).expect("a whole state").last_assertion();
        let sleeps = asserted == 0 && scene.1.fetch_or(0, Ordering::Relaxed) == armed;
        let rang = publisher.join().expect("the publisher");
        assert!(!sleeps || rang, "{MISSED}");
    }

    const MISSED: &str = "the subscription sleeps and misses its publisher's assertion";

    model! {
        an_assertion_is_not_missed {
            edges: ["liveliness.assert", "park.ring"],
            claim: "a subscription that waits sees its publisher's assertion in its check, or is woken for it",
            scenes: [|| first_assertion(|doorbell| doorbell.wake())],
            twins: ["the fence before the ring": || first_assertion(|doorbell| doorbell.wake_after_fence()) => MISSED],
        }
    }
}
