//! Whether the process of a context is alive. The QoS policy "liveliness" is a different thing.
//!
//! Each context exclusively locks one byte of a lock file, its life byte. The kernel releases that lock when the
//! context's process dies. The domain's file `lock` has these bytes:
//!
//! | byte | who locks it |
//! |---|---|
//! | 0 | every member of the domain (shared) |
//! | 1 + i | context i, or the reaper that cleans up after it |
//! | 1 + `MAX_CONTEXTS` | the player of a lock-step run |
//! | 2 + `MAX_CONTEXTS` | every active reaper (shared): see [`REAPERS_BYTE`] |
//!
//! To test one byte, the kernel walks through all locks of the file. With a thousand contexts in one file, checking all
//! of them would take a million steps. So only the first 64 contexts are tested in `lock`, and each further group of 64
//! has its own file. The middleware never removes these files while byte 0 is locked, so all members use the same ones.
//!
//! A user or systemd may still delete them. A group's file can then no longer be opened, but all members keep `lock`
//! open. So every context also locks its byte in `lock`, and a probe falls back to that byte if it finds no lock in the
//! group's file.
//!
//! A context also has a [life word](shoal_shm::lock::LifeThread). While that shows that the context is alive, the
//! frequent checks test no lock. A context is reaped only if its byte is unlocked, whatever the word shows.

use crate::layout::{LOCK, MAX_CONTEXTS};
use shoal_shm::lock::LockFile;
use shoal_shm::segment::DomainDir;
use std::io;
use std::sync::Arc;

const CONTEXTS_PER_FILE: usize = 64;

/// A dead context looks alive while a reaper holds its life byte, so the reaper also locks this byte of `lock`. A
/// process that is short of memory tests it, to learn whether memory is about to be freed and is worth waiting for.
pub(crate) const REAPERS_BYTE: u64 = 2 + MAX_CONTEXTS as u64;

/// The file that contains the life byte of context `index`.
fn file_of(index: usize) -> String {
    match index / CONTEXTS_PER_FILE {
        0 => LOCK.to_owned(),
        n => format!("{LOCK}.{n}"),
    }
}

fn byte_of(index: usize) -> u64 {
    1 + index as u64
}

/// The lock on a context's life byte. While this exists, nobody else takes the context's entry, and nobody cleans the
/// context up as dead.
pub(crate) struct LivenessLock {
    lock: Arc<LockFile>,
    byte: u64,
    /// The context's own lock file, if that is not `lock`. Closing the file releases the byte there.
    group_file: Option<LockFile>,
}

impl LivenessLock {
    /// Tries to lock the life byte of context `index`. `None` while another context holds it. `lock` is the caller's
    /// open file `lock`, in which the caller does not hold this byte yet.
    pub(crate) fn try_take(dir: &DomainDir, lock: &Arc<LockFile>, index: usize) -> io::Result<Option<LivenessLock>> {
        let byte = byte_of(index);
        if !lock.try_exclusive(byte)? {
            return Ok(None);
        }
        let mut held = LivenessLock { lock: lock.clone(), byte, group_file: None };
        if index >= CONTEXTS_PER_FILE && !dir.is_removed() {
            let file = held.group_file.insert(LockFile::open(dir, &file_of(index))?);
            if !file.try_exclusive(byte)? {
                return Ok(None);
            }
        }
        Ok(Some(held))
    }
}

impl Drop for LivenessLock {
    fn drop(&mut self) {
        self.group_file = None;
        self.lock.unlock(self.byte);
    }
}

/// Asks the kernel which contexts are alive. The probe keeps only one group's file open, so it is fastest in ascending
/// order of contexts.
pub(crate) struct LivenessProbe<'a> {
    dir: &'a DomainDir,
    lock: &'a LockFile,
    open: Option<(usize, LockFile)>,
}

impl<'a> LivenessProbe<'a> {
    /// Creates a probe for the domain in `dir`. `lock` is the domain's open file `lock`.
    pub(crate) fn new(dir: &'a DomainDir, lock: &'a LockFile) -> LivenessProbe<'a> {
        LivenessProbe { dir, lock, open: None }
    }

    /// Whether another open file, of this process or another one, holds the life byte of context `index`. An error does
    /// not prove that the context is dead, so it counts as alive.
    pub(crate) fn is_alive(&mut self, index: usize) -> bool {
        let byte = byte_of(index);
        let held = self.file(index).and_then(|file| file.is_held_by_another(byte));
        let is_held_in_group_file = held.unwrap_or_else(|error| error.kind() != io::ErrorKind::NotFound);
        is_held_in_group_file || (index >= CONTEXTS_PER_FILE && self.lock.is_held_by_another(byte).unwrap_or(true))
    }

    /// The lock file of this context, opened if necessary.
    fn file(&mut self, index: usize) -> io::Result<&LockFile> {
        let group = index / CONTEXTS_PER_FILE;
        if group == 0 {
            return Ok(self.lock);
        }
        let open = match self.open.take().filter(|(open, _)| *open == group) {
            Some(open) => open,
            None => {
                let file = LockFile::open_to_query(self.dir, &file_of(index))?;
                // If the domain was removed and created again, the opened file belongs to the new domain, and shows
                // nothing about ours.
                if !self.lock.still_named(self.dir, LOCK) {
                    return Err(io::ErrorKind::NotFound.into());
                }
                (group, file)
            }
        };
        Ok(&self.open.insert(open).1)
    }
}

/// Locks the life bytes of many contexts, and opens each lock file only once.
#[cfg(test)]
pub(crate) fn hold_all(dir: &DomainDir, contexts: std::ops::Range<usize>) -> Vec<LockFile> {
    let groups = contexts.start / CONTEXTS_PER_FILE..contexts.end.div_ceil(CONTEXTS_PER_FILE);
    let hold = |group: usize| {
        let file = LockFile::open(dir, &file_of(group * CONTEXTS_PER_FILE)).expect("a lock file");
        let own = contexts.start.max(group * CONTEXTS_PER_FILE)..contexts.end.min((group + 1) * CONTEXTS_PER_FILE);
        assert!(own.into_iter().all(|index| file.try_exclusive(byte_of(index)).expect("a lock")));
        file
    };
    groups.map(hold).collect()
}
