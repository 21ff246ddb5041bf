//! The reader's half of read-ahead, which overlaps the publisher's and the subscription's copies of a long array.
//!
//! While the publisher is still writing the array, the subscription copies it block by block into an [`ArrayBuffer`].
//! The take copies the rest, and then moves the buffer's memory into the message's container (its sequence or vector).

use std::ops::Range;

use shoal_shm::ring::Payload;

use super::Plan;
use super::borrowed::{ArrayFiller, LongArray};
use super::bulk;
use super::decode::{Decoder, walk};
use super::error::DecodeError;
use super::incoming::Incoming;

/// The first array of numbers of at least this size is read ahead. A shorter one is written before a reader wakes up.
pub const MIN_ARRAY_BYTES: usize = 256 << 10;

/// Writer and reader copy in blocks of this size, and exchange their progress after each.
pub const BLOCK_BYTES: usize = 64 << 10;

/// The allocator that the sequences of one language (C or C++) use.
#[derive(Debug)]
pub struct Heap {
    /// Allocates the given number of bytes, aligned for any number. Returns NULL on failure.
    pub allocate: unsafe extern "C" fn(usize) -> *mut u8,
    /// Frees memory of the given size.
    pub free: unsafe extern "C" fn(*mut u8, usize),
}

#[derive(Debug)]
struct Memory {
    heap: &'static Heap,
    first: *mut u8,
    bytes: usize,
}

// SAFETY: this value owns the memory, and any thread may free it.
unsafe impl Send for Memory {}

impl Drop for Memory {
    fn drop(&mut self) {
        // SAFETY: the memory comes from this heap, and nothing else points to it.
        unsafe { (self.heap.free)(self.first, self.bytes) };
    }
}

/// One subscription's copy of the part of an array that was read ahead so far.
#[derive(Debug, Default)]
pub struct ArrayBuffer {
    /// `None` until the first [decoding](Plan::decode_with), which provides it.
    heap: Option<&'static Heap>,
    memory: Option<Memory>,
    /// Where the array is in the body.
    array: Range<usize>,
    copied: usize,
    last_use: BufferUse,
}

/// What a [decoding](Plan::decode_with) has done with an [`ArrayBuffer`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BufferUse {
    /// The message has no long array, or has room for it already.
    #[default]
    NotNeeded,
    /// The message would have accepted a copy, but there was none.
    NoCopy,
    /// The copy was moved into the message.
    Moved,
}

impl ArrayBuffer {
    /// Begins the copy of another array. Returns false if there is no memory for it.
    pub fn begin(&mut self, array: Range<usize>) -> bool {
        self.discard();
        if self.memory.as_ref().is_none_or(|memory| memory.bytes != array.len()) {
            self.memory = None;
            let Some(heap) = self.heap else { return false };
            let bytes = array.len();
            // SAFETY: a heap accepts any size.
            let first = unsafe { (heap.allocate)(bytes) };
            if first.is_null() {
                return false;
            }
            self.memory = Some(Memory { heap, first, bytes });
        }
        self.array = array;
        true
    }

    /// Copies the next block of the array, but not beyond its first `written` bytes. Returns how many bytes are copied
    /// in all.
    pub fn copy_block(&mut self, array: Payload<'_>, written: usize) -> usize {
        let end = written.min(array.len()).min(self.copied + BLOCK_BYTES);
        // SAFETY: a payload is readable for its length.
        unsafe { self.copy_up_to(array.as_ptr(), end) };
        self.copied
    }

    /// # Safety
    /// `array` is readable for `end` bytes.
    unsafe fn copy_up_to(&mut self, array: *const u8, end: usize) {
        let end = end.min(self.array.len());
        let Some(memory) = &self.memory else { return };
        if end <= self.copied {
            return;
        }
        // SAFETY: the caller's promise, and `begin` has made room for the whole array.
        unsafe { bulk::copy(array.add(self.copied), memory.first.add(self.copied), end - self.copied) };
        self.copied = end;
    }

