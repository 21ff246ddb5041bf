//! Creates and opens the files of a domain's directory, with the owner and the mode that the domain requires.

use super::DomainDir;
use crate::segment::access::{ATTEMPTS, Access, Sharing};
use crate::segment::error::OpenError;
use crate::segment::sys;
use crate::segment::system_v::MARKER_BIT;
use std::fs::{File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};

impl DomainDir {
    /// Creates an ordinary file that all members of the domain may read and write.
    ///
    /// # Errors
    /// An I/O error, for example `AlreadyExists`.
    pub fn create_new(&self, name: &str) -> io::Result<File> {
        self.create_file(name, Sharing::Written)
    }

    /// Writes an ordinary file, or replaces it in one step. If the process dies meanwhile, `<name>.new` stays until
    /// the next call.
    ///
    /// # Errors
    /// An I/O error. The old file then stays unchanged.
    pub fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let new = format!("{name}.new");
        let _ = self.unlink(&new);
        let written = io::Write::write_all(&mut self.create_new(&new)?, bytes);
        written.and_then(|()| sys::rename(&self.dir, &new, name, 0)).inspect_err(|_| drop(self.unlink(&new)))
    }

    /// Opens an ordinary file of the directory for reading.
    ///
    /// # Errors
    /// The file is missing, is not a regular file, or has the wrong owner. Or a system call fails.
    pub fn open_to_read(&self, name: &str) -> Result<File, OpenError> {
        self.open_file(name, libc::O_RDONLY).map(|(file, _)| file)
    }

    /// Creates a file that does not exist yet, and opens it for reading and writing. It gets the domain's mode,
    /// whatever the umask is.
    pub(crate) fn create_file(&self, name: &str, shared: Sharing) -> io::Result<File> {
        self.create_with_mode(name, self.access.file_mode(shared))
    }

    /// Creates the marker of a System V segment. It has the write permission, so that no evictor changes its mode.
    pub(in crate::segment) fn create_marker(&self, name: &str) -> io::Result<File> {
        self.create_with_mode(name, self.access.file_mode(Sharing::Written) | MARKER_BIT)
    }

    fn create_with_mode(&self, name: &str, mode: u32) -> io::Result<File> {
        let file = self.open_at(name, libc::O_RDWR | libc::O_CREAT | libc::O_EXCL, mode)?;
        match self.give_to_group(&file).and_then(|()| file.set_permissions(Permissions::from_mode(mode))) {
            Err(error) if self.has_owners => {
                let _ = self.unlink(name);
                Err(error)
            }
            _ => Ok(file),
        }
    }

    /// Opens a file. Recovers if the file or the directory was removed.
    fn open_at(&self, name: &str, flags: libc::c_int, mode: u32) -> io::Result<File> {
        let mut opened = sys::open_at(&self.dir, name, flags, mode);
        let is_missing =
            |opened: &io::Result<File>| opened.as_ref().is_err_and(|e| e.kind() == io::ErrorKind::NotFound);
        if is_missing(&opened) && self.restore() {
            opened = sys::open_at(&self.dir, name, flags, mode);
        }
        let keepers = matches!(self.access, Access::Group(_)).then_some(&self.dir);
        let may_recover = is_missing(&opened) && flags & libc::O_CREAT == 0;
        match may_recover.then(|| self.removed_files.find(name, keepers)).flatten() {
            Some(removed) => sys::reopen(&removed, flags),
            None => opened,
        }
    }

    /// A new file has the group of its creator.
    fn give_to_group(&self, file: &File) -> io::Result<()> {
        match self.access {
            Access::Group(gid) if file.metadata()?.gid() != gid => fchown(file, None, Some(gid)),
            _ => Ok(()),
        }
    }

    /// Opens a file for reading and writing. If it is missing, creates it: other processes see the file only once it
    /// has the right owner and mode.
    pub(crate) fn open_or_create_file(&self, name: &str) -> io::Result<File> {
        for _ in 0..ATTEMPTS {
            match sys::open_at(&self.dir, name, libc::O_RDWR | libc::O_NONBLOCK, 0) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                other => return other,
            }
            let temporary = sys::temporary_name(name)?;
            let file = self.create_file(&temporary, Sharing::Written)?;
            match sys::rename_new(&self.dir, &temporary, name) {
                Ok(()) => return Ok(file),
                Err(error) => {
                    let _ = self.unlink(&temporary);
                    if error.kind() != io::ErrorKind::AlreadyExists {
                        return Err(error);
                    }
                }
            }
        }
        Err(io::Error::other(format!(
            "{} keeps being created and removed by other processes",
            self.path_of(name).display()
        )))
    }

    /// Opens an existing file, and checks that it is a regular file of the right owner. O_NONBLOCK keeps a named pipe
    /// of that name from blocking this process.
    pub(crate) fn open_file(&self, name: &str, flags: libc::c_int) -> Result<(File, Metadata), OpenError> {
        let path = self.path_of(name);
        let file = self.open_at(name, flags | libc::O_NONBLOCK, 0).map_err(|source| match source.raw_os_error() {
            Some(libc::ENOENT) => OpenError::Missing { path: path.clone() },
            Some(libc::ELOOP) => OpenError::Symlink { path: path.clone() },
            Some(libc::EISDIR | libc::ENXIO) => OpenError::NotRegular { path: path.clone() },
            _ => OpenError::Io { what: "open", path: path.clone(), source },
        })?;
        let found = self.verify_file(&file, name)?;
        Ok((file, found))
    }

    /// Checks that an open file is a regular file of the right owner.
    ///
    /// # Errors
    /// It is not, or a system call fails.
    pub fn verify_file(&self, file: &File, name: &str) -> Result<Metadata, OpenError> {
        let path = self.path_of(name);
        let found = file.metadata().map_err(|source| OpenError::Io { what: "examine", path: path.clone(), source })?;
        if !found.file_type().is_file() {
            return Err(OpenError::NotRegular { path });
        }
        match self.access.wrong_owner(&found) {
            Some((owner, me)) if self.has_owners => Err(OpenError::NotOwner { path, owner, me }),
            _ => Ok(found),
        }
    }

    /// Opens a segment in order to free its pages. Segments are read-only for their owner, so this adds the write
    /// permission if needed.
    pub(crate) fn open_segment_to_write(&self, name: &str) -> Option<(File, Metadata)> {
        if let Ok(opened) = self.open_file(name, libc::O_RDWR) {
            return Some(opened);
        }
        let (file, _) = self.open_file(name, libc::O_RDONLY).ok()?;
        file.set_permissions(Permissions::from_mode(self.access.file_mode(Sharing::Written))).ok()?;
        self.open_file(name, libc::O_RDWR).ok()
    }
}
