//! Evidence that processes are in a domain, which outlasts the removal of the domain's files.
//!
//! Each member holds a shared byte-range lock on the directory of all domains (`SHOAL_DIR`): its *beacon*. The upper
//! half of the byte's offset is a hash of the domain's name, and the lower half is the inode number of the member's
//! file `lock`. So a query of the domain's range shows whether it has members with another lock file. `SHOAL_DIR`
//! itself can be removed too, so a member has a second beacon on the top directory of that file system.
//!
//! A mount hides both of these. So a third beacon is on `/`. Its hash includes the mount namespace, because the same
//! path may lead elsewhere in another one. Its lower half includes the device, because two file systems may use the
//! same inode numbers.
//!
//! A member locks its beacon after it has entered, and releases it before it leaves. The kernel releases the beacon of
//! a killed process, perhaps a moment after it has released the process's other locks.

use crate::matching::hash::name_hash;
use shoal_shm::lock::LockFile;
use shoal_shm::segment::mount_namespace;
use std::fs::Metadata;
use std::io;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The length of one domain's range of offsets.
const RANGE_LEN: u64 = 1 << 32;

/// The beacons of one domain, as seen by a process with a certain lock file.
pub(crate) struct Beacon {
    dirs: Vec<BeaconDir>,
}

/// A directory that has beacons.
struct BeaconDir {
    file: LockFile,
    /// The bytes of the domain.
    bytes: Range<u64>,
    /// The byte of the members with this process's lock file.
    own: u64,
}

impl BeaconDir {
    fn open(directory: &Path, name: &Path, lock: u64) -> io::Result<BeaconDir> {
        // Use 30 bits of the hash, because a lock's offset has at most 63 bits.
        let start = (name_hash(name.as_os_str().as_bytes()) >> 34) * RANGE_LEN;
        Ok(BeaconDir {
            file: LockFile::open_directory(directory)?,
            bytes: start..start + RANGE_LEN,
            own: start + lock % RANGE_LEN,
        })
    }

    /// The beacons on `/`, for the lock file with this device and inode.
    fn above_mounts(path: &Path, device: u64, lock: u64) -> Option<BeaconDir> {
        let name = std::path::absolute(path).ok()?.join(mount_namespace()?.to_string());
        BeaconDir::open(Path::new("/"), &name, name_hash(&device.to_le_bytes()).wrapping_add(lock)).ok()
    }

    fn is_locked(&self) -> bool {
        self.file.has_byte_lock(self.own..self.own + 1)
    }
}

impl Beacon {
    /// Opens the beacons of the domain with the directory `path`, which need not exist. `lock` is the inode of this
    /// process's lock file, or 0.
    pub(crate) fn open(path: &Path, lock: u64) -> io::Result<Beacon> {
        let mut dirs = Vec::new();
        if let Some((root, name)) = split(path) {
            dirs.push(BeaconDir::open(&root, &name, lock)?);
            let top = top_of(&root);
            if top != root {
                // The top directory may be closed to this user.
                dirs.extend(BeaconDir::open(top, &root.join(name), lock).ok());
            }
            dirs.extend(device_of(&root).and_then(|device| BeaconDir::above_mounts(path, device, lock)));
        }
        Ok(Beacon { dirs })
    }

    /// Shows that this process is in the domain.
    pub(crate) fn acquire(&self) {
        for dir in &self.dirs {
            // Some file systems cannot lock a directory. The domain works without its beacons.
            let _ = dir.file.try_shared(dir.own);
        }
    }

    pub(crate) fn release(&self) {
        for dir in &self.dirs {
            dir.file.unlock(dir.own);
        }
    }

    /// Whether the domain has members with another lock file than this process.
    pub(crate) fn sees_others(&self) -> bool {
        self.dirs.iter().any(|BeaconDir { file, bytes, own }| {
            file.has_byte_lock(bytes.start..*own) || file.has_byte_lock(own + 1..bytes.end)
        })
    }
}

/// Whether a living process has joined the domain with the directory `path`, and uses this lock file.
pub(crate) fn has_member_with(path: &Path, lock: &Metadata) -> bool {
    if split(path).and_then(|(root, _)| device_of(&root)) == Some(lock.dev()) {
        Beacon::open(path, lock.ino()).is_ok_and(|beacon| beacon.dirs.iter().any(BeaconDir::is_locked))
    } else {
        BeaconDir::above_mounts(path, lock.dev(), lock.ino()).is_some_and(|dir| dir.is_locked())
    }
}

/// Whether any process is in the domain with the directory `path`, which need not exist.
pub(crate) fn has_members(path: &Path) -> bool {
    Beacon::open(path, 0).is_ok_and(|beacon| beacon.sees_others())
}

/// Splits a domain's path into the directory of all domains, without symbolic links, and the two levels below it.
pub(crate) fn split(path: &Path) -> Option<(PathBuf, PathBuf)> {
    let root = path.parent()?.parent()?;
    Some((root.canonicalize().ok()?, path.strip_prefix(root).ok()?.to_owned()))
}

/// The highest directory above `root` that is in the same file system.
fn top_of(root: &Path) -> &Path {
    let own = device_of(root);
    root.ancestors().take_while(|path| device_of(path) == own).last().unwrap_or(root)
}

fn device_of(path: &Path) -> Option<u64> {
    path.metadata().ok().map(|found| found.dev())
}
