//! What contexts tell each other when shared memory is short, and how they take the memory of dead contexts.
//!
//! The signals are only hints, and need no memory ordering. A context that sees one late keeps some memory for
//! one more message.

use crate::hot_qos::{BACKLOG, COPY, FIRST_SAMPLES, LIMITED};
use crate::ident::{Kind, SlotId};
use crate::qos::{History, Reliability};
use crate::registry::Registry;
use shoal_shm::sync::Ordering;

/// A dead context whose files have at most this many bytes keeps its samples, which are its last few short messages.
pub(crate) const SMALL_FILES: u64 = 64 << 10;

/// What happens to the unread samples of a publisher that has closed or died.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub enum Unread {
    /// The samples stay until every matched reader has read them or is gone.
    Keep,
    /// Memory is short: the samples are dropped if they take much memory and the publisher's QoS allows losing samples.
    /// The publisher's slot stays, so that its readers learn from its head how many samples they have lost.
    Evict,
}

impl Registry {
    /// Makes the publishers of the domain check whether they keep more memory for slow readers than their share allows.
    pub fn report_shortage(&self) {
        self.map.header().shortages().fetch_add(1, Ordering::Relaxed);
    }

    /// How often a shortage was reported.
    #[inline]
    pub fn shortages(&self) -> u64 {
        self.map.header().shortages().load(Ordering::Relaxed)
    }

    /// Asks the readers of a publisher of this context to copy its samples instead of holding them, or ends that
    /// request.
    pub fn ask_for_copies(&self, s: SlotId, asked: bool) {
        self.set_flag(s, COPY, asked);
    }

    /// Tells evictors whether a publisher of this context keeps samples for other computers, and whether it keeps its
    /// first samples for a recorder. Call this before the samples are offered.
    pub fn show_kept(&self, s: SlotId, has_backlog: bool, has_first_samples: bool) {
        self.set_flag(s, BACKLOG, has_backlog);
        self.set_flag(s, FIRST_SAMPLES, has_first_samples);
    }

    /// Tells evictors that a publisher of this context keeps only so many samples for late joiners. An evictor that
    /// reads an earlier limit keeps a sample longer, or takes one that late joiners then count as lost.
    pub fn limit_history(&self, s: SlotId, samples: u32) {
        if let Some(word) = self.map.history(s.index) {
            self.with_own(s, |_| word.store(samples.into(), Ordering::Relaxed));
            self.set_flag(s, LIMITED, true);
        }
    }

    /// What a publisher has passed to [`limit_history`](Self::limit_history), if anything.
    pub fn history_limit(&self, s: SlotId) -> Option<u32> {
        let is_limited = self.map.hot(s.index)?.qos().0 & LIMITED != 0;
        self.map.history(s.index).filter(|_| is_limited).map(|word| word.load(Ordering::Relaxed) as u32)
    }

    /// Whether this is a client, or a publisher whose QoS lets samples be lost: one that is not both reliable and
    /// KEEP_ALL.
    pub fn may_lose_samples(&self, index: u32) -> bool {
        let Some(qos) = self.map.hot(index).map(|hot| hot.qos()) else { return false };
        match self.word(index).and_then(|word| word.kind()) {
            Some(Kind::Publisher) => qos.history() == History::KeepLast || qos.reliability() == Reliability::BestEffort,
            Some(Kind::Client) => true,
            _ => false,
        }
    }

    /// Drops the samples of a dead context, whose remaining slots are `closed`, and frees its pages. If the caller dies
    /// in between, the next eviction repeats these steps.
    pub(crate) fn evict_samples_of(&self, ctx: u16, id: u64, closed: &[u32]) {
        // The publishers of a context share its files, so evicting only some of them would free nothing.
        if !closed.iter().all(|&index| self.may_lose_samples(index)) || self.bytes_of_context(id) <= SMALL_FILES {
            return;
        }
        for &index in closed {
            self.remove_key_table(index);
        }
        for hot in closed.iter().filter_map(|&index| self.map.hot(index)) {
            hot.ring().store(0, Ordering::Relaxed);
        }
        // An offer that stayed would make other evictors count on pages that are free already.
        self.evict_offers_of(ctx, id);
        self.empty_segments_of(ctx, id, 0);
    }

    /// Hides the key table of an ended publisher, before its samples are evicted. A reader would take the samples that
    /// are missing in a table for replaced ones. Without a table, it counts them as lost.
    pub fn remove_key_table(&self, index: u32) {
        let is_keyed = self.map.hot(index).is_some_and(|hot| hot.qos().is_keyed());
        if let Some(table) = self.map.key_table(index).filter(|_| is_keyed) {
            table.store(0, Ordering::Relaxed);
        }
    }

    /// How many bytes the files of a context take.
    pub(crate) fn bytes_of_context(&self, id: u64) -> u64 {
        self.dir.bytes_of_files(&format!("{id:016x}."))
    }
}
