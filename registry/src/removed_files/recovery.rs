//! Finds the survivors of a domain: living members whose files somebody has removed, renamed, or hidden by a mount.
//!
//! A removed file cannot get its name back, but the survivors still have it open. So a newcomer gets `lock` and
//! `registry` from a survivor: from its [keeper](crate::removed_files::fd_server) in a group's domain, and otherwise
//! through `/proc`. Survivors of a removed directory [move](DomainDir::restore) to the new one, but those of a renamed
//! or hidden one cannot be joined. A member's *beacon*, a lock outside that directory, shows that survivors exist.

use crate::layout::Words;
use crate::layout::{FILE, HEADER_LEN, Header, Identity, LOCK, Map, PRESENCE, REGISTRY_LEN};
use crate::removed_files::beacon;
use shoal_shm::lock::LockFile;
use shoal_shm::procfs::{open_file_of, path_of_open_file};
use shoal_shm::segment::{Access, ContextFile, DomainDir, Segment, await_files, send_files};
use std::collections::BTreeSet;
use std::fs::{File, Metadata, read_dir, read_link};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// How often a keeper checks the domain's files. It polls, because no request wakes it once its socket is removed.
pub(super) const CHECK_PERIOD: Duration = Duration::from_secs(1);
/// How long to wait for an answer of a keeper, whose process may be stopped.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the beacon of a killed process may outlast its other locks.
const BEACON_RELEASE_TIMEOUT: Duration = Duration::from_millis(500);

/// The two files that make a domain. They have to be opened again before use.
pub(crate) struct Files {
    pub(crate) lock: File,
    pub(crate) registry: File,
}

/// The result of a search for survivors.
pub(crate) enum Survivors {
    None,
    /// A process can join the survivors with these files.
    Reachable(Files),
    Unreachable,
}

