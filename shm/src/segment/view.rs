//! The segment of a peer, which this process reads.

#[cfg(all(test, not(loom)))]
mod tests;

use super::dir::DomainDir;
use super::error::OpenError;
use super::fault::has_lost_pages;
use super::map::Mapping;
use super::sys::Protection;
use super::system_v::Marker;
use crate::sync::{AtomicU64, words_at};
use std::fs::{File, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

/// The unit in which the kernel counts the memory of a file, in bytes.
const BLOCK: u64 = 512;

/// A read-only mapping of another context's segment. Its content may change at any time and may be nonsense, so callers
/// check every value that they take from it. The mapping stays readable after the file was unlinked, but reads as zeros
/// once its owner has [discarded](super::Segment::discard) it.
#[derive(Debug)]
pub struct View {
    map: Mapping,
}

impl View {
    /// Maps all of a file, as long as it is now.
    ///
    /// # Errors
    /// The file is missing or empty, is not a regular file, has the wrong owner, or cannot be mapped.
    pub fn open(dir: &DomainDir, name: &str) -> Result<View, OpenError> {
        View::open_growing(dir, name, 0)
    }

    /// Like [`open`](Self::open), but maps at least `min_len` bytes, because the file may grow. Do not read beyond the
    /// end of the file: the fault handler would map a page of zeros there, which stays in this view even when the file
    /// has grown.
    ///
    /// # Errors
    /// The same as for [`open`](Self::open).
    pub fn open_growing(dir: &DomainDir, name: &str, min_len: usize) -> Result<View, OpenError> {
        View::open_for(dir, name, min_len, Protection::Read)
    }

    /// Like [`open`](Self::open), but the process may write to the view. That changes the view alone and not the file.
    ///
    /// # Errors
    /// The same as for [`open`](Self::open).
    pub fn open_to_edit(dir: &DomainDir, name: &str) -> Result<View, OpenError> {
        View::open_for(dir, name, 0, Protection::Edit)
    }

    fn open_for(dir: &DomainDir, name: &str, min_len: usize, protection: Protection) -> Result<View, OpenError> {
        let (file, found) = dir.open_file(name, libc::O_RDONLY)?;
        match Marker::of(name, found.mode(), found.uid(), found.len()) {
            Some(marker) => View::attach(marker, dir.path_of(name), protection),
            None => View::map(&file, &found, dir.path_of(name), min_len, protection),
        }
    }

    fn attach(marker: Marker, path: PathBuf, protection: Protection) -> Result<View, OpenError> {
        match marker.find().and_then(|segment| Mapping::attach(segment, protection)) {
            Ok(map) => Ok(View { map }),
            Err(source) => Err(match source.raw_os_error() {
                // The segment is being removed, or is in another IPC namespace.
                None | Some(libc::ENOENT | libc::EINVAL | libc::EIDRM) => OpenError::Missing { path },
                Some(libc::ENOMEM | libc::EAGAIN) => OpenError::AddressSpace { needed: marker.len, path, source },
                _ => OpenError::Io { what: "attach the System V segment of", path, source },
            }),
        }
    }

    /// Like [`open_growing`](Self::open_growing), for a file that is open for reading. It may have been removed.
    ///
    /// # Errors
    /// The same as for [`open`](Self::open).
    pub fn of_file(dir: &DomainDir, name: &str, file: &File, min_len: usize) -> Result<View, OpenError> {
        View::map(file, &dir.verify_file(file, name)?, dir.path_of(name), min_len, Protection::Read)
    }

    fn map(
        file: &File,
        found: &Metadata,
        path: PathBuf,
        min_len: usize,
        protection: Protection,
    ) -> Result<View, OpenError> {
        if found.len() == 0 {
            return Err(OpenError::TooSmall { path, len: 0, needed: 1 });
        }
        let too_big = |path| OpenError::AddressSpace {
            needed: found.len(),
            path,
            source: std::io::Error::from_raw_os_error(libc::ENOMEM),
        };
        let len = usize::try_from(found.len()).map_err(|_| too_big(path.clone()))?.max(min_len);
        // A file that occupies less than its length has holes, which mapping it must not allocate.
        let map = if found.blocks() < found.len().div_ceil(BLOCK) {
            Mapping::with_holes(file, len, protection)
        } else {
            Mapping::new(file, len, protection)
        };
        let map = map.map_err(|source| OpenError::AddressSpace { needed: found.len(), path, source })?;
        Ok(View { map })
    }

    /// `n` words from byte `off` on. `None` unless `off` is a multiple of 8 and they are mapped. Only load them: a
    /// store is a fault.
    #[inline]
    pub fn words(&self, off: usize, n: usize) -> Option<&[AtomicU64]> {
        let at = self.bytes_ptr(off, n.checked_mul(8)?)?;
        // SAFETY: the range is in the mapping, which lives as long as `self`. Peers change it with atomic operations,
        // and callers only load, as documented.
        unsafe { words_at(at, n) }
    }

    /// The address of `len` bytes from `off` on. `None` if they are not mapped. This is a raw pointer instead of a
    /// reference, because the owner may write to the bytes at any time, unless a protocol keeps it from that (see
    /// [`crate::hazard`]).
    #[inline]
    pub fn bytes_ptr(&self, off: usize, len: usize) -> Option<*const u8> {
        if off.checked_add(len)? > self.map.len() {
            return None;
        }
        // SAFETY: `off` is at most the length of the mapping.
        Some(unsafe { self.map.start().add(off) })
    }

    /// Whether this process has written to a view that was [opened to edit](Self::open_to_edit). Such a view may differ
    /// from the file from then on.
    pub fn is_edited(&self) -> bool {
        self.map.is_edited()
    }

    /// False once this process has touched a page that was gone, because somebody had truncated the file. Such a page
    /// reads as zeros.
    #[inline]
    pub fn is_whole(&self) -> bool {
        !has_lost_pages() || self.map.is_whole()
    }

    /// How many bytes are mapped.
    #[allow(clippy::len_without_is_empty, reason = "an empty file is refused by open")]
    pub fn len(&self) -> usize {
        self.map.len()
    }
}
