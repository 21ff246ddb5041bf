//! Whether the process of a context is alive, and how it has ended. The kernel knows both. The QoS policy "liveliness"
//! is a different thing.
//!
//! Each context exclusively locks one byte of a lock file, its life byte. The kernel releases that lock when the
//! context's process dies.
//!
//! To test one byte, the kernel walks through all locks of the file. With a thousand contexts in one file, checking all
//! of them would take a million steps. So the first 64 contexts use the file `lock`, and each further group of 64 has
//! its own file. All members of the domain hold byte 0 of `lock`, and nobody removes a file while any process holds
//! that byte. So a name leads all members to the same file.
//!
//! Somebody else may remove these files, though. `lock` is the only one that all members keep open, so every context
//! also locks its byte there. For a context beyond the first 64, a probe tests `lock` only if the byte in its group's
//! file is unlocked.

use crate::layout::{exit_status, open_process, LOCK, MAX_CONTEXTS};
use shoal_shm::lock::LockFile;
use shoal_shm::segment::DomainDir;
use std::io;
use std::os::fd::OwnedFd;
use std::process::{Command, ExitStatus};
use std::sync::Arc;

/// How many contexts share a lock file.
const CONTEXTS_PER_FILE: usize = 64;

/// The byte of `lock` on which a reaper has a shared lock while it may hold the life byte of a dead context. It follows
/// the byte of the lock-step player.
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

/// The process of another context. The handle stays valid after the process has ended.
pub struct Process(pub(crate) OwnedFd);

impl Process {
    /// Whether this kernel reports how a process has ended, as Linux does from 6.15 on. This tries it with a child
    /// process, because Linux 6.13 and 6.14 answer for a live process only. `None`: no child can be started or awaited.
    pub fn kernel_reports_status() -> Option<bool> {
        let mut child = Command::new("/bin/sh").args(["-c", "exit"]).env_clear().spawn().ok()?;
        let process = open_process(child.id()).map(Process);
        child.wait().ok()?;
        Some(matches!(process.and_then(|process| process.status()), Ok(Some(_))))
    }

    /// How the process has ended. `None` until its parent has waited for it.
    ///
    /// # Errors
    /// The process has ended, and the kernel is older than Linux 6.15.
    pub fn status(&self) -> io::Result<Option<ExitStatus>> {
        exit_status(&self.0)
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
