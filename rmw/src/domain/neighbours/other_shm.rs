//! Nodes on the same network that have another `/dev/shm`, as in a container started with `--net=host` alone. With DDS
//! those nodes would communicate with this process, so their users expect that here too.
//!
//! All that they share with this process is the network namespace. So each context binds an abstract Unix socket, whose
//! name encodes its domain and its `/dev/shm`, and reads the names of the others in `/proc/net/unix`. Nothing is sent.
//! The name vanishes with the process and its forked children. Any process can forge such a name, which causes only a
//! warning.
//!
//! Containers on a Docker network share nothing at all. So the first context of such a container logs that it is
//! separate. That is logged only as information, because the context cannot know whether any other container has nodes.
//!
//! A user who sets `SHOAL_DIR` has chosen which nodes communicate. Such a process neither binds a socket nor reads the
//! names.

use shoal_shm::segment::is_default_root;
use std::hash::{BuildHasher, RandomState};
use std::net::Shutdown;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;

use crate::values::machine;

const PREFIX: &str = "rmw_shoal/";

/// Advice for a user whose nodes have different `/dev/shm`.
pub const HOW_TO_SHARE: &str = "give all of them the same /dev/shm (docker run --ipc=host); --net=host is not enough. To \
                                keep them apart on purpose, set different ROS_DOMAIN_IDs, or SHOAL_DIR=/dev/shm, which \
                                limits messages to the size of /dev/shm";

/// Identifies the `/dev/shm` and the container of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Mounts {
    /// The device and inode of `/dev/shm`.
    shm: [u64; 2],
    /// The device of `/`, and the IPC namespace. At least one of the two differs between containers. Neither differs
    /// for a test runner that only mounts a new `/dev/shm` for each test.
    container: [u64; 2],
    /// The mount namespace.
    namespace: u64,
}

impl Mounts {
    /// The mounts of this process. `None` if the user has set `SHOAL_DIR`.
    fn own(root: &Path) -> Option<Mounts> {
        if !is_default_root(root) {
            return None;
        }
        let shm = root.metadata().ok()?;
        let device = std::fs::metadata("/").map_or(0, |found| found.dev());
        let ipc = shoal_shm::procfs::namespace("ipc").unwrap_or(0);
        let namespace = shoal_shm::procfs::namespace("mnt").unwrap_or(0);
        Some(Mounts { shm: [shm.dev(), shm.ino()], container: [device, ipc], namespace })
    }
}

/// The domains and mounts of all contexts on this network.
fn advertised() -> Vec<(u64, Mounts)> {
    machine::unix_sockets().lines().filter_map(parse).collect()
}

/// Parses the socket name that [`advertise`] builds, at the end of a line of `/proc/net/unix`.
fn parse(line: &str) -> Option<(u64, Mounts)> {
    let name = line.rsplit_once(" @")?.1.strip_prefix(PREFIX)?;
    let mut numbers = name.split('/').map(|number| number.parse().ok());
    let mut next = || numbers.next().flatten();
    let domain = next()?;
    let shm = [next()?, next()?];
    let container = [next()?, next()?];
    let _unique = next();
    Some((domain, Mounts { shm, container, namespace: next()? }))
}

/// The numbers of the domains in which nodes on this network have another `/dev/shm` than this process, sorted.
pub fn domains(root: &Path) -> Vec<u64> {
    let Some(own) = Mounts::own(root) else { return Vec::new() };
    let others = advertised().into_iter().filter(|(_, other)| other.shm != own.shm);
    let mut domains: Vec<u64> = others.map(|(domain, _)| domain).collect();
    domains.sort_unstable();
    domains.dedup();
    domains
}

/// Whether this process is in a container that has a network, and the private `/dev/shm` that Docker or Podman has
/// created.
fn is_separate_container() -> bool {
    machine::is_in_container() && machine::has_route() && machine::name_of_shm().is_some_and(|name| name == "shm")
}

/// Advertises on the network namespace that this process is in `domain`, for as long as the returned socket exists.
/// Then logs a warning if nodes of that domain in another container have another `/dev/shm`. Because of this order, at
/// least one of two processes finds the other. `is_first`: the domain has no other context.
pub(super) fn advertise(root: &Path, domain: u64, is_first: bool) -> Option<UnixDatagram> {
    let own = Mounts::own(root)?;
    let Mounts { shm: [shm, inode], container: [device, ipc], namespace } = own;
    let unique = RandomState::new().hash_one(std::process::id());
    let own_domain = format!("{PREFIX}{domain}/{shm}/{inode}/");
    let name = format!("{own_domain}{device}/{ipc}/{unique}/{namespace}");
    let socket = SocketAddr::from_abstract_name(name).and_then(|address| UnixDatagram::bind_addr(&address));
    let sockets = machine::unix_sockets();
    let others = sockets.lines().filter(|line| !line.contains(&own_domain)).filter_map(parse);
    let others: Vec<_> = others.filter(|(theirs, _)| *theirs == domain).collect();
    if namespace != 0 && others.iter().any(|(_, other)| other.namespace == namespace) {
        log::warn!(
            "a new file system was mounted on /dev/shm while nodes of domain {domain} were running, so they and the \
             nodes of this process do not see each other. Restart them; `mount -o remount` changes the size without \
             this effect"
        );
    } else if others.iter().any(|(_, other)| other.container != own.container) {
        log::warn!(
            "other nodes of domain {domain} on this network have another /dev/shm, so they and the nodes of this \
             process do not see each other without a bridge: {HOW_TO_SHARE}"
        );
    } else if is_first && is_separate_container() {
        log::info!(
            "nodes communicate through the /dev/shm of this container, and not over the network. If you also have \
             nodes on the host or in other containers, share /dev/shm (docker run --ipc=host) or start a bridge"
        );
    }
    // Shut the socket down for reading, so that the kernel refuses anything that is sent to it.
    socket.ok().filter(|socket| socket.shutdown(Shutdown::Read).is_ok())
}
