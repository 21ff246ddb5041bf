//! How a work queue identifies the consumers that claim its items, and how a consumer notifies the other consumers of a
//! change.

use crate::graph::entity::SlotId;
use crate::layout::ContextState;
use crate::memory::closed_writers::Lingering;
use crate::registry::Registry;
use shoal_shm::work_cell::Member;

const INDEX_BITS: u32 = 12;

/// The contexts of a domain as the consumers of work queues.
#[derive(Clone, Copy)]
pub struct Consumers<'a> {
    registry: &'a Registry,
}

impl<'a> Consumers<'a> {
    #[inline]
    pub(crate) fn of(registry: &'a Registry) -> Self {
        Self { registry }
    }

    /// This context as a consumer: its index and the low bits of its incarnation, which counts the contexts that have
    /// used this index.
    pub fn member(self) -> Member {
        member(self.registry.context_index(), self.registry.incarnation)
    }

    /// Whether this consumer's context is alive and has not left. Reads only the context table, so a context that was
    /// just killed still counts as alive until the next check for dead contexts.
    pub fn is_member(self, who: Member) -> bool {
        let index = who.number() & ((1 << INDEX_BITS) - 1);
        let entry = self.registry.map.context(index as usize).map(|entry| entry.word());
        entry.is_some_and(|word| {
            word.state() == Some(ContextState::Live) && member(index as u16, word.incarnation()) == who
        })
    }

    /// Marks a data writer as unread at all its readers, and wakes them. Call this after changing the state of one of
    /// the writer's items.
    pub fn mark_readers(self, s: SlotId) {
        if let Some(word) = self.registry.graph().word(s.index).filter(|word| word.incarnation() == s.incarnation) {
            Lingering::of(self.registry.graph(), 1).mark_for(s.index, word);
        }
    }
}

fn member(index: u16, incarnation: u16) -> Member {
    Member::new(u32::from(index) | u32::from(incarnation) << INDEX_BITS)
}