/// Searches for survivors, after the caller has found no members through the files in the domain's directory. `dir` is
/// the directory `path`, if it exists.
pub(crate) fn find(path: &Path, dir: Option<&DomainDir>) -> Survivors {
    if !beacon::has_members(path) {
        return Survivors::None;
    }
    if let Some(files) = dir.and_then(ask_keepers) {
        return Survivors::Reachable(files);
    }
    let processes = members_in_proc(path);
    if !processes.is_empty() {
        let reachable = processes.into_iter().find(|process| process.has_directory);
        return reachable.map_or(Survivors::Unreachable, |process| Survivors::Reachable(process.files));
    }
    // There is a beacon, but no visible process. Its owner may just have been killed, so wait for the beacon to go. Or
    // it is another user's, whose keeper has yet to create its removed socket again.
    let of_group = dir.filter(|dir| matches!(dir.access(), Access::Group(_)));
    let end = Instant::now() + BEACON_RELEASE_TIMEOUT + of_group.map_or(Duration::ZERO, |_| CHECK_PERIOD);
    while beacon::has_members(path) {
        if let Some(files) = of_group.and_then(ask_keepers) {
            return Survivors::Reachable(files);
        }
        if Instant::now() >= end {
            return Survivors::Unreachable;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    Survivors::None
}

/// Sends each keeper one end of a socket pair, and returns the first answer.
fn ask_keepers(dir: &DomainDir) -> Option<Files> {
    let (ours, theirs) = UnixStream::pair().ok()?;
    for name in dir.names().ok()?.iter().filter(|name| name.ends_with(ContextFile::KEEPER)) {
        // The socket of a killed process refuses the request.
        let _ = dir.connect(name).and_then(|keeper| send_files(keeper, [theirs.as_fd()]));
    }
    // The wait ends at once if no keeper has received the request, or when all have dropped it.
    drop(theirs);
    await_files(&ours, ANSWER_TIMEOUT).map(|[lock, registry]| Files { lock, registry })
}

/// A member of a domain, as `/proc` shows it to its own user and to root.
pub(crate) struct Process {
    files: Files,
    lock: Metadata,
    /// Whether the member's directory is the one that the domain's path leads to, or is removed and will be that one.
    has_directory: bool,
}

impl Process {
    /// Whether the member's lock file is the one with this inode in the domain's current directory.
    pub(crate) fn uses_lock(&self, inode: u64) -> bool {
        self.has_directory && self.lock.ino() == inode
    }

    /// Makes the members of this process's domain check their files, and log what they find.
    pub(crate) fn alert(&self) {
        let segment = Segment::reopen(&self.files.registry, FILE.into(), HEADER_LEN, REGISTRY_LEN).ok();
        let is_ours = |segment: &Segment| {
            let header = segment.words(0, HEADER_LEN / 8).and_then(Header::of);
            header.is_some_and(|header| matches!(header.identity(), Identity::Ours))
        };
        if let Some(map) = segment.filter(is_ours).and_then(Map::open) {
            map.alert(None);
        }
    }
}

/// The visible members of all domains that have or had the directory `path`: one member for each lock file.
pub(crate) fn members_in_proc(path: &Path) -> Vec<Process> {
    let Some((root, name)) = beacon::split(path) else { return Vec::new() };
    let dir = root.join(name);
    let mut found: Vec<Process> = Vec::new();
    for (_, folder) in shoal_shm::procfs::processes(Path::new("/")) {
        let open = Descriptors::of(&folder);
        for process in open.domains().into_iter().filter_map(|their_dir| examine(&open, their_dir, path, &root, &dir)) {
            if !found.iter().any(|known| is_same(&known.lock, &process.lock)) {
                found.push(process);
            }
        }
    }
    found
}

/// Checks whether a process that has `their_dir` open is a member of the domain with the directory `path`. `dir` is
/// that path without symbolic links, and `root` is its directory of all domains.
fn examine(open: &Descriptors, their_dir: &Path, path: &Path, root: &Path, dir: &Path) -> Option<Process> {
    let files =
        Files { registry: open.open_unique(&their_dir.join(FILE))?, lock: open.open_unique(&their_dir.join(LOCK))? };
    let lock = files.lock.metadata().ok().filter(Metadata::is_file)?;
    let ours = root.metadata().ok()?;
    let is_our_domain = if their_dir == dir {
        // In another mount namespace, the same path may lead to another directory. Accept the process if its root is
        // ours, or is a removed directory of our file system, or if it has our mounts.
        open.is_or_was(root, &ours)? || open.has_our_mounts()
    } else {
        // The beacon of a renamed or unmounted directory still has the old name.
        beacon::has_member_with(path, &lock)
    };
    // A process keeps the files open for some time after it has left.
    if !is_our_domain || !LockFile::reopen(&files.lock).ok()?.is_held_by_another(PRESENCE).ok()? {
        return None;
    }
    // A process that has ended meanwhile is no survivor.
    let has_directory = match dir.metadata() {
        Ok(current) => open.is_or_was(their_dir, &current)?,
        Err(_) => open.open_all(their_dir).next()?.metadata().ok()?.nlink() == 0,
    };
    Some(Process { files, lock, has_directory })
}

fn is_same(one: &Metadata, other: &Metadata) -> bool {
    one.dev() == other.dev() && one.ino() == other.ino()
}

/// The files that a process has open.
struct Descriptors {
    process: PathBuf,
    /// Each link in `/proc`, and the path that its file has or had.
    links: Vec<(PathBuf, PathBuf)>,
}

impl Descriptors {
    fn of(process: &Path) -> Descriptors {
        let links = read_dir(process.join("fd")).into_iter().flatten().flatten().map(|entry| entry.path());
        let with_target = |link: PathBuf| path_of_open_file(&link).map(|to| (link, to));
        Descriptors { process: process.to_owned(), links: links.filter_map(with_target).collect() }
    }

    /// The directories in which the process has a registry open.
    fn domains(&self) -> BTreeSet<&Path> {
        self.links.iter().filter(|(_, to)| to.ends_with(FILE)).filter_map(|(_, to)| to.parent()).collect()
    }

    fn has_our_mounts(&self) -> bool {
        let theirs = read_link(self.process.join("ns/mnt")).ok();
        theirs.is_some() && theirs == read_link("/proc/thread-self/ns/mnt").ok()
    }

    /// The files that have or had this path.
    fn open_all(&self, path: &Path) -> impl Iterator<Item = File> {
        self.links.iter().filter(move |(_, to)| to == path).filter_map(move |(link, _)| open_file_of(link, path))
    }

    /// The file with this path. `None` if the process has several, because then it is unknown which files belong
    /// together.
    fn open_unique(&self, path: &Path) -> Option<File> {
        let mut files = self.open_all(path);
        let first = files.next()?;
        let found = first.metadata().ok()?;
        files.all(|other| other.metadata().is_ok_and(|other| is_same(&other, &found))).then_some(first)
    }

    /// Whether each directory with this path is `current`, or is a removed one of the same file system. `None` if the
    /// process has none.
    fn is_or_was(&self, path: &Path, current: &Metadata) -> Option<bool> {
        let is_it =
            |theirs: Metadata| is_same(&theirs, current) || (theirs.nlink() == 0 && theirs.dev() == current.dev());
        self.open_all(path).filter_map(|dir| dir.metadata().ok()).map(is_it).reduce(|all, one| all && one)
    }
}
