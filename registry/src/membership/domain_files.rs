//! Entering and leaving a domain's directory.
//!
//! Every member of the domain holds a shared lock on byte 0 (`PRESENCE`) of the file `lock`.
//! 1. A process that gets this lock exclusively, on the file *that the path still names*, is alone in the domain. That
//!    process may unlink all other files, and finally the lock file. Nobody else unlinks the lock file, so the path
//!    names it as long as any process holds the lock.
//! 2. The first process that enters removes what dead processes left, creates the registry, and only then shares the
//!    lock.
//! 3. If a process shares the lock but finds no finished registry, the process that was making it has died. The process
//!    that finds this releases the lock and starts again. The process that is then alone makes a new registry.
//! 4. The last process that leaves unlinks the files, then the lock file, and then tries to remove the directory. Once
//!    the lock file is gone, a newcomer may be making files in the directory, so this last step succeeds only if it is
//!    empty.
//! 5. If somebody else has removed `lock` or `registry` while members live, a newcomer gets both files from these
//!    [survivors](crate::removed_files::recovery). If it cannot, it creates a second domain. Neither it nor the last
//!    process of that domain removes the survivors' files.
//!
//! Survivors are detected by their *beacons*: locks that each member holds on directories above the domain's directory.
//! If a process dies at any of these steps, the kernel releases its lock, and rule 2 cleans up whatever it left.

use crate::diagnostics::observer::ObserveError;
use crate::error::JoinError;
use crate::layout::Words;
use crate::layout::{FILE, HEADER_LEN, Header, Identity, LOCK, Map, PRESENCE, REGISTRY_LEN, random_u64};
use crate::matching::scope::Scope;
use crate::membership::file_holders;
use crate::removed_files::beacon::{self, Beacon};
use crate::removed_files::recovery::{self, Files, Survivors};
use shoal_shm::crash_point;
use shoal_shm::lock::LockFile;
use shoal_shm::segment::{Access, DirError, DomainDir, OpenError, Segment};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// How long to wait for another process that sets the domain up or removes it.
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Which domain to join, and with which access, enclave and scope.
#[derive(Clone, Debug)]
pub struct JoinOptions {
    /// Directory of all domains, `/dev/shm` unless configured.
    pub root: PathBuf,
    /// Who may join the domain.
    pub access: Access,
    /// Directory name of the domain, e.g. `42`.
    pub domain: String,
    /// Enclave that graph queries show, at most 255 bytes.
    pub enclave: String,
    /// Which bridges the context sees, or which nodes if it is a bridge.
    pub scope: Scope,
}

/// A domain that this process has entered: it shares the lock on byte 0, and has mapped the registry.
pub(crate) struct Entered {
    pub(crate) dir: DomainDir,
    pub(crate) lock: LockFile,
    pub(crate) map: Map,
    pub(crate) beacon: Beacon,
    pub(crate) arrival: Arrival,
}

/// How a process has joined its domain.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum Arrival {
    Joined,
    Created,
    /// The process has created a second domain, beside survivors that it cannot reach.
    SecondDomain,
}

/// Enters the domain. Waits at most five seconds for processes that are setting it up or removing it.
pub(crate) fn enter(o: &JoinOptions) -> Result<Entered, JoinError> {
    let mut start = Instant::now();
    // The first pause is random, so that two processes do not retry in step.
    let mut pause = Duration::from_micros(200 + random_u64().unwrap_or(0) % 300);
    let mut may_split = false;
    loop {
        let path = match try_enter(o, may_split)? {
            Attempt::Entered(entered) => return Ok(*entered),
            Attempt::Retry(path) => path,
            Attempt::Unreachable(path) if may_split => return Err(JoinError::Removed { path }),
            Attempt::Unreachable(_) => {
                // The survivors cannot be joined, so try again and allow a second domain beside them.
                may_split = true;
                start = Instant::now();
                continue;
            }
        };
        if start.elapsed() >= JOIN_TIMEOUT {
            let path = path.join(LOCK);
            return Err(JoinError::Busy { waited: start.elapsed(), who: file_holders::describe(&path), path });
        }
        std::thread::sleep(pause);
        pause = (pause * 2).min(Duration::from_millis(20));
    }
}

