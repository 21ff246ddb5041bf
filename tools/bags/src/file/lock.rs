//! The file lock that shows that a recorder is still writing a file.
//!
//! The kernel releases the lock however the process ends. The lock belongs to the open file description, so a reader in
//! the same process sees it, too. Testing for the lock does not take it.

use nix::errno::Errno;
use nix::fcntl::{fcntl, FcntlArg};
use std::fs::File;
use std::io::Result;

/// Locks the file until it is closed. Returns false if another writer holds the lock.
pub(crate) fn hold(file: &File) -> Result<bool> {
    match fcntl(file, FcntlArg::F_OFD_SETLK(&whole_file(nix::libc::F_WRLCK))) {
        Ok(_) => Ok(true),
        Err(Errno::EAGAIN | Errno::EACCES) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Whether a writer holds the lock on the file.
pub(crate) fn is_held(file: &File) -> Result<bool> {
    let mut asked = whole_file(nix::libc::F_RDLCK);
    fcntl(file, FcntlArg::F_OFD_GETLK(&mut asked))?;
    Ok(i32::from(asked.l_type) != nix::libc::F_UNLCK)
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
