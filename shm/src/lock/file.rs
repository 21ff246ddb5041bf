//! A lock file, of which single bytes are locked.

use super::fork::{Guarded, borrowed};
use crate::segment::sys::{fcntl, lock_request};
use crate::segment::{DomainDir, OpenError, reopen};
use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

/// An open lock file. Each `LockFile` has its own locks, so two of them exclude each other even within one process.
///
/// The locks are given up when the value is dropped, when the process ends for any reason, and when it calls `execve`.
/// In a forked child every method fails or does nothing, because the locks are the parent's.
#[derive(Debug)]
pub struct LockFile {
    guarded: Guarded,
}

impl LockFile {
    /// Opens the file. If it is missing, creates it with the domain's owner and mode.
    ///
    /// # Errors
    /// `NotFound` if the directory was removed (open the directory again). Other errors: the file is a symlink or
    /// belongs to another user, this process has 2560 lock files open, or a system call fails.
    pub fn open(dir: &DomainDir, name: &str) -> io::Result<LockFile> {
        let open = || {
            let file = dir.open_or_create_file(name)?;
            dir.verify_file(&file, name).map_err(io::Error::other)?;
            Ok(file)
        };
        Ok(LockFile { guarded: Guarded::open(open)? })
    }

    /// Opens an existing file only to ask whether it is locked ([`is_held_by_another`](Self::is_held_by_another)). A
    /// file that was opened this way cannot be locked exclusively.
    ///
    /// # Errors
    /// Like [`open`](Self::open), and `NotFound` when there is no such file.
    pub fn open_to_query(dir: &DomainDir, name: &str) -> io::Result<LockFile> {
        let open = || match dir.open_file(name, libc::O_RDONLY) {
            Err(OpenError::Missing { .. }) => Err(io::ErrorKind::NotFound.into()),
            Err(OpenError::Io { source, .. }) => Err(source),
            other => other.map(|(file, _)| file).map_err(io::Error::other),
        };
        Ok(LockFile { guarded: Guarded::open(open)? })
    }

    /// Opens the directory that holds all domains of this user or group. It takes shared locks only. The kernel shows
    /// them in `/proc/locks` by the directory's inode, where any user can see them.
    ///
    /// # Errors
    /// The same as for [`open`](Self::open).
    pub fn open_parent(dir: &DomainDir) -> io::Result<LockFile> {
        Ok(LockFile { guarded: Guarded::open(|| dir.open_parent())? })
    }

    /// Opens any directory. It takes shared locks only.
    ///
    /// # Errors
    /// The same as for [`open`](Self::open).
    pub fn open_directory(path: &Path) -> io::Result<LockFile> {
        let open = || OpenOptions::new().read(true).custom_flags(libc::O_DIRECTORY).open(path);
        Ok(LockFile { guarded: Guarded::open(open)? })
    }

    /// Opens a lock file again through a descriptor, which works even if the file was removed.
    ///
    /// # Errors
    /// The same as for [`open`](Self::open).
    pub fn reopen(file: &File) -> io::Result<LockFile> {
        Ok(LockFile { guarded: Guarded::open(|| reopen(file, libc::O_RDWR | libc::O_NONBLOCK))? })
    }

    /// A descriptor for [`reopen`](Self::reopen), which has none of this `LockFile`'s locks.
    ///
    /// # Errors
    /// This process is a forked child, or a system call fails.
    pub fn open_path(&self) -> io::Result<File> {
        borrowed(self.guarded.fd()?, |file| reopen(file, libc::O_PATH))
    }

    /// The inode of the file. 0 in a forked child.
    pub fn inode(&self) -> u64 {
        self.guarded.fd().and_then(|fd| borrowed(fd, File::metadata)).map_or(0, |found| found.ino())
    }

    /// Locks one byte exclusively. Returns false if another open file holds a lock on the byte. On success this
    /// replaces a shared lock of this `LockFile`; on failure the shared lock stays.
    ///
    /// # Errors
    /// This process is a forked child, or a system call fails (ENOLCK).
    pub fn try_exclusive(&self, byte: u64) -> io::Result<bool> {
        self.try_set_lock(libc::F_WRLCK, byte)
    }

    /// Takes a shared lock on one byte. Returns false if another open file holds the byte exclusively. This atomically
    /// replaces an exclusive lock of this `LockFile`.
    ///
    /// # Errors
    /// The same as for [`try_exclusive`](Self::try_exclusive).
    pub fn try_shared(&self, byte: u64) -> io::Result<bool> {
        self.try_set_lock(libc::F_RDLCK, byte)
    }

    /// Releases the lock on one byte, if this `LockFile` holds one.
    pub fn unlock(&self, byte: u64) {
        // Unlocking fails only in a forked child, which has no lock to give up.
        let _ = self.try_set_lock(libc::F_UNLCK, byte);
    }

    /// Whether another open file holds a shared or exclusive lock on one byte. The locks of this `LockFile` do not
    /// count.
    ///
    /// # Errors
    /// The same as for [`try_exclusive`](Self::try_exclusive).
    pub fn is_held_by_another(&self, byte: u64) -> io::Result<bool> {
        Ok(self.first_lock_len(byte, 1)?.is_some())
    }

    /// Whether the first lock that another open file holds in a range is on a single byte. False after an error.
    pub fn has_byte_lock(&self, bytes: Range<u64>) -> bool {
        !bytes.is_empty() && matches!(self.first_lock_len(bytes.start, bytes.end - bytes.start), Ok(Some(1)))
    }

    /// The length of the first lock of another open file that overlaps a range.
    fn first_lock_len(&self, start: u64, len: u64) -> io::Result<Option<libc::off64_t>> {
        let mut request = lock_request(libc::F_WRLCK, start)?;
        request.l_len = len.try_into().map_err(io::Error::other)?;
        fcntl(self.guarded.fd()?, libc::F_OFD_GETLK, &mut request)?;
        Ok((i32::from(request.l_type) != libc::F_UNLCK).then_some(request.l_len))
    }

    /// Whether the full path still leads to this file: nobody has removed or replaced it, or its directory.
    pub fn still_named(&self, dir: &DomainDir, name: &str) -> bool {
        dir.is_current() && self.is_named(dir, name)
    }

    /// Like [`still_named`](Self::still_named), but ignores whether `dir` itself was moved or removed.
    pub fn is_named(&self, dir: &DomainDir, name: &str) -> bool {
        self.guarded.fd().is_ok_and(|fd| borrowed(fd, |file| dir.names_file(name, file)))
    }

    fn try_set_lock(&self, kind: libc::c_int, byte: u64) -> io::Result<bool> {
        let mut request = lock_request(kind, byte)?;
        match fcntl(self.guarded.fd()?, libc::F_OFD_SETLK, &mut request) {
            Ok(()) => Ok(true),
            Err(error) if matches!(error.raw_os_error(), Some(libc::EAGAIN | libc::EACCES)) => Ok(false),
            Err(error) => Err(error),
        }
    }
}