enum Attempt {
    Entered(Box<Entered>),
    /// Another process is creating or removing the domain with this directory.
    Retry(PathBuf),
    /// The domain with this directory has survivors, which this process cannot join.
    Unreachable(PathBuf),
}

/// Tries once to enter. With `may_split`, creates the domain even if it has survivors.
fn try_enter(o: &JoinOptions, may_split: bool) -> Result<Attempt, JoinError> {
    let dir = DomainDir::open_or_create(&o.root, o.access, &o.domain)?;
    let fail = |what, source| JoinError::Io { what, path: dir.path().to_owned(), source };
    let retry = || Ok(Attempt::Retry(dir.path().to_owned()));
    let lock = match LockFile::open(&dir, LOCK) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return retry(),
        other => other.map_err(|e| fail("open the lock file", e))?,
    };
    crash_point!("registry.join.opened");
    let alone = lock.try_exclusive(PRESENCE).map_err(|e| fail("lock", e))?;
    let has_lock = alone || lock.try_shared(PRESENCE).map_err(|e| fail("lock", e))?;
    if !has_lock || !lock.still_named(&dir, LOCK) {
        return retry();
    }
    crash_point!("registry.join.inside");
    // A beacon shows members, but the named lock file has none or the registry is missing: they are survivors.
    let has_survivors = (alone || !dir.has(FILE)) && beacon::has_members(dir.path());
    if has_survivors && !(alone && may_split) {
        if alone {
            // This is not the survivors' lock file, so no process may use it with their registry.
            let _ = dir.unlink(LOCK);
        }
        drop(lock);
        return join_survivors(dir);
    }
    let arrival = match (alone, has_survivors) {
        (false, _) => Arrival::Joined,
        (true, false) => Arrival::Created,
        (true, true) => Arrival::SecondDomain,
    };
    let found = Beacon::open(dir.path(), lock.inode()).map_err(|e| fail("open the directories above", e));
    let found = found.and_then(|beacon| {
        let map = if alone { Some(create_registry(&dir, &lock, arrival)?) } else { open_registry(&dir, &lock)? };
        Ok(map.map(|map| (map, beacon)))
    });
    match found {
        Ok(Some((map, beacon))) => {
            beacon.acquire();
            Ok(Attempt::Entered(Box::new(Entered { dir, lock, map, beacon, arrival })))
        }
        Ok(None) => retry(),
        Err(e) => {
            unlock_and_clean_up(&dir, &lock, has_survivors);
            Err(e)
        }
    }
}

/// Tries once to enter a domain that has members and both of its files. Waits for nobody, and creates no domain.
pub(crate) fn enter_existing(o: &JoinOptions) -> Option<Entered> {
    let dir = DomainDir::open(&o.root, o.access, &o.domain).ok().filter(|dir| dir.has(LOCK))?;
    let lock = LockFile::open(&dir, LOCK).ok()?;
    // Check before locking: if this process locked an unused lock file, a newcomer would mistake it for a member.
    let has_members = || lock.is_held_by_another(PRESENCE).unwrap_or(false);
    if !has_members() || !lock.try_shared(PRESENCE).ok()? || !lock.still_named(&dir, LOCK) || !has_members() {
        return None;
    }
    let map = open_registry(&dir, &lock).ok()??;
    let beacon = Beacon::open(dir.path(), lock.inode()).ok()?;
    beacon.acquire();
    Some(Entered { dir, lock, map, beacon, arrival: Arrival::Joined })
}

