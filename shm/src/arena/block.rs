//! A block: the location of a piece of an arena's memory.

use crate::segment::Segment;
use crate::sync::AtomicU64;

/// The longest segment in bytes: an offset in units of 64 bytes then fits into 28 bits.
pub const MAX_SEGMENT: u64 = 1 << 34;

/// A piece of shared memory. It comes from [`Arena::alloc`](super::Arena::alloc). The caller gives it back unchanged
/// with [`Arena::free`](super::Arena::free).
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub struct Block {
    /// The number of the segment file.
    pub segment: u16,
    /// Bytes from the start of the segment, a multiple of 64.
    pub offset: u64,
    /// Length in bytes. It is what the caller asked for, rounded up: to 64 bytes below 4 KiB, to 4 KiB from there on.
    pub len: u64,
}

impl Block {
    #[inline]
    pub(super) fn words_in(self, segment: &Segment) -> Option<&[AtomicU64]> {
        segment.words(usize::try_from(self.offset).ok()?, usize::try_from(self.len / 8).ok()?)
    }
}
