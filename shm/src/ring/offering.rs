//! Letting other processes [evict](crate::offer) the large samples of a ring, and what an evictor does to the ring.

use super::memory::BlockAllocator;
use super::slot::{committed, retired};
use super::strength::Strength;
use super::writer::{chunk_ref, Writer};
use crate::offer::{Location, Route, Sample, LARGE};
use crate::sync::{AtomicU64, Ordering};

impl<S: Strength> Writer<S> {
    /// Offers the large samples that were committed, or have moved, since the last call. Readers must be able to find
    /// the ring's current descriptor by now. `is_in_use` gets the id of a chunk, and returns whether the owner's
    /// process reads that chunk without a hazard.
    #[inline]
    pub fn offer(&mut self, arena: &impl BlockAllocator, route: Route, is_in_use: impl Fn(u64) -> bool) {
        let new = self.head - std::mem::replace(&mut self.offered, self.head);
        if self.kept_bytes >= LARGE {
            self.offer_newest(arena, new, route, is_in_use);
        }
    }

    #[inline(never)]
    fn offer_newest(&self, arena: &impl BlockAllocator, new: u64, route: Route, is_in_use: impl Fn(u64) -> bool) {
        let Some(region) = self.region else { return };
        for (chunk, sequence) in self.chunks.iter().rev().zip((self.head + 1 - new..=self.head).rev()) {
            let Some(block) = *chunk else { continue };
            if chunk_ref(block).is_some_and(|chunk| is_in_use(chunk.id(self.owner_ctx))) {
                continue;
            }
            let Some(sent_at) = self.sent_at(arena, sequence) else { continue };
            let offset = region.block.offset + (sequence & ((1 << region.log2_capacity) - 1)) * self.stride as u64;
            let slot = Location { segment: region.block.segment, offset };
            arena.offer(block, Sample { slot, sequence, route }, sent_at);
        }
    }

    /// Makes the next [`offer`](Self::offer) include the chunk with this id, which is no longer in use.
    pub fn offer_again(&mut self, id: u64) {
        let is_it = |block| chunk_ref(block).is_some_and(|chunk| chunk.id(self.owner_ctx) == id);
        if let Some(newer) = self.chunks.iter().rev().position(|chunk| chunk.is_some_and(is_it)) {
            self.offered = self.offered.min(self.head - newer as u64 - 1);
        }
    }

    /// Ends all offers, because they name slots of a region that the ring is about to leave. An evictor may retire its
    /// sample only in that region, so the writer retires such a sample before the slots are copied.
    pub(super) fn withdraw_offers(&mut self, arena: &impl BlockAllocator) {
        self.offered = 0;
        for (chunk, sequence) in self.chunks.iter().rev().zip((1..=self.head).rev()) {
            if chunk.is_none_or(|block| arena.withdraw(block)) {
                continue;
            }
            if let Some(slot) = self.slot(arena, sequence) {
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
