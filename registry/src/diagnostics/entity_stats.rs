//! Statistics for observers: when an entity was created, what it has read or dropped, and how it left the graph.

use crate::diagnostics::loss_cause::LossCauses;
use crate::diagnostics::observer::Observer;
use crate::diagnostics::reader_stats::{AgeSum, Skips, TakeCounts};
use crate::graph::end_state::is_or_was;
use crate::graph::entity::{Kind, SlotId};
use crate::graph::snapshot::{Copied, Detail, parse};
use crate::layout::{DetailWords, Gone, Map, SlotState, Word, seqlock};
use crate::matching::hash::TopicHash;
use shoal_shm::sync::{Ordering, fence};

/// The statistics of a node or endpoint, copied from its slot.
#[derive(Copy, Clone, Eq, PartialEq, Debug, Default)]
pub struct EntityStats {
    /// When the entity was created, in ns of CLOCK_MONOTONIC.
    pub since: u64,
    /// For a subscription, service or client: when the newest sample or request that it has taken was sent. 0 if it has
    /// taken none.
    pub newest_taken: u64,
    /// For a subscription, service or client: how old that sample or request was when it was taken, in ns.
    pub last_age: u64,
    /// For a subscription, service or client: the ages of everything that it has taken.
    pub ages: AgeSum,
    /// For a subscription or service: how many samples it has taken and missed.
    pub take_counts: TakeCounts,
    /// For a subscription: how many samples its content filter rejected.
    pub rejected: u64,
    /// For a publisher, client or service: how many of its samples were dropped because shared memory was short.
    pub dropped: u64,
    /// How many messages a subscription, requests a service, or responses a client has lost, although its QoS would
    /// have kept them.
    pub lost: u64,
    /// Why it has lost them.
    pub loss_causes: LossCauses,
    /// When a subscription has skipped samples.
    pub skips: Skips,
    /// How the entity left the graph, if its process ended without a shutdown and another process has noticed that.
    pub gone: Option<Gone>,
}

/// A node or endpoint that is no longer in the graph. It can be observed until another entity reuses its slot.
#[derive(Clone, Debug)]
pub struct Departed {
    /// The entity's names, type and QoS, as it registered them.
    pub detail: Detail,
    /// When and how the entity left the graph.
    pub gone: Gone,
    /// Whether the entity is a subscription that has taken a sample.
    pub has_taken: bool,
}

impl Observer {
    /// The statistics of an entity. `None` if another entity has reused its slot.
    pub fn stats(&self, of: &Detail) -> Option<EntityStats> {
        let (cell, slot) = (self.map.cell(of.slot.index)?, self.map.detail(of.slot.index)?);
        let (word, stats) = seqlock::read(cell, |_| {
            let loss_causes = slot.reader.losses();
            Some(EntityStats {
                since: slot.record.since(),
                newest_taken: slot.reader.newest(),
                last_age: slot.reader.last_age(),
                ages: slot.reader.ages(),
                take_counts: slot.reader.take_counts(),
                rejected: slot.reader.rejections(),
                dropped: slot.writer.drops(),
                lost: loss_causes.total(),
                loss_causes,
                skips: slot.reader.skips(),
                gone: slot.record.gone(),
            })
        })?;
        (word.incarnation() == of.slot.incarnation).then_some(stats)
    }

    /// The nodes and endpoints that have left the graph, and whose slots have not been reused yet.
    pub fn departed(&self) -> Vec<Departed> {
        (0..self.map.slots() as u32).filter_map(|index| self.map.departed_from(index)).collect()
    }
}

impl Map {
    /// The entity that is leaving this slot, or has left it and has no successor yet.
    pub(crate) fn departed_from(&self, index: u32) -> Option<Departed> {
        let cell = self.cell(index)?;
        let found = seqlock::load(cell);
        let gone = self.record(index)?.gone()?;
        // The slot's directory word as it was before the slot became free.
        let word = match found.state()? {
            SlotState::Dying => found,
            SlotState::Free => {
                Word::of(SlotState::Dying, gone.kind?, found.incarnation().wrapping_sub(1), TopicHash(0))
            }
            _ => return None,
        };
        let (source, hot) = (self.detail(index)?, self.hot(index)?);
        let copied = Copied {
            word,
            words: DetailWords::copy(source),
            owner: hot.owner(),
            ctx_id: hot.ctx_id(),
            scope: hot.qos().scope(),
        };
        let has_taken = word.kind() == Some(Kind::Subscription) && source.reader.newest() > 0;
        // ORDERING(registry.slot): Acquire; pairs with `claimed`: if this thread has read data of the slot's next
        // owner, it also sees the changed directory word.
        fence(Ordering::Acquire);
        let now = Word(cell.load(Ordering::Relaxed));
        let is_same_entity = is_or_was(now, SlotId { index, incarnation: word.incarnation() });
        Some(Departed { detail: parse(index, &copied).filter(|_| is_same_entity)?, gone, has_taken })
    }
}
