//! Decides whether a closed data writer (deleted, or with a dead process) must keep its samples for slower readers.
//!
//! For example, a node publishes once and exits before the subscription has taken the message. The samples must stay
//! while a matched, live reader has the writer's unread mark and room in its history for one of them. They must also
//! stay while a follower has yet to subscribe. If the writer is dropped anyway, this file reports the loss to those
//! readers. Functions identify a writer by its slot's `index` and directory `word`, which has its state and topic.

use crate::graph::end_state::has_ended;
use crate::graph::entity::{Kind, SlotId};
use crate::graph::lookup::{Found, Graph};
use crate::layout::{Dropped, HotCell, SlotState, Word};
use crate::matching::hash::TopicHash;
use crate::matching::peer_search::{Search, Timing};
use crate::matching::qos::qos_compatible;
use crate::memory::followers::Followers;
use crate::memory::retention::{ReaderFacts, retention};
use crate::wakeup::waker::Waker;
use shoal_shm::sync::{AtomicU64, Ordering, fence};
use shoal_shm::{crash_point, ring, unread};
use std::cell::LazyCell;

/// Finds the readers that still want the samples of data writers, and marks those samples as unread.
pub struct Lingering<'a> {
    graph: Graph<'a>,
    search: Search<'a>,
}

impl<'a> Lingering<'a> {
    /// For `count` data writers whose last changes were stored before this call. Many of them share one scan of the
    /// directory.
    pub(crate) fn of(graph: Graph<'a>, count: usize) -> Self {
        Self { graph, search: Search::for_slots(graph, count) }
    }

    /// Whether nobody needs the samples of this data writer any more: every matched reader has read them or is gone.
    ///
    /// Other closed data writers of the same topic also leave samples. Once their newer samples fill the history
    /// of every reader that is behind, no reader needs the older samples. The result is always true for freed slots.
    /// Once it is true for a closed data writer, its slot may be freed.
    pub fn is_drained(&self, s: SlotId) -> bool {
        match self.graph.word(s.index) {
            Some(word) if word.incarnation() == s.incarnation && word.is_readable() => self.is_unwanted(s.index, word),
            _ => true,
        }
    }

    /// Like [`is_drained`](Self::is_drained), for a slot whose directory word the caller has just read.
    pub(crate) fn is_unwanted(&self, index: u32, word: Word) -> bool {
        if self.graph.map.hot(index).is_some_and(|hot| self.awaits_follower(index, word, hot)) {
            return false;
        }
        let mut is_wanted = false;
        self.for_each_wanting_reader(index, word, &mut |_| is_wanted = true);
        !is_wanted
    }

