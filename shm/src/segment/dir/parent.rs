//! Finds or creates the directory that holds all domains of one user or group, such as `/dev/shm/shoal-1000`.
//!
//! The directory is identified by its owner, not by its name. A user has another number in each user namespace, and a
//! process cannot find out its number outside: `/proc/self/uid_map` maps only to the enclosing namespace, and
//! containers often nest two. But the kernel translates the owner of a file into the numbers of the process that asks.
//! Nobody can forge that owner.
//!
//! Processes in different namespaces may create directories of different names at the same time. They agree on one:
//! 1. A process opens a directory, scans the root again, and uses the directory only if that scan chooses it too.
//! 2. A scan that finds several directories removes the empty ones, and chooses one that is not empty.
//!
//! So two directories never both get a domain: the later of the two scans would have found both. If a process dies
//! during these steps, it leaves an empty directory, which the next process uses or removes.

use crate::segment::access::{ATTEMPTS, Access};
use crate::segment::error::DirError;
use crate::segment::{level, sys};
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

/// How many times to wait for other processes to remove their empty directories, before choosing the first one anyway.
/// In a sticky directory such as `/dev/shm`, a group member cannot remove the directory of another member, whose
/// process may have died.
const MAX_WAITS: usize = 100;
const PAUSE: Duration = Duration::from_millis(1);

/// The root directory (usually `/dev/shm`), and the user or group whose directory is wanted in it.
pub(super) struct Root<'a> {
    pub(super) dir: &'a File,
    pub(super) path: &'a Path,
    pub(super) access: Access,
}

