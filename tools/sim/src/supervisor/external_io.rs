//! Detects sockets, devices and terminals that lead outside the run. Such I/O makes the run unrepeatable, and makes
//! virtual time follow real time. Also decides when a run needs the host's network, or its lock on the host's ports.

use super::world::World;
use crate::error::Error;
use crate::linux::{interrupts, procfs};
use crate::network::Network;
use crate::protocol::Address;
use crate::scheduler::ThreadId;
use nix::unistd::Pid;
use std::collections::HashSet;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};

/// How long to wait, in real time, for a packet from a peer outside the run. Gazebo sends a heartbeat each second.
const PEER_TIMEOUT: Duration = Duration::from_millis(1200);
/// The ports of the `ros2` daemons of all domains. A daemon outside never sees the nodes of a run.
const DAEMON_PORTS: std::ops::RangeInclusive<u16> = 11511..=11511 + 232;

pub struct ExternalIo<'a> {
    network: &'a Network,
    /// The ports of all sockets of the run.
    ports: HashSet<u16>,
    /// The names of the run's Unix sockets, which are needed because a datagram does not identify its sender's process.
    unix_names: HashSet<String>,
    /// The ports that the run has chosen itself, so that a peer outside can know them.
    fixed_ports: HashSet<u16>,
    /// The multicast groups to which the run has sent, and the fixed ports that it has served.
    awaited: HashSet<SocketAddr>,
    /// The pseudo terminals whose master is in the run: the device, and when it was created.
    terminals: HashSet<(u64, i64, i64)>,
}

impl<'a> ExternalIo<'a> {
    pub fn new(network: &'a Network) -> Self {
        let (ports, unix_names, fixed_ports, awaited, terminals) = Default::default();
        Self { network, ports, unix_names, fixed_ports, awaited, terminals }
    }

    /// Serves [`request::ADDRESS`](crate::protocol::request::ADDRESS), before a socket binds, connects or sends.
    pub fn prepare(&mut self, world: &mut World, id: ThreadId, [address, size, is_bind]: [u64; 3]) {
        let mut raw: Address = [0; 128];
        let size = raw.len().min(size as usize);
        if world.members.memory(id).read_into(address, &mut raw[..size]).is_none() {
            return;
        }
        let address = internet_address(&raw);
        if is_bind != 0 && !matches!(self.network, Network::Own { .. }) {
            self.fixed_ports.extend(address.map(|address| address.port()));
        }
        // With `may_leave`, a run that needs the outside fails with `NeedsHost`, and is restarted on the host's
        // network. There it takes the lock before it uses an address that a parallel run could use too.
        match self.network {
            Network::Own { may_leave: true } => {
                let outside = match address {
                    Some(address) => self.is_only_outside(address, is_bind != 0).then(|| address.to_string()),
                    None => abstract_name(&raw)
                        .filter(|name| is_bind == 0 && procfs::has_abstract_socket(Pid::parent(), name)),
                };
                if let Some(outside) = outside {
                    world.failure =
                        Some(Error::NeedsHost(format!("{} needs the address {outside}", world.members.program(id))));
                }
            }
            Network::HostLocked(lock) if address.is_some_and(|address| self.may_meet_others(address, is_bind != 0)) => {
                while !lock.try_lock() && !world.is_aborted() && interrupts::count() == 0 {
                    interrupts::sleep(Duration::from_millis(10));
                }
            }
            _ => {}
        }
    }

    /// Whether this address or server can be reached only from the host's network, and not from the run's own.
    fn is_only_outside(&self, address: SocketAddr, is_bind: bool) -> bool {
        let port = address.port();
        if !is_local(address.ip()) {
            return !address.ip().is_multicast();
        }
        !is_bind
            && !self.ports.contains(&port)
            && !DAEMON_PORTS.contains(&port)
            && procfs::is_served(Pid::parent(), port)
    }

    /// Whether another run on the host's network could use this address, too.
    fn may_meet_others(&self, address: SocketAddr, is_bind: bool) -> bool {
        let belongs_to_others = is_local(address.ip()) && !self.ports.contains(&address.port());
        address.port() != 0 && (is_bind || belongs_to_others || address.ip().is_multicast())
    }

