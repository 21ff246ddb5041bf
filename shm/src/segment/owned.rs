//! A writable mapping of a shared-memory file: creating or opening it, reserving and releasing its pages, and checked
//! access to its bytes. Read-only mappings are in `view.rs`.

use super::access::Sharing;
use super::dir::DomainDir;
use super::error::{CreateError, OpenError};
use super::map::Mapping;
use super::sys::{self, Protection};
use super::system_v::{self, Marker};
use crate::lock::fork_generation;
use crate::sync::{AtomicU64, HeapWords, words_at};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

/// Memory that this process may write: a mapped file, a System V segment, or zeroed heap memory for tests and models.
/// Dropping it unmaps the memory, which stays until somebody unlinks its name.
///
/// A file that may grow is only as long as what is in use. A longer one would cost memory in a process that locks its
/// memory (`mlockall`): the kernel then loads every page of a mapping up to the end of the file, and in tmpfs that
/// allocates them.
pub struct Segment {
    memory: SegmentMemory,
    /// How many bytes are mapped.
    len: usize,
    /// The length of the file when it was last checked. This is an atomic of std instead of [`crate::sync`], because no
    /// protocol depends on it.
    file_len: AtomicUsize,
}

enum SegmentMemory {
    /// `file` has the pages, unless it is the marker of a System V segment.
    Mapped {
        map: Mapping,
        file: File,
        path: PathBuf,
        system_v: Option<SystemV>,
    },
    Heap(HeapWords),
}

struct SystemV {
    id: system_v::Id,
    /// The [`fork_generation`] of this process, if it has created the segment.
    creator: Option<u32>,
}

impl Segment {
    /// Creates a file of `len` bytes, reserves all its pages and maps it. Other processes can only read it.
    ///
    /// # Errors
    /// The name is taken, the file system is full, or a system call fails. Then no file is left.
    pub fn create(dir: &DomainDir, name: &str, len: usize) -> Result<Segment, CreateError> {
        Segment::create_with(dir, name, len, len, Sharing::Read)
    }

    /// Like [`create`](Self::create), but in System V memory. `None` if the kernel refuses that.
    ///
    /// # Errors
    /// The key is taken, or the marker cannot be created, or the segment cannot be mapped. Then no file is left.
    pub(crate) fn create_system_v(dir: &DomainDir, name: &str, len: usize) -> Result<Option<Segment>, CreateError> {
        let path = dir.path_of(name);
        let file = dir.create_marker(name).map_err(|source| creation_failed("create", len, &path, source))?;
        crate::crash_point!("system_v.marked");
        let create = || {
            file.set_len(len as u64)?;
            let id = system_v::Id::create(name, len, dir.access().file_mode(Sharing::Written))?;
            crate::crash_point!("system_v.created");
            let map = Mapping::attach(id, Protection::ReadWrite).and_then(|map| map.populate(0, len).map(|()| map));
            map.map(|map| (id, map)).inspect_err(|_| drop(id.remove()))
        };
        match create() {
            Ok((id, map)) => {
                let system_v = Some(SystemV { id, creator: Some(fork_generation()) });
                let memory = SegmentMemory::Mapped { map, file, path, system_v };
                Ok(Some(Segment { memory, len, file_len: AtomicUsize::new(len) }))
            }
            Err(error) => {
                // Not `dir.unlink`: a segment with this key belongs to somebody else.
                let _ = sys::unlink_at(dir.file(), name, 0);
                match error.raw_os_error() {
                    Some(libc::EEXIST) => Err(CreateError::Exists { path }),
                    // A file would meet the same limits of this process.
                    Some(libc::EAGAIN | libc::ENOMEM) => {
                        Err(CreateError::AddressSpace { needed: len as u64, path, source: error })
                    }
                    _ => {
                        dir.capacity().record_refusal(error);
                        Ok(None)
                    }
                }
            }
        }
    }

    /// Like [`create`](Self::create), for a file to which other processes may write.
    pub(crate) fn create_shared(dir: &DomainDir, name: &str, len: usize) -> Result<Segment, CreateError> {
        Segment::create_with(dir, name, len, len, Sharing::Written)
    }