/// Enters the domain with the files of its survivors (rule 5).
fn join_survivors(dir: DomainDir) -> Result<Attempt, JoinError> {
    let path = dir.path().to_owned();
    let Files { lock, registry } = match recovery::find(&path, Some(&dir)) {
        Survivors::Reachable(files) => files,
        Survivors::None => return Ok(Attempt::Retry(path)),
        Survivors::Unreachable => return Ok(Attempt::Unreachable(path)),
    };
    let fail = |source| JoinError::Io { what: "use the removed lock file", path: path.clone(), source };
    dir.verify_file(&lock, LOCK)?;
    dir.verify_file(&registry, FILE)?;
    let lock = LockFile::reopen(&lock).map_err(fail)?;
    // Newcomers can find this process only by its beacon, because the lock file has no name. So take the beacon before
    // joining: the survivors might all leave right afterwards.
    let beacon = Beacon::open(&path, lock.inode()).map_err(fail)?;
    beacon.acquire();
    if !lock.try_shared(PRESENCE).map_err(fail)? || !lock.is_held_by_another(PRESENCE).map_err(fail)? {
        return Ok(Attempt::Retry(path));
    }
    let segment = Segment::reopen(&registry, dir.path_of(FILE), HEADER_LEN, REGISTRY_LEN)?;
    Ok(match check_header(&dir, &lock, segment)? {
        Some(map) => Attempt::Entered(Box::new(Entered { dir, lock, map, beacon, arrival: Arrival::Joined })),
        None => Attempt::Retry(path),
    })
}

/// Creates the registry. The caller is alone here, so it first removes the leftovers of dead processes.
fn create_registry(dir: &DomainDir, lock: &LockFile, arrival: Arrival) -> Result<Map, JoinError> {
    remove_domain_files(dir, arrival == Arrival::SecondDomain);
    crash_point!("registry.join.wiped");
    let map = Map::create(Segment::create_growing(dir, FILE, REGISTRY_LEN)?)?;
    crash_point!("registry.join.reserved");
    map.header().seal();
    crash_point!("registry.join.sealed");
    let fail = |source| JoinError::Io { what: "share the lock", path: dir.path().to_owned(), source };
    if lock.try_shared(PRESENCE).map_err(fail)? {
        Ok(map)
    } else {
        Err(fail(io::Error::other("the exclusive lock was lost")))
    }
}

/// Maps the registry that other processes of the domain have created. `None` if the registry is unfinished (rule 3).
fn open_registry(dir: &DomainDir, lock: &LockFile) -> Result<Option<Map>, JoinError> {
    match Segment::open_growing(dir, FILE, HEADER_LEN, REGISTRY_LEN) {
        Err(OpenError::Missing { .. } | OpenError::TooSmall { .. }) => Ok(None),
        other => check_header(dir, lock, other?),
    }
}

/// Checks the header of a registry. `None` if the registry is unfinished.
fn check_header(dir: &DomainDir, lock: &LockFile, segment: Segment) -> Result<Option<Map>, JoinError> {
    let path = || dir.path().join(FILE);
    let identity = segment.words(0, HEADER_LEN / 8).and_then(Header::of).map(|h| h.identity());
    match identity {
        None | Some(Identity::Unfinished) => Ok(None),
        Some(Identity::Ours) => Map::open(segment).map(Some).ok_or_else(|| JoinError::Damaged { path: path() }),
        // Another release is an error only while a live process uses it. If no other process is in the domain,
        // the file is a leftover.
        Some(Identity::OtherRelease(_)) if !lock.is_held_by_another(PRESENCE).unwrap_or(true) => Ok(None),
        Some(Identity::OtherRelease(theirs)) => Err(JoinError::Release { path: path(), theirs }),
    }
}

pub(crate) fn leave(dir: &DomainDir, lock: &LockFile, beacon: &Beacon) {
    // The last member removes the directory, also one that another member has created again.
    dir.restore();
    dir.set_member(false);
    beacon.release();
    let has_others = beacon.sees_others();
    if lock.is_named(dir, LOCK) {
        return unlock_and_clean_up(dir, lock, has_others);
    }
    // The last survivor cleans up under a new lock file, as a newcomer would.
    lock.unlock(PRESENCE);
    if !has_others
        && !lock.is_held_by_another(PRESENCE).unwrap_or(true)
        && let Ok(named) = LockFile::open(dir, LOCK)
    {
        unlock_and_clean_up(dir, &named, false);
    }
}