impl Root<'_> {
    /// Opens the directory of this user or group, and creates it if there is none. Returns it with its name.
    pub(super) fn enter(&self) -> Result<(File, String), DirError> {
        // The unmapped gid represents every group outside this user namespace, including the group of another user
        // whose ACL admits this process. So refuse it.
        if let Access::Group(gid) = self.access
            && self.is_foreign()
            && gid == Access::unmapped_gid()
        {
            return Err(DirError::UnmappedGroup { gid });
        }
        let mut opened: Option<(File, String)> = None;
        for attempt in 0..ATTEMPTS {
            let own = self.scan()?;
            let chosen = match &own[..] {
                [] => None,
                [only] => Some(only),
                [first, ..] => match self.remove_empty(&own) {
                    None if attempt >= MAX_WAITS => Some(first),
                    in_use => in_use,
                },
            };
            // Rule 1: return a directory only if it was already open before this scan.
            opened = match (chosen, opened) {
                (Some(chosen), Some(opened)) if *chosen == opened.1 => return Ok(opened),
                (Some(chosen), _) => self.open_own(chosen).ok().flatten().map(|dir| (dir, chosen.clone())),
                (None, _) if own.is_empty() => self.create()?,
                (None, _) => {
                    std::thread::sleep(PAUSE);
                    None
                }
            };
        }
        Err(self.failed("keep a directory in", io::Error::other("another process keeps removing it")))
    }

    /// The name of the directory of this user or group, or the name that it would get. Changes nothing.
    pub(super) fn name(&self) -> Result<String, DirError> {
        let own = self.scan()?;
        match own.iter().find(|name| own.len() == 1 || self.is_in_use(name)).or(own.first()) {
            Some(name) => Ok(name.clone()),
            None if self.is_foreign() => Ok(self.unused_foreign_name()),
            None => Ok(self.access.directory_name()),
        }
    }

    /// The names of the directories of this user or group, sorted, but with the usual name first.
    fn scan(&self) -> Result<Vec<String>, DirError> {
        let (mut own, mut failure) = (Vec::new(), None);
        let listed = sys::each_name(self.dir, &mut |name| match self.open_own(name) {
            Ok(Some(_)) => own.push(name.to_owned()),
            Ok(None) => {}
            Err(error) => failure = Some(error),
        });
        listed.and(failure.map_or(Ok(()), Err)).map_err(|source| self.failed("list", source))?;
        let usual = self.access.directory_name();
        own.sort_by(|a, b| (*a != usual, a).cmp(&(*b != usual, b)));
        Ok(own)
    }

    /// Opens the directory `name` if it belongs to this user or group.
    ///
    /// All owners that are unmapped in this namespace appear as `nobody`, and this user may appear as `nobody` too. So
    /// the owner alone proves nothing. But only the real owner can open a directory of mode 0700.
    fn open_own(&self, name: &str) -> io::Result<Option<File>> {
        if !self.access.may_use_name(name) {
            return Ok(None);
        }
        match self.open(name) {
            Ok(dir) => Ok(level::verify(dir, self.path, self.access).ok()),
            Err(error) => match error.raw_os_error() {
                Some(libc::ENOENT | libc::EACCES | libc::EPERM | libc::ENOTDIR | libc::ELOOP) => Ok(None),
                _ => Err(error),
            },
        }
    }

    /// Removes the empty ones among several directories. Returns the first one that is not empty.
    fn remove_empty<'n>(&self, names: &'n [String]) -> Option<&'n String> {
        for name in names {
            drop(sys::unlink_at(self.dir, name, libc::AT_REMOVEDIR));
        }
        names.iter().find(|name| self.is_in_use(name))
    }

    fn is_in_use(&self, name: &str) -> bool {
        let mut has_entries = false;
        let _ = self.open(name).and_then(|dir| sys::each_name(&dir, &mut |_| has_entries = true));
        has_entries
    }

    /// Creates the directory of this user or group. `None` if another user took the name first.
    fn create(&self) -> Result<Option<(File, String)>, DirError> {
        let is_foreign = self.is_foreign();
        let name = if is_foreign { self.unused_foreign_name() } else { self.access.directory_name() };
        match (level::enter(self.dir, &name, &self.path.join(&name), self.access), self.access) {
            (Ok(dir), _) => Ok(Some((dir, name))),
            (Err(_), _) if is_foreign && sys::stat_at(self.dir, &name).is_ok() => Ok(None),
            (Err(DirError::Create { source, .. }), Access::Group(gid))
                if source.raw_os_error() == Some(libc::EINVAL) =>
            {
                Err(DirError::UnmappedGroup { gid })
            }
            (Err(error), _) => Err(error),
        }
    }

    /// Whether the root directory belongs to a user outside this user namespace. If so, the ids of this namespace mean
    /// other users outside, and this process must not take their directory names.
    fn is_foreign(&self) -> bool {
        self.dir.metadata().is_ok_and(|found| found.uid() == Access::unmapped_uid())
    }

    fn unused_foreign_name(&self) -> String {
        let mut names = (0..).map(|number| self.access.foreign_name(number));
        names.find(|name| sys::stat_at(self.dir, name).is_err()).unwrap_or_default()
    }

    fn open(&self, name: &str) -> io::Result<File> {
        sys::open_at(self.dir, name, libc::O_RDONLY | libc::O_DIRECTORY, 0)
    }

    fn failed(&self, what: &'static str, source: io::Error) -> DirError {
        DirError::Io { what, path: self.path.to_owned(), source }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::TempDir;
    use std::os::unix::fs::DirBuilderExt;
    use std::sync::Barrier;

    /// Each thread imitates a process of another user namespace that found no directory, and has created its own.
    #[test]
    fn processes_that_created_different_directories_at_once_agree_on_one() {
        const PROCESSES: usize = 4;
        for _ in 0..50 {
            let (scratch, start) = (TempDir::in_shared_memory(), Barrier::new(PROCESSES));
            let join = |number| {
                start.wait();
                let own = scratch.path().join(Access::Owner.foreign_name(number));
                std::fs::DirBuilder::new().mode(0o700).create(own).expect("a free name");
                let dir = crate::segment::DomainDir::open_or_create(scratch.path(), Access::Owner, "1");
                dir.expect("a domain").path().to_owned()
            };
            let paths: Vec<_> = std::thread::scope(|scope| {
                let threads: Vec<_> = (0..PROCESSES).map(|number| scope.spawn(move || join(number))).collect();
                threads.into_iter().map(|thread| thread.join().expect("it joins")).collect()
            });
            assert!(paths.iter().all(|path| *path == paths[0]), "{paths:?}");
        }
    }
}