    /// Maps all of another context's segment for writing, in order to evict a block. `None` if that fails.
    pub(crate) fn open_to_evict(dir: &DomainDir, name: &str) -> Option<Segment> {
        let (file, found) = dir.open_segment_to_write(name)?;
        let len = usize::try_from(found.len()).ok()?;
        let (map, system_v) = match Marker::of(name, found.mode(), found.uid(), found.len()) {
            Some(marker) => {
                let id = marker.find().ok()?;
                (Mapping::attach(id, Protection::ReadWrite), Some(SystemV { id, creator: None }))
            }
            None => (Mapping::with_holes(&file, len, Protection::ReadWrite), None),
        };
        let memory = SegmentMemory::Mapped { map: map.ok()?, file, path: dir.path_of(name), system_v };
        Some(Segment { memory, len, file_len: AtomicUsize::new(len) })
    }

    /// Creates an empty file that may grow to `len` bytes: [`reserve_pages`](Self::reserve_pages) makes it longer.
    /// Other processes may write to it ([`open_rw`](Self::open_rw), [`open_growing`](Self::open_growing)).
    ///
    /// # Errors
    /// The same as for [`create`](Self::create).
    pub fn create_growing(dir: &DomainDir, name: &str, len: usize) -> Result<Segment, CreateError> {
        Segment::create_with(dir, name, len, 0, Sharing::Written)
    }

    /// Like [`create_growing`](Self::create_growing), for a file that other processes can only read.
    pub(crate) fn create_growing_to_read(dir: &DomainDir, name: &str, len: usize) -> Result<Segment, CreateError> {
        Segment::create_with(dir, name, len, 0, Sharing::Read)
    }

    fn create_with(
        dir: &DomainDir,
        name: &str,
        len: usize,
        reserved: usize,
        shared: Sharing,
    ) -> Result<Segment, CreateError> {
        let path = dir.path_of(name);
        let file = dir.create_file(name, shared).map_err(|source| creation_failed("create", len, &path, source))?;
        crate::crash_point!("segment.created");
        Segment::reserve_and_map(file, path, len, reserved).inspect_err(|_| {
            let _ = dir.unlink(name);
        })
    }

    fn reserve_and_map(file: File, path: PathBuf, len: usize, reserved: usize) -> Result<Segment, CreateError> {
        sys::allocate(&file, 0, reserved as u64)
            .map_err(|source| creation_failed("reserve the pages of", reserved, &path, source))?;
        let map = Mapping::new(&file, len, Protection::ReadWrite).map_err(|source| CreateError::AddressSpace {
            needed: len as u64,
            path: path.clone(),
            source,
        })?;
        let memory = SegmentMemory::Mapped { map, file, path, system_v: None };
        Ok(Segment { memory, len, file_len: AtomicUsize::new(reserved) })
    }

    /// Maps the first `len` bytes of an existing file for reading and writing.
    ///
    /// # Errors
    /// The file is missing, is not a regular file, has the wrong owner, is shorter than `len`, or cannot be mapped.
    pub fn open_rw(dir: &DomainDir, name: &str, len: usize) -> Result<Segment, OpenError> {
        Segment::open_growing(dir, name, len, len)
    }

    /// Maps `len` bytes of an existing file that has at least `min_len` bytes and may grow. Pages that other processes
    /// [reserve](Self::reserve_pages) are accessible at once. The registry is such a file: all processes of a domain
    /// share it.
    ///
    /// # Errors
    /// The same as for [`open_rw`](Self::open_rw).
    pub fn open_growing(dir: &DomainDir, name: &str, min_len: usize, len: usize) -> Result<Segment, OpenError> {
        let (file, found) = dir.open_file(name, libc::O_RDWR)?;
        Segment::map(file, &found, dir.path_of(name), min_len, len)
    }