/// Releases the domain's lock. The last process that leaves removes all files, except those of survivors.
fn unlock_and_clean_up(dir: &DomainDir, lock: &LockFile, has_survivors: bool) {
    // Release the shared lock first: when two processes leave at once, the one that tries later finds itself alone.
    lock.unlock(PRESENCE);
    crash_point!("registry.leave.unlocked");
    if lock.try_exclusive(PRESENCE).unwrap_or(false) && lock.still_named(dir, LOCK) {
        remove_domain_files(dir, has_survivors);
        crash_point!("registry.leave.wiped");
        // A failure is harmless: the next process that enters finds the domain empty either way.
        let _ = dir.unlink(LOCK);
        if !has_survivors {
            dir.remove_self();
        }
    }
    lock.unlock(PRESENCE);
}

/// Removes the sibling domains of `own` whose names start with `prefix` and that contain no live process. A process
/// that is just creating such a domain finds its lock file gone, and starts again.
pub(crate) fn clear_deserted(o: &JoinOptions, own: &DomainDir, prefix: &str) {
    let siblings = own.path().parent().and_then(|parent| std::fs::read_dir(parent).ok());
    for entry in siblings.into_iter().flatten().flatten() {
        let Some(name) = entry.file_name().to_str().map(str::to_owned) else { continue };
        if !name.starts_with(prefix) || Some(entry.file_name().as_os_str()) == own.path().file_name() {
            continue;
        }
        let Ok(dir) = DomainDir::open_or_create(&o.root, o.access, &name) else { continue };
        if let Ok(lock) = LockFile::open(&dir, LOCK) {
            unlock_and_clean_up(&dir, &lock, false);
        }
    }
}

/// Removes every file but `lock`. With survivors, removes only the files whose names two domains would both use: the
/// registry and the further lock files.
fn remove_domain_files(dir: &DomainDir, has_survivors: bool) {
    // If a file cannot be removed, creating the registry fails, and the message names the path.
    // A folder of journals has the same layout as the root of the domains, so a user can mix up the two.
    let is_own = |name: &str| name != LOCK && !name.ends_with(".journal");
    dir.remove_files(|name| is_own(name) && (!has_survivors || name == FILE || name.starts_with(LOCK)));
}

/// A domain whose files still exist, although all its processes were killed: no process has locked its directory.
pub struct AbandonedDomain {
    dir: DomainDir,
}

impl AbandonedDomain {
    /// Finds the domain's directory, if it exists and no process is in the domain. Works with any release, and
    /// changes nothing.
    ///
    /// # Errors
    /// The directory or its lock file cannot be examined.
    pub fn find(root: &Path, access: Access, domain: &str) -> Result<Option<AbandonedDomain>, ObserveError> {
        let dir = match DomainDir::open(root, access, domain) {
            Err(DirError::Io { source, .. } | DirError::NoRoot { source, .. })
                if source.kind() == io::ErrorKind::NotFound =>
            {
                return Ok(None);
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
        Ok((!held && !beacon::has_members(dir.path())).then_some(AbandonedDomain { dir }))
    }

    /// The domain's directory.
    pub fn dir(&self) -> &DomainDir {
        &self.dir
    }

    /// Removes the domain, as the last context that leaves would have done. False when somebody has joined it
    /// meanwhile.
    ///
    /// # Errors
    /// The lock file cannot be opened.
    pub fn remove(self) -> io::Result<bool> {
        let lock = LockFile::open(&self.dir, LOCK)?;
        unlock_and_clean_up(&self.dir, &lock, false);
        Ok(!self.dir.is_current())
    }
}
