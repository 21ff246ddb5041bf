//! Growing a ring: it starts small, and moves to a region of twice the size when the next sample would overwrite one
//! that the writer still keeps.

use super::desc::RingDesc;
use super::memory::BlockAllocator;
use super::slot::{left_behind, Slot};
use super::strength::Strength;
use super::writer::{slot_at, too_large, Region, Writer};
use crate::arena::{AllocError, Block};
use crate::crash_point;
use crate::sync::{AtomicU64, Ordering, EXHAUSTIVE};

/// How many slots a ring's first region has, as a power of two. Models keep it small.
pub(super) const FIRST_LOG2: u32 = if EXHAUSTIVE { 1 } else { 2 };

impl<S: Strength> Writer<S> {
    /// Grows the ring if the next sample would overwrite a sample that is still kept. A commit also does this.
    ///
    /// # Errors
    /// There is no memory for a larger region. Nothing has changed.
    #[inline]
    pub fn make_room(&mut self, arena: &mut impl BlockAllocator, desc: &AtomicU64) -> Result<(), AllocError> {
        self.next_log2().map_or(Ok(()), |log2_capacity| self.grow_slow(arena, desc, log2_capacity))
    }

    /// How many bytes [`make_room`](Self::make_room) would allocate.
    #[inline]
    pub fn growth(&self) -> u64 {
        self.next_log2().map_or(0, |log2_capacity| (self.stride as u64) << log2_capacity)
    }

    /// Moves the ring to the smallest region with room for the kept samples and the next one, if that is smaller.
    ///
    /// # Errors
    /// There is no memory for the smaller region. Nothing has changed.
    pub fn shrink(&mut self, arena: &mut impl BlockAllocator, desc: &AtomicU64) -> Result<(), AllocError> {
        let log2_capacity = (self.chunks.len() + 1).next_power_of_two().ilog2().max(FIRST_LOG2);
        if self.region.is_some_and(|region| log2_capacity < region.log2_capacity) {
            self.grow_slow(arena, desc, log2_capacity)?;
        }
        Ok(())
    }

    /// The base-2 logarithm of the capacity that the ring needs for the next sample. `None` if the ring has a free
    /// slot.
    #[inline]
    fn next_log2(&self) -> Option<u32> {
        match self.region {
            Some(region) => (self.chunks.len() >= 1 << region.log2_capacity).then_some(region.log2_capacity + 1),
            None => Some(FIRST_LOG2),
        }
    }

    /// Moves the ring to a new region. If the process dies before the descriptor is stored, readers see no change. If
    /// it dies after that, both regions are intact.
    #[cold]
    fn grow_slow(
        &mut self,
        arena: &mut impl BlockAllocator,
        desc: &AtomicU64,
        log2_capacity: u32,
    ) -> Result<(), AllocError> {
        let block = arena.alloc(self.stride << log2_capacity)?;
        let generation = self.generation + 1;
        let Some(new) = RingDesc::pack(block.segment, block.offset, log2_capacity, self.stride, generation) else {
            arena.free(block);
            return Err(too_large(self.stride << log2_capacity, 1 << 34));
        };
        self.withdraw_offers(arena);
        self.prepare(arena, block, log2_capacity);
        crash_point!("ring.region_prepared");
        // ORDERING(ring.move): Release: a reader that sees the descriptor sees the copied slots. Pairs with
        // `reader::SlotLookup::find`.
        desc.store(new.word(), Ordering::Release);
        crash_point!("ring.moved");
        S::moved();
        self.generation = generation;
        if let Some(old) = self.region.replace(Region { block, log2_capacity }) {
            arena.free_later(old.block);
        }
        Ok(())
    }

    /// Gives each slot of a new region the state that it would have if the ring had always been that large.
    fn prepare(&self, arena: &impl BlockAllocator, block: Block, log2_capacity: u32) {
        let words = arena.words(block);
        for index in 0..1 << log2_capacity {
            if let Some(to) = slot_at(words, log2_capacity, self.stride, index) {
                self.prepare_slot(arena, to, last_in(index, self.head, log2_capacity));
            }
        }
    }

    fn prepare_slot(&self, arena: &impl BlockAllocator, to: Slot<'_>, seq: Option<u64>) {
        let state = match seq {
            // A reader may still ask for this sample, which the writer no longer keeps. The slot must show that the
            // sample is gone, instead of not yet written.
            Some(seq) if self.head - seq >= self.chunks.len() as u64 => left_behind(seq),
            Some(seq) => {
                if let Some(from) = self.slot(arena, seq) {
                    from.copy_to(to);
                }
                return;
            }
            None => 0,
        };
        to.state().store(state, Ordering::Relaxed);
    }
}

/// The last sample up to `head` that belongs in the slot with this index. `None` if there is none yet.
fn last_in(index: u64, head: u64, log2_capacity: u32) -> Option<u64> {
    let back = head.wrapping_sub(index) & ((1 << log2_capacity) - 1);
    head.checked_sub(back).filter(|&seq| seq > 0)
}
