//! Whether a data writer that was deleted, or whose process died, must keep its samples for readers that are behind.

use crate::dropped_keys::KEYED_KEPT;
use crate::find::Found;
use crate::hash::TopicHash;
use crate::hot_qos::HotQos;
use crate::ident::{Kind, SlotId};
use crate::interest::Interest;
use crate::layout::{HotCell, SlotState, Word};
use crate::qos::{qos_compatible, Durability, History, Reliability, KEEP_ALL_DEPTH, SERVICE_DEPTH};
use crate::registry::Registry;
use crate::search::Search;
use shoal_shm::sync::{fence, Ordering};
use shoal_shm::unread;

impl Registry {
    /// Whether nobody needs the samples of this data writer any more: every matched reader has read them or is gone.
    ///
    /// Other closed data writers of the same topic also leave samples. Once their newer samples fill the history
    /// of every reader that is behind, no reader needs the older samples. The result is always true for freed slots.
    /// Once it is true for a closed data writer, its slot may be freed.
    pub fn is_drained(&self, s: SlotId) -> bool {
        self.drained_check(1)(s)
    }

    /// [`is_drained`](Self::is_drained) for `count` data writers that were closed before this call. Many of them share
    /// one scan of the directory.
    pub fn drained_check(&self, count: usize) -> impl Fn(SlotId) -> bool + '_ {
        let search = self.search_for(count);
        move |s: SlotId| match self.word(s.index) {
            Some(word) if word.incarnation() == s.incarnation && word.is_readable() => {
                self.is_unwanted(&search, s.index, word)
            }
            _ => true,
        }
    }

    /// Like [`is_drained`](Self::is_drained), for a slot whose directory word (state, kind and topic hash) the caller
    /// has just read.
    pub(crate) fn is_unwanted(&self, search: &Search, index: u32, word: Word) -> bool {
        let Some(reader) = word.kind().and_then(Kind::lingers_for) else { return true };
        let Some(hot) = self.map.hot(index) else { return true };
        // The readers of a bridge's proxy publisher also have to read how many messages it has lost.
        let record = self.map.record(index).filter(|_| hot.qos().is_remote());
        let has_losses = record.is_some_and(|it| it.lost_on_the_way() > 0 || it.lost_history() > 0);
        let (samples, ended) = (hot.has_samples() || has_losses, self.has_ended(word, hot));
        if !samples && !ended {
            return true;
        }
        let is_publisher = reader == Kind::Subscription;
        if samples && is_publisher && self.is_newcomer(search, index) && self.may_wait_for_recorder(index) {
            return false;
        }
        let offered = hot.qos();
        let bit = unread::class_of(index);
        let me = SlotId { index, incarnation: word.incarnation() };
        // The largest history depth among the readers that are behind. 0 if no reader is behind.
        let mut deepest = 0;
        self.for_each_reader(search, reader, word.topic(), hot, &mut |f| {
            if reader == Kind::Subscription && !may_match(offered, f.hot.qos()) {
                return;
            }
            let told = ended && wants_endings(f.hot);
            let least = if told { ENDINGS_KEPT } else { 1 };
            let unread = !unread::is_drained(f.hot.pending(), f.hot.draining(), bit);
            if unread && (samples || told) && self.do_match((me, hot), f) {
                deepest = deepest.max(kept_for(reader, f.hot.qos())).max(least);
            }
        });
        if deepest == 0 {
            return true;
        }
        let least = if offered.is_keyed() { KEYED_KEPT } else { 0 };
        let is_surplus = self.successors(search, index, word, hot) >= deepest.max(least) as usize;
        if is_surplus && samples && offered.is_keyed() {
            self.note_dropped_keys(me);
        }
        is_surplus
    }

    #[cold]
    fn note_dropped_keys(&self, publisher: SlotId) {
        if let Some(detail) = self.detail(publisher) {
            self.removals.keys.note(detail.name);
            // The next `heed_alert` logs it.
            self.removals.seen.store(u64::MAX, Ordering::Relaxed);
        }
    }

    /// Records when a data writer of this context sent its newest sample, in ns of CLOCK_MONOTONIC. Peers read this only
    /// after they have seen the slot CLOSED, so it needs no ordering of its own.
    #[inline]
    pub fn note_sent(&self, s: SlotId, sent_at: u64) {
        if let Some(time) = self.map.last_sent(s.index) {
            time.store(sent_at, Ordering::Relaxed);
        }
    }

    /// Marks the data writer as unread at every reader, and wakes them. The process that cleans up after a dead owner
    /// does this, because the owner may have died between its last commit and its mark. If the data writer never
    /// committed anything, only the readers that watch for ends of streams are marked.
    pub(crate) fn mark_for(&self, search: &Search, index: u32, word: Word) {
        let Some(reader) = word.kind().and_then(Kind::lingers_for) else { return };
        let Some(hot) = self.map.hot(index) else { return };
        let (samples, ended) = (hot.has_samples(), self.has_ended(word, hot));
        if !samples && !ended {
            return;
        }
        let bit = unread::class_of(index);
        let mut contexts = Vec::new();
        // ORDERING(registry.interest): the death is stored, then comes the fence, then the wake-up requests are read;
        // pairs with the fence in `want`.
        fence(Ordering::SeqCst);
        self.for_each_reader(search, reader, word.topic(), hot, &mut |f| {
            if samples || wants_endings(f.hot) {
                unread::mark(f.hot.pending(), bit);
                contexts.push(f.hot.owner().0);
            }
        });
        let waker = self.waker();
        for context in contexts {
            waker.wake(context);
        }
    }

    /// Calls `f` for every live reader with the data writer's topic and type.
    fn for_each_reader(
        &self,
        search: &Search,
        kind: Kind,
        topic: TopicHash,
        data_writer: &HotCell,
        f: &mut dyn FnMut(&Found<'_>),
    ) {
        self.for_each_peer(search, kind, topic, data_writer.match_key(), &mut |found| {
            let (ctx, _) = found.hot.owner();
            if found.state != SlotState::Closed && self.is_live_entry(ctx, found.hot.ctx_id()) {
                f(&found);
            }
        });
    }

    /// Whether the QoS profiles of a data writer and a reader are compatible.
    fn do_match(&self, (data_writer, hot): (SlotId, &HotCell), reader: &Found<'_>) -> bool {
        if reader.kind == Kind::Client {
            // A client gets the answer to its request whatever the two QoS profiles are.
            return true;
        }
        match (self.profile(data_writer, hot), self.profile(reader.slot, reader.hot)) {
            (Some(offered), Some(requested)) => qos_compatible(&offered, &requested).is_ok(),
            // One of the two endpoints has just left, or its slot is damaged.
            _ => false,
        }
    }
}

/// How many ended publishers of a topic are kept for a reader that watches for ends of streams but does not take them.
const ENDINGS_KEPT: u32 = 64;

/// Whether a reader wants to know how the streams of its publishers end.
fn wants_endings(reader: &HotCell) -> bool {
    reader.qos().interest().meets(Interest::ENDINGS)
}

/// How many unread samples a reader keeps.
fn kept_for(reader: Kind, requested: HotQos) -> u32 {
    match (reader, requested.history()) {
        (Kind::Client, _) => SERVICE_DEPTH,
        (_, History::KeepAll) => KEEP_ALL_DEPTH,
        (_, History::KeepLast) => requested.depth(),
    }
}

/// Whether two QoS profiles may be compatible, judging only by the policies that are packed into `HotQos`.
fn may_match(offered: HotQos, requested: HotQos) -> bool {
    let reliable = offered.reliability() == Reliability::Reliable || requested.reliability() != Reliability::Reliable;
    let latched =
        offered.durability() == Durability::TransientLocal || requested.durability() != Durability::TransientLocal;
    reliable && latched
}
