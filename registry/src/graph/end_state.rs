//! How a publisher's stream ended: the publisher finished it, or the death of its process broke it.
//!
//! A publisher may also divide its stream into days. The stream continues after the end of a day.
//!
//! These facts stay readable after the slot is freed, until another entity reuses it. So each function reads the data
//! first, and then checks in the directory word that the slot was not reused.

use crate::graph::entity::{Kind, SlotId};
use crate::graph::lookup::Graph;
use crate::graph::snapshot::Detail;
use crate::layout::WriterState;
use crate::layout::{End, HotCell, SlotState, Word};
use shoal_shm::ending;
use shoal_shm::sync::{Ordering, fence};

/// How a stream has ended.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub enum Ending {
    /// The publisher finished the stream after this sequence number.
    Finished(u64),
    /// The publisher's process died before it finished the stream. This is the last sequence number that it committed.
    Broken(u64),
}

/// How many days of a publisher have ended, and after which sequence numbers the newest of them ended.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub struct Days {
    /// How many days have ended since the publisher was created.
    pub count: u64,
    ends: [u64; ending::KEPT_DAYS],
}

impl Days {
    /// The last sequence number of a day that has ended. Days count from 1. For a day whose end is no longer stored,
    /// returns the end of the oldest day that is still stored.
    pub fn end_of(&self, day: u64) -> u64 {
        let day = day.max(self.count.saturating_sub(ending::KEPT_DAYS as u64 - 1));
        self.ends[(day % ending::KEPT_DAYS as u64) as usize]
    }
}

/// What has become of a node or endpoint.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub enum EntityState {
    /// The entity still has its slot, or no process has cleaned up after it yet.
    Present,
    /// The entity's process ended without a shutdown and not with status 0, or has reported its failure.
    Died,
    /// The entity was deleted, its process has exited with status 0, or its slot has been reused and no longer shows
    /// how it ended.
    Left,
}

/// Reads how streams, days and entities have ended.
#[derive(Clone, Copy)]
pub struct Endings<'a> {
    graph: Graph<'a>,
}

impl<'a> Endings<'a> {
    #[inline]
    pub(crate) fn of(graph: Graph<'a>) -> Self {
        Self { graph }
    }

    /// How the stream of this publisher ended. `None` if the stream continues, if the publisher was deleted without
    /// finishing it, or if another entity has reused the slot.
    pub fn ending(self, s: SlotId, ctx_id: u64) -> Option<Ending> {
        let (word, hot) = (self.graph.word(s.index)?, self.graph.map.hot(s.index)?);
        let ending = ending_of(hot, self.graph.map.writer(s.index)?).filter(|_| hot.ctx_id() == ctx_id);
        // ORDERING(registry.slot): Acquire fence; pairs with `fill`: if this thread has read data of the slot's next
        // owner, it also sees the changed directory word.
        fence(Ordering::Acquire);
        let is_same_entity = |word: Word| is_or_was(word, s);
        ending.filter(|_| is_same_entity(word) && self.graph.word(s.index).is_some_and(is_same_entity))
    }

    /// The ended days of this publisher, if more than `known` days have ended. Also `None` if another entity has reused
    /// the slot.
    pub fn days_after(self, s: SlotId, ctx_id: u64, known: u64) -> Option<Days> {
        let is_same_entity = |word: Word| is_or_was(word, s);
        let (word, hot) =
            (self.graph.word(s.index).filter(|word| is_same_entity(*word))?, self.graph.map.hot(s.index)?);
        let has_days = word.kind() == Some(Kind::Publisher) && hot.qos().had_days();
        let words = &self.graph.map.writer(s.index).filter(|_| has_days)?.days;
        let count = ending::days(words);
        if count <= known || hot.ctx_id() != ctx_id {
            return None;
        }
        let mut ends = [0; ending::KEPT_DAYS];
        for (day, end) in (0..).zip(&mut ends) {
            *end = ending::end_of(words, day);
        }
        // ORDERING(registry.slot): Acquire fence; pairs with `fill`: if this thread has read data of the slot's next
        // owner, it also sees the changed directory word.
        fence(Ordering::Acquire);
        self.graph.word(s.index).is_some_and(is_same_entity).then_some(Days { count, ends })
    }

