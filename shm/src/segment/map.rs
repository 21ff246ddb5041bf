//! A mapping of a file or of a System V segment.
//!
//! In a process that locks its future memory (`mlockall`), `mmap` reads every page of a new mapping. tmpfs allocates a
//! page for each hole (a range of the file without pages) that is read, and the file's owner would never free that
//! page, because it still counts it as a hole. So a file with holes is mapped without access (`PROT_NONE`), because the
//! kernel does not read such a mapping. Access is allowed afterwards, and only pages with data are loaded. The mapping
//! stays locked, so a page that is read later is locked from then on. A System V segment cannot be mapped without
//! access. So for that one call, the process locks its future memory only on first use.

use super::fault::{Guard, MAX_MAPPING_BYTES};
use super::sys::{self, Protection};
use super::system_v;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

/// Mapped bytes of a file. Dropping this unmaps them.
#[derive(Debug)]
pub(crate) struct Mapping {
    /// Dropped before `pages`: once they are unmapped, their addresses may belong to another mapping. The mapping's
    /// entry in the table of the SIGBUS and SIGSEGV handler.
    guard: Guard,
    pages: Pages,
}

/// What `mmap` or `shmat` has returned. Dropping this unmaps it.
#[derive(Debug)]
struct Pages {
    start: *mut libc::c_void,
    len: usize,
}

// SAFETY: a mapping belongs to the process, and this type never touches its bytes.
unsafe impl Send for Pages {}
// SAFETY: as for Send.
unsafe impl Sync for Pages {}

impl Pages {
    fn map(file: &File, len: usize, protection: Protection, access: libc::c_int) -> io::Result<Pages> {
        match len {
            0 => return Err(io::Error::from_raw_os_error(libc::EINVAL)),
            1..=MAX_MAPPING_BYTES => {}
            _ => return Err(io::Error::from_raw_os_error(libc::ENOMEM)),
        }
        let flags = libc::MAP_NORESERVE | protection.sharing();
        // SAFETY: an open descriptor. The kernel chooses addresses that are not in use.
        match unsafe { libc::mmap(std::ptr::null_mut(), len, access, flags, file.as_raw_fd(), 0) } {
            libc::MAP_FAILED => Err(io::Error::last_os_error()),
            start => Ok(Pages { start, len }),
        }
    }

