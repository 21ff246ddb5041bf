//! Zero-copy decoding: decodes a body, but leaves its long arrays of numbers in the body.

use super::Plan;
use super::borrowed::{ArrayFiller, BorrowedArray, LongArray};
use super::decode::{Decoder, walk};
use super::error::DecodeError;

/// Leaves long arrays in the body.
struct LongArrays {
    min_bytes: usize,
    borrowed: Vec<BorrowedArray>,
}

impl ArrayFiller for LongArrays {
    fn wants(&self, bytes: usize) -> bool {
        bytes >= self.min_bytes
    }

    unsafe fn fill(&mut self, LongArray { container, layout, from, len, width }: LongArray) -> bool {
        // SAFETY: the caller's promise, and that of `decode_in_place`.
        self.borrowed.push(unsafe { BorrowedArray::new(container, layout, from.cast_mut(), len, width) });
        true
    }
}

impl Plan {
    /// Like [`decode`](Self::decode), but leaves arrays of numbers of at least `min_bytes` bytes in the body, if they
    /// are aligned there and have the native byte order. Returns those arrays, in the order of the fields.
    ///
    /// # Errors
    /// As for [`decode`](Self::decode). Then no array stays in the body.
    ///
    /// # Safety
    /// As for [`decode`](Self::decode). In addition, the body stays readable, and nobody changes these arrays or
    /// destroys the message, until each of them was [emptied](BorrowedArray::empty).
    pub unsafe fn decode_in_place(
        &self,
        encapsulation: [u8; 4],
        body: *const u8,
        len: usize,
        msg: *mut u8,
        min_bytes: usize,
    ) -> Result<Vec<BorrowedArray>, DecodeError> {
        // Only little-endian arrays can stay in the body.
        if !matches!(encapsulation, [0, 1, ..]) {
            // SAFETY: the caller upholds the contract in this function's `# Safety` section.
            return unsafe { self.decode(encapsulation, body, len, msg) }.map(|()| Vec::new());
        }
        // Prefetch the end of the body. Another CPU has just written the fields after the last array, and they can load
        // while the first fields are decoded.
        #[cfg(target_arch = "x86_64")]
        // SAFETY: a prefetch may name any address, and every x86-64 CPU has it.
        unsafe {
            use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
            _mm_prefetch(body.wrapping_add(len.saturating_sub(1)).cast(), _MM_HINT_T0);
        }
        let mut long = LongArrays { min_bytes: min_bytes.max(1), borrowed: Vec::new() };
        // SAFETY: the caller's promise, and this program is for the native byte order.
        let read = unsafe { walk::<false, _>(&self.native, &mut Decoder::new(self, body, len), msg, &mut long) };
        match read {
            Ok(()) => Ok(long.borrowed),
            Err(failure) => {
                for borrowed in &long.borrowed {
                    // SAFETY: the message still exists, and the caller promises that nobody else uses it.
                    unsafe { borrowed.empty() };
                }
                // SAFETY: the caller's promise. No array of the message points into the body any more.
                Err(unsafe { self.native_error(failure, body, len, msg) })
            }
        }
    }
}
