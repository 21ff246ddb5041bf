//! Inspecting a domain without joining it. An observer takes no entry, holds no lock and stores nothing, so the
//! domain's members cannot notice the observer.
//!
//! If the domain's directory shows no members, its files may have been removed while nodes still run. The observer then
//! gets the open files from those survivors.
//!
//! An observer queries the contexts' lock bytes itself. So a killed process disappears from `shoal ls` at once, whether
//! or not it has been reaped. An observer cannot announce a hazard. To read the start of a payload, it copies the
//! bytes, and discards the copy if the ring's slot has changed meanwhile.

use crate::graph::snapshot::{Detail, Usage};
use crate::layout::Words;
use crate::layout::{
    ContextState, End, FILE, HEADER_LEN, Header, HotCell, Identity, LOCK, MAX_CONTEXTS, Map, PRESENCE, REGISTRY_LEN,
    Release,
};
use crate::liveness::LivenessProbe;
use crate::removed_files::beacon::Beacon;
use crate::removed_files::recovery::{self, Survivors};
use shoal_shm::lock::LockFile;
use shoal_shm::segment::{Access, DirError, DomainDir, OpenError, View, reopen};
use shoal_shm::sync::Ordering;
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Why a domain cannot be observed.
#[derive(Debug, thiserror::Error)]
pub enum ObserveError {
    /// The domain does not exist: no process has joined it since the last one left.
    #[error("nobody is in {path}")]
    Nobody {
        /// The domain directory.
        path: PathBuf,
    },
    /// The domain has members, but its files were removed, and this process cannot get them from the members.
    #[error(
        "nodes run in {path}, but their files were removed or renamed: new nodes do not see them. Start all of them again"
    )]
    Removed {
        /// The domain directory.
        path: PathBuf,
    },
    /// The directory cannot be trusted: another user owns it, it is a link, or its mode is wrong.
    #[error(transparent)]
    Dir(DirError),
    /// The registry file cannot be read.
    #[error(transparent)]
    Open(OpenError),
    /// The domain's nodes run on another release.
    #[error(
        "{path} belongs to rmw_shoal {}, but this program belongs to {}; {alive} of its contexts are alive. {}",
        theirs.as_other(),
        Release::OWN,
        if *alive == 0 { "Run `shoal clean`" } else { "Use the program of the same release as those nodes" }
    )]
    Release {
        /// The registry file.
        path: PathBuf,
        /// The release that has created the registry file.
        theirs: Release,
        /// How many contexts of the domain are alive. The count comes from their locks, which do not depend on the
        /// layout.
        alive: usize,
    },
    /// The header holds values that no version writes, or is not finished.
    #[error(
        "{path} is unfinished or damaged: the process that was making it may have died. The next node that starts \
         replaces it"
    )]
    Damaged {
        /// The registry file.
        path: PathBuf,
    },
    /// A system call failed.
    #[error("cannot read {path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
}

/// Whether a context is alive, has left, or is dead.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub enum ContextLife {
    /// The context's process is alive, and the context is in the graph.
    Alive,
    /// The process is alive, but has shut the context down. Readers may still need the context's samples.
    Left,
    /// No process holds the context's lock: its process was killed, or has ended while readers still need its last
    /// samples.
    Dead,
}

/// A snapshot of one context.
#[derive(Clone, Debug)]
pub struct ContextView {
    /// The context's index in the context table.
    pub index: u16,
    /// The context's random id. Its files are named `<id as 16 hex digits>.<n>`.
    pub id: u64,
    /// Whether the context is alive, according to the kernel's lock.
    pub life: ContextLife,
    /// Whether the context was shut down. Its entities stay in the graph until they are destroyed, but do nothing.
    pub has_shut_down: bool,
    /// The context's process id, as its own PID namespace numbers it.
    pub pid: u32,
    /// The context's user id, as its own user namespace numbers it.
    pub uid: u32,
    /// The name of the context's enclave.
    pub enclave: String,
    /// The ROS 2 distribution of the context. `None` for tools and bridges.
    pub distribution: Option<String>,
    /// How often other processes made a system call to wake the context. The count wraps around at 2^30.
    pub rings: u32,
    /// Whether a thread of the context is asleep at one of its doorbells.
    pub parked: bool,
}

