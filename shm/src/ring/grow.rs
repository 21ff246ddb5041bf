//! Growing a ring: it starts small, and moves to a region of twice the size when the next sample would overwrite one
//! that the writer still keeps. Shrinking is the same move, to a smaller region.

use super::desc::RingDesc;
use super::memory::BlockAllocator;
use super::region::Region;
use super::slot::{Slot, left_behind};
use super::strength::Strength;
use super::writer::{Writer, too_large};
use crate::arena::{AllocError, Block};
use crate::crash_point;
use crate::sync::{AtomicU64, EXHAUSTIVE, Ordering};

/// How many slots a ring's first region has, as a power of two. Models keep it small.
pub(super) const FIRST_LOG2: u32 = if EXHAUSTIVE { 1 } else { 2 };

impl<S: Strength> Writer<S> {
    /// Grows the ring if the next sample would overwrite a sample that is still kept. A commit also does this.
    ///
    /// # Errors
    /// There is no memory for a larger region. Nothing has changed.
    #[inline(always)]
    pub fn make_room(&mut self, arena: &mut impl BlockAllocator, desc: &AtomicU64) -> Result<(), AllocError> {
        if self.is_full() {
            self.move_slow(arena, desc, self.next_log2_capacity())?;
        }
        Ok(())
    }

    /// Whether the ring has no free slot for the next sample.
    #[inline]
    pub fn is_full(&self) -> bool {
        self.region.as_ref().is_none_or(|region| self.kept >= region.capacity())
    }

    /// How many bytes [`make_room`](Self::make_room) would allocate.
    #[inline]
    pub fn growth(&self) -> u64 {
        if self.is_full() { (self.stride as u64) << self.next_log2_capacity() } else { 0 }
    }

    /// Moves the ring to the smallest region with room for the kept samples and the next one, if that is smaller.
    ///
    /// # Errors
    /// There is no memory for the smaller region. Nothing has changed.
    pub fn shrink(&mut self, arena: &mut impl BlockAllocator, desc: &AtomicU64) -> Result<(), AllocError> {
        let log2_capacity = (self.kept + 1).next_power_of_two().ilog2().max(FIRST_LOG2);
        if self.region.as_ref().is_some_and(|region| log2_capacity < region.capacity().ilog2()) {
            self.move_slow(arena, desc, log2_capacity)?;
        }
        Ok(())
    }

    /// Moves the ring to a new region of the same size, if `must_move` accepts the block of its region.
    ///
    /// # Errors
    /// There is no memory for the new region. Nothing has changed.
    pub fn move_if<A: BlockAllocator>(
        &mut self,
        arena: &mut A,
        desc: &AtomicU64,
        must_move: impl Fn(&A, Block) -> bool,
    ) -> Result<(), AllocError> {
        match &self.region {
            Some(region) if must_move(arena, region.block) => self.move_slow(arena, desc, region.capacity().ilog2()),
            _ => Ok(()),
        }
    }

    fn next_log2_capacity(&self) -> u32 {
        self.region.as_ref().map_or(FIRST_LOG2, |region| region.capacity().ilog2() + 1)
    }

    /// Moves the ring to a new region. If the process dies before the descriptor is stored, readers see no change. If
    /// it dies after that, both regions are intact.
    #[cold]
    fn move_slow(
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
        let Some(region) = Region::new(arena, block, log2_capacity, self.stride) else {
            arena.free(block);
            return Err(AllocError::Unmapped);
        };
        self.withdraw_offers(arena);
        self.prepare(&region, log2_capacity);
        crash_point!("ring.region_prepared");
        // ORDERING(ring.move): Release: a reader that sees the descriptor sees the copied slots. Pairs with
        // `reader::SlotLookup::find`.
        desc.store(new.word(), Ordering::Release);
        crash_point!("ring.moved");
        S::moved();
        self.generation = generation;
        if let Some(old) = self.region.replace(region) {
            arena.free_later(old.into_block());
        }
        Ok(())
    }

    /// Gives each slot of a new region the state that it would have if the ring had always been that large.
    fn prepare(&self, region: &Region, log2_capacity: u32) {
        for index in 0..1 << log2_capacity {
            self.prepare_slot(region.slot(index), last_sample_in_slot(index, self.head, log2_capacity));
        }
    }

    fn prepare_slot(&self, to: Slot<'_>, seq: Option<u64>) {
        let state = match seq {
            // A reader may still ask for this sample, which the writer no longer keeps. The slot must show that the
            // sample is gone, instead of not yet written.
            Some(seq) if self.head - seq >= self.kept as u64 => left_behind(seq),
            Some(seq) => {
                if let Some(from) = self.slot(seq) {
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
fn last_sample_in_slot(index: u64, head: u64, log2_capacity: u32) -> Option<u64> {
    let back = head.wrapping_sub(index) & ((1 << log2_capacity) - 1);
    head.checked_sub(back).filter(|&seq| seq > 0)
}
