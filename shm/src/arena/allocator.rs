//! The arena's state and its accessors. `allocate.rs` allocates blocks, and `give_back.rs` frees them.

use super::backing::Backing;
use super::block::Block;
use super::entries::{Entries, OwnEntry};
use super::error::AllocError;
use super::pool::Pool;
use crate::lock::fork_generation;
use crate::segment::{DomainDir, Segment};
use crate::sync::AtomicU64;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a block that was given to [`Arena::free_later`] keeps its content.
const GRACE: Duration = Duration::from_secs(1);

/// An allocator over a context's segment files, or over heap memory. An arena is not `Sync`: callers protect it
/// with a lock.
///
/// In a forked child the arena refuses to allocate, and does not touch the parent's files.
#[derive(Debug)]
pub struct Arena {
    pub(super) backing: Backing,
    pub(super) segments: BTreeMap<u16, Arc<Segment>>,
    pub(super) pool: Pool,
    /// The number of the next segment. No number is used twice: a peer may still have the old segment mapped.
    pub(super) next_number: u32,
    /// The [`fork_generation`] of the process that created the arena.
    pub(super) generation: u32,
    /// The blocks that were passed to [`free_later`](Self::free_later), each with the time of that call.
    pub(super) deferred: VecDeque<(Instant, Block, Option<OwnEntry>)>,
    /// The total length of those blocks.
    pub(super) deferred_bytes: u64,
    pub(super) entries: Entries,
    /// The blocks that were freed while an evictor had claimed them. They are freed when it has finished.
    pub(super) claimed: Vec<(Block, OwnEntry)>,
    pub(super) grace: Duration,
}

impl Arena {
    /// An arena over the segment files of a context in `dir`. The first allocation creates the first file.
    pub fn new(dir: Arc<DomainDir>, context: u64) -> Arena {
        Arena::with_backing(Backing::files(dir, context))
    }

    /// An arena over heap memory, for tests and models.
    pub fn heap() -> Arena {
        Arena::with_backing(Backing::heap(u64::MAX))
    }

    /// An arena over heap memory that behaves like a file system of `budget` bytes: allocations beyond the budget fail.
    pub fn heap_with_budget(budget: u64) -> Arena {
        Arena::with_backing(Backing::heap(budget))
    }

    fn with_backing(backing: Backing) -> Arena {
        Arena {
            backing,
            segments: BTreeMap::new(),
            pool: Pool::default(),
            next_number: 0,
            generation: fork_generation(),
            deferred: VecDeque::new(),
            deferred_bytes: 0,
            entries: Entries::default(),
            claimed: Vec::new(),
            grace: GRACE,
        }
    }

    #[cfg(all(test, not(loom)))]
    pub(crate) fn set_grace(&mut self, grace: Duration) {
        self.grace = grace;
    }

    /// The words of a block. Empty if the block is not one of this arena.
    pub fn words(&self, block: Block) -> &[AtomicU64] {
        let words = self.segments.get(&block.segment).and_then(|segment| block.words_in(segment));
        debug_assert!(words.is_some(), "{block:?} is not a block of this arena");
        words.unwrap_or(&[])
    }

    /// The address of a block's first byte. Null if the block is not one of this arena.
    pub fn bytes_mut(&self, block: Block) -> *mut u8 {
        let bytes = self.segments.get(&block.segment).and_then(|segment| {
            segment.bytes_mut_ptr(usize::try_from(block.offset).ok()?, usize::try_from(block.len).ok()?)
        });
        debug_assert!(bytes.is_some(), "{block:?} is not a block of this arena");
        bytes.unwrap_or(std::ptr::null_mut())
    }

    /// A segment by its number, so that the owner can read its own memory as its peers do.
    pub fn segment(&self, number: u16) -> Option<&Arc<Segment>> {
        self.segments.get(&number)
    }

    /// How many bytes the arena has reserved in the file system.
    pub fn reserved_bytes(&self) -> usize {
        usize::try_from(self.pool.reserved_bytes()).unwrap_or(usize::MAX)
    }

    /// How many bytes are in allocated blocks.
    pub fn in_use(&self) -> usize {
        usize::try_from(self.pool.in_use()).unwrap_or(usize::MAX)
    }

    pub(super) fn check_not_forked(&self) -> Result<(), AllocError> {
        if self.generation != fork_generation() {
            return Err(AllocError::Forked);
        }
        Ok(())
    }
}
