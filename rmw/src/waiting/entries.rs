//! The entries of a wait [cache](super::cache). An idle entry is *skipped*: its field `skipped` has what the wait needs
//! to notice work without touching the entity. Activating an entry hands its entity to the wait, to be checked
//! directly. `key` identifies the caller's handle, so that the cache notices when a position has another entity.

use std::sync::Arc;

use shoal_registry::{KnownCell, Registry, SlotWords};
use shoal_shm::unread;

use super::active::{ActiveItems, Entity, Wanted};
use super::anchor::AnchorRef;
use super::waitable::Waitable;
use crate::entities::events::PeersSeen;
use crate::entities::guard_condition::GuardCondition;
use crate::reading::data_reader::setup::UnreadSamples;

/// How many entries a wait has. An entry's *position* is its index when the three kinds are listed in this order.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct WaitCounts {
    /// Subscriptions, services and clients.
    pub readers: usize,
    /// Guard conditions.
    pub guards: usize,
    /// Events.
    pub events: usize,
}

#[derive(Default)]
pub(super) struct Reader {
    pub(super) key: usize,
    /// `None` while the entry is active.
    pub(super) skipped: Option<(KnownCell, AnchorRef, Wanted)>,
    /// Lets the wait confirm a mark without activating the reader. Set when the reader is first activated.
    pub(super) samples: Option<Arc<UnreadSamples>>,
}

#[derive(Default)]
pub(super) struct Guard {
    pub(super) key: usize,
    pub(super) skipped: Option<Arc<GuardCondition>>,
}

#[derive(Default)]
pub(super) struct Event {
    pub(super) key: (usize, u32),
    pub(super) skipped: Option<(PeersSeen, AnchorRef, Wanted)>,
}

impl Reader {
    /// The unread marks of a skipped reader. 0 for an active one.
    #[inline]
    pub(super) fn marks(&self, words: SlotWords<'_>) -> u64 {
        let Some((cell, ..)) = self.skipped else { return 0 };
        let cell = words.cell(cell);
        unread::classes(cell.pending(), cell.draining())
    }

    #[cold]
    pub(super) fn activate(&mut self, position: usize, active: &mut ActiveItems) {
        let Some((_, anchor, wanted)) = self.skipped.take() else { return };
        let data_reader = match active.add_endpoint(position, anchor, wanted) {
            Some(Waitable::Subscription(subscription)) => subscription.data_reader(),
            Some(Waitable::Service(service)) => service.data_reader(),
            _ => return,
        };
        self.samples.get_or_insert_with(|| data_reader.unread_samples().clone());
    }
}

/// The entries of one wait, by position.
#[derive(Default)]
pub(super) struct Entries {
    pub(super) readers: Vec<Reader>,
    pub(super) guards: Vec<Guard>,
    pub(super) events: Vec<Event>,
    /// The generation of the graph before the topics of the skipped events were last compared.
    graph_generation: u64,
}

impl Entries {
    #[inline]
    pub(super) fn counts(&self) -> WaitCounts {
        WaitCounts { readers: self.readers.len(), guards: self.guards.len(), events: self.events.len() }
    }

    /// Reserves room for `total` entries of each kind. `total` must exceed the current number of entries.
    pub(super) fn reserve(&mut self, total: usize) {
        self.readers.reserve(total - self.readers.len());
        self.guards.reserve(total - self.guards.len());
        self.events.reserve(total - self.events.len());
    }

    pub(super) fn resize(&mut self, counts: WaitCounts) {
        self.readers.resize_with(counts.readers, Reader::default);
        self.guards.resize_with(counts.guards, Guard::default);
        self.events.resize_with(counts.events, Event::default);
    }

    pub(super) fn clear(&mut self) {
        self.resize(WaitCounts::default());
    }

    /// Whether the graph has changed, so that a skipped event may have happened.
    #[inline]
    pub(super) fn may_have_events(&self, registry: &Registry) -> bool {
        !self.events.is_empty() && self.graph_generation != registry.graph().graph_generation()
    }

    /// Activates the events whose topics have changed. None is missed, because a change increments its topic's
    /// generation before that of the graph.
    #[cold]
    pub(super) fn activate_events(&mut self, registry: &Registry, active: &mut ActiveItems) {
        self.graph_generation = registry.graph().graph_generation();
        for (event, position) in self.events.iter_mut().zip(self.readers.len() + self.guards.len()..) {
            if let Some((_, anchor, wanted)) = event.skipped.take_if(|(peers, ..)| peers.have_changed(registry)) {
                active.add_endpoint(position, anchor, wanted);
            }
        }
    }

    pub(super) fn activate_all(&mut self, active: &mut ActiveItems) {
        let mut positions = 0..;
        for (reader, position) in self.readers.iter_mut().zip(&mut positions) {
            reader.activate(position, active);
        }
        for (guard, position) in self.guards.iter_mut().zip(&mut positions) {
            if let Some(condition) = guard.skipped.take() {
                active.add(position, Entity::Guard(condition));
            }
        }
        for (event, position) in self.events.iter_mut().zip(positions) {
            if let Some((_, anchor, wanted)) = event.skipped.take() {
                active.add_endpoint(position, anchor, wanted);
            }
        }
    }
}
