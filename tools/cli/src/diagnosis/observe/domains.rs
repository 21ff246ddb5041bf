//! Finds the domains on this computer: those of this user or group, and those of other users and groups.

use shoal_registry::{AbandonedDomain, ObserveError, Observer};
use shoal_rmw::tools::DomainLocation;
use shoal_rmw::tools::neighbours::{Neighbour, NodeOwner, neighbours};
use shoal_shm::segment::{Access, DomainDir};

pub struct OpenDomain {
    pub name: String,
    pub owner: NodeOwner,
    /// Whether nodes that are started from this shell would join the domain, if they had its ID.
    pub is_ours: bool,
    pub observer: Observer,
}

/// All domains below one directory, including those whose processes have all died.
#[derive(Default)]
pub struct Domains {
    pub readable: Vec<OpenDomain>,
    /// Domains of this user or group that cannot be read, with the reason.
    pub unreadable: Vec<(String, ObserveError)>,
    /// Domains of other users or groups, of which only the domain IDs are visible.
    pub hidden: Vec<Neighbour>,
}

impl Domains {
    pub fn find(location: &DomainLocation) -> Domains {
        let mut all = Domains::of_owner(location, location.access, owner_of(location.access));
        for neighbour in neighbours(&location.root, location.access) {
            let of_theirs = |access| Domains::of_owner(location, access, neighbour.owner).readable;
            let theirs = neighbour.owner.access().map(of_theirs).unwrap_or_default();
            if theirs.is_empty() {
                all.hidden.push(neighbour);
            }
            all.readable.extend(theirs);
        }
        all
    }

    fn of_owner(location: &DomainLocation, access: Access, owner: NodeOwner) -> Domains {
        let mut found = Domains::default();
        for name in domain_names(location, access).unwrap_or_default() {
            match Observer::open(&location.root, access, &name) {
                Ok(observer) => {
                    found.readable.push(OpenDomain { name, owner, is_ours: access == location.access, observer });
                }
                Err(ObserveError::Nobody { .. }) => {}
                // An unfinished or outdated registry is harmless if no process uses the domain.
                Err(_) if matches!(AbandonedDomain::find(&location.root, access, &name), Ok(Some(_))) => {}
                Err(error) => found.unreadable.push((name, error)),
            }
        }
        found
    }
}

/// The user or group whose domains a process with this access uses.
fn owner_of(access: Access) -> NodeOwner {
    match access {
        Access::Owner => NodeOwner::User(nix::unistd::geteuid().as_raw()),
        Access::User(uid) => NodeOwner::User(uid),
        Access::Group(gid) => NodeOwner::Group(gid),
    }
}

/// The names of all domains of one user or group, sorted.
pub fn domain_names(location: &DomainLocation, access: Access) -> std::io::Result<Vec<String>> {
    let entries = std::fs::read_dir(DomainDir::parent_of(&location.root, access))?.flatten();
    let mut names: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    // A '~' in the name marks a directory that is still being created or removed.
    names.retain(|name| !name.contains('~'));
    names.sort();
    Ok(names)
}
