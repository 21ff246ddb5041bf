//! Letting other processes [evict](crate::offer) the large samples of a ring, and what an evictor does to the ring.

use super::memory::BlockAllocator;
use super::slot::{committed, retired};
use super::strength::Strength;
use super::writer::{Writer, chunk_ref};
use crate::offer::{Location, Route, Sample};
use crate::sync::{AtomicU64, Ordering};

impl<S: Strength> Writer<S> {
    /// Offers the large samples that were committed since the last call, or all of them if the ring has moved to a new
    /// region. The ring's current descriptor must already be visible to readers. `is_in_use` gets the id of a chunk,
    /// and returns whether the owner's process reads that chunk without a hazard.
    #[inline]
    pub fn offer(&mut self, arena: &impl BlockAllocator, route: Route, is_in_use: impl Fn(u64) -> bool) {
        let offered = std::mem::replace(&mut self.offered, self.head);
        if self.kept_bytes >= arena.min_offered() {
            self.offer_newest(arena, offered, route, is_in_use);
        }
    }

    #[inline(never)]
    fn offer_newest(&self, arena: &impl BlockAllocator, offered: u64, route: Route, is_in_use: impl Fn(u64) -> bool) {
        let Some(region) = &self.region else { return };
        for &(sequence, block) in self.chunks.iter().rev().take_while(|(sequence, _)| *sequence > offered) {
            if chunk_ref(block).is_some_and(|chunk| is_in_use(chunk.id(self.owner_ctx))) {
                continue;
            }
            let Some(sent_at) = self.sent_at(sequence) else { continue };
            let slot = Location { segment: region.block.segment, offset: region.offset_of(sequence) };
            arena.offer(block, Sample { slot, sequence, route }, sent_at);
        }
    }

    /// Makes the next [`offer`](Self::offer) include the chunk with this id, which is no longer in use.
    pub fn offer_again(&mut self, id: u64) {
        let has_id = |block| chunk_ref(block).is_some_and(|chunk| chunk.id(self.owner_ctx) == id);
        if let Some((sequence, _)) = self.chunks.iter().rev().find(|(_, block)| has_id(*block)) {
            self.offered = self.offered.min(sequence - 1);
        }
    }

    /// Withdraws all offers before the ring moves, because they refer to slots of the old region. If an evictor has
    /// already claimed a sample, it retires only the old slot. So the writer retires that sample itself, before it
    /// copies the slots.
    pub(super) fn withdraw_offers(&mut self, arena: &impl BlockAllocator) {
        self.offered = 0;
        for &(sequence, block) in self.chunks.iter().rev() {
            if arena.withdraw(block) {
                continue;
            }
            if let Some(slot) = self.slot(sequence) {
                slot.retire(sequence);
            }
        }
    }
}

/// Retires a sample of another process's ring, given the state word of its slot. The caller then checks the hazards.
pub(crate) fn retire_for_owner<S: Strength>(state: Option<&AtomicU64>, sequence: u64) {
    if let Some(state) = state {
        // If this fails, the owner has retired the sample itself.
        let _ = state.compare_exchange(committed(sequence), retired(sequence), Ordering::Relaxed, Ordering::Relaxed);
    }
    S::retired();
}
