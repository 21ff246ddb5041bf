//! The repaired copy of a file, until the copy replaces the original.

use super::rewrite::Rewrite;
use crate::check::contents::Contents;
use crate::check::scan::Scan;
use crate::error::{Error, Result, at};
use crate::file::format;
use crate::file::fs;
use shoal_shm::segment::Access;
use std::fs::File;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

/// A temporary file next to the original. It is removed on drop unless it has replaced the original.
pub(super) struct RepairedCopy<'a> {
    path: &'a Path,
    hidden: PathBuf,
    file: File,
}

impl<'a> RepairedCopy<'a> {
    /// Writes the readable contents of `old` to the copy, and closes the copy with a summary and a footer. The copy
    /// is marked as incomplete if there is `damage`.
    pub(super) fn write(path: &'a Path, old: &File, damage: &[String]) -> Result<RepairedCopy<'a>> {
        // The caller holds the lock on `old`, so an existing copy is the leftover of a killed repair. The copy is
        // private until it gets the permissions of the original.
        let (hidden, file) = fs::create_unfinished(path, Some(Access::Owner))?;
        if !fs::try_lock(&file).map_err(at("lock", &hidden))? {
            return Err(Error::Growing { path: path.to_owned() });
        }
        let copy = RepairedCopy { path, hidden, file };
        let scan = Scan::open(old).map_err(at("read", path))?;
        let mut scan = scan.ok_or_else(|| format::error(path, old))?;
        let file = copy.file.try_clone().map_err(at("write", &copy.hidden))?;
        let mut rewrite = Rewrite::new(&copy.hidden, file, old, &scan.header)?;
        if !damage.is_empty() {
            rewrite.mark(damage.join("; "))?;
        }
        while let Some(section) = scan.next().map_err(at("read", path))? {
            rewrite.add(section, &scan.index)?;
        }
        rewrite.finish(&scan.index, scan.unchecked_end.is_none())?;
        copy.file.sync_all().map_err(at("write", &copy.hidden))?;
        Ok(copy)
    }

    /// Verifies that the copy has no faults, and the same messages as `before`.
    pub(super) fn read_back(&self, before: &Contents) -> Result<Contents> {
        let scan = Scan::read(&self.file).map_err(at("read", &self.hidden))?;
        let found = scan.map(|scan| scan.into_contents(self.path, false));
        found
            .filter(|after| !after.needs_repair() && after.topics == before.topics)
            .ok_or_else(|| Error::Unconfirmed { path: self.path.to_owned() })
    }

    /// Replaces the original, and keeps its owner and permissions.
    pub(super) fn replace(self, old: &File) -> Result<()> {
        let wrong = at("replace", self.path);
        let found = old.metadata().map_err(&wrong)?;
        // Only root may change the owner. For other users the call fails harmlessly, and the file becomes theirs.
        let _ = fchown(&self.file, Some(found.uid()), Some(found.gid()));
        self.file.set_permissions(found.permissions()).map_err(&wrong)?;
        std::fs::rename(&self.hidden, self.path).map_err(&wrong)?;
        let folder = self.path.parent().unwrap_or(Path::new("/"));
        File::open(folder).and_then(|folder| folder.sync_all()).map_err(at("write", folder))
    }
}

impl Drop for RepairedCopy<'_> {
    fn drop(&mut self) {
        // After `replace` the temporary name no longer exists, so this fails harmlessly.
        let _ = std::fs::remove_file(&self.hidden);
    }
}