    /// Like [`open_growing`](Self::open_growing), for a file that may have been removed. `path` is for messages.
    ///
    /// # Errors
    /// The file cannot be opened again, is shorter than `min_len`, or cannot be mapped.
    pub fn reopen(file: &File, path: PathBuf, min_len: usize, len: usize) -> Result<Segment, OpenError> {
        let fail = |source| OpenError::Io { what: "open", path: path.clone(), source };
        let file = sys::reopen(file, libc::O_RDWR | libc::O_NONBLOCK).map_err(fail)?;
        let found = file.metadata().map_err(fail)?;
        Segment::map(file, &found, path, min_len, len)
    }

    /// The mapped file. `None` for heap memory.
    pub fn file(&self) -> Option<&File> {
        match &self.memory {
            SegmentMemory::Mapped { file, .. } => Some(file),
            SegmentMemory::Heap(_) => None,
        }
    }

    /// Whether the memory is a System V segment.
    pub fn is_system_v(&self) -> bool {
        matches!(self.memory, SegmentMemory::Mapped { system_v: Some(_), .. })
    }

    fn map(file: File, found: &Metadata, path: PathBuf, min_len: usize, len: usize) -> Result<Segment, OpenError> {
        if found.len() < min_len as u64 {
            return Err(OpenError::TooSmall { path, len: found.len(), needed: min_len as u64 });
        }
        let map = Mapping::new(&file, len, Protection::ReadWrite).map_err(|source| OpenError::AddressSpace {
            needed: len as u64,
            path: path.clone(),
            source,
        })?;
        let memory = SegmentMemory::Mapped { map, file, path, system_v: None };
        Ok(Segment { memory, len, file_len: AtomicUsize::new(min_len) })
    }

    /// Zeroed heap memory of `len` bytes, rounded up to whole words. For tests and models.
    pub fn heap(len: usize) -> Segment {
        let words = len.div_ceil(8);
        Segment {
            memory: SegmentMemory::Heap(HeapWords::new(words)),
            len: words * 8,
            file_len: AtomicUsize::new(words * 8),
        }
    }

    /// Reserves the pages under a byte range, and makes the file long enough for them. Pages that are reserved already
    /// keep their content.
    ///
    /// # Errors
    /// The range is not mapped, or the file system is full. In the second case part of the range may be reserved.
    pub fn reserve_pages(&self, off: usize, len: usize) -> Result<(), CreateError> {
        let SegmentMemory::Mapped { map, file, path, system_v } = &self.memory else { return Ok(()) };
        if off.checked_add(len).is_none_or(|end| end > self.len) {
            let source = io::Error::from_raw_os_error(libc::EINVAL);
            return Err(CreateError::Io { what: "reserve pages beyond the end of", path: path.clone(), source });
        }
        let reserved = match system_v {
            Some(_) => map.populate(off, len),
            None => sys::allocate(file, off as u64, len as u64),
        };
        reserved.map_err(|source| creation_failed("reserve pages of", len, path, source))
    }

    /// Gives the pages that are entirely inside a byte range back to the file system, and returns whether any were
    /// released. They read as zeros afterwards. [Reserve](Self::reserve_pages) them before using them again, or a
    /// full file system causes SIGBUS.
    pub fn punch(&self, off: usize, len: usize) -> bool {
        let page = sys::page_size();
        let Some(end) = off.checked_add(len).filter(|&end| end <= self.len) else { return false };
        let (start, end) = (off.next_multiple_of(page), end / page * page);
        if start >= end {
            return false;
        }
        match &self.memory {
            SegmentMemory::Mapped { map, system_v: Some(_), .. } => map.punch(start, end - start).is_ok(),
            SegmentMemory::Mapped { file, .. } => sys::punch(file, start as u64, (end - start) as u64).is_ok(),
            SegmentMemory::Heap(heap) => {
                let words = &heap.words()[start / 8..end / 8];
                for word in words {
                    word.store(0, crate::sync::Ordering::Relaxed);
                }
                true
            }
        }
    }

    /// Gives all pages of a file back to the file system permanently. Processes that still have it mapped read zeros.
    ///
    /// The file is truncated instead of [punched](Self::punch). A process that locks its memory loads every page of its
    /// mappings up to the end of the file, and that would allocate the pages again.
    pub fn discard(&self) {
        // If this fails, the kernel frees the pages when the last process unmaps them.
        let _ = match &self.memory {
            SegmentMemory::Mapped { map, system_v: Some(_), .. } => map.punch(0, map.len()),
            SegmentMemory::Mapped { file, .. } => file.set_len(0),
            SegmentMemory::Heap(_) => Ok(()),
        };
    }

