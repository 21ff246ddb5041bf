//! File operations that know nothing of MCAP: locking, replacing, and reading or writing parts.
//!
//! A recorder locks each file while it writes the file. The kernel releases the lock however the process exits. The
//! lock belongs to the open file description, so a reader in the same process sees it, too. Testing for the lock does
//! not take it.

use crate::error::{Error, at};
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use shoal_shm::segment::Access;
use std::fs::{File, Permissions, TryLockError};
use std::io::{IoSlice, Read, Result, Write};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

/// The ending of a file's name until the file is complete. A plain `.new` could be that of a user's file.
pub(crate) const UNFINISHED: &str = ".shoal.new";

/// How new files are written.
#[derive(Clone, Copy, Default)]
pub(crate) struct FileOptions {
    /// A file is synced before it gets its name, because some file systems store the rename before the data.
    pub(crate) is_durable: bool,
    /// Who may open the file. `None`: the umask decides.
    pub(crate) access: Option<Access>,
}

/// Locks the file until it is closed. Returns false if another writer holds the lock.
pub(crate) fn try_lock(file: &File) -> Result<bool> {
    match fcntl(file, FcntlArg::F_OFD_SETLK(&whole_file(nix::libc::F_WRLCK))) {
        Ok(_) => Ok(true),
        Err(Errno::EAGAIN | Errno::EACCES) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Whether a writer holds the lock on the file.
pub(crate) fn is_locked(file: &File) -> Result<bool> {
    let mut asked = whole_file(nix::libc::F_RDLCK);
    fcntl(file, FcntlArg::F_OFD_GETLK(&mut asked))?;
    Ok(i32::from(asked.l_type) != nix::libc::F_UNLCK)
}

/// Keeps other recorders out of a folder until the result is dropped. `None`: the folder cannot be locked, as on NFS.
pub(crate) fn claim_folder(folder: &Path) -> crate::error::Result<Option<File>> {
    let Ok(file) = File::open(folder) else { return Ok(None) };
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Err(Error::Exists { path: folder.to_owned() }),
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

fn whole_file(kind: i32) -> nix::libc::flock {
    nix::libc::flock {
        l_type: kind as i16,
        l_whence: nix::libc::SEEK_SET as i16,
        l_start: 0,
        // A length of 0 covers the whole file, however long it becomes.
        l_len: 0,
        l_pid: 0,
    }
}

/// `path` with `ending` appended to its file name.
pub(crate) fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

pub(super) fn is_missing(path: &Path) -> bool {
    matches!(path.try_exists(), Ok(false))
}

/// Whether a name is in use, even by a symbolic link that leads nowhere.
pub(crate) fn is_taken(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// The names for the backups of a file, in the order in which they are used.
pub(crate) fn backup_names(path: &Path) -> impl Iterator<Item = PathBuf> {
    std::iter::once(beside(path, ".orig")).chain((2u64..).map(|number| beside(path, &format!(".orig.{number}"))))
}

/// Creates a file that does not exist yet, for reading and writing.
pub(crate) fn create_new(path: &Path, access: Option<Access>) -> Result<File> {
    let mode = if access.is_some() { 0o600 } else { 0o666 };
    let file = File::options().read(true).write(true).create_new(true).mode(mode).open(path)?;
    if let Some(Access::Group(group)) = access {
        if file.metadata()?.gid() != group {
            fchown(&file, None, Some(group))?;
        }
        file.set_permissions(Permissions::from_mode(0o660))?;
    }
    Ok(file)
}

/// Creates the [unfinished](UNFINISHED) version of a file. The leftover of a killed process is removed instead of
/// truncated, because it may be a link to another file.
pub(crate) fn create_unfinished(path: &Path, access: Option<Access>) -> crate::error::Result<(PathBuf, File)> {
    let hidden = beside(path, UNFINISHED);
    let _ = std::fs::remove_file(&hidden);
    let file = create_new(&hidden, access).map_err(at("create", &hidden))?;
    Ok((hidden, file))
}

/// Writes a new file and renames it to `path`, so a reader finds either the old text or the new text.
pub(super) fn replace(path: &Path, text: &[u8], options: FileOptions) -> crate::error::Result<()> {
    let (hidden, mut file) = create_unfinished(path, options.access)?;
    let written = file.write_all(text).and_then(|()| if options.is_durable { file.sync_data() } else { Ok(()) });
    let renamed = written.and_then(|()| std::fs::rename(&hidden, path));
    renamed.inspect_err(|_| drop(std::fs::remove_file(&hidden))).map_err(at("write", path))
}

/// Removes files. Another thread closes their last descriptors, because freeing a large file takes many milliseconds.
pub(super) fn remove(paths: &[PathBuf]) -> crate::error::Result<()> {
    let mut open = Vec::new();
    for path in paths {
        open.extend(File::open(path));
        match std::fs::remove_file(path) {
            // Users move closed files away while the recording goes on.
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => return Err(at("remove", path)(error)),
            _ => {}
        }
    }
    if !open.is_empty() {
        // If no thread can be started, this thread closes the files.
        let _ = std::thread::Builder::new().name("free".into()).spawn(move || drop(open));
    }
    Ok(())
}

pub(super) fn total_length(pieces: &[&[u8]]) -> u64 {
    pieces.iter().map(|piece| piece.len() as u64).sum()
}

/// Writes all pieces with as few system calls as possible.
pub(super) fn write_all(mut file: &File, pieces: &[&[u8]]) -> Result<()> {
    /// Linux's `IOV_MAX`: the most slices in one `writev` call.
    const MAX_SLICES: usize = 1024;
    for group in pieces.chunks(MAX_SLICES) {
        let mut slices: Vec<IoSlice<'_>> = group.iter().map(|piece| IoSlice::new(piece)).collect();
        let mut left = &mut slices[..];
        IoSlice::advance_slices(&mut left, 0);
        while !left.is_empty() {
            match file.write_vectored(left) {
                Ok(0) => return Err(std::io::ErrorKind::WriteZero.into()),
                Ok(written) => IoSlice::advance_slices(&mut left, written),
                Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// Reads a byte range of a file.
pub(crate) struct FileRange<'a> {
    pub(crate) file: &'a File,
    pub(crate) at: u64,
    pub(crate) to: u64,
}

impl Read for FileRange<'_> {
    fn read(&mut self, into: &mut [u8]) -> Result<usize> {
        let room = usize::try_from(self.to.saturating_sub(self.at)).unwrap_or(usize::MAX).min(into.len());
        let read = self.file.read_at(&mut into[..room], self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}
