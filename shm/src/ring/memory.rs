//! How the writer of a ring or of a table gets memory.

use crate::arena::{AllocError, Arena, Block, Cache};
use crate::offer::{LARGE, Sample};
use crate::segment::Segment;
use crate::sync::AtomicU64;
use std::sync::Arc;

/// An allocator of shared memory. Endpoints use a [`Cache`]; models and tests use an [`Arena`], or their own.
pub trait BlockAllocator {
    /// A block of at least `len` bytes that starts on a cache line. The block is not zeroed.
    fn alloc(&mut self, len: usize) -> Result<Block, AllocError>;
    /// Takes back a block that [`alloc`](BlockAllocator::alloc) gave.
    fn free(&mut self, block: Block);
    /// Frees a block that readers read without announcing it in a hazard word. A reader may be reading the block right
    /// now, and notices only afterwards that it is stale. So the block's pages must stay for a while. The default frees
    /// the block at once, which is enough for heap memory.
    fn free_later(&mut self, block: Block) {
        self.free(block);
    }
    /// Lets other processes [evict](crate::offer) a block that holds a sample. The default offers nothing.
    fn offer(&self, _block: Block, _sample: Sample, _sent_at: u64) {}
    /// Only blocks of at least this many bytes are offered.
    fn min_offered(&self) -> u64 {
        LARGE
    }
    /// Records that the sample in a block is retired, although the block cannot be freed yet.
    fn retired(&self, _block: Block) {}
    /// Ends the offer of a block. Returns false if another process has evicted the block.
    fn withdraw(&self, _block: Block) -> bool {
        true
    }
    /// The words of a block that [`alloc`](BlockAllocator::alloc) gave.
    fn words(&self, block: Block) -> &[AtomicU64];
    /// The segment with this number, if it contains a block from this allocator.
    fn segment(&self, number: u16) -> Option<&Arc<Segment>>;
}

impl BlockAllocator for Arena {
    #[inline]
    fn alloc(&mut self, len: usize) -> Result<Block, AllocError> {
        Arena::alloc(self, len)
    }

    #[inline]
    fn free(&mut self, block: Block) {
        Arena::free(self, block);
    }

    fn free_later(&mut self, block: Block) {
        Arena::free_later(self, block);
    }

    #[inline]
    fn words(&self, block: Block) -> &[AtomicU64] {
        Arena::words(self, block)
    }

    fn segment(&self, number: u16) -> Option<&Arc<Segment>> {
        Arena::segment(self, number)
    }
}

impl BlockAllocator for Cache {
    #[inline]
    fn alloc(&mut self, len: usize) -> Result<Block, AllocError> {
        Cache::alloc(self, len)
    }

    #[inline(always)]
    fn free(&mut self, block: Block) {
        Cache::free(self, block);
    }

    fn free_later(&mut self, block: Block) {
        Cache::free_later(self, block);
    }

    #[inline]
    fn offer(&self, block: Block, sample: Sample, sent_at: u64) {
        Cache::offer(self, block, sample, sent_at);
    }

    #[inline]
    fn min_offered(&self) -> u64 {
        Cache::min_offered(self)
    }

    fn retired(&self, block: Block) {
        Cache::retired(self, block);
    }

    fn withdraw(&self, block: Block) -> bool {
        Cache::withdraw(self, block)
    }

    #[inline]
    fn words(&self, block: Block) -> &[AtomicU64] {
        Cache::words(self, block)
    }

    #[inline]
    fn segment(&self, number: u16) -> Option<&Arc<Segment>> {
        Cache::segment(self, number)
    }
}
