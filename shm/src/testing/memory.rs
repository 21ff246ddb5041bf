//! The shared memory for the models of tables: the arena of its owner, and a peer's mapping of it.

use crate::arena::{Arena, Block};
use crate::ring::Segments;
use crate::segment::Segment;
use crate::sync::{AtomicU64, Ordering};
use std::sync::Arc;

/// A context's arena that never grows beyond its first segment.
pub(crate) struct FixedArena {
    pub(crate) arena: Arena,
    segment: Arc<Segment>,
}

impl FixedArena {
    /// Creates an arena whose first segment has at least `size` bytes.
    pub(crate) fn new(size: usize) -> FixedArena {
        let mut arena = Arena::heap();
        let whole = arena.alloc(size).expect("heap memory");
        let segment = arena.segment(whole.segment).expect("its own").clone();
        arena.free(whole);
        FixedArena { arena, segment }
    }

    /// The view that another context has of this memory.
    pub(crate) fn peer(&self) -> Peer {
        Peer(self.segment.clone())
    }

    /// Overwrites word `nth` of every line of a block, as the next owner of the memory might.
    pub(crate) fn scribble(&self, block: Block, nth: usize) {
        for word in self.arena.words(block).iter().skip(nth).step_by(8) {
            word.store(u64::MAX, Ordering::Relaxed);
        }
    }
}

/// A peer's view of the first segment.
pub(crate) struct Peer(Arc<Segment>);

impl Segments for Peer {
    fn words(&self, segment: u16, offset: u64, n: usize) -> Option<&[AtomicU64]> {
        self.0.words(usize::try_from(offset).ok()?, n).filter(|_| segment == 0)
    }

    fn bytes(&self, _: u16, _: u64, _: usize) -> Option<crate::ring::Payload<'_>> {
        None
    }
}