    /// `n` words from byte `off` on. `None` unless `off` is a multiple of 8 and the file is long enough.
    #[inline]
    pub fn words(&self, off: usize, n: usize) -> Option<&[AtomicU64]> {
        let bytes = n.checked_mul(8)?;
        match &self.memory {
            SegmentMemory::Heap(heap) if off.is_multiple_of(8) => {
                heap.words().get(off / 8..(off.checked_add(bytes)?) / 8)
            }
            SegmentMemory::Heap(_) => None,
            SegmentMemory::Mapped { .. } => {
                let at = self.bytes_mut_ptr(off, bytes)?;
                // SAFETY: the range is in the mapping, which lives as long as `self`. All processes access these words
                // atomically.
                unsafe { words_at(at, n) }
            }
        }
    }

    /// The address of `len` bytes from `off` on. `None` if the file is not long enough.
    #[inline]
    pub fn bytes_mut_ptr(&self, off: usize, len: usize) -> Option<*mut u8> {
        let end = off.checked_add(len)?;
        if end > self.file_len.load(Ordering::Relaxed) && end > self.refresh_file_len() {
            return None;
        }
        let start = match &self.memory {
            SegmentMemory::Mapped { map, .. } => map.start(),
            SegmentMemory::Heap(heap) => heap.bytes(),
        };
        // SAFETY: `off` is at most the length of the memory.
        Some(unsafe { start.add(off) })
    }

    /// Asks the kernel for the file's current length, and returns how many of the mapped bytes exist.
    #[cold]
    fn refresh_file_len(&self) -> usize {
        let SegmentMemory::Mapped { file, .. } = &self.memory else { return self.len };
        let found = file.metadata().map_or(0, |found| usize::try_from(found.len()).unwrap_or(usize::MAX));
        let file_len = found.min(self.len);
        self.file_len.fetch_max(file_len, Ordering::Relaxed);
        file_len
    }

    /// False once this process has touched a page that was gone: somebody had truncated the file, or the page was given
    /// back and the file system is full. Such a page reads as zeros, and no other process sees what is stored there.
    #[inline]
    pub fn is_whole(&self) -> bool {
        match &self.memory {
            SegmentMemory::Mapped { map, .. } => map.is_whole(),
            SegmentMemory::Heap(_) => true,
        }
    }

    /// How many bytes are mapped. The file may be shorter.
    #[allow(clippy::len_without_is_empty, reason = "a size in bytes, not a collection")]
    pub fn len(&self) -> usize {
        self.len
    }
}

impl Drop for Segment {
    /// The reaper cannot find a System V segment whose marker was removed, so the creator removes that segment.
    fn drop(&mut self) {
        if let SegmentMemory::Mapped { file, system_v: Some(SystemV { id, creator }), .. } = &self.memory
            && *creator == Some(fork_generation())
            && file.metadata().is_ok_and(|marker| marker.nlink() == 0)
        {
            // The segment is still attached, so its ID has not passed to another one.
            let _ = id.remove();
        }
    }
}

impl std::fmt::Debug for Segment {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let place: &Path = match &self.memory {
            SegmentMemory::Mapped { path, .. } => path,
            SegmentMemory::Heap(_) => Path::new("heap"),
        };
        f.debug_struct("Segment").field("at", &place).field("len", &self.len).finish()
    }
}

fn creation_failed(what: &'static str, needed: usize, path: &Path, source: io::Error) -> CreateError {
    let path = path.to_owned();
    match source.raw_os_error() {
        Some(libc::ENOSPC | libc::EDQUOT | libc::ENOMEM) => {
            CreateError::NoSpace { needed: needed as u64, what: "shared memory", path, source }
        }
        Some(libc::EEXIST) => CreateError::Exists { path },
        Some(libc::ENOENT) => CreateError::Removed { path },
        _ => CreateError::Io { what, path, source },
    }
}
