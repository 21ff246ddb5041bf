//! Copying many bytes between messages and bodies.
//!
//! `copy` works like [`std::ptr::copy_nonoverlapping`]. On x86-64 it avoids a slow case of the instruction that memcpy
//! uses there.

#[cfg(target_arch = "x86_64")]
mod x86;

#[cfg(not(target_arch = "x86_64"))]
pub(super) use std::ptr::copy_nonoverlapping as copy;
#[cfg(target_arch = "x86_64")]
pub(super) use x86::copy;

/// Copies of more bytes than this do not stay within the CPU caches.
pub(super) const MAX_CACHED_BYTES: usize = 512 << 10;
