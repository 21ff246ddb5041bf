//! What a context does with its own slots: claim, publish, close, withdraw. A slot goes through the states FREE,
//! CLAIMED (being filled), JOINING (visible to peers), LIVE (in the graph), CLOSED (only for a data writer with unread
//! samples), DYING (peers are being notified), and FREE again.
//!
//! Closing and withdrawing have two halves, `begin_*` and `finish_*`, so that slots can share one search for peers.
//!
//! # Joining a topic
//! 1. The reader claims a slot and makes it JOINING, which increments the generation of the topic's readers.
//! 2. The reader fences. It then reads the head of every data writer of the topic, which determines where the reader
//!    starts (`ring.join`).
//! 3. The reader makes the slot LIVE.
//!
//! So a subscription that a publisher sees in the graph can read the next sample. Likewise, an available service can
//! read the next request.
//!
//! A VOLATILE subscription starts at the head. A TRANSIENT_LOCAL subscription starts at the head minus its own depth or
//! the publisher's, whichever is smaller. With keys, a content filter or a journal, it can start further back. A data
//! writer that the reader finds later was created later, so the reader starts at that writer's first sample. Except for
//! a recorder or `shoal echo`, a joining reader ignores data writers that are CLOSED, or whose context is dead.
//!
//! A JOINING reader counts as a reader wherever that is the safe choice. The writer marks and wakes this reader, checks
//! its hazards, and keeps its unread samples. A JOINING reader gives a stream no credit, and does not count for
//! flushes, lag, events or the numbers of matches. A *passive* subscription is a best-effort reader that stays JOINING
//! for its whole life.
//!
//! # Closing
//! When a data writer with unread samples is destroyed or its process dies, its slot becomes CLOSED. The data writer
//! leaves the graph, but keeps its memory for the matched readers that are behind (`memory::closed_writers`).
//!
//! A topic groups its closed publishers by QoS, and keeps from each group the publishers that sent last: at least as
//! many as the largest depth among the readers with unread samples. A topic with keys keeps all its closed publishers.
//!
//! A closed data writer beyond the budget (`memory::closed_budget`) is *dropped* nevertheless, by its owner or by a
//! reaper. Until twice the budget is used, the writer stays if a reader could not count its losses exactly.

use crate::error::ClaimError;
use crate::graph::entity::{Kind, Registration, SlotId};
use crate::graph::lookup::Graph;
use crate::layout::{
    DETAIL_LEN, DetailWords, End, HOT_LEN, MAX_NAME, MAX_SLOTS, SLOT_BATCH, SlotState, Word, pack_detail, seqlock,
};
use crate::matching::hash::{TopicHash, match_key};
use crate::matching::hot_qos::HotQos;
use crate::matching::peer_search::Search;
use crate::memory::closed_budget::{Budget, Ended, MIN_CONTEXTS};
use crate::memory::closed_writers::Lingering;
use crate::memory::retention::WriterFacts;
use crate::registry::Registry;
use crate::wakeup::announce::Announcer;
use shoal_shm::crash_point;
use shoal_shm::futex::Deadline;
use shoal_shm::sync::Ordering;

/// For this many ms, the slot of a node that has died is reused only if no other slot is free. So `shoal` can still
/// report that node.
const KEEP_DEAD_NODE_MS: u64 = 600_000;

/// The slots of this context.
#[derive(Clone, Copy)]
pub struct Slots<'a> {
    registry: &'a Registry,
    graph: Graph<'a>,
}

impl<'a> Slots<'a> {
    #[inline]
    pub(crate) fn of(registry: &'a Registry) -> Self {
        Self { registry, graph: registry.graph() }
    }

