//! Going on after somebody has removed the directory of a running domain or files in it, as systemd does at a logout.
//!
//! A removed directory takes no new files. So a member creates the directory again, or finds that another process has,
//! and moves its descriptors there. A removed file cannot get its name back, but its owner keeps it open. Other
//! processes of the same user open it through `/proc`, which works even while the owner is stopped. Other users of a
//! group's domain ask the owner's *keeper* for it: a thread that answers on a socket in the directory.

use super::DomainDir;
use crate::procfs::{open_file_of, path_of_open_file};
use crate::segment::access::Access;
use crate::segment::context_file::ContextFile;
use crate::segment::socket::{await_files, send_files};
use crate::segment::sys;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fs::{File, read_dir};
use std::io::Write;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long to wait for a keeper, whose process may be stopped.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// What a process knows to recover from a removal.
#[derive(Debug, Default)]
pub(super) struct Recovery {
    /// While this process is a member, nobody removes the directory because the domain has ended.
    is_member: AtomicBool,
    has_moved: AtomicBool,
    /// The PID of each context, once a removal has been noticed.
    owners: Mutex<HashMap<u64, u32>>,
}

impl DomainDir {
    /// Records whether this process is a member of the domain. Only a member [restores](Self::restore) the directory.
    pub fn set_member(&self, is_member: bool) {
        self.recovery.is_member.store(is_member, Ordering::Relaxed);
    }

    /// Lets this process open the removed files of these contexts, each given by its id and its PID.
    pub fn set_owners_of_removed_files(&self, owners: HashMap<u64, u32>) {
        *self.recovery.owners.lock() = owners;
    }

    /// If the directory was removed, moves to a new one of the same path. Returns whether any thread has ever done so.
    pub fn restore(&self) -> bool {
        if self.recovery.is_member.load(Ordering::Relaxed) && self.is_removed() && self.can_follow_path() {
            // Set the flag first: a thread that finds the new directory also has to repeat what it tried in the old one.
            self.recovery.has_moved.store(true, Ordering::SeqCst);
            self.move_to_new_directory();
        }
        self.recovery.has_moved.load(Ordering::SeqCst)
    }

    /// If a step fails, the directory stays removed, and the next call tries again.
    fn move_to_new_directory(&self) {
        let root = self.path.ancestors().nth(2);
        let Some(Ok(new)) = root.map(|root| DomainDir::open_or_create(root, self.access, &self.domain)) else { return };
        if new.path == self.path {
            let levels = [(&self.root, &new.root), (&self.parent, &new.parent), (&self.dir, &new.dir)];
            let _ = levels.into_iter().try_for_each(|(old, new)| sys::redirect(old, new));
        }
    }

    /// A descriptor for [`reopen`](sys::reopen) of a removed file that its owner still has open.
    pub(super) fn find_removed(&self, name: &str) -> Option<File> {
        let owner = ContextFile::owner_of(name)?;
        let pid = *self.recovery.owners.lock().get(&owner)?;
        find_open_file(pid, name).or_else(|| self.ask_keeper(owner, name))
    }

    fn ask_keeper(&self, owner: u64, name: &str) -> Option<File> {
        // An evictor tries the offers of every context, and must not wait for those that are stopped.
        if !matches!(self.access, Access::Group(_)) || ContextFile::is_offers(name) {
            return None;
        }
        let (mut ours, theirs) = UnixStream::pair().ok()?;
        ours.write_all(name.as_bytes()).ok()?;
        send_files(self.connect(&ContextFile::Keeper.name(owner)).ok()?, [theirs.as_fd()]).ok()?;
        drop(theirs);
        await_files(&ours, ANSWER_TIMEOUT).map(|[file]| file)
    }
}

/// A descriptor for [`reopen`](sys::reopen) of a context's file that a process has open. `pid` may be `self`. The
/// name has the context's random id, so a wrong PID finds nothing.
pub fn find_open_file(pid: impl std::fmt::Display, name: &str) -> Option<File> {
    let mut links = read_dir(format!("/proc/{pid}/fd")).ok()?.flatten().map(|entry| entry.path());
    links.find_map(|link| open_file_of(&link, &path_of_open_file(&link).filter(|path| path.ends_with(name))?))
}
