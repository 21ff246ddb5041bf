//! The folder in memory in which a black box keeps `current`, and the saved bags that are not on the disk yet.

use crate::error::{at, Result};
use nix::sys::statfs::{statfs, TMPFS_MAGIC};
use std::collections::HashMap;
use std::io::Error;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// The most saved bags that wait in memory.
pub(super) const MAX_WAITING: usize = 3;

/// The smallest size in which the files have room for more than their descriptions.
pub const MIN_BLACK_BOX_SIZE: u64 = 1 << 20;

/// Creates the folder, and returns the size of a bag at which `current` and all waiting bags fit into it.
///
/// # Errors
/// The folder is not in a tmpfs, is too small, or is the black box's folder `disk`.
pub(super) fn prepare(folder: &Path, disk: &Path) -> Result<u64> {
    let refuse = |reason: String| at("keep the black box in", folder)(Error::other(reason));
    std::fs::create_dir_all(folder).map_err(at("create", folder))?;
    let system = statfs(folder).map_err(|errno| at("ask for the free space of", folder)(errno.into()))?;
    if system.filesystem_type() != TMPFS_MAGIC {
        return Err(refuse("it is not in memory; give --black-box-memory a folder in a tmpfs".into()));
    }
    if folder.canonicalize().ok() == disk.canonicalize().ok() {
        return Err(refuse("it is also the folder of the saved bags; give -o a folder on a disk".into()));
    }
    // A tmpfs without a limit reports no blocks.
    if system.blocks() == 0 {
        return Ok(u64::MAX);
    }
    let room = system.blocks_available() * system.block_size() as u64 + bytes_of_bags(folder);
    let bags = MAX_WAITING as u64 + 1;
    if room / bags < MIN_BLACK_BOX_SIZE {
        let needed = bags * MIN_BLACK_BOX_SIZE;
        return Err(refuse(format!("it has room for {room} bytes, and needs {needed}; enlarge its tmpfs")));
    }
    Ok(room / bags)
}

/// The memory that the bags of earlier recorders use. Bags share files.
fn bytes_of_bags(folder: &Path) -> u64 {
    let entries = |folder: &Path| std::fs::read_dir(folder).into_iter().flatten().flatten();
    let files = entries(folder).flat_map(|bag| entries(&bag.path())).flat_map(|file| file.metadata());
    files.map(|file| (file.ino(), file.blocks() * 512)).collect::<HashMap<_, _>>().values().sum()
}
