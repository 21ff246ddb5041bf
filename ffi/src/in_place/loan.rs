//! Shared memory that a publisher lends, so that the user can write an array there before the other fields are known.
//!
//! A serialized message is contiguous, and the array is somewhere in its middle. So the publisher leaves room before
//! and after the array: as much as the other fields needed in the last message, and a margin. At the publish, the other
//! fields are serialized right next to the array, so the message may start after the start of the loan. If there is not
//! enough room, the message is copied once.
//!
//! If the array has elements of less than 64 bits, the message's 64-bit numbers may be unaligned just after the other
//! fields have changed their length. A zero-copy take then copies them.

use std::ops::Range;
use std::ptr::NonNull;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use shoal_rmw::{Error, LoanedBuffer, Publisher, Result, SharedBytes};

/// The spare bytes on each side of an array, in addition to the expected size of the other fields.
const MARGIN: usize = crate::sys::SHOAL_IN_PLACE_MARGIN as usize;

/// How many bytes of a serialized message come before and after its array.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Around {
    pub before: usize,
    pub after: usize,
}

/// The sizes of the other fields in a publisher's last message whose array was written directly into shared memory.
#[derive(Default)]
pub struct Margins {
    /// 1 once a message was recorded.
    known: AtomicUsize,
    before: AtomicUsize,
    after: AtomicUsize,
}

impl Margins {
    /// Stores the sizes for the next message. If two threads do that at once, the sizes may be mixed up, which at worst
    /// makes the next message be copied.
    pub fn record(&self, around: Around) {
        self.before.store(around.before, Ordering::Relaxed);
        self.after.store(around.after, Ordering::Relaxed);
        self.known.store(1, Ordering::Relaxed);
    }

    /// The sizes to expect in the next message; `None` before the first message.
    pub fn expected(&self) -> Option<Around> {
        let (before, after) = (self.before.load(Ordering::Relaxed), self.after.load(Ordering::Relaxed));
        (self.known.load(Ordering::Relaxed) == 1).then_some(Around { before, after })
    }
}

/// Lent memory for one serialized message. Dropping this returns the memory to its publisher.
pub struct ArrayLoan {
    lender: Lender,
    shared_bytes: Option<SharedBytes>,
    start: NonNull<u8>,
    size: usize,
    array_offset: usize,
    /// Whether the array stays readable in its message after the message was sent.
    kept: AtomicBool,
    sent: AtomicBool,
}

enum Lender {
    /// The memory is shared memory of this publisher, which stays alive until the `ArrayLoan` is dropped.
    Publisher(Arc<Publisher>, LoanedBuffer),
    /// The memory is on the heap, because the context was shut down. Only a publisher of another context can send the
    /// message, as a copy.
    Heap(#[expect(dead_code, reason = "dropped to free the memory")] Box<[u128]>),
}

// SAFETY: any thread may write to the memory, and the API allows one user at a time.
unsafe impl Send for ArrayLoan {}
// SAFETY: nothing writes to the memory through a shared reference, except `body`, whose caller guarantees exclusive
// access.
unsafe impl Sync for ArrayLoan {}

impl ArrayLoan {
    /// Lends memory for an array of `bytes` bytes with elements of `width` bytes, and for the other fields `around` it.
    ///
    /// # Errors
    /// There is not enough shared memory.
    pub fn new(publisher: Result<Arc<Publisher>>, bytes: usize, width: usize, around: Around) -> Result<ArrayLoan> {
        let array_offset = around.before.next_multiple_of(width) + MARGIN;
        let size = [array_offset, around.after, MARGIN].iter().try_fold(bytes, |sum, part| sum.checked_add(*part));
        let size = size.filter(|size| u32::try_from(*size).is_ok()).ok_or_else(|| {
            Error::InvalidArgument(format!("{bytes} bytes do not fit into a message, which can have {}", u32::MAX))
        })?;
        let lent = publisher.and_then(|publisher| {
            let lent = publisher.borrow_buffer(size)?;
            Ok((Lender::Publisher(publisher, lent), lent.at()))
        });
        let (lender, at) = match lent {
            Err(Error::ShutDown) => {
                let mut memory = vec![0_u128; size.div_ceil(size_of::<u128>())].into_boxed_slice();
                let at = NonNull::from(&mut *memory).cast();
                (Lender::Heap(memory), at)
            }
            lent => lent?,
        };
        let shared_bytes = match &lender {
            Lender::Publisher(publisher, lent) => publisher.bytes_of_buffer(*lent).ok(),
            Lender::Heap(_) => None,
        };
        Ok(ArrayLoan { lender, shared_bytes, start: at, size, array_offset, kept: false.into(), sent: false.into() })
    }

    /// Keeps the array readable after it was sent.
    ///
    /// # Errors
    /// The process is a forked child of the process that borrowed the memory.
    pub fn keep(&self) -> Result<()> {
        if let Lender::Publisher(publisher, lent) = &self.lender
            && !self.is_kept()
        {
            publisher.keep_buffer(*lent)?;
        }
        self.kept.store(true, Ordering::Relaxed);
        Ok(())
    }

    pub fn is_kept(&self) -> bool {
        self.kept.load(Ordering::Relaxed)
    }

    /// Records that the lender has published the array. Subscriptions may be reading it, so it must not be written any
    /// more.
    pub fn mark_sent(&self) {
        self.sent.store(true, Ordering::Relaxed);
    }

    pub fn is_sent(&self) -> bool {
        self.sent.load(Ordering::Relaxed)
    }

    /// The address of the array's first element.
    pub fn array(&self) -> *mut u8 {
        // SAFETY: the loan is longer than `array_offset` bytes.
        unsafe { self.start.add(self.array_offset) }.as_ptr()
    }

    /// All bytes of the loan, if they are in shared memory.
    pub fn shared_bytes(&self) -> Option<SharedBytes> {
        self.shared_bytes.clone()
    }

    /// The byte range of the loan for a message of `size` bytes whose array is at offset `before`. `None` if the
    /// message does not fit around the array, or if its offset in the loan does not fit into the 16 bits in which a
    /// sample stores it.
    pub fn part_for(&self, size: usize, before: usize) -> Option<Range<usize>> {
        let start = self.array_offset.checked_sub(before).filter(|start| u16::try_from(*start).is_ok())?;
        (size <= self.size - start).then(|| start..start + size)
    }

    /// The bytes of the loan in the range `part`.
    ///
    /// # Safety
    /// [`part_for`](Self::part_for) has returned the part, and nothing else uses the memory during 'a.
    pub unsafe fn body<'a>(&self, part: &Range<usize>) -> &'a mut [u8] {
        // SAFETY: the caller guarantees what `# Safety` of this function requires.
        unsafe { std::slice::from_raw_parts_mut(self.start.as_ptr().add(part.start), part.len()) }
    }

    /// The loan, if this publisher has lent the memory and has not sent it yet.
    pub fn lent_by(&self, publisher: &Arc<Publisher>) -> Option<LoanedBuffer> {
        match &self.lender {
            Lender::Publisher(lender, lent) => (Arc::ptr_eq(lender, publisher) && !self.is_sent()).then_some(*lent),
            Lender::Heap(_) => None,
        }
    }
}

impl Drop for ArrayLoan {
    fn drop(&mut self) {
        if let Lender::Publisher(publisher, lent) = &self.lender {
            publisher.return_buffer(*lent);
        }
    }
}