    /// Claims a slot, fills it and makes it visible to peers. The slot is then JOINING: writers see it, but graph
    /// queries do not show it. Before this returns, it increments the generations, executes a `fence(SeqCst)`, and
    /// wakes the contexts that watch the graph.
    ///
    /// # Errors
    /// See [`ClaimError`]. On an error no slot is taken.
    pub fn claim(self, r: &Registration<'_>) -> Result<SlotId, ClaimError> {
        if self.registry.is_forked() {
            return Err(ClaimError::Forked);
        }
        let detail = checked_detail(r)?;
        let (index, incarnation) = self.take_slot(r.kind)?;
        crash_point!("registry.claim.claimed");
        let topic = TopicHash::of(r.name);
        self.fill(index, r, &detail);
        crash_point!("registry.claim.filled");
        self.set_word(index, Word::of(SlotState::Joining, r.kind, incarnation, topic));
        crash_point!("registry.claim.joining");
        self.registry.owned.lock().insert(index);
        Announcer::of(self.graph).announce(r.kind, topic, Some(index));
        Ok(SlotId { index, incarnation })
    }

    /// Shows a slot of this context in the graph (JOINING → LIVE). Any other slot is left alone.
    pub fn publish(self, s: SlotId) {
        // ORDERING(registry.joined): Release, after the reader has loaded the heads; pairs with `has_joined`.
        if let Some(word) = self.change_state(s, &[SlotState::Joining], SlotState::Live) {
            crash_point!("registry.publish.live");
            Announcer::of(self.graph).announce_slot(&Search::directory(self.graph), s.index, word);
        }
    }

    /// Takes a data writer of this context out of the graph, but keeps it for readers that have not read everything (→
    /// CLOSED). The owner calls [`is_drained`](Lingering::is_drained) from time to time, and withdraws the slot once
    /// that is true.
    pub fn close(self, s: SlotId) {
        if let Some(word) = self.begin_closing(s) {
            self.finish_closing(&Search::directory(self.graph), s.index, word);
        }
    }

    /// Like [`close`](Self::close) for each slot, with one search for all their peers.
    pub fn close_all(self, slots: impl Iterator<Item = SlotId>) {
        let closed: Vec<_> = slots.filter_map(|s| Some((s.index, self.begin_closing(s)?))).collect();
        self.finish_all(&closed);
    }

    /// Gives a slot of this context back. When this returns, any context may claim the slot.
    pub fn withdraw(self, s: SlotId) {
        if let Some(word) = self.begin_dying(s) {
            self.finish_dying(&Search::directory(self.graph), s.index, word);
        }
    }

    /// Sets a slot of this context to CLOSED. If this returns the new word, the caller must call `finish_closing` or
    /// `finish_all`.
    pub(crate) fn begin_closing(self, s: SlotId) -> Option<Word> {
        let word = self.change_state(s, &[SlotState::Joining, SlotState::Live], SlotState::Closed)?;
        crash_point!("registry.close.closed");
        Some(word)
    }

    /// Sets a slot of this context to DYING. If this returns the new word, the caller must call `finish_dying` or
    /// `finish_all`.
    pub(crate) fn begin_dying(self, s: SlotId) -> Option<Word> {
        let word = self.change_state(s, &[SlotState::Joining, SlotState::Live, SlotState::Closed], SlotState::Dying)?;
        self.registry.owned.lock().remove(&s.index);
        Some(word)
    }

    /// Finishes the changes of slots that the caller has made CLOSED or DYING. The search for their peers begins after
    /// all of these changes, so each peer either is woken or finds the changes when it joins.
    pub(crate) fn finish_all(self, changed: &[(u32, Word)]) {
        let search = Search::for_slots(self.graph, changed.len());
        for &(index, word) in changed {
            match word.state() {
                Some(SlotState::Closed) => self.finish_closing(&search, index, word),
                _ => self.finish_dying(&search, index, word),
            }
        }
    }

    /// Changes a slot's directory word, which has its state. The caller owns the slot, or is its reaper.
    pub(crate) fn set_word(self, index: u32, word: Word) {
        if let Some(cell) = self.graph.map.cell(index) {
            seqlock::store(cell, word);
        }
    }