    /// Checks the peer of a socket. The arguments are those of [`request::SOCKET`](crate::protocol::request::SOCKET).
    pub fn check_socket(&mut self, world: &mut World, id: ThreadId, [own, peer, peer_pid, is_outgoing]: [u64; 4]) {
        let [own, peer] = [own, peer].map(|address| world.members.memory(id).read(address).unwrap_or([0; 128]));
        // Record the socket's own address. A socket without a peer (`AF_UNSPEC`) on a fixed port may be a server.
        if let Some(own) = internet_address(&own) {
            self.ports.insert(own.port());
            let is_new = self.fixed_ports.contains(&own.port()) && !self.awaited.contains(&own);
            if is_new && family(&peer) == libc::AF_UNSPEC && procfs::is_served(Pid::this(), own.port()) {
                self.await_peers(world, own);
            }
        }
        if family(&own) == libc::AF_UNIX && family(&peer) == libc::AF_UNSPEC {
            self.unix_names.extend(unix_name(&own));
        }
        // Describe the peer if it is outside the run, and otherwise return.
        let outside = match (family(&peer), internet_address(&peer)) {
            (_, Some(_)) if matches!(self.network, Network::Own { .. }) => return,
            (_, Some(group)) if group.ip().is_multicast() => return self.await_peers(world, group),
            (_, Some(peer)) if !is_local(peer.ip()) => peer.to_string(),
            (_, Some(peer)) if self.ports.contains(&peer.port()) => return,
            // A client may try before its server has started.
            (_, Some(peer)) if is_outgoing != 0 && !procfs::is_served(Pid::this(), peer.port()) => return,
            (_, Some(peer)) => format!("port {} of this computer", peer.port()),
            (libc::AF_UNIX, _) if world.members.history.contains(&(peer_pid as i32)) => return,
            (libc::AF_UNIX, _) if unix_name(&peer).is_some_and(|name| self.unix_names.contains(&name)) => return,
            (libc::AF_UNIX, _) => {
                format!("the Unix socket {}", unix_name(&peer).or(unix_name(&own)).unwrap_or_default())
            }
            // The kernel answers netlink at once.
            (libc::AF_UNSPEC | libc::AF_NETLINK, _) => return,
            (family, _) => format!("a socket of the address family {family}"),
        };
        let advice = if internet_address(&peer).is_some() { " (--network=own would keep it away)" } else { "" };
        world.report_external_io(id, format_args!("talks to {outside}, which is outside the run{advice}"));
    }

    /// Sending to a group or serving a port does not make the run depend on the outside, but a packet from outside
    /// does. So this waits in real time for such a packet, before the clock can jump.
    fn await_peers(&mut self, world: &mut World, address: SocketAddr) {
        if !self.awaited.insert(address) {
            return;
        }
        let start = Instant::now();
        while start.elapsed() < PEER_TIMEOUT && !world.follows_real_time() && interrupts::count() == 0 {
            interrupts::sleep(Duration::from_millis(50));
        }
    }

    /// Called when a thread uses a device, a terminal, or input that the command has inherited.
    pub fn check_descriptor(&mut self, world: &mut World, id: ThreadId, descriptor: i32) {
        let link = format!("/proc/{}/fd/{descriptor}", world.members.thread(id).tid);
        let path = std::fs::read_link(&link).unwrap_or_default();
        if !path.is_absolute() {
            world.report_external_io(
                id,
                format_args!("reads a pipe or socket (descriptor {descriptor}), which is outside the run"),
            );
        } else if !self.is_inner_terminal(world, &link, &path) {
            world.report_external_io(id, format_args!("uses {}, which is outside the run", path.display()));
        }
    }

    fn is_inner_terminal(&mut self, world: &World, link: &str, path: &Path) -> bool {
        // The command has no controlling terminal, unless the run has made one.
        if path == Path::new("/dev/tty") {
            return true;
        }
        let Some(number) = path.to_str().and_then(|path| path.strip_prefix("/dev/pts/")) else { return false };
        let Ok(file) = std::fs::metadata(link) else { return true };
        let identity = (file.rdev(), file.ctime(), file.ctime_nsec());
        let is_inner = self.terminals.contains(&identity)
            || number.ends_with("(deleted)")
            || world.members.processes.keys().any(|pid| procfs::has_terminal_master(*pid, number));
        if is_inner {
            self.terminals.insert(identity);
        }
        is_inner
    }
}

/// Whether an address is one of this computer, in the network of the run.
fn is_local(address: IpAddr) -> bool {
    address.is_loopback() || address.is_unspecified() || (!address.is_multicast() && belongs_to_interface(address))
}

fn belongs_to_interface(address: IpAddr) -> bool {
    // A socket can be bound to a broadcast address, too, but not connected to one without `SO_BROADCAST`.
    UdpSocket::bind((address, 0)).is_ok_and(|socket| socket.connect((address, 9)).is_ok())
}

fn family(address: &Address) -> i32 {
    u16::from_ne_bytes([address[0], address[1]]).into()
}

fn internet_address(address: &Address) -> Option<SocketAddr> {
    let ip = match family(address) {
        libc::AF_INET => IpAddr::from(*address[4..].first_chunk::<4>()?),
        libc::AF_INET6 => IpAddr::from(*address[8..].first_chunk::<16>()?).to_canonical(),
        _ => return None,
    };
    Some(SocketAddr::new(ip, u16::from_be_bytes([address[2], address[3]])))
}

fn unix_name(address: &Address) -> Option<String> {
    Some(String::from_utf8_lossy(&address[2..]).trim_matches('\0').to_owned()).filter(|name| !name.is_empty())
}

fn abstract_name(address: &Address) -> Option<String> {
    unix_name(address).filter(|_| family(address) == libc::AF_UNIX && address[2] == 0)
}
