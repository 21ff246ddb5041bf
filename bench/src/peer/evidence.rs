//! Checks that a configuration has taken effect. A middleware may ignore a setting, or fall back to its defaults.

use anyhow::{Context as _, Result, bail};
use procfs::net::{TcpNetEntry, TcpState};
use procfs::process::{MMapPath, MemoryMaps, Process};

/// The multicast group of DDS discovery, 239.255.0.1, as /proc/net/igmp shows it.
const DISCOVERY_GROUP: &str = "0100FFEF";

/// What the kernel shows of a tuned process, and not of one with the defaults.
#[derive(Clone, Copy, Debug)]
pub enum Evidence {
    /// The process maps at least `min_size` bytes of a file in /dev/shm whose name contains `name`.
    Mapping { name: &'static str, min_size: u64 },
    /// No process in its network listens for DDS discovery by multicast.
    NoMulticast,
    /// No process in its network has the two ports of the first participant index.
    NoParticipantIndex,
    /// Its network has only one listening TCP socket, which is the router's.
    OnlyRouterListens,
}

impl Evidence {
    pub fn mapping(name: &'static str) -> Evidence {
        Evidence::Mapping { name, min_size: 0 }
    }

    pub fn check(self, pid: u32, domain: usize) -> Result<()> {
        let problem = self.problem(pid, domain).with_context(|| format!("cannot read /proc/{pid}"))?;
        if let Some(problem) = problem {
            bail!("the tuned configuration has not taken effect: {problem}");
        }
        Ok(())
    }

    fn problem(self, pid: u32, domain: usize) -> Result<Option<String>> {
        let process = Process::new(pid as i32)?;
        let multicast_groups = || std::fs::read_to_string(format!("/proc/{pid}/net/igmp"));
        Ok(Some(match self {
            Evidence::Mapping { name, min_size } if !has_mapping(&process.maps()?, name, min_size) => {
                format!("a process has not mapped the configured shared memory, /dev/shm/*{name}*")
            }
            Evidence::NoMulticast if multicast_groups()?.contains(DISCOVERY_GROUP) => "discovery uses multicast".into(),
            Evidence::NoParticipantIndex if has_first_index(&process, domain)? => {
                "the participants have indices".into()
            }
            Evidence::OnlyRouterListens if listeners(&tcp_sockets(&process)?) > 1 => {
                "the processes listen for each other".into()
            }
            _ => return Ok(None),
        }))
    }
}

fn has_mapping(maps: &MemoryMaps, name: &str, min_size: u64) -> bool {
    maps.iter().any(|map| {
        let MMapPath::Path(path) = &map.pathname else { return false };
        let is_named = path.strip_prefix("/dev/shm").is_ok_and(|file| file.to_string_lossy().contains(name));
        let (start, end) = map.address;
        is_named && end - start >= min_size
    })
}

/// The ports follow from the default port mapping of RTPS.
fn has_first_index(process: &Process, domain: usize) -> Result<bool> {
    Ok(has_udp_port(process, 7410 + 250 * domain)? && has_udp_port(process, 7411 + 250 * domain)?)
}

fn listeners(sockets: &[TcpNetEntry]) -> usize {
    sockets.iter().filter(|socket| socket.state == TcpState::Listen).count()
}

/// Whether the network of a process has a UDP socket for IPv4 with this local port.
pub fn has_udp_port(process: &Process, port: usize) -> Result<bool> {
    Ok(process.udp()?.iter().any(|socket| usize::from(socket.local_address.port()) == port))
}

/// The TCP sockets in the network of a process.
pub fn tcp_sockets(process: &Process) -> Result<Vec<TcpNetEntry>> {
    // A kernel without IPv6 has no tcp6.
    Ok([process.tcp()?, process.tcp6().unwrap_or_default()].concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use procfs::net::TcpNetEntries;
    use procfs::{FromRead, FromReadSI};

    #[test]
    fn only_shared_memory_of_the_configured_size_counts() {
        let maps = "1000-3000 rw-s 0 00:1a 7 /dev/shm/fastrtps_ab\n4000-9000 r-xp 0 08:01 9 /lib/libfastrtps.so";
        let maps = &MemoryMaps::from_read(maps.as_bytes()).expect("two mappings");
        assert!(has_mapping(maps, "fast", 0x2000));
        assert!(!has_mapping(maps, "fast", 0x3000));
        assert!(!has_mapping(maps, "fast_datasharing", 0));
    }

    #[test]
    fn a_connected_socket_is_no_listener() {
        let sockets = "heading\n0: 0100007F:1D17 00000000:0000 0A 0:0 0:0 0 0 0 1\n\
            1: 0100007F:1D17 0100007F:9C40 01 0:0 0:0 0 0 0 2";
        let sockets = TcpNetEntries::from_read(sockets.as_bytes(), procfs::current_system_info()).expect("two sockets");
        assert_eq!(listeners(&sockets.0), 1);
    }
}
