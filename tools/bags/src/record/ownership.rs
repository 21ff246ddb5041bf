//! Recognizes what a black box has written. It takes over and removes nothing else.

use crate::file::edits::is_unedited;
use crate::file::format::Storage;
use crate::read::metadata;
use crate::read::numbered::{is_own, name_and_number};
use std::path::{Path, PathBuf};

/// The name of the bag that is being written. The files of a saved bag are named after it, too.
pub(super) const CURRENT: &str = "current";

/// Whether a folder is a bag of a black box, to which the user may have added something.
pub(super) fn has_recorded_file(bag: &Path) -> bool {
    entries(bag).is_some_and(|files| files.iter().any(|file| is_recorded(file)))
}

/// Whether a saved bag has nothing but what the black box has written.
pub(super) fn is_unchanged(bag: &Path) -> bool {
    entries(bag).is_some_and(|files| files.iter().all(|file| is_recorded(file)))
}

/// `None`: the folder cannot be read, or is a symbolic link.
fn entries(folder: &Path) -> Option<Vec<PathBuf>> {
    folder.symlink_metadata().ok().filter(std::fs::Metadata::is_dir)?;
    std::fs::read_dir(folder).ok()?.map(|entry| Some(entry.ok()?.path())).collect()
}

fn is_recorded(file: &Path) -> bool {
    if file.ends_with(metadata::NAME) {
        return std::fs::read(file).is_ok_and(|bytes| is_unedited(&bytes));
    }
    // After a power cut, a file may have lost its header.
    name_and_number(file).is_some_and(|(name, _)| name == CURRENT) && (is_own(file) || Storage::of(file).is_none())
}
