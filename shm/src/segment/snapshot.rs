//! A private copy of shared pages. A forked child maps it over the originals, so that their content no longer changes.

use super::sys::page_size;
use std::io;

/// The copy of the pages that contain some bytes of a shared mapping. Dropping it frees the copy.
#[derive(Debug)]
pub struct Snapshot {
    original: *mut libc::c_void,
    copy: *mut libc::c_void,
    len: usize,
}

impl Snapshot {
    /// Copies the pages that contain these bytes. The other bytes of those pages may change during the copy.
    ///
    /// # Errors
    /// There is not enough memory.
    ///
    /// # Safety
    /// The bytes are not empty, and are in a readable mapping that outlives the snapshot.
    pub unsafe fn of(bytes: *const [u8]) -> io::Result<Snapshot> {
        let offset = bytes.addr() % page_size();
        let original = bytes.cast::<libc::c_void>().cast_mut().wrapping_byte_sub(offset);
        let len = (offset + bytes.len()).next_multiple_of(page_size());
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_POPULATE;
        // SAFETY: the kernel chooses addresses that are not in use.
        let copy = unsafe { libc::mmap(std::ptr::null_mut(), len, libc::PROT_READ | libc::PROT_WRITE, flags, -1, 0) };
        if copy == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: a mapping consists of whole pages, so both ranges are mapped. They belong to different mappings.
        unsafe { libc::memcpy(copy, original, len) };
        Ok(Snapshot { original, copy, len })
    }

    /// Moves the copy to the address of the original pages, which then no longer change. Makes one system call.
    ///
    /// # Errors
    /// The process has too many mappings.
    ///
    /// # Safety
    /// From now on, this process uses those pages only for the bytes of its snapshots.
    pub unsafe fn replace_original(self) -> io::Result<()> {
        let flags = libc::MREMAP_MAYMOVE | libc::MREMAP_FIXED;
        // SAFETY: this value owns the copy. The original's mapping still exists, and unmaps these pages on drop.
        if unsafe { libc::mremap(self.copy, self.len, self.len, flags, self.original) } == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        std::mem::forget(self);
        Ok(())
    }
}

impl Drop for Snapshot {
    fn drop(&mut self) {
        // SAFETY: `of` has mapped these pages, and nothing else points to them.
        unsafe { libc::munmap(self.copy, self.len) };
    }
}
