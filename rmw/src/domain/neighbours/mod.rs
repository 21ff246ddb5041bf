//! Neighbours: nodes that other users or groups run with the same domain ids. This process cannot communicate with
//! them.
//!
//! This process has no permission to open their directories. But the directory of all domains shows who owns each of
//! them, and `/proc/locks` shows every user which bytes of a file are locked. So each context of domain N holds a
//! shared lock on byte N of the directory of its user's (or group's) domains. The lock reveals only the domain id to
//! other users, and is released when the process ends.

pub mod other_shm;

use std::collections::BTreeSet;
use std::fmt;
use std::fs::{DirEntry, read_dir};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use shoal_registry::{JoinOptions, Registry};
use shoal_shm::lock::LockFile;
use shoal_shm::segment::{Access, DomainDir, is_default_root};

use crate::domain::place::DomainName;
use crate::values::machine::{self, SERVICES_ROOT};

/// Advice for a user whose shell lacks the settings of the systemd units.
pub const HOW_TO_JOIN_SERVICES: &str = "take the settings of the services: set -a; . /etc/shoal/robot.env; set +a";

/// The kernel lists `/proc/locks` a page at a time, and skips entries if other locks are released in between. So a
/// directory counts as unused only if this many reads all show no lock on it.
const READS_OF_LOCKS: usize = 4;

/// The user or group that runs some nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeOwner {
    /// The user with this uid, running without `SHOAL_GROUP`.
    User(u32),
    /// The group with this gid, named by `SHOAL_GROUP`.
    Group(u32),
    /// A user or group that has no id in this process's user namespace.
    Outside,
}

impl NodeOwner {
    /// The access with which root, or a member of the group, reads this owner's domains.
    pub fn access(self) -> Option<Access> {
        match self {
            NodeOwner::User(uid) => Some(Access::User(uid)),
            NodeOwner::Group(gid) => Some(Access::Group(gid)),
            NodeOwner::Outside => None,
        }
    }
}

impl fmt::Display for NodeOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            NodeOwner::User(uid) => match nix::unistd::User::from_uid(uid.into()) {
                Ok(Some(user)) => write!(f, "user {} (uid {uid}, no SHOAL_GROUP)", user.name),
                _ => write!(f, "user {uid} (no SHOAL_GROUP)"),
            },
            NodeOwner::Group(gid) => write!(f, "group {gid} (SHOAL_GROUP={gid})"),
            NodeOwner::Outside => write!(f, "a user or group outside of this container's user namespace"),
        }
    }
}

/// The live nodes of one other user or group, with which this process cannot communicate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Neighbour {
    /// Who runs the nodes.
    pub owner: NodeOwner,
    /// The ids of the domains that the nodes are in, sorted.
    pub domains: Vec<u64>,
}

/// Advice for a user who wants to communicate with the neighbours.
pub const HOW_TO_JOIN_NEIGHBOURS: &str = "run all of them with SHOAL_GROUP set to a group that all their users are in, or all as one user \
                               without SHOAL_GROUP (to keep them apart on purpose, give them different ROS_DOMAIN_IDs)";

/// The neighbours of a process that uses the domains of `access` below `root`. If no other user or group has a
/// directory there, this function only lists `root`.
pub fn neighbours(root: &Path, access: Access) -> Vec<Neighbour> {
    neighbours_of(root, &DomainDir::parent_of(root, access))
}

/// The ids of the domains in which the systemd units run nodes, sorted. Empty if the user has chosen a directory.
pub fn service_domains(root: &Path) -> Vec<u64> {
    if !is_default_root(root) {
        return Vec::new();
    }
    let services = neighbours_of(&machine::services_root(), Path::new(""));
    let domains: BTreeSet<u64> = services.into_iter().flat_map(|owner| owner.domains).collect();
    domains.into_iter().collect()
}