    /// Announces that a slot is CLOSED, and then stores the graph generation as its `closed_at` stamp. If the owner
    /// dies before the stamp, the reaper finds none and announces the slot again.
    fn finish_closing(self, search: &Search<'_>, index: u32, word: Word) {
        Announcer::of(self.graph).announce_slot(search, index, word);
        crash_point!("registry.close.announced");
        if let Some(writer) = self.graph.map.writer(index) {
            writer.closed_at.store(self.graph.graph_generation().max(1), Ordering::Relaxed);
        }
    }

    /// Announces that a slot is DYING, and then frees it. If the owner dies on the way, the reaper starts again.
    fn finish_dying(self, search: &Search<'_>, index: u32, word: Word) {
        crash_point!("registry.withdraw.dying");
        Announcer::of(self.graph).announce_slot(search, index, word);
        crash_point!("registry.withdraw.announced");
        if let Some(record) = self.graph.map.record(index) {
            record.end(word.kind(), Deadline::now().nanos());
        }
        self.free_slot(index, word);
        self.registry.hint.store(index as usize, Ordering::Relaxed);
    }

    /// Frees a slot for the next entity. `last` is the word that the slot's owner, or its reaper, found there.
    pub(crate) fn free_slot(self, index: u32, last: Word) {
        if let Some(cell) = self.graph.map.cell(index) {
            seqlock::release(cell, last);
        }
    }

    /// Changes the state of a slot of this context if it is one of `from`. Returns the new word on success.
    fn change_state(self, s: SlotId, from: &[SlotState], to: SlotState) -> Option<Word> {
        if self.registry.is_forked() || !self.registry.owns(s.index) {
            return None;
        }
        seqlock::advance(self.graph.map.cell(s.index)?, s.incarnation, from, to)
    }

    /// Claims a free slot (FREE → CLAIMED). Reserves more slots when all are taken.
    fn take_slot(self, kind: Kind) -> Result<(u32, u32), ClaimError> {
        for _ in 0..=MAX_SLOTS / SLOT_BATCH {
            let n = self.graph.map.slots();
            let start = self.registry.hint.load(Ordering::Relaxed).min(n);
            let free = || self.free_in(start..n).chain(self.free_in(0..start));
            let preferred = free().filter(|(index, _)| !self.has_recent_death(*index));
            let taken = preferred.chain(free()).find_map(|(index, seen)| self.try_take(index, seen, kind));
            if let Some((index, incarnation)) = taken {
                self.registry.hint.store(index as usize + 1, Ordering::Relaxed);
                return Ok((index, incarnation));
            }
            if n >= MAX_SLOTS {
                break;
            }
            let needed = SLOT_BATCH * (8 + HOT_LEN + DETAIL_LEN);
            self.graph.map.grow_slots(n + SLOT_BATCH).map_err(|source| ClaimError::NoSpace { needed, source })?;
            self.registry.hint.store(n, Ordering::Relaxed);
        }
        Err(ClaimError::Full { what: "slots (nodes and endpoints)", limit: MAX_SLOTS })
    }

