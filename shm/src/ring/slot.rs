//! One slot: its state word, its header and its inline body. The documentation of [`ring`](super) has the layout.

use super::desc::{ChunkRef, MAX_STRIDE};
use crate::sync::{AtomicU64, Ordering};

/// How many bytes of a slot come before its inline body.
pub const HEADER: usize = 48;
/// [`HEADER`] in 8-byte words.
pub(super) const HEADER_WORDS: usize = HEADER / 8;
/// The longest inline body in words.
pub(super) const MAX_INLINE_WORDS: usize = (MAX_STRIDE - HEADER) / 8;
/// All sequence numbers are below this, so that a word has room for a sequence number and three flags.
pub const MAX_SEQUENCE: u64 = 1 << 61;

const WRITING: u64 = 1;
const RETIRED: u64 = 1 << 63;

/// The metadata that is published with a body.
#[derive(Copy, Clone, Eq, PartialEq, Debug, Default)]
pub struct SlotMeta {
    /// When the sample was published, in nanoseconds of CLOCK_MONOTONIC. The age and the order of samples are computed
    /// from this time.
    pub sent_at: u64,
    /// The same moment on the wall clock, in nanoseconds since 1970. Only for information, because that clock may be
    /// set.
    pub source_timestamp: i64,
    /// A word that the ring passes on without interpreting it. The enum `Related` of `shoal-rmw` defines its meaning.
    pub related: u64,
    /// The four bytes of the CDR encapsulation header, as a little-endian word.
    pub encapsulation: u32,
}

#[inline]
pub(super) fn committed(seq: u64) -> u64 {
    seq << 1
}

#[inline]
pub(super) fn writing(seq: u64) -> u64 {
    seq << 1 | WRITING
}

/// The state of a slot whose last sample was `seq`, which nobody can read any more.
#[inline]
pub(super) fn retired(seq: u64) -> u64 {
    RETIRED | seq << 1
}

/// Like [`retired`], for a sample that was already retired when the ring moved to a new region. Its header was not
/// copied, so bit 0 marks the header as invalid.
pub(super) fn left_behind(seq: u64) -> u64 {
    retired(seq) | 1
}

/// What the state of a slot says about the sample that a reader checks for.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub(super) enum SlotStatus {
    /// The sample is there.
    Ready,
    /// The sample is gone permanently.
    Lapped,
    /// The sample is not committed yet.
    NotYet,
}

/// Interprets a slot's state for a reader that wants sample `seq`. Every value is valid input, because a peer wrote it.
#[inline]
pub(super) fn classify(state: u64, seq: u64) -> SlotStatus {
    let (slot_seq, is_retired) = ((state & !RETIRED) >> 1, state & RETIRED != 0);
    if state == committed(seq) {
        SlotStatus::Ready
    } else if slot_seq > seq || (slot_seq == seq && is_retired) {
        SlotStatus::Lapped
    } else {
        SlotStatus::NotYet
    }
}

/// The header of a slot, as it was read or is to be written.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub(super) struct Header {
    pub meta: SlotMeta,
    pub size: u32,
    /// The [`ChunkRef`] of the body. 0: the body is inline.
    pub chunk: u64,
}

/// Where the body is, and its length.
pub(super) enum BodyLocation {
    Inline(usize),
    Chunk(ChunkRef, usize),
}

impl Header {
    /// Loads the words. The writer may be changing them, so the caller has to check the slot's state again before it
    /// uses them.
    #[inline]
    pub(super) fn load(slot: &[AtomicU64; HEADER_WORDS]) -> Header {
        let [_, stamp, size, chunk, related, sent_at] = slot;
        let size = size.load(Ordering::Relaxed);
        let meta = SlotMeta {
            sent_at: sent_at.load(Ordering::Relaxed),
            source_timestamp: stamp.load(Ordering::Relaxed) as i64,
            related: related.load(Ordering::Relaxed),
            encapsulation: (size >> 32) as u32,
        };
        Header { meta, size: size as u32, chunk: chunk.load(Ordering::Relaxed) }
    }

    #[inline]
    pub(super) fn store(&self, slot: &[AtomicU64; HEADER_WORDS]) {
        let [_, stamp, size, chunk, related, sent_at] = slot;
        stamp.store(self.meta.source_timestamp as u64, Ordering::Relaxed);
        size.store(u64::from(self.meta.encapsulation) << 32 | u64::from(self.size), Ordering::Relaxed);
        chunk.store(self.chunk, Ordering::Relaxed);
        related.store(self.meta.related, Ordering::Relaxed);
        sent_at.store(self.meta.sent_at, Ordering::Relaxed);
    }

    /// Where the body is, or an error if the header is invalid. `inline` is the length of the ring's longest inline
    /// body.
    #[inline]
    pub(super) fn location(&self, inline: usize) -> Result<BodyLocation, &'static str> {
        let size = self.size as usize;
        if self.chunk == 0 {
            return if size <= inline { Ok(BodyLocation::Inline(size)) } else { Err("the size exceeds the slot") };
        }
        match ChunkRef::checked(self.chunk) {
            Some(chunk) => Ok(BodyLocation::Chunk(chunk, size)),
            None => Err("its slot has an invalid chunk reference"),
        }
    }
}

/// A slot split into its state, its header and its body.
#[derive(Copy, Clone)]
pub(super) struct Slot<'a> {
    pub header: &'a [AtomicU64; HEADER_WORDS],
    pub body: &'a [AtomicU64],
}

impl<'a> Slot<'a> {
    /// Splits `words` into header and body. `None` if there are too few words for a header.
    #[inline]
    pub(super) fn new(words: &'a [AtomicU64]) -> Option<Slot<'a>> {
        let (header, body) = words.split_first_chunk::<HEADER_WORDS>()?;
        Some(Slot { header, body })
    }

    #[inline]
    pub(super) fn state(&self) -> &'a AtomicU64 {
        &self.header[0]
    }

    /// Marks the slot's sample `seq` as gone.
    #[inline]
    pub(super) fn retire(&self, seq: u64) {
        self.state().store(retired(seq), Ordering::Relaxed);
    }

    /// Copies the whole slot to a new region, which no reader can see yet.
    pub(super) fn copy_to(&self, to: Slot<'_>) {
        for (from, to) in self.header.iter().chain(self.body).zip(to.header.iter().chain(to.body)) {
            to.store(from.load(Ordering::Relaxed), Ordering::Relaxed);
        }
    }
}
