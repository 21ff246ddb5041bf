//! What a reader gets: the bytes of a body, and the buffer or hazard that keeps the body unchanged during the read.

use std::marker::PhantomData;

use super::desc::ChunkRef;
use super::slot::{MAX_INLINE_WORDS, SlotMeta};
use crate::hazard::{HazardSlot, HazardTicket};
use crate::segment::{Segment, View};

/// A process-local buffer that can hold any inline body. The buffer has two kilobytes, so keep one and reuse it.
#[derive(Clone)]
pub struct InlineBuf {
    pub(super) words: [u64; MAX_INLINE_WORDS],
}

impl InlineBuf {
    /// An empty buffer.
    pub fn new() -> InlineBuf {
        InlineBuf { words: [0; MAX_INLINE_WORDS] }
    }
}

impl Default for InlineBuf {
    fn default() -> InlineBuf {
        InlineBuf::new()
    }
}

/// Memory for the copy of an inline body.
pub(super) trait Buffer {
    /// Room for `count` words, which fit into a slot.
    fn room(&mut self, count: usize) -> &mut [u64];
}

impl Buffer for InlineBuf {
    #[inline]
    fn room(&mut self, count: usize) -> &mut [u64] {
        &mut self.words[..count]
    }
}

impl Buffer for Vec<u64> {
    fn room(&mut self, count: usize) -> &mut [u64] {
        self.resize(count, 0);
        self
    }
}

/// A sample's body, which stays mapped for `'a`. An inline body is 8-aligned. A body in a chunk may begin at any byte.
///
/// A chunk is in memory that its owner can write. A correct owner does not write it while the reader's hazard is set,
/// but a faulty or hostile owner may change any byte at any time. So never create a Rust reference to the body, and
/// check each value that is read from it.
///
/// A payload cannot outlive its memory:
/// ```compile_fail,E0597
/// let payload = {
///     let bytes = vec![1_u8];
///     shoal_shm::ring::Payload::from(&bytes[..])
/// };
/// payload.to_vec();
/// ```
#[derive(Copy, Clone, Debug)]
pub struct Payload<'a> {
    ptr: *const u8,
    len: usize,
    memory: PhantomData<&'a [u8]>,
}

impl<'a> Payload<'a> {
    /// The `len` bytes from `ptr` on.
    ///
    /// # Safety
    /// The bytes are initialized, and stay readable for `'a`.
    #[inline]
    pub unsafe fn from_raw(ptr: *const u8, len: usize) -> Self {
        Self { ptr, len, memory: PhantomData }
    }

    /// The `len` bytes from `offset` on in another context's segment. `None` if they are not mapped.
    #[inline]
    pub fn in_view(view: &'a View, offset: usize, len: usize) -> Option<Self> {
        view.bytes_ptr(offset, len).map(|ptr| Self { ptr, len, memory: PhantomData })
    }

    /// Like [`in_view`](Self::in_view), but also `None` if the file has lost pages. To find that out, this reads the
    /// last byte: if a truncation has removed any of the pages, it has removed the last one.
    #[inline]
    pub fn in_whole_view(view: &'a View, offset: usize, len: usize) -> Option<Self> {
        let payload = Self::in_view(view, offset, len)?;
        if let Some(last) = len.checked_sub(1) {
            // SAFETY: the byte is mapped, and any value is valid. If its page is gone, the SIGBUS handler maps zeros.
            unsafe { payload.ptr.add(last).read_volatile() };
        }
        // The SIGBUS handler runs in this thread and records the loss, so the check must stay after the read.
        std::sync::atomic::compiler_fence(std::sync::atomic::Ordering::SeqCst);
        view.is_whole().then_some(payload)
    }

    /// The `len` bytes from `offset` on in a segment of this context. `None` if they are not mapped.
    pub fn in_segment(segment: &'a Segment, offset: usize, len: usize) -> Option<Self> {
        segment.bytes_mut_ptr(offset, len).map(|ptr| Self { ptr, len, memory: PhantomData })
    }

    /// The first `len` bytes of `words`, or all of them if there are fewer.
    #[inline]
    pub(super) fn in_words(words: &'a [u64], len: usize) -> Self {
        Self { ptr: words.as_ptr().cast(), len: len.min(size_of_val(words)), memory: PhantomData }
    }

    /// The address of the first byte. It is never null, but an empty body has no byte to read.
    #[inline]
    pub fn as_ptr(self) -> *const u8 {
        self.ptr
    }

    /// The length of the body in bytes.
    #[inline]
    #[expect(clippy::len_without_is_empty, reason = "an empty body is no special case")]
    pub fn len(self) -> usize {
        self.len
    }

    /// Copies the body to the beginning of `out`, as far as it fits.
    #[inline]
    pub fn copy_to(self, out: &mut [u8]) {
        // SAFETY: the body is readable for `'a`, `out` is writable, and both have this many bytes. They cannot overlap,
        // because `out` is borrowed exclusively. If the owner changes the body meanwhile, any bytes are valid for `u8`.
        unsafe { std::ptr::copy_nonoverlapping(self.ptr, out.as_mut_ptr(), self.len.min(out.len())) }
    }

    /// The first 8 bytes, and the rest of the body. `None` if the body is shorter.
    pub fn split_word(self) -> Option<([u8; 8], Self)> {
        let mut word = [0; 8];
        let len = self.len.checked_sub(word.len())?;
        self.copy_to(&mut word);
        Some((word, Self { ptr: self.ptr.wrapping_add(word.len()), len, memory: PhantomData }))
    }

    /// A copy of the body.
    pub fn to_vec(self) -> Vec<u8> {
        let mut copy = vec![0; self.len];
        self.copy_to(&mut copy);
        copy
    }
}

impl<'a> From<&'a [u8]> for Payload<'a> {
    #[inline]
    fn from(bytes: &'a [u8]) -> Self {
        Self { ptr: bytes.as_ptr(), len: bytes.len(), memory: PhantomData }
    }
}

/// A sample that its writer leaves unchanged until the loan is dropped. The loan does not borrow the writer's segments:
/// [`Segments::body_of`](super::Segments::body_of) finds the body.
pub struct Loan<'a> {
    pub(super) meta: SlotMeta,
    pub(super) len: usize,
    pub(super) body: LoanedBody<'a>,
}

/// Where the body of a loan is, and what keeps the body unchanged.
pub(super) enum LoanedBody<'a> {
    Chunk(ChunkRef, HazardSlot<'a>),
    Copy(Vec<u64>),
}

impl Loan<'_> {
    /// The metadata that was published with the body.
    pub fn meta(&self) -> SlotMeta {
        self.meta
    }

    /// The segment, the offset and the length of the body in its owner's memory. `None` if the body is a copy.
    pub fn location(&self) -> Option<(u16, u64, usize)> {
        match self.body {
            LoanedBody::Chunk(chunk, _) => Some((chunk.segment(), chunk.body(), self.len)),
            LoanedBody::Copy(_) => None,
        }
    }

    /// Turns the loan into a ticket, which does not borrow the hazard table. The body stays unchanged until the ticket
    /// is ended. `None` if the body is a copy, which is dropped.
    #[inline]
    pub fn into_ticket(self) -> Option<HazardTicket> {
        match self.body {
            LoanedBody::Chunk(_, slot) => Some(slot.into_ticket()),
            LoanedBody::Copy(_) => None,
        }
    }
}
