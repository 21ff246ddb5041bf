//! Deserted domains: their files still exist, but all their processes were killed.

use crate::diagnostics::observer::ObserveError;
use crate::layout::{LOCK, PRESENCE};
use crate::membership::domain_files::exit;
use crate::removed_files::beacon;
use shoal_shm::lock::LockFile;
use shoal_shm::segment::{Access, DirError, DomainDir};
use std::io;
use std::path::Path;

/// A domain directory that no process has locked.
pub struct Deserted {
    dir: DomainDir,
}

impl Deserted {
    /// Finds the domain's directory, if it exists and no process is in the domain. Works with any layout version, and
    /// changes nothing.
    ///
    /// # Errors
    /// The directory or its lock file cannot be examined.
    pub fn find(root: &Path, access: Access, domain: &str) -> Result<Option<Deserted>, ObserveError> {
        let dir = match DomainDir::open(root, access, domain) {
            Err(DirError::Io { source, .. } | DirError::NoRoot { source, .. })
                if source.kind() == io::ErrorKind::NotFound =>
            {
                return Ok(None)
            }
            other => other.map_err(ObserveError::Dir)?,
        };
        let fail = |source| ObserveError::Io { path: dir.path_of(LOCK), source };
        let held = match LockFile::open_to_query(&dir, LOCK) {
            // The directory's creator died before it created the lock file, or is about to create it. `remove` finds
            // out which.
            Err(e) if e.kind() == io::ErrorKind::NotFound => false,
            other => other.map_err(fail)?.is_held_by_another(PRESENCE).map_err(fail)?,
        };
        Ok((!held && !beacon::is_inhabited(dir.path())).then_some(Deserted { dir }))
    }

    /// The domain's directory.
    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Removes the domain, as the last context that leaves would have done. False when somebody has joined it
    /// meanwhile.
    ///
    /// # Errors
    /// The lock file cannot be opened.
    pub fn remove(self) -> io::Result<bool> {
        let lock = LockFile::open(&self.dir, LOCK)?;
        exit(&self.dir, &lock, false);
        Ok(!self.dir.is_current())
    }
}