    /// Calls `f` for each reader and follower that would still get something of this ended data writer.
    fn for_each_wanting(&self, index: u32, word: Word, f: &mut dyn FnMut(&Found<'_>)) {
        if self.graph.map.hot(index).is_some_and(|hot| self.awaits_follower(index, word, hot)) {
            Followers::of(self.graph).for_each(f);
        }
        self.for_each_wanting_reader(index, word, f);
    }

    /// Calls `f` for each reader that is behind this data writer, and whose history has room for one of its samples.
    fn for_each_wanting_reader(&self, index: u32, word: Word, f: &mut dyn FnMut(&Found<'_>)) {
        let Some(hot) = self.graph.map.hot(index) else { return };
        // Count the newer closed data writers, each of which takes at least one place in a reader's history. A keyed
        // publisher is never replaced, because newer ones might have other keys.
        let count_newer =
            |timing| if hot.qos().is_keyed() { 0 } else { self.search.successors(index, word, hot, timing) };
        let newer_with_same_timing = LazyCell::new(|| count_newer(Timing::Same));
        let newer_with_any_timing = LazyCell::new(|| count_newer(Timing::Any));
        self.for_each_behind(index, word, &mut |reader| {
            let Some(writer) = self.graph.map.writer(index) else { return };
            let facts = ReaderFacts::of(reader.hot.qos().towards(hot.qos().is_lossless()), u64::MAX);
            let endings = if facts.reads_streams && self.has_ended(index, word, hot) { MAX_KEPT_ENDINGS } else { 0 };
            let requests_timing = reader.hot.qos().has_deadline() || reader.hot.qos().has_lease();
            let newer = if requests_timing { *newer_with_same_timing } else { *newer_with_any_timing };
            // `wanted` is how many samples are kept for this reader. A reader of streams also wants the ending.
            if retention(&writer.facts(true), &facts).wanted().max(endings) > newer as u64 {
                f(reader);
            }
        });
    }

    fn has_ended(&self, index: u32, word: Word, hot: &HotCell) -> bool {
        self.graph.map.writer(index).is_some_and(|writer| has_ended(word, hot, writer))
    }

    fn awaits_follower(&self, index: u32, word: Word, hot: &HotCell) -> bool {
        word.kind() == Some(Kind::Publisher) && self.has_samples_or_losses(index, hot) && self.search.is_newcomer(index)
    }

    /// Whether a data writer has samples, or is a bridge's proxy whose readers have to read how many it has lost.
    fn has_samples_or_losses(&self, index: u32, hot: &HotCell) -> bool {
        let losses = self.graph.map.writer(index).filter(|_| hot.qos().is_remote()).map(|it| it.proxy_losses());
        hot.has_samples() || losses.is_some_and(|it| it.lost_on_the_way() > 0 || it.lost_history() > 0)
    }

    /// Calls `f` for each matched reader that may not have read this data writer to its end.
    fn for_each_behind(&self, index: u32, word: Word, f: &mut dyn FnMut(&Found<'_>)) {
        let (Some(kind), Some(hot)) = (word.kind().and_then(Kind::lingers_for), self.graph.map.hot(index)) else {
            return;
        };
        let has_samples_or_losses = self.has_samples_or_losses(index, hot);
        let is_ended = self.has_ended(index, word, hot);
        if !has_samples_or_losses && !is_ended {
            return;
        }
        let writer = SlotId { index, incarnation: word.incarnation() };
        self.for_each_reader(kind, word.topic(), hot, &mut |reader| {
            let is_behind = !unread::is_drained(reader.hot.pending(), reader.hot.draining(), unread::class_of(index));
            let joined_after_close =
                || self.dropped_for(reader).is_some_and(|words| words.ignores(self.graph.closing_order(index)));
            if is_behind
                && (has_samples_or_losses || wants_endings(reader.hot))
                && !joined_after_close()
                && self.do_match((writer, hot), reader)
            {
                f(reader);
            }
        });
    }

    /// Where a reader finds the data writers that were dropped.
    fn dropped_for(&self, reader: &Found<'_>) -> Option<&Dropped> {
        Some(&self.graph.map.reader(reader.slot.index)?.dropped)
    }

    /// Whether a closed data writer may be dropped: every reader that wants its samples must be able to count them as
    /// lost. The count has to be exact, unless `must_go` is set.
    pub(crate) fn may_drop(&self, index: u32, must_go: bool) -> bool {
        let Some(word) = self.graph.word(index) else { return false };
        let counts_loss = |words: &Dropped| must_go || words.can_count(self.graph.creation_time(index));
        let mut may_drop = true;
        self.for_each_wanting(index, word, &mut |reader| may_drop &= self.dropped_for(reader).is_some_and(counts_loss));
        may_drop
    }

    /// Reports to the readers that want a closed data writer what they lose. The caller then frees the slot. No wake-up
    /// is needed, because the readers still have the data writer's unread mark.
    pub(crate) fn report_dropped(&self, index: u32) {
        let (Some(word), Some(hot)) = (self.graph.word(index), self.graph.map.hot(index)) else { return };
        let writer = SlotId { index, incarnation: word.incarnation() };
        // For a service, report 1: only each client knows how many responses it expects.
        let head = if word.kind() == Some(Kind::Service) { 1 } else { ring::newest(hot.head()) };
        self.for_each_wanting(index, word, &mut |reader| {
            if let Some(words) = self.dropped_for(reader) {
                words.report(writer, self.graph.creation_time(index), head);
            }
        });
        crash_point!("registry.drop.reported");
    }

    /// Marks the data writer as unread at every reader, and wakes them. The process that cleans up after a dead owner
    /// does this, because the owner may have died between its last commit and its mark. If the data writer never
    /// committed anything, only the readers that watch for ends of streams are marked.
    pub(crate) fn mark_for(&self, index: u32, word: Word) {
        let Some(reader) = word.kind().and_then(Kind::lingers_for) else { return };
        let Some(hot) = self.graph.map.hot(index) else { return };
        let (samples, ended) = (hot.has_samples(), self.has_ended(index, word, hot));
        if !samples && !ended {
            return;
        }
        let bit = unread::class_of(index);
        let mut contexts = Vec::new();
        // ORDERING(registry.interest): the death is stored, then comes the fence, then the wake-up requests are read;
        // pairs with the fence in `want`.
        fence(Ordering::SeqCst);
        self.for_each_reader(reader, word.topic(), hot, &mut |f| {
            if samples || wants_endings(f.hot) {
                unread::mark(f.hot.pending(), bit);
                self.graph.set_ready(f.slot, f.hot);
                contexts.push(f.hot.owner().0);
            }
        });
        let waker = Waker::after_fence(self.graph);
        for context in contexts {
            waker.wake(context);
        }
    }

    /// Calls `f` for every reader with the data writer's topic and type that sees it, and can still take.
    fn for_each_reader(&self, kind: Kind, topic: TopicHash, data_writer: &HotCell, f: &mut dyn FnMut(&Found<'_>)) {
        self.search.for_each_peer(kind, topic, data_writer.match_key(), &mut |found| {
            let (ctx, _) = found.hot.owner();
            let is_live = found.state != SlotState::Closed && self.graph.is_live_entry(ctx, found.hot.ctx_id());
            let is_seen = data_writer.qos().scope().sees(found.hot.qos().scope());
            if is_live && is_seen && !self.graph.has_shut_down(found.hot) {
                f(&found);
            }
        });
    }

    fn do_match(&self, (data_writer, hot): (SlotId, &HotCell), reader: &Found<'_>) -> bool {
        if reader.kind == Kind::Client {
            // A client gets the answer to its request whatever the two QoS profiles are.
            return true;
        }
        match (self.graph.profile(data_writer, hot), self.graph.profile(reader.slot, reader.hot)) {
            (Some(offered), Some(requested)) => qos_compatible(&offered, &requested).is_ok(),
            // One of the two endpoints has just left, or its slot is damaged.
            _ => false,
        }
    }
}

/// How many ended publishers of a topic are kept for a reader that watches for ends of streams but does not take them.
const MAX_KEPT_ENDINGS: u64 = 64;

fn wants_endings(reader: &HotCell) -> bool {
    ReaderFacts::of(reader.qos(), 0).reads_streams
}

/// Stores when a data writer sent its newest sample. That time decides which of two closed data writers is newer.
#[inline]
pub(crate) fn store_sent(word: &AtomicU64, sent_at: u64) {
    // ORDERING(registry.ended): before the Release that makes the slot CLOSED; pairs with `load_sent`.
    word.store(sent_at, Ordering::Relaxed);
}
