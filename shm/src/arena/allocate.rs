//! Allocates blocks: from the free extent (range of free bytes) that fits best, or else from a new segment. An extent
//! may have holes, which are pages that were returned to the file system. They are reserved again before use.

use super::allocator::Arena;
use super::block::{Block, MAX_SEGMENT};
use super::entries::OwnEntry;
use super::error::AllocError;
use crate::segment::sys::page_size;
use crate::segment::{CreateError, Segment};
use crate::sync::FIRST_SEGMENT;
use std::cell::LazyCell;
use std::sync::Arc;

/// While the arena has at most this many bytes, a new segment is as large as all earlier segments together.
const DOUBLING_LIMIT: u64 = 128 << 10;

/// No segment is larger than this many bytes, unless one block needs more.
const MAX_GROWTH: u64 = 64 << 20;

/// Block sizes of at least this many bytes are rounded up to a multiple of this value.
const LARGE_ALIGNMENT: u64 = 4096;

/// Block offsets, and block sizes below [`LARGE_ALIGNMENT`], are multiples of this many bytes.
const ALIGNMENT: u64 = 64;

impl Arena {
    /// Allocates a block of at least `len` bytes, whose pages are reserved in the file system. The block is not zeroed.
    ///
    /// # Errors
    /// The file system is full, `len` is beyond the longest segment, the arena belongs to the parent of
    /// this process, or a system call fails. The arena is then as it was before.
    pub fn alloc(&mut self, len: usize) -> Result<Block, AllocError> {
        self.check_not_forked()?;
        self.free_due();
        let rounded = rounded(len).ok_or(AllocError::TooLarge { asked: len as u64, most: MAX_SEGMENT })?;
        let block = match self.take_free(rounded)? {
            Some(block) => Some(block),
            None => {
                let segment = self.grow_or_make_room(rounded)?;
                self.pool.take(Block { segment, offset: 0, len: rounded })
            }
        };
        block.ok_or(AllocError::TooLarge { asked: len as u64, most: MAX_SEGMENT })
    }

    /// Like [`alloc`](Self::alloc). A block of `min_offered` bytes or more also gets an entry in the table of
    /// [offers](crate::offer).
    pub(super) fn alloc_with_entry(
        &mut self,
        len: usize,
        min_offered: u64,
    ) -> Result<(Block, Option<OwnEntry>), AllocError> {
        if rounded(len).is_none_or(|len| len < min_offered) {
            return Ok((self.alloc(len)?, None));
        }
        self.check_not_forked()?;
        // Reserve the entry first: it may need a new file, and the block might take the file system's last free page.
        self.entries.reserve(&self.backing);
        let block = self.alloc(len)?;
        Ok((block, self.entries.take(block)))
    }

    /// Takes a block from the free extent that fits best. If the file system is too full to reserve the pages of that
    /// extent again, takes the block from the best extent that has no holes.
    fn take_free(&mut self, len: u64) -> Result<Option<Block>, AllocError> {
        let may_fill_files = LazyCell::new(|| self.backing.prefers_files(len));
        let may_fill = |segment: &Segment| segment.is_system_v() || *may_fill_files;
        let Some(best) = self.best_fit(len, may_fill) else { return Ok(None) };
        match self.fill_holes(best) {
            Ok(()) => Ok(self.pool.take(best)),
            Err(error) => match self.best_fit(len, |_| false) {
                Some(other) => Ok(self.pool.take(other)),
                None => Err(error),
            },
        }
    }

    /// The start of the smallest free extent that has `len` bytes and that all readers can map. The block may have
    /// holes only in a segment that `may_fill` accepts.
    fn best_fit(&self, len: u64, may_fill: impl Fn(&Segment) -> bool) -> Option<Block> {
        self.pool.fits(len).find(|&block| {
            self.segments.get(&block.segment).is_some_and(|segment| {
                self.backing.is_readable(segment) && (self.pool.holes_under(block).is_empty() || may_fill(segment))
            })
        })
    }

    /// Reserves the pages under a free range again. When this fails halfway, the pages that were reserved are ordinary
    /// free memory.
    fn fill_holes(&mut self, block: Block) -> Result<(), AllocError> {
        for hole in self.pool.holes_under(block) {
            let segment = self.segments.get(&block.segment).ok_or(AllocError::Unmapped)?;
            self.backing.fill(block.segment, segment, hole)?;
            self.pool.filled(block.segment, hole);
        }
        Ok(())
    }

    /// Adds a segment. If the file system is full, releases this arena's free memory, whose pieces were all too small
    /// for the block, and tries once more.
    fn grow_or_make_room(&mut self, needed: u64) -> Result<u16, AllocError> {
        match self.grow(needed) {
            Err(AllocError::NoSpace { .. }) if self.pool.idle() > 0 => {
                self.give_back(0);
                self.grow(needed)
            }
            grown => grown,
        }
    }

    /// Adds a segment with room for further blocks. If the file system has no room for such a segment, adds one that is
    /// just large enough for `needed` bytes. Returns its number.
    fn grow(&mut self, needed: u64) -> Result<u16, AllocError> {
        let page = (page_size() as u64).min(FIRST_SEGMENT as u64);
        let needed = needed.next_multiple_of(page);
        // Limit a segment to a small part of the file system, because no other process can evict its unused bytes.
        let most = self.backing.total().map_or(MAX_GROWTH, |total| MAX_GROWTH.min(total / 64));
        let wanted = segment_for(needed, self.pool.reserved_bytes(), most);
        let number = u16::try_from(self.next_number).map_err(|_| AllocError::TooManySegments)?;
        let created = match self.backing.create(number, wanted) {
            Err(AllocError::NoSpace { .. }) if wanted > needed => self.backing.create(number, needed),
            other => other,
        };
        // Another System V segment has the key that belongs to this number.
        if let Err(AllocError::Segment(CreateError::Exists { .. })) = created {
            self.next_number += 1;
            return self.grow(needed);
        }
        let segment = created?;
        self.next_number += 1;
        self.pool.add(number, segment.len() as u64);
        self.segments.insert(number, Arc::new(segment));
        Ok(number)
    }
}

/// The length of the next segment, a multiple of the `needed` block size. A large arena grows by a quarter of its
/// `reserved` bytes, up to `most`, but by at least [`DOUBLING_LIMIT`] and one block. This balances unused pages against
/// the number of files that readers have to map.
fn segment_for(needed: u64, reserved: u64, most: u64) -> u64 {
    let quarter = (reserved / 4).min(most);
    let step = reserved.clamp(FIRST_SEGMENT as u64, DOUBLING_LIMIT).max(quarter);
    (step / needed).max(1) * needed
}

/// Rounds `len` up to a block length. `None` if the block would be larger than the largest segment.
fn rounded(len: usize) -> Option<u64> {
    let len = (len as u64).max(1);
    let alignment = if len < LARGE_ALIGNMENT { ALIGNMENT } else { LARGE_ALIGNMENT };
    len.checked_next_multiple_of(alignment).filter(|&len| len <= MAX_SEGMENT)
}
