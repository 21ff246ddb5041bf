//! Copying the bytes of a field between a message and a body.

use super::bulk;

/// Works like [`std::ptr::copy_nonoverlapping`]. Most fields are so short that a call of memcpy would cost more than the
/// copy.
///
/// # Safety
/// `from` is readable and `to` writable for `len` bytes, and they do not overlap.
#[inline(always)]
pub(super) unsafe fn copy(from: *const u8, to: *mut u8, len: usize) {
    // SAFETY: the caller's promise, and each length is within the limits of `copy_ends`.
    unsafe {
        match len {
            4..8 => copy_ends::<4>(from, to, len),
            8..=16 => copy_ends::<8>(from, to, len),
            _ => bulk::copy(from, to, len),
        }
    }
}

/// Copies the first and the last `N` bytes.
///
/// # Safety
/// As for [`copy`], and `len` is from `N` to twice `N`.
#[inline(always)]
unsafe fn copy_ends<const N: usize>(from: *const u8, to: *mut u8, len: usize) {
    // SAFETY: the caller's promise. Both pieces are within the `len` bytes.
    unsafe {
        std::ptr::copy_nonoverlapping(from, to, N);
        std::ptr::copy_nonoverlapping(from.add(len - N), to.add(len - N), N);
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_short_copy_writes_exactly_its_bytes() {
        let source: Vec<u8> = (1..=40).collect();
        for len in 0..=source.len() {
            let mut target = [0; 42];
            // SAFETY: both have `len` bytes there, and are separate allocations.
            unsafe { super::copy(source.as_ptr(), target[1..].as_mut_ptr(), len) };
            assert_eq!(target[1..=len], source[..len]);
            assert_eq!(target.iter().filter(|byte| **byte != 0).count(), len);
        }
    }
}
