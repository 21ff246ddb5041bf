//! Evidence that processes are in a domain, which outlasts the removal of the domain's files.
//!
//! Each member holds a shared lock on one byte of the directory of all domains: its *beacon*. The upper half of the
//! byte's number is a hash of the domain's name, and the lower half is the inode of the member's file `lock`. So one
//! system call tells whether the domain has members with another lock file. `SHOAL_DIR` itself can be removed too, so a
//! member has a second beacon on the top directory of the file system.
//!
//! A member lights its beacon after it has entered, and puts it out before it leaves. The kernel puts out the beacon of a
//! killed process, perhaps a moment after it has released the process's other locks.

use crate::hash::name_hash;
use shoal_shm::lock::LockFile;
use std::io;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// How many bytes the beacons of one domain have.
const BYTES: u64 = 1 << 32;

/// The beacons of one domain, as seen by a process with a certain lock file.
pub(crate) struct Beacon {
    /// Each directory that has beacons, with the domain's bytes there.
    places: Vec<(LockFile, Range<u64>)>,
    own: u64,
}

impl Beacon {
    /// Opens the beacons of the domain with the directory `path`, which need not exist. `lock` is the inode of this
    /// process's lock file, or 0.
    pub(crate) fn open(path: &Path, lock: u64) -> io::Result<Beacon> {
        let mut places = Vec::new();
        if let Some((root, name)) = split(path) {
            places.push((LockFile::open_directory(&root)?, bytes_of(&name)));
            let top = top_of(&root);
            if top != root {
                // The top directory may be closed to this user.
                let file = LockFile::open_directory(top).ok();
                places.extend(file.map(|file| (file, bytes_of(&root.join(name)))));
            }
        }
        Ok(Beacon { places, own: lock % BYTES })
    }

    /// Shows that this process is in the domain.
    pub(crate) fn light(&self) {
        for (file, bytes) in &self.places {
            // Some file systems cannot lock a directory. The domain works without its beacons.
            let _ = file.try_shared(bytes.start + self.own);
        }
    }

    pub(crate) fn put_out(&self) {
        for (file, bytes) in &self.places {
            file.unlock(bytes.start + self.own);
        }
    }

    /// Whether another process is a member with the same lock file.
    pub(crate) fn is_lit(&self) -> bool {
        self.places.iter().any(|(file, bytes)| {
            let own = bytes.start + self.own;
            file.has_byte_lock(own..own + 1)
        })
    }

    /// Whether the domain has members with another lock file than this process.
    pub(crate) fn sees_others(&self) -> bool {
        self.places.iter().any(|(file, bytes)| {
            let own = bytes.start + self.own;
            file.has_byte_lock(bytes.start..own) || file.has_byte_lock(own + 1..bytes.end)
        })
    }
}

/// Whether any process is in the domain with the directory `path`, which need not exist.
pub(crate) fn is_inhabited(path: &Path) -> bool {
    is_advertised(path) || Beacon::open(path, 0).is_ok_and(|beacon| beacon.sees_others())
}

/// Whether a process locks the byte with the domain's number in its user's directory. This also shows the members of
/// older releases, which have no beacon.
pub(crate) fn is_advertised(path: &Path) -> bool {
    let number = path.file_name().and_then(|name| name.to_str()?.parse::<u64>().ok());
    let (Some(number), Some(parent)) = (number, path.parent()) else { return false };
    LockFile::open_directory(parent).is_ok_and(|file| file.is_held_by_another(number).unwrap_or(false))
}

/// Splits a domain's path into the directory of all domains, without symbolic links, and the two levels below it.
pub(crate) fn split(path: &Path) -> Option<(PathBuf, PathBuf)> {
    let root = path.parent()?.parent()?;
    Some((root.canonicalize().ok()?, path.strip_prefix(root).ok()?.to_owned()))
}

/// The highest directory above `root` that is in the same file system.
fn top_of(root: &Path) -> &Path {
    let device = |path: &Path| path.metadata().ok().map(|found| found.dev());
    let own = device(root);
    root.ancestors().take_while(|path| device(path) == own).last().unwrap_or(root)
}

fn bytes_of(name: &Path) -> Range<u64> {
    // The number of a byte has at most 63 bits.
    let start = (name_hash(name.as_os_str().as_bytes()) >> 34) * BYTES;
    start..start + BYTES
}