    fn allow(&self, access: libc::c_int) -> io::Result<()> {
        // SAFETY: the whole of this mapping, which nothing uses yet.
        match unsafe { libc::mprotect(self.start, self.len, access) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }

    fn advise(&self, off: usize, len: usize, advice: libc::c_int) -> io::Result<()> {
        assert!(off.checked_add(len).is_some_and(|end| end <= self.len), "the range is in the mapping");
        // SAFETY: a part of this mapping, whose content other processes may change at any time anyway.
        match unsafe { libc::madvise(self.start.wrapping_byte_add(off), len, advice) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }

    fn is_locked(&self) -> bool {
        // SAFETY: the whole of this mapping. On Linux this call changes nothing, and fails for locked memory.
        let failed = unsafe { libc::msync(self.start, self.len, libc::MS_ASYNC | libc::MS_INVALIDATE) } != 0;
        failed && io::Error::last_os_error().raw_os_error() == Some(libc::EBUSY)
    }

    /// For each page: 1 if it is in memory, and otherwise 0.
    fn residence(&self) -> Vec<u8> {
        let mut pages = vec![0; self.len.div_ceil(sys::page_size())];
        // SAFETY: the whole of this mapping, and a byte for each of its pages.
        unsafe { libc::mincore(self.start, self.len, pages.as_mut_ptr()) };
        pages.into_iter().map(|state| state & 1).collect()
    }

    /// Loads the pages that a System V segment has.
    fn load_resident(&self) {
        let mut from = 0;
        for run in self.residence().chunk_by(u8::eq) {
            let len = (run.len() * sys::page_size()).min(self.len - from);
            if run[0] == 1 {
                let _ = self.advise(from, len, libc::MADV_POPULATE_READ);
            }
            from += len;
        }
    }

    /// Loads the pages in which the file has data. If that fails, as it does before Linux 5.14, each page is loaded
    /// when it is first read.
    fn load_data(&self, file: &File) {
        let mut from = 0;
        while let Some(data) = sys::next_data(file, from).filter(|data| data.start < self.len) {
            let _ = self.advise(data.start, data.end.min(self.len) - data.start, libc::MADV_POPULATE_READ);
            from = data.end;
        }
    }
}

/// Whether this process has called `mlockall` with `MCL_FUTURE` and without `MCL_ONFAULT`. Only a trial shows that.
fn loads_new_mappings() -> bool {
    let (len, flags) = (sys::page_size(), libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
    // SAFETY: the kernel chooses addresses that are not in use.
    match unsafe { libc::mmap(std::ptr::null_mut(), len, libc::PROT_READ, flags, -1, 0) } {
        libc::MAP_FAILED => false,
        start => {
            let trial = Pages { start, len };
            trial.is_locked() && trial.residence() == [1]
        }
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        // SAFETY: `map` created this mapping, and every address in it was borrowed from the mapping's owner.
        unsafe { libc::munmap(self.start, self.len) };
    }
}

impl Mapping {
    /// Maps the first `len` bytes of a file, which may be shorter. The caller must not touch bytes beyond the end of
    /// the file until the file has grown.
    ///
    /// # Errors
    /// EINVAL if `len` is 0, ENOMEM if it is more than a segment can have, or the error of `mmap`.
    pub(crate) fn new(file: &File, len: usize, protection: Protection) -> io::Result<Mapping> {
        Ok(Mapping::guarded(Pages::map(file, len, protection, protection.access())?, protection))
    }

    /// Like [`new`](Self::new), for a file with holes. The holes stay unallocated, even if this process locks its
    /// memory.
    pub(crate) fn with_holes(file: &File, len: usize, protection: Protection) -> io::Result<Mapping> {
        let pages = Pages::map(file, len, protection, libc::PROT_NONE)?;
        pages.allow(protection.access())?;
        if pages.is_locked() {
            pages.load_data(file);
        }
        Ok(Mapping::guarded(pages, protection))
    }

    /// Maps all of a System V segment.
    pub(super) fn attach(segment: system_v::Id, protection: Protection) -> io::Result<Mapping> {
        if segment.len > MAX_MAPPING_BYTES {
            return Err(io::Error::from_raw_os_error(libc::ENOMEM));
        }
        let protection = if protection == Protection::Edit { Protection::EditByHandler } else { protection };
        let attach = || Ok::<_, io::Error>(Pages { start: segment.attach(protection)?, len: segment.len });
        if !loads_new_mappings() {
            return Ok(Mapping::guarded(attach()?, protection));
        }
        // Without MCL_CURRENT, these calls change no existing mapping.
        // SAFETY: takes no pointer.
        unsafe { libc::mlockall(libc::MCL_FUTURE | libc::MCL_ONFAULT) };
        let attached = attach();
        // SAFETY: takes no pointer.
        unsafe { libc::mlockall(libc::MCL_FUTURE) };
        let pages = attached?;
        pages.load_resident();
        Ok(Mapping::guarded(pages, protection))
    }

    /// Allocates the pages under a range of a writable mapping. `off` is a multiple of the page size.
    pub(super) fn populate(&self, off: usize, len: usize) -> io::Result<()> {
        self.pages.advise(off, len, libc::MADV_POPULATE_WRITE)
    }

    /// Frees whole pages of a writable mapping, for all processes.
    pub(super) fn punch(&self, off: usize, len: usize) -> io::Result<()> {
        if !self.pages.is_locked() {
            return self.pages.advise(off, len, libc::MADV_REMOVE);
        }
        // The kernel removes no locked page. Afterwards, each page is locked again when it is allocated.
        let start = self.pages.start.wrapping_byte_add(off);
        // SAFETY: locking changes no content, and the kernel checks the range.
        unsafe { libc::munlock(start, len) };
        let removed = self.pages.advise(off, len, libc::MADV_REMOVE);
        // SAFETY: as for munlock.
        unsafe { libc::mlock2(self.pages.start, self.pages.len, libc::MLOCK_ONFAULT) };
        removed
    }

    fn guarded(pages: Pages, protection: Protection) -> Mapping {
        Mapping { guard: Guard::new(pages.start.cast(), pages.len, protection), pages }
    }

    #[inline]
    pub(crate) fn start(&self) -> *mut u8 {
        self.pages.start.cast()
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.pages.len
    }

    /// False once this process has touched a page of the mapping that was gone.
    #[inline]
    pub(crate) fn is_whole(&self) -> bool {
        self.guard.is_whole()
    }

    /// Whether this process has written to a mapping that is [`Protection::Edit`].
    pub(crate) fn is_edited(&self) -> bool {
        self.guard.is_edited()
    }
}
