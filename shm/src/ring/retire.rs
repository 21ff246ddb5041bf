//! Retiring samples: the writer marks a sample's slot as gone, and frees its chunk as soon as no hazard names the
//! chunk. A chunk that a hazard still names waits in the list `limbo`.

use super::memory::BlockAllocator;
use super::strength::Strength;
use super::writer::{Writer, chunk_ref};
use crate::arena::Block;
use crate::crash_point;
use crate::sync::{AtomicU64, Ordering};

impl<S: Strength> Writer<S> {
    /// Retires the samples that are older than the newest `window` samples.
    #[inline]
    pub fn retire_surplus(&mut self, arena: &mut impl BlockAllocator, hazard_held: &mut dyn FnMut(u64) -> bool) {
        while self.kept > self.window as usize {
            self.retire_oldest(arena, hazard_held);
        }
    }

    /// Whether the last sample has a chunk and is still kept.
    #[inline]
    pub fn last_is_chunk(&self) -> bool {
        self.chunks.back().is_some_and(|(seq, _)| *seq == self.head)
    }

    /// Retires all samples, even the last one. The caller knows that no reader needs them: every reader has read them
    /// all, and a reader that joins later starts after the head.
    #[inline(always)]
    pub fn retire_all(&mut self, arena: &mut impl BlockAllocator, hazard_held: &mut dyn FnMut(u64) -> bool) {
        while self.kept > 0 {
            self.retire_oldest(arena, hazard_held);
        }
    }

    /// Retires the oldest sample, even if it is within the window. A reader that has not read it gets
    /// `ReadError::Lapped`.
    #[inline(always)]
    pub fn retire_oldest(&mut self, arena: &mut impl BlockAllocator, hazard_held: &mut dyn FnMut(u64) -> bool) {
        if self.kept == 0 {
            return;
        }
        let seq = self.oldest();
        self.kept -= 1;
        if let Some(slot) = self.slot(seq) {
            slot.retire(seq);
        }
        crash_point!("ring.retired");
        if self.chunks.front().is_some_and(|(of, _)| *of == seq) {
            self.release_oldest(arena, hazard_held);
        }
    }

    /// Frees the chunk of a slot that was just retired, and the chunks in limbo that no hazard names any more.
    #[inline(never)]
    fn release_oldest(&mut self, arena: &mut impl BlockAllocator, hazard_held: &mut dyn FnMut(u64) -> bool) {
        let Some((_, block)) = self.chunks.pop_front() else { return };
        self.kept_bytes -= block.len;
        // The fence between retiring the slot and reading the hazards.
        S::retired();
        self.reclaim(arena, hazard_held);
        self.free_or_put_in_limbo(arena, block, hazard_held);
    }

    fn free_or_put_in_limbo(
        &mut self,
        arena: &mut impl BlockAllocator,
        block: Block,
        hazard_held: &mut dyn FnMut(u64) -> bool,
    ) {
        if self.is_held(block, hazard_held) {
            arena.retired(block);
            self.limbo.push(block);
        } else {
            arena.free(block);
        }
    }

    fn is_held(&self, block: Block, hazard_held: &mut dyn FnMut(u64) -> bool) -> bool {
        chunk_ref(block).is_some_and(|chunk| hazard_held(chunk.id(self.owner_ctx)))
    }

    /// Frees the chunks in limbo that no hazard names any more.
    #[inline(always)]
    pub fn reclaim(&mut self, arena: &mut impl BlockAllocator, hazard_held: &mut dyn FnMut(u64) -> bool) {
        let mut next = 0;
        while let Some(&block) = self.limbo.get(next) {
            if self.is_held(block, hazard_held) {
                next += 1;
            } else {
                self.limbo.swap_remove(next);
                arena.free(block);
            }
        }
    }

    /// How many chunks are in limbo: they wait until readers clear their hazards.
    pub fn in_limbo(&self) -> usize {
        self.limbo.len()
    }

    /// How many bytes the chunks in limbo take.
    pub fn limbo_bytes(&self) -> u64 {
        self.limbo.iter().map(|block| block.len).sum()
    }

    /// Closes the ring: clears the descriptor, and frees all memory that no hazard names. Returns true if everything is
    /// freed. Otherwise call [`reclaim`](Writer::reclaim) from time to time, until [`in_limbo`](Writer::in_limbo) is 0.
    #[must_use = "chunks that a reader still holds are to be reclaimed later"]
    pub fn close(
        &mut self,
        arena: &mut impl BlockAllocator,
        desc: &AtomicU64,
        hazard_held: &mut dyn FnMut(u64) -> bool,
    ) -> bool {
        self.retire_all(arena, hazard_held);
        // ORDERING(ring.move): a reader that sees other data in the freed region also sees that the descriptor is 0.
        desc.store(0, Ordering::Release);
        S::moved();
        if let Some(region) = self.region.take() {
            arena.free_later(region.into_block());
        }
        self.reclaim(arena, hazard_held);
        self.limbo.is_empty()
    }
}