/// A read-only view of one domain.
pub struct Observer {
    pub(crate) map: Map,
    pub(crate) lock: LockFile,
    dir: Arc<DomainDir>,
    registry: Metadata,
    /// Whether the registry and the lock file still had their names in the directory when they were opened.
    is_linked: bool,
}

impl Observer {
    /// Opens the domain `root/shoal-<uid>/domain`, or that of a group.
    ///
    /// # Errors
    /// See [`ObserveError`]. A domain that does not exist is an error.
    pub fn open(root: &Path, access: Access, domain: &str) -> Result<Observer, ObserveError> {
        crate::membership::clock::use_host_clock();
        let by_path = Observer::open_by_path(root, access, domain);
        let is_empty = match &by_path {
            Ok(observer) => !observer.has_members(),
            Err(error) => matches!(error, ObserveError::Nobody { .. }),
        };
        if !is_empty {
            return by_path;
        }
        let path = DomainDir::parent_of(root, access).join(domain);
        let dir = DomainDir::open(root, access, domain).ok();
        match (recovery::find(&path, dir.as_ref()), access) {
            (Survivors::None, _) => by_path,
            (Survivors::Reachable(files), _) if dir.is_some() || !matches!(access, Access::User(_)) => {
                // The survivors of a removed directory move to the new one.
                let dir = DomainDir::open_or_create(root, access, domain).map_err(ObserveError::Dir)?;
                let fail = |source| ObserveError::Io { path: path.clone(), source };
                let lock = LockFile::reopen(&files.lock).map_err(fail)?;
                Observer::of_files(dir, lock, &reopen(&files.registry, libc::O_RDONLY).map_err(fail)?)
            }
            // The members may have created the domain just now.
            _ => {
                let by_path = Observer::open_by_path(root, access, domain).ok();
                by_path.filter(Observer::has_members).ok_or(ObserveError::Removed { path })
            }
        }
    }

