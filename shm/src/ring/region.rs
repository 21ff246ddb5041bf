//! The memory that holds the slots of a ring, as its writer sees it.

use super::memory::BlockAllocator;
use super::slot::{HEADER_WORDS, Slot};
use crate::arena::Block;
use crate::segment::Segment;
use crate::sync::AtomicU64;
use std::ptr::NonNull;
use std::sync::Arc;

/// The slots of a ring. Their address is looked up and checked once.
#[derive(Debug)]
pub(super) struct Region {
    pub block: Block,
    first: NonNull<AtomicU64>,
    /// How many slots there are: a power of two.
    capacity: usize,
    /// The length of a slot in words, at least that of a header.
    stride: usize,
    /// Keeps the slots mapped.
    _segment: Arc<Segment>,
}

// SAFETY: `first` points to atomic words of the segment, which is Send and Sync.
unsafe impl Send for Region {}
// SAFETY: as for Send.
unsafe impl Sync for Region {}

impl Region {
    /// `stride` is the size of a slot in bytes. `None` if the block is not mapped.
    pub fn new(arena: &impl BlockAllocator, block: Block, log2_capacity: u32, stride: usize) -> Option<Region> {
        let segment = arena.segment(block.segment)?.clone();
        let capacity = 1_usize.checked_shl(log2_capacity)?;
        let stride = Some(stride / 8).filter(|words| *words >= HEADER_WORDS)?;
        let first = NonNull::from(segment.words(block.offset.try_into().ok()?, capacity.checked_mul(stride)?)?).cast();
        Some(Region { block, first, capacity, stride, _segment: segment })
    }

    #[inline]
    pub fn capacity(&self) -> usize {
        self.capacity
    }

    /// Where the slot of a sequence number is in its segment, in bytes.
    pub fn offset_of(&self, seq: u64) -> u64 {
        self.block.offset + 8 * self.first_word(seq) as u64
    }

    #[inline(always)]
    pub fn slot(&self, seq: u64) -> Slot<'_> {
        // SAFETY: `new` has checked that the segment has `capacity` slots from `first` on, each with room for a header.
        unsafe {
            let header = self.first.as_ptr().add(self.first_word(seq));
            let body = std::slice::from_raw_parts(header.add(HEADER_WORDS), self.stride - HEADER_WORDS);
            Slot { header: &*header.cast(), body }
        }
    }

    #[inline]
    fn first_word(&self, seq: u64) -> usize {
        (seq as usize & (self.capacity - 1)) * self.stride
    }

    /// Gives up the mapping, so that the caller can free the block.
    pub fn into_block(self) -> Block {
        self.block
    }
}
