//! Finds out whether a process talks to something outside the run.

use super::world::World;
use crate::protocol::Address;
use crate::scheduler::ThreadId;
use nix::unistd::Pid;
use std::collections::HashSet;
use std::net::{IpAddr, SocketAddr};

#[derive(Default)]
pub struct Contacts {
    /// The ports of all sockets of the run.
    ports: HashSet<u16>,
}

impl Contacts {
    /// Checks the peer of a socket. The arguments are those of [`request::SOCKET`](crate::protocol::request::SOCKET).
    pub fn check_socket(&mut self, world: &mut World, id: ThreadId, [own, peer, peer_pid]: [u64; 3]) {
        let [own, peer] = [own, peer].map(|address| world.members.memory(id).read(address).unwrap_or([0; 128]));
        self.ports.extend(internet_address(&own).map(|own| own.port()));
        let outside = match (family(&peer), internet_address(&peer)) {
            (_, Some(peer)) if is_local(peer.ip()) && self.ports.contains(&peer.port()) => return,
            (_, Some(peer)) if is_local(peer.ip()) => format!("port {} of this computer", peer.port()),
            (_, Some(peer)) => peer.to_string(),
            (libc::AF_UNIX, _) if world.members.processes.contains_key(&Pid::from_raw(peer_pid as i32)) => return,
            (libc::AF_UNIX, _) => {
                format!("the Unix socket {}", unix_name(&peer).or(unix_name(&own)).unwrap_or_default())
            }
            // The kernel answers netlink at once.
            (libc::AF_UNSPEC | libc::AF_NETLINK, _) => return,
            (family, _) => format!("a socket of the address family {family}"),
        };
        connect(world, id, format_args!("talks to {outside}"));
    }
}

/// Notes that a thread uses a device, or input that the command has inherited.
pub fn check_descriptor(world: &mut World, id: ThreadId, descriptor: i32) {
    let path =
        std::fs::read_link(format!("/proc/{}/fd/{descriptor}", world.members.thread(id).tid)).unwrap_or_default();
    if path.is_absolute() {
        connect(world, id, format_args!("uses {}", path.display()));
    } else {
        connect(world, id, format_args!("reads a pipe or socket (descriptor {descriptor})"));
    }
}

fn connect(world: &mut World, id: ThreadId, what: std::fmt::Arguments) {
    world.is_connected = true;
    world.mark(id, format_args!("{what}, which is outside the run. From now on, virtual time passes like real time"));
}

fn is_local(address: IpAddr) -> bool {
    address.is_loopback() || address.is_unspecified()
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