/// The neighbours below `root`. `own` is the directory that holds the domains of this process.
fn neighbours_of(root: &Path, own: &Path) -> Vec<Neighbour> {
    let entries = read_dir(root).into_iter().flatten().flatten().filter(|entry| entry.path() != own);
    let others: Vec<_> = entries.filter_map(|entry| owner_of(root, &entry)).collect();
    if others.is_empty() {
        return Vec::new();
    }
    let mut locks = String::new();
    for _ in 0..READS_OF_LOCKS {
        locks += &machine::locks();
        if others.iter().all(|(_, file)| locks.lines().any(|line| locked_byte(line, file).is_some())) {
            break;
        }
    }
    let neighbours = others.into_iter().map(|(owner, file)| {
        let mut domains: Vec<u64> = locks.lines().filter_map(|line| locked_byte(line, &file)).collect();
        domains.sort_unstable();
        domains.dedup();
        Neighbour { owner, domains }
    });
    neighbours.filter(|neighbour| !neighbour.domains.is_empty()).collect()
}

/// The owner of an entry in the directory of all domains, and the entry's name in `/proc/locks`.
fn owner_of(root: &Path, entry: &DirEntry) -> Option<(NodeOwner, String)> {
    let name = entry.file_name().into_string().ok().filter(|name| name.starts_with("shoal-"))?;
    let found = entry.metadata().ok()?;
    // Owners that a user namespace does not map appear with a special id. On the host, that id belongs to the real user
    // `nobody`. So the id means `Outside` only within a user namespace.
    let is_in_user_namespace = || root.metadata().is_ok_and(|root| root.uid() == Access::unmapped_uid());
    let owner = match Access::of_directory(&name, &found)? {
        Access::Group(gid) if gid == Access::unmapped_gid() && is_in_user_namespace() => NodeOwner::Outside,
        Access::Group(gid) => NodeOwner::Group(gid),
        _ if found.uid() == Access::unmapped_uid() && is_in_user_namespace() => NodeOwner::Outside,
        _ => NodeOwner::User(found.uid()),
    };
    let (major, minor) = (libc::major(found.dev()), libc::minor(found.dev()));
    Some((owner, format!("{major:02x}:{minor:02x}:{}", found.ino())))
}

/// The first byte of a lock on `file`. A line reads `1: OFDLCK ADVISORY READ -1 00:1c:175 66 66`.
fn locked_byte(line: &str, file: &str) -> Option<u64> {
    let mut words = line.split_whitespace().skip(5);
    (words.next()? == file).then_some(words.next()?.parse().ok()?)
}

/// While this value exists, other users and containers with another `/dev/shm` can see that a node is running in a
/// domain.
pub(crate) struct Advertisement {
    _lock: Option<LockFile>,
    _socket: Option<UnixDatagram>,
}

impl Advertisement {
    /// Advertises this process first, and then logs the nodes with its domain ID that it cannot reach. Because of this
    /// order, at least one of two processes that start at the same time notices the other.
    pub(crate) fn new(registry: &Registry, join_options: &JoinOptions, name: DomainName) -> Advertisement {
        let domain = name.id() as u64;
        let lock = match name {
            DomainName::Shared(_) => Self::among_users(registry, join_options, domain),
            // Other network namespaces would see the lock too.
            DomainName::OfNetwork { .. } => None,
            DomainName::Private { .. } => return Advertisement { _lock: None, _socket: None },
        };
        Advertisement { _lock: lock, _socket: other_shm::advertise(&join_options.root, domain, registry.is_first()) }
    }

    /// `None` if the lock cannot be taken, in which case other users do not notice this process.
    fn among_users(registry: &Registry, join_options: &JoinOptions, domain: u64) -> Option<LockFile> {
        let dir = registry.dir();
        let lock = LockFile::open_parent(dir).and_then(|lock| lock.try_shared(domain).map(|_| lock));
        let neighbours = neighbours_of(&join_options.root, dir.path().parent().unwrap_or(dir.path()));
        for Neighbour { owner, .. } in neighbours.iter().filter(|neighbour| neighbour.domains.contains(&domain)) {
            log::warn!(
                "the nodes of {owner} in domain {domain} and those of this process do not see each other: {HOW_TO_JOIN_NEIGHBOURS}"
            );
        }
        if service_domains(&join_options.root).contains(&domain) {
            log::warn!(
                "the nodes of the systemd services in {SERVICES_ROOT} and those of this process do not see each other: \
                 {HOW_TO_JOIN_SERVICES}"
            );
        }
        lock.ok()
    }
}
