//! Room for a sample that is not published yet: a slot for a short body, or a chunk for a long one.

use super::desc::ChunkRef;
use super::memory::BlockAllocator;
use crate::arena::Block;
use crate::segment::Segment;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};

/// Room for one sample, which the writer must commit or abandon. If a reservation is just dropped, its chunk stays
/// allocated until the arena closes.
#[must_use = "commit it or abandon it"]
#[derive(Debug)]
pub struct Reservation {
    pub(super) size: u32,
    /// How many bytes of the chunk come before the body.
    pub(super) skip: u16,
    pub(super) block: Option<Block>,
}

impl Reservation {
    /// The chunk for the body. `None` if the body is inline: the caller then passes it to the commit.
    pub fn block(&self) -> Option<Block> {
        self.block
    }

    /// How readers find the body. `None` if the body is inline.
    pub fn chunk(&self) -> Option<ChunkRef> {
        let block = self.block?;
        Some(ChunkRef::pack(block.segment, block.offset)?.skipping(self.skip))
    }

    /// The length of the body in bytes.
    pub fn size(&self) -> usize {
        self.size as usize
    }

    /// Moves the start of the body to `skip` bytes after the start of its chunk, but not past the end of the body. The
    /// end of the body does not move. Does nothing for an inline body.
    #[inline]
    pub fn begin_at(&mut self, skip: u16) {
        if self.block.is_some() {
            let end = self.size + u32::from(self.skip);
            self.skip = skip.min(u16::try_from(end).unwrap_or(u16::MAX));
            self.size = end - u32::from(self.skip);
        }
    }

    /// Makes the body shorter than it was reserved. A longer `size` changes nothing.
    #[inline]
    pub fn shrink(&mut self, size: usize) {
        self.size = self.size.min(u32::try_from(size).unwrap_or(u32::MAX));
    }
}

/// The bytes of a reserved chunk.
pub struct Body<'a> {
    at: *mut u8,
    len: usize,
    /// Keeps the memory mapped.
    _segment: &'a Segment,
    /// Borrows the reservation, so that only one `Body` exists at a time, and none after the commit.
    reservation: PhantomData<&'a mut Reservation>,
}

impl Reservation {
    /// The bytes of the chunk, to write the body into them. No reader uses them before the commit. `None` if the body
    /// is inline.
    #[inline(always)]
    pub fn body<'a>(&'a mut self, arena: &'a impl BlockAllocator) -> Option<Body<'a>> {
        let block = self.block?;
        let segment = arena.segment(block.segment)?;
        let at = segment.bytes_mut_ptr(usize::try_from(block.offset).ok()? + usize::from(self.skip), self.size())?;
        Some(Body { at, len: self.size(), _segment: segment, reservation: PhantomData })
    }
}

impl Deref for Body<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        // SAFETY: the bytes are in the segment, as was checked, and `_segment` keeps it mapped. The arena gave the
        // block to this reservation alone, which is borrowed. Readers only copy bytes that are written already.
        unsafe { std::slice::from_raw_parts(self.at, self.len) }
    }
}

impl DerefMut for Body<'_> {
    fn deref_mut(&mut self) -> &mut [u8] {
        // SAFETY: as in `deref`, and `self` is borrowed mutably.
        unsafe { std::slice::from_raw_parts_mut(self.at, self.len) }
    }
}
