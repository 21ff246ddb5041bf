//! Asks the kernel whether any process has a file open for writing, even one that takes no lock.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

/// The `f_type` of NFS, CIFS, SMB2, FUSE (sshfs, virtiofs), 9P, Ceph and VirtualBox's shared folders. Their files may
/// have writers on other computers.
const REMOTE: [u32; 7] = [0x6969, 0xff53_4d42, 0xfe53_4d42, 0x6573_5546, 0x0102_1997, 0x00c3_6400, 0x786f_4256];

/// The `libc` crate lacks this command of `fcntl`.
const F_SETSIG: libc::c_int = 10;

/// Whether a descriptor or a mapping of any process can write to the file. `file` itself has to be read-only.
///
/// `None`: the kernel does not answer, because the file belongs to another user or is on a network file system.
pub fn has_writer(file: &File) -> Option<bool> {
    if crate::segment::file_system(file).is_some_and(|kind| REMOTE.contains(&kind)) {
        return None;
    }
    let control = |command, argument: libc::c_int| {
        // SAFETY: the descriptor is open, and the commands below take a number.
        match unsafe { libc::fcntl(file.as_raw_fd(), command, argument) } {
            -1 => Err(io::Error::last_os_error()),
            _ => Ok(()),
        }
    };
    // The kernel grants a read lease only while the file has no writer. A writer that comes before the lease is given
    // back causes a signal, so choose one that is ignored by default.
    control(F_SETSIG, libc::SIGWINCH).ok()?;
    match control(libc::F_SETLEASE, libc::F_RDLCK) {
        Ok(()) => control(libc::F_SETLEASE, libc::F_UNLCK).ok().map(|()| false),
        Err(error) => (error.kind() == io::ErrorKind::WouldBlock).then_some(true),
    }
}
