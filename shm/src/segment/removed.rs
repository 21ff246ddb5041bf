//! Opening the files of a running domain that somebody has removed, as systemd does at a logout.
//!
//! A removed file cannot get its name back, but its owner keeps it open. Other processes of the same user open it
//! through `/proc`, which works even while the owner is stopped. Other users of a group's domain ask the owner's
//! *keeper* for it: a thread that answers on a socket in the domain's directory.

use super::context_file::ContextFile;
use super::socket::{await_files, connect, send_files};
use crate::futex::Deadline;
use crate::procfs::{open_file_of, path_of_open_file};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::fmt::Display;
use std::fs::{File, Metadata, read_dir};
use std::io::Write;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::time::Duration;

/// How long to wait for a keeper, whose process may be stopped.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// A keeper that has not answered is not asked again for this long.
const PAUSE_AFTER_TIMEOUT: Duration = Duration::from_secs(10);

/// The processes that may have removed files open.
#[derive(Debug, Default)]
pub struct RemovedFiles {
    /// The PID of each context. Empty until a removal has been noticed.
    owners: Mutex<HashMap<u64, u32>>,
    /// The contexts whose keepers have not answered, each with the end of its pause.
    silent: Mutex<HashMap<u64, Deadline>>,
}

impl RemovedFiles {
    /// Lets this process open the removed files of these contexts, each given by its id and its PID.
    pub fn set_owners(&self, owners: HashMap<u64, u32>) {
        *self.owners.lock() = owners;
    }

    /// A descriptor for [`reopen`](super::reopen) of a removed file that its owner still has open. `keepers` is the
    /// domain's directory, if its contexts have keepers.
    pub(super) fn find(&self, name: &str, keepers: Option<&File>) -> Option<File> {
        let owner = ContextFile::owner_of(name)?;
        let pid = *self.owners.lock().get(&owner)?;
        // An evictor tries the offers of every context, and must not wait for those that are stopped.
        let keepers = keepers.filter(|_| !ContextFile::is_offers(name));
        find_open_file(pid, name).or_else(|| self.ask_keeper(keepers?, owner, name))
    }

    /// The removed files with this prefix that `/proc` shows, by their names.
    pub(super) fn list(&self, prefix: &str) -> HashMap<String, Metadata> {
        let mut owners = self.owners.lock().clone();
        owners.retain(|id, _| ContextFile::prefix(*id).starts_with(prefix));
        let describe = |link: PathBuf| {
            let name = path_of_open_file(&link)?.file_name()?.to_str()?.to_owned();
            owners.get(&ContextFile::owner_of(&name)?)?;
            Some((name, link.metadata().ok().filter(|found| found.nlink() == 0)?))
        };
        HashSet::<&u32>::from_iter(owners.values()).into_iter().flat_map(open_files).filter_map(describe).collect()
    }

    fn ask_keeper(&self, dir: &File, owner: u64, name: &str) -> Option<File> {
        if self.silent.lock().get(&owner).is_some_and(|end| !end.passed()) {
            return None;
        }
        let (mut ours, theirs) = UnixStream::pair().ok()?;
        ours.write_all(name.as_bytes()).ok()?;
        send_files(connect(dir, &ContextFile::Keeper.name(owner)).ok()?, [theirs.as_fd()]).ok()?;
        drop(theirs);
        let end = Deadline::after(ANSWER_TIMEOUT);
        let answer = await_files(&ours, ANSWER_TIMEOUT);
        if answer.is_none() && end.passed() {
            let mut silent = self.silent.lock();
            silent.retain(|_, end| !end.passed());
            silent.insert(owner, Deadline::after(PAUSE_AFTER_TIMEOUT));
        }
        answer.map(|[file]| file)
    }
}

/// A descriptor for [`reopen`](super::reopen) of a context's file that a process has open. `pid` may be `self`. The
/// name has the context's random id, so a wrong PID finds nothing.
pub fn find_open_file(pid: impl Display, name: &str) -> Option<File> {
    open_files(pid).find_map(|link| open_file_of(&link, &path_of_open_file(&link).filter(|path| path.ends_with(name))?))
}

/// The links in `/proc` to the files that a process has open.
fn open_files(pid: impl Display) -> impl Iterator<Item = PathBuf> {
    read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten().map(|entry| entry.path())
}
