//! Copies long runs of bytes between messages and bodies.
//!
//! `copy` works like [`std::ptr::copy_nonoverlapping`]. On x86-64 it avoids a slow case of the instruction that memcpy
//! uses there.
//!
//! For long copies (from 2 KiB or 4 KiB on) the C library's memcpy uses `rep movsb`. On some CPUs (seen on AMD EPYC)
//! this is ten times slower if the target is at most one cache line after the source, both modulo the page size: the
//! CPU then believes that each load depends on the store before it. Our copies nearly always have such addresses. A
//! body starts on a page, and its data follows after a few lengths, at byte 12. The allocator puts long arrays 16 bytes
//! after the start of a page.
//!
//! This module therefore does such copies backwards: then no load follows a store on which it seems to depend. Beyond
//! [`MAX_CACHED_BYTES`], memcpy stores directly to memory, past the caches, which does not have this problem.

#[cfg(not(target_arch = "x86_64"))]
pub(super) use std::ptr::copy_nonoverlapping as copy;
#[cfg(target_arch = "x86_64")]
pub(super) use x86::copy;

/// Copies of more bytes than this do not stay within the CPU caches.
pub(super) const MAX_CACHED_BYTES: usize = 512 << 10;

#[cfg(target_arch = "x86_64")]
mod x86 {
    use super::MAX_CACHED_BYTES;

    /// Copies of fewer bytes than this are not affected by the slowdown.
    const MIN_SLOW_BYTES: usize = 2048;

    /// How many bytes one step copies. A copy is slow if its target is less than this ahead of its source.
    const STEP: usize = 64;

    /// The CPU compares addresses modulo this to guess whether a load depends on an earlier store.
    const ALIASING_PERIOD: usize = 4096;

    /// Copies `len` bytes.
    ///
    /// # Safety
    /// `from` is readable and `to` writable for `len` bytes, and they do not overlap.
    #[inline]
    pub(crate) unsafe fn copy(from: *const u8, to: *mut u8, len: usize) {
        let ahead = to.addr().wrapping_sub(from.addr()) % ALIASING_PERIOD;
        let is_slow = matches!(len, MIN_SLOW_BYTES..=MAX_CACHED_BYTES) && matches!(ahead, 1..STEP);
        // SAFETY: the caller upholds the contract in this function's `# Safety` section.
        unsafe {
            if is_slow {
                copy_backwards(from, to, len);
            } else {
                std::ptr::copy_nonoverlapping(from, to, len);
            }
        }
    }

    /// # Safety
    /// As for [`copy`].
    #[cold]
    unsafe fn copy_backwards(from: *const u8, to: *mut u8, len: usize) {
        let mut left = len;
        while left >= STEP {
            left -= STEP;
            // SAFETY: `left + STEP` is at most `len`, and the caller promises the rest. Any bytes are a valid block of
            // bytes.
            unsafe {
                let block = from.add(left).cast::<[u8; STEP]>().read_unaligned();
                to.add(left).cast::<[u8; STEP]>().write_unaligned(block);
            }
        }
        // SAFETY: the caller promises this for all `len` bytes, and these are the first of them.
        unsafe { std::ptr::copy_nonoverlapping(from, to, left) };
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        /// Tries all critical distances, and lengths on both sides of each limit. No byte outside the target may
        /// change.
        #[test]
        fn a_copy_is_the_same_whatever_the_distance_and_the_length() {
            let source: Vec<u8> = (0..MAX_CACHED_BYTES + 9000).map(|i| (i * 31 % 251) as u8).collect();
            let mut target = vec![0u8; source.len() + 2 * ALIASING_PERIOD];
            for len in [
                0,
                1,
                MIN_SLOW_BYTES - 1,
                MIN_SLOW_BYTES,
                MIN_SLOW_BYTES + 1,
                5000,
                MAX_CACHED_BYTES - 1,
                MAX_CACHED_BYTES,
                MAX_CACHED_BYTES + 65,
            ] {
                for ahead in [0, 1, 4, STEP - 1, STEP, STEP + 1, ALIASING_PERIOD - 4, ALIASING_PERIOD - 1] {
                    let from = &source[3..3 + len];
                    let start = (from.as_ptr().addr() + ahead).wrapping_sub(target.as_ptr().addr()) % ALIASING_PERIOD;
                    target.fill(0xee);
                    // SAFETY: the target is two pages longer than the source, and another allocation.
                    unsafe { copy(from.as_ptr(), target.as_mut_ptr().add(start), len) };
                    assert!(target[start..start + len] == *from, "{len} bytes, {ahead} ahead");
                    let mut beyond = target[..start].iter().chain(&target[start + len..]);
                    assert!(beyond.all(|byte| *byte == 0xee), "{len} bytes, {ahead} ahead");
                }
            }
        }
    }
}
