//! The directory word: a slot's state, and the first thing that a search compares.
//!
//! From the low bit up: `state:4 | kind:4 | incarnation:32 | topic hash:24`. While a slot is CLAIMED, the upper 24 bits
//! contain the index of the claiming context instead. So a reaper knows which context claimed a slot, even if that
//! context died before it wrote anything.
//!
//! 1. FREE → CLAIMED is a compare-and-swap. From then on only the owner changes the word and writes the slot's data:
//!    the hot cell and the detail slot. Once the owner is dead, only the process that reaps it does so, while holding
//!    the lock on the owner's life byte.
//! 2. CLAIMED → JOINING publishes hot cell and detail. The steps JOINING → LIVE → CLOSED keep kind, incarnation and
//!    hash.
//! 3. The last steps lead through DYING to FREE, with the next incarnation. So a process that was reading the slot sees
//!    that the word has changed.

use crate::graph::entity::Kind;
use crate::matching::hash::{HASH_MASK, TopicHash};

/// The state of a slot in the registry.
#[derive(Copy, Clone, Eq, PartialEq, Hash, Debug)]
#[repr(u8)]
pub enum SlotState {
    /// Any context may claim the slot.
    Free = 0,
    /// The slot's owner is filling it.
    Claimed = 1,
    /// The entity is visible to writers, but not yet in the graph.
    Joining = 2,
    /// The entity is in the graph.
    Live = 3,
    /// The entity is no longer in the graph, but readers may still read its samples.
    Closed = 4,
    /// The entity is gone. Its owner or its reaper is notifying the peers.
    Dying = 5,
}

const HASH_SHIFT: u32 = 40;

/// A directory word.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub(crate) struct Word(pub(crate) u64);

impl Word {
    pub(crate) fn free(incarnation: u32) -> Word {
        Word(u64::from(incarnation) << 8)
    }

    pub(crate) fn claimed(kind: Kind, incarnation: u32, ctx: u16) -> Word {
        Word(
            SlotState::Claimed as u64 | (kind as u64) << 4 | u64::from(incarnation) << 8 | u64::from(ctx) << HASH_SHIFT,
        )
    }

    pub(crate) fn of(state: SlotState, kind: Kind, incarnation: u32, topic: TopicHash) -> Word {
        let hash = (topic.0 & HASH_MASK) << HASH_SHIFT;
        Word(state as u64 | (kind as u64) << 4 | u64::from(incarnation) << 8 | hash)
    }

    #[inline]
    pub(crate) fn state(self) -> Option<SlotState> {
        match self.0 & 0xf {
            0 => Some(SlotState::Free),
            1 => Some(SlotState::Claimed),
            2 => Some(SlotState::Joining),
            3 => Some(SlotState::Live),
            4 => Some(SlotState::Closed),
            5 => Some(SlotState::Dying),
            _ => None,
        }
    }

    pub(crate) fn kind(self) -> Option<Kind> {
        Kind::from_bits(self.0 >> 4 & 0xf)
    }

    #[inline]
    pub(crate) fn incarnation(self) -> u32 {
        (self.0 >> 8) as u32
    }

    pub(crate) fn topic(self) -> TopicHash {
        TopicHash(self.0 >> HASH_SHIFT)
    }

    /// The index of the context that claimed the slot. Valid only in the state CLAIMED.
    pub(crate) fn claimer(self) -> u64 {
        self.0 >> HASH_SHIFT
    }

    pub(crate) fn with_state(self, state: SlotState) -> Word {
        Word(self.0 & !0xf | state as u64)
    }

    /// Whether both words belong to the same use of the slot. Their states may differ.
    pub(crate) fn same_tenant(self, other: Word) -> bool {
        (self.0 ^ other.0) & !0xf == 0
    }

    /// Whether others may read the slot: its hot cell and its detail are complete.
    #[inline]
    pub(crate) fn is_readable(self) -> bool {
        (SlotState::Joining as u64..=SlotState::Closed as u64).contains(&(self.0 & 0xf))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_gives_back_its_fields() {
        let topic = TopicHash::of("/chatter");
        let w = Word::of(SlotState::Joining, Kind::Service, 0xdead_beef, topic);
        assert_eq!((w.state(), w.kind()), (Some(SlotState::Joining), Some(Kind::Service)));
        assert_eq!((w.incarnation(), w.topic()), (0xdead_beef, topic));
        assert!(w.same_tenant(w.with_state(SlotState::Closed)));
        assert!(!w.same_tenant(Word::of(SlotState::Joining, Kind::Service, 0xdead_bef0, topic)));
        assert_eq!(Word::claimed(Kind::Node, 3, 4095).claimer(), 4095);
        assert_eq!(Word::free(9).state(), Some(SlotState::Free));
        assert_eq!(Word(u64::MAX).state(), None);
    }
}