    /// Opens the files that the domain's directory has now.
    fn open_by_path(root: &Path, access: Access, domain: &str) -> Result<Observer, ObserveError> {
        let dir = match DomainDir::open(root, access, domain) {
            Err(DirError::Io { source, path, .. } | DirError::NoRoot { source, path })
                if source.kind() == io::ErrorKind::NotFound =>
            {
                return Err(ObserveError::Nobody { path });
            }
            other => other.map_err(ObserveError::Dir)?,
        };
        let lock = match LockFile::open_to_query(&dir, LOCK) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Err(nobody(&dir)),
            other => other.map_err(|source| ObserveError::Io { path: dir.path_of(LOCK), source })?,
        };
        match dir.open_to_read(FILE) {
            Err(OpenError::Missing { .. }) => Err(nobody(&dir)),
            other => Observer::of_files(dir, lock, &other.map_err(ObserveError::Open)?),
        }
    }

    fn of_files(dir: DomainDir, lock: LockFile, file: &File) -> Result<Observer, ObserveError> {
        let view = View::of_file(&dir, FILE, file, REGISTRY_LEN).map_err(ObserveError::Open)?;
        let registry = dir.verify_file(file, FILE).map_err(ObserveError::Open)?;
        let is_linked = dir.names_file(FILE, file) && lock.is_named(&dir, LOCK);
        let path = dir.path_of(FILE);
        match view.words(0, HEADER_LEN / 8).and_then(Header::of).map(|header| header.identity()) {
            Some(Identity::OtherRelease(theirs)) => {
                let alive = count_live_contexts(&dir, &lock);
                return Err(ObserveError::Release { path, theirs, alive });
            }
            Some(Identity::Ours) => {}
            _ => return Err(ObserveError::Damaged { path }),
        }
        let map = Map::read_only(view).ok_or(ObserveError::Damaged { path })?;
        if !is_linked || map.header().alert.load(Ordering::Relaxed) != 0 {
            dir.removed_files().set_owners(map.processes().collect());
        }
        Ok(Observer { map, lock, dir: Arc::new(dir), registry, is_linked })
    }

    /// The device and inode of the registry file.
    pub fn registry_file(&self) -> &Metadata {
        &self.registry
    }

    /// Whether the domain has members although its lock file or registry was removed.
    pub fn has_unlinked_files(&self) -> bool {
        !self.is_linked && self.has_members()
    }

    /// Whether somebody has removed a file with messages of this endpoint's context, and readers cannot recover it.
    pub fn has_lost_segment(&self, endpoint: &Detail) -> bool {
        let owner = endpoint.ctx_id;
        let is_lost = |name: &str| {
            !self.dir.has(name) && !self.map.is_open_in_owner(owner, name) && self.dir.open_to_read(name).is_err()
        };
        self.map.header().alert.load(Ordering::Relaxed) == owner
            || self.map.has_lost_segment(endpoint.slot.index, owner, is_lost)
    }

    /// The domain's directory.
    pub fn dir(&self) -> &Arc<DomainDir> {
        &self.dir
    }

    /// Whether any process is in the domain.
    pub fn has_members(&self) -> bool {
        self.lock.is_held_by_another(PRESENCE).unwrap_or(true)
    }

    /// Whether the path still leads to this domain. The last context that leaves removes the domain, and the next one
    /// that joins creates a new one.
    pub fn is_current(&self) -> bool {
        self.lock.still_named(&self.dir, LOCK)
    }

    /// How many contexts are alive, counted by their locks instead of from the context table.
    pub fn live_context_count(&self) -> usize {
        count_live_contexts(&self.dir, &self.lock)
    }

    /// Every context that has an entry. This takes one system call for each context.
    pub fn contexts(&self) -> Vec<ContextView> {
        let mut probe = LivenessProbe::new(&self.dir, &self.lock);
        (0..self.map.header().contexts_high()).filter_map(|index| self.context(index, &mut probe)).collect()
    }

    fn context(&self, index: usize, probe: &mut LivenessProbe<'_>) -> Option<ContextView> {
        let entry = self.map.context(index)?;
        let word = entry.word();
        let life = match word.state()? {
            ContextState::Free | ContextState::Claimed => return None,
            ContextState::Live if probe.is_alive(index) => ContextLife::Alive,
            ContextState::Left if probe.is_alive(index) => ContextLife::Left,
            ContextState::Live | ContextState::Left | ContextState::Dead => ContextLife::Dead,
        };
        let (pid, uid) = entry.process();
        let doorbell = entry.doorbells()?;
        let view = ContextView {
            index: index as u16,
            id: entry.id(),
            life,
            has_shut_down: entry.end() == End::ShutDown,
            pid,
            uid,
            enclave: entry.enclave_of_any().unwrap_or_default(),
            distribution: entry.distribution(entry.id()),
            rings: doorbell.rings(),
            parked: doorbell.is_parked(),
        };
        // Another context may have taken the entry while we read it.
        (entry.word() == word).then_some(view)
    }

    /// The data of every node and endpoint, whether or not its owner is alive.
    pub fn slots(&self) -> Vec<Detail> {
        self.map.details().collect()
    }

    /// The hot cell of a slot, for reading only: the mapping is read-only, so a store crashes the process.
    pub fn hot(&self, index: u32) -> Option<&HotCell> {
        self.map.hot(index)
    }

    /// The reading half of the endpoint in a slot. Its words can only be loaded.
    pub fn reader(&self, index: u32) -> Option<&crate::ReaderState> {
        self.map.reader(index)
    }

    /// How full the domain is.
    pub fn usage(&self) -> Usage {
        self.map.usage()
    }

    /// A counter that increases with every change of the graph.
    pub fn graph_generation(&self) -> u64 {
        self.map.header().graph_generation.load(Ordering::Acquire)
    }
}

/// Whether the domain with the directory `path` has members that are cut off, because their files were removed.
/// `observer` is the domain that newcomers join, if there is one. Reads the open files of all processes.
pub fn has_survivors(path: &Path, observer: Option<&Observer>) -> bool {
    let check = || {
        let by_path = || path.join(LOCK).metadata().map_or(0, |found| found.ino());
        // The inode of the lock file that newcomers use. Members with another lock file are survivors.
        let own = observer.filter(|observer| observer.has_members()).map_or_else(by_path, |it| it.lock.inode());
        Beacon::open(path, own).is_ok_and(|beacon| beacon.sees_others())
            || recovery::members_in_proc(path).iter().any(|process| !process.uses_lock(own))
    };
    // Check twice: the members of a domain that is created during the first check would look like survivors.
    check() && check()
}

fn count_live_contexts(dir: &DomainDir, lock: &LockFile) -> usize {
    let mut probe = LivenessProbe::new(dir, lock);
    (0..MAX_CONTEXTS).filter(|&i| probe.is_alive(i)).count()
}

fn nobody(dir: &DomainDir) -> ObserveError {
    ObserveError::Nobody { path: dir.path().to_owned() }
}