    /// Forgets the copy, and keeps the memory.
    pub fn discard(&mut self) {
        self.array = 0..0;
        self.copied = 0;
    }

    /// Forgets the copy, and frees the memory.
    pub fn free(&mut self) {
        self.discard();
        self.memory = None;
    }

    /// What the last decoding has done with the buffer.
    pub fn last_use(&self) -> BufferUse {
        self.last_use
    }

    /// Whether there is anything to [`free`](Self::free).
    pub fn has_memory(&self) -> bool {
        self.memory.is_some()
    }
}

/// Fills the first long array of a message from a buffer.
struct Exchange<'a> {
    buffer: &'a mut ArrayBuffer,
    heap: &'static Heap,
    body: *const u8,
    has_found_array: bool,
}

impl ArrayFiller for Exchange<'_> {
    fn wants(&self, bytes: usize) -> bool {
        !self.has_found_array && bytes >= MIN_ARRAY_BYTES
    }

    unsafe fn fill(&mut self, LongArray { container, layout, from, len, width }: LongArray) -> bool {
        self.has_found_array = true;
        let buffer = &mut *self.buffer;
        let bytes = len * width;
        // SAFETY: the caller's promise.
        let (words, are_addresses) = unsafe { layout.find(container) };
        // SAFETY: a container consists of three words: its data, size and capacity. The last two are end pointers if
        // `are_addresses`, and counts otherwise.
        let [old, _, capacity] = unsafe { words.read_unaligned() };
        let old_bytes = if are_addresses { capacity.addr() - old.addr() } else { capacity.addr() * width };
        // Keep memory that suffices: the user may have wrapped it in a `cv::Mat`, or registered it with a device.
        if old_bytes >= bytes {
            return false;
        }
        let start = from.addr() - self.body.addr();
        if buffer.array != (start..start + bytes) || buffer.copied == 0 {
            buffer.last_use = BufferUse::NoCopy;
            return false;
        }
        // SAFETY: the caller promises that the elements are readable.
        unsafe { buffer.copy_up_to(from, bytes) };
        let Some(new) = buffer.memory.take().map(std::mem::ManuallyDrop::new) else { return false };
        let end = if are_addresses { new.first.wrapping_add(bytes) } else { std::ptr::without_provenance_mut(len) };
        // SAFETY: the container has these words. Its new memory comes from its own heap, and has `len` elements.
        unsafe { words.write_unaligned([new.first, end, end]) };
        if !old.is_null() {
            drop(Memory { heap: self.heap, first: old, bytes: old_bytes });
        }
        buffer.last_use = BufferUse::Moved;
        true
    }
}

impl Plan {
    /// Like [`decode`](Self::decode), but the first long array of numbers takes over the memory of `buffer`, if it was
    /// read ahead there. An array with enough capacity keeps its own memory.
    ///
    /// # Errors
    /// As for [`decode`](Self::decode).
    ///
    /// # Safety
    /// As for [`decode`](Self::decode). `heap` is that of the message's sequences, and the same in each call with this
    /// buffer.
    pub unsafe fn decode_with(
        &self,
        incoming: Incoming<'_>,
        msg: *mut u8,
        buffer: &mut ArrayBuffer,
        heap: &'static Heap,
    ) -> Result<(), DecodeError> {
        buffer.last_use = BufferUse::NotNeeded;
        let (body, len) = (incoming.body.as_ptr(), incoming.body.len());
        if !matches!(incoming.encapsulation, [0, 1, ..]) {
            // SAFETY: the caller upholds the contract in this function's `# Safety` section.
            return unsafe { self.decode(incoming.encapsulation, body, len, msg) };
        }
        buffer.heap = Some(heap);
        let mut exchange = Exchange { buffer, heap, body, has_found_array: false };
        // SAFETY: the caller's promise, and this program is for the native byte order.
        let read = unsafe { walk::<false, _>(&self.native, &mut Decoder::new(self, body, len), msg, &mut exchange) };
        exchange.buffer.discard();
        // SAFETY: the caller's promise.
        read.map_err(|failure| unsafe { self.native_error(failure, body, len, msg) })
    }
}