    /// Whether a publisher left the graph because its process died. False if the publisher was deleted, or if another
    /// entity has reused the slot.
    pub fn died(self, s: SlotId, ctx_id: u64) -> bool {
        let has_left_graph = |word: Word| match word.state() {
            Some(SlotState::Closed | SlotState::Dying) => word.incarnation() == s.incarnation,
            Some(SlotState::Free) => word.incarnation() == s.incarnation.wrapping_add(1),
            _ => false,
        };
        let (Some(word), Some(hot)) = (self.graph.word(s.index), self.graph.map.hot(s.index)) else { return false };
        let is_broken = self.graph.map.writer(s.index).is_some_and(|writer| writer.last_of_broken(hot).is_some());
        let died = hot.ctx_id() == ctx_id && is_broken;
        // ORDERING(registry.slot): Acquire fence; pairs with `fill`: if this thread has read data of the slot's next
        // owner, it also sees the changed directory word.
        fence(Ordering::Acquire);
        died && has_left_graph(word) && self.graph.word(s.index).is_some_and(has_left_graph)
    }

    /// What has become of a node or endpoint.
    pub fn entity_state(self, s: SlotId) -> EntityState {
        let gone = self.graph.map.record(s.index).and_then(|record| record.gone());
        // ORDERING(registry.slot): Acquire fence; pairs with `fill`: if this thread has read the record of the slot's
        // next owner, it also sees the changed directory word.
        fence(Ordering::Acquire);
        let Some(word) = self.graph.word(s.index) else { return EntityState::Left };
        // Freeing a slot increments its incarnation.
        let is_free = word.state() == Some(SlotState::Free);
        if word.incarnation() != s.incarnation.wrapping_add(is_free.into()) {
            return EntityState::Left;
        }
        match gone {
            Some(gone) if gone.end == End::Failed => EntityState::Died,
            Some(_) => EntityState::Left,
            None => EntityState::Present,
        }
    }

    /// The nodes that have died, and whose slots have not been reused. The graph may never have shown them.
    pub fn dead_nodes(self) -> Vec<Detail> {
        let departed = (0..self.graph.map.slots() as u32).filter_map(|index| self.graph.map.departed_from(index));
        let dead = departed.filter(|it| it.detail.kind == Kind::Node && it.gone.end == End::Failed);
        dead.map(|it| it.detail).collect()
    }

    /// Whether a context that no longer runs has ended by a shutdown. `node` is the slot of one of its nodes. False
    /// also if the slot has a new owner, and so no longer shows how the context ended.
    pub fn has_shut_down(self, ctx: u16, ctx_id: u64, node: SlotId) -> bool {
        let of_context = self.graph.map.context(usize::from(ctx)).and_then(|entry| entry.end_of(ctx_id));
        let of_node = self.graph.map.record(node.index).and_then(|record| record.gone()).map(|gone| gone.end);
        [of_context, of_node].contains(&Some(End::ShutDown))
    }
}

/// Whether this slot is a publisher that has ended its stream or a day. Some readers want to be notified of that.
pub(crate) fn has_ended(word: Word, hot: &HotCell, writer: &WriterState) -> bool {
    word.kind() == Some(Kind::Publisher) && (ending_of(hot, writer).is_some() || hot.qos().had_days())
}

/// How the stream ended, according to its publisher. The caller must check that the slot was not reused.
fn ending_of(hot: &HotCell, writer: &WriterState) -> Option<Ending> {
    if let Some(last) = hot.last_of_finished() {
        return Some(Ending::Finished(last));
    }
    writer.last_of_broken(hot).map(Ending::Broken)
}

/// Whether the slot still belongs to the entity `s`, or is free and last belonged to `s`.
pub(crate) fn is_or_was(word: Word, s: SlotId) -> bool {
    match word.state() {
        Some(SlotState::Free) => word.incarnation() == s.incarnation.wrapping_add(1),
        Some(SlotState::Claimed) | None => false,
        Some(SlotState::Joining | SlotState::Live | SlotState::Closed | SlotState::Dying) => {
            word.incarnation() == s.incarnation
        }
    }
}
