//! Repairs one MCAP file: writes a copy, verifies it, and replaces the original.

use super::copy::RepairedCopy;
use super::description;
use crate::check::contents::Contents;
use crate::check::scan::Scan;
use crate::error::{Error, Result, at};
use crate::file::format::{self, Storage};
use crate::file::fs;
use crate::read::numbered::is_own;
use shoal_shm::lock::has_writer;
use std::fs::{File, OpenOptions};
use std::path::{Path, PathBuf};

/// What [`repair`] has done.
#[derive(Clone, Debug)]
pub struct Repaired {
    /// The contents before the repair.
    pub before: Contents,
    /// The contents after the repair.
    pub after: Contents,
    /// Whether the file was rewritten.
    pub is_changed: bool,
    /// The new name of the original, which is kept if the kernel does not report whether a program still writes it.
    pub original: Option<PathBuf>,
}

/// Repairs, indexes and closes one MCAP file. [`repair_bag`](crate::repair_bag) also updates `metadata.yaml`.
///
/// Only an incomplete record at the end of the file is removed. Damaged chunks and other unreadable bytes stay in the
/// file, in a record that readers skip. Such a file is marked as incomplete, and so is a truncated copy
/// (`is_short_copy`). The disk needs room for a second copy of the file.
///
/// # Errors
/// The file is still being written, is not an MCAP file, or cannot be replaced. The file is then unchanged.
pub fn repair(path: &Path, is_short_copy: bool) -> Result<Repaired> {
    let path = &path.canonicalize().map_err(at("open", path))?;
    if path.is_dir() {
        return Err(Error::Folder { path: path.to_owned() });
    }
    // Ask before this process opens the file for writing, which the lock needs.
    let is_written = has_writer(&File::open(path).map_err(at("open", path))?);
    let old = OpenOptions::new().read(true).write(true).open(path).map_err(at("open", path))?;
    if format::of(path, &old).is_ok_and(|found| found != (Storage::Mcap, None)) {
        return Err(format::error(path, &old));
    }
    let growing = || Error::Growing { path: path.to_owned() };
    if is_written == Some(true) || !fs::try_lock(&old).map_err(at("lock", path))? {
        return Err(growing());
    }
    let version = |file: &File| file.metadata().and_then(|found| Ok((found.len(), found.modified()?)));
    let version_before = version(&old).map_err(at("read", path))?;
    let scan = Scan::read(&old).map_err(at("read", path))?;
    let scan = scan.ok_or_else(|| format::error(path, &old))?;
    let before = scan.into_contents(path, false);
    if !before.needs_repair() {
        return Ok(Repaired { after: before.clone(), before, is_changed: false, original: None });
    }
    let mut damage = Vec::new();
    if before.fault_count > 0 {
        damage.push(description::corrupted(path));
    }
    if is_short_copy {
        damage.push(description::lost_end(path));
    }
    let copy = RepairedCopy::write(path, &old, &damage)?;
    let after = copy.read_back(&before)?;
    // Other recorders hold no lock. If one has written meanwhile, replacing the file would lose its messages.
    if version(&old).map_err(at("read", path))? != version_before {
        return Err(growing());
    }
    // The lock has shown that `shoal record` has ended.
    let original = if is_written.is_none() && !is_own(path) { Some(keep(path)?) } else { None };
    copy.replace(&old)?;
    Ok(Repaired { before, after, is_changed: true, original })
}

/// Gives a file a second name, under which the later messages of its writer arrive. A killed repair leaves that name.
fn keep(path: &Path) -> Result<PathBuf> {
    let name = fs::backup_names(path).find(|name| !fs::is_taken(name)).unwrap_or_default();
    std::fs::hard_link(path, &name).map_err(at("keep the original as", &name))?;
    Ok(name)
}