    fn free_in(self, range: std::ops::Range<usize>) -> impl Iterator<Item = (u32, Word)> + 'a {
        let words = self.graph.map.cells(range).map(|(index, cell)| (index as u32, Word(cell.load(Ordering::Relaxed))));
        words.filter(|(_, word)| word.state() == Some(SlotState::Free))
    }

    /// Whether a free slot still names a node that has died lately, which `shoal` reports. An outdated answer only
    /// changes the choice of a slot.
    fn has_recent_death(self, index: u32) -> bool {
        let Some(gone) = self.graph.map.record(index).and_then(|record| record.gone()) else { return false };
        let has_failed = gone.kind == Some(Kind::Node) && gone.end == End::Failed;
        has_failed && Deadline::now().nanos() / 1_000_000 < gone.at_ms + KEEP_DEAD_NODE_MS
    }

    fn try_take(self, index: u32, seen: Word, kind: Kind) -> Option<(u32, u32)> {
        let claimed = Word::claimed(kind, seen.incarnation(), self.registry.index);
        seqlock::claim(self.graph.map.cell(index)?, seen, claimed).then_some((index, seen.incarnation()))
    }

    /// Writes the hot cell and the detail of a CLAIMED slot.
    fn fill(self, index: u32, r: &Registration<'_>, detail: &DetailWords) {
        if let Some(hot) = self.graph.map.hot(index) {
            let key = match_key(r.name, r.type_name, &r.type_hash);
            hot.reset(
                key,
                HotQos::pack(&r.qos).with_flags(r.flags).with_scope(self.registry.scope()),
                (self.registry.index, r.endpoint),
                self.registry.id,
            );
        }
        if let Some(slot) = self.graph.map.detail(index) {
            slot.fill(detail, Deadline::now().nanos());
        }
        if let Some(writer) = self.graph.map.writer(index) {
            writer.set_facts(&WriterFacts::of(r.kind, &r.qos));
        }
    }

    /// Withdraws those of this context's `closed` data writers that exceed the domain's budget for ended data writers.
    /// Returns whether there were any.
    pub fn drop_excess(self, closed: &[SlotId]) -> bool {
        // A few data writers are not worth a search of the directory.
        if closed.len() <= MIN_CONTEXTS {
            return false;
        }
        let mut excess = Budget::of_domain(&self.registry.dir).choose(Ended::all(self.graph), usize::MAX);
        excess.retain(|writer| self.registry.owns(writer.slot.index) && closed.contains(&writer.slot));
        let lingering = Lingering::of(self.graph, excess.len());
        let mut has_dropped = false;
        for writer in excess.iter().filter(|writer| lingering.may_drop(writer.slot.index, writer.must_go)) {
            lingering.report_dropped(writer.slot.index);
            self.withdraw(writer.slot);
            has_dropped = true;
        }
        has_dropped
    }

    /// How many more closed data writers the budget allows in the domain.
    pub fn room_for_closed(self) -> usize {
        Budget::of_domain(&self.registry.dir).slots.saturating_sub(Ended::all(self.graph).len())
    }

    /// Withdraws every slot of this context, or closes it while a reader still wants its samples. Returns how many
    /// slots stay closed.
    pub(crate) fn withdraw_or_close_all(self) -> usize {
        let mut slots: Vec<_> =
            self.registry.owned.lock().iter().filter_map(|&index| Some((index, self.graph.word(index)?))).collect();
        let lingering = Lingering::of(self.graph, slots.len());
        let mut kept = 0;
        slots.retain_mut(|(index, word)| {
            let slot = SlotId { index: *index, incarnation: word.incarnation() };
            let changed = if !word.is_readable() {
                None
            } else if lingering.is_unwanted(*index, *word) {
                self.begin_dying(slot)
            } else {
                kept += 1;
                self.begin_closing(slot)
            };
            let Some(changed) = changed else { return false };
            *word = changed;
            true
        });
        self.finish_all(&slots);
        kept
    }
}

/// Packs the detail of a registration. Fails if a name is too long or contains a NUL.
fn checked_detail(r: &Registration<'_>) -> Result<DetailWords, ClaimError> {
    let second = if r.kind == Kind::Node { "namespace" } else { "type name" };
    for (what, name) in [("name", r.name), (second, r.type_name)] {
        if name.len() > MAX_NAME || name.contains('\0') {
            let start = name.chars().take(40).collect();
            return Err(ClaimError::NameTooLong { what, len: name.len(), limit: MAX_NAME, start });
        }
    }
    let too_long =
        || ClaimError::NameTooLong { what: "name", len: r.name.len(), limit: MAX_NAME, start: String::new() };
    pack_detail(r).ok_or_else(too_long)
}
