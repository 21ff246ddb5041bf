//! Checks that a configuration has taken effect. A middleware may ignore a setting, or fall back to its defaults.

use std::io;

use super::error::cannot;

/// The multicast group of DDS discovery, 239.255.0.1, as /proc/net/igmp shows it.
const DISCOVERY_GROUP: &str = "0100FFEF";

/// The state LISTEN, as /proc/net/tcp shows it.
const LISTENING: &str = "0A";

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

    pub fn check(self, process: u32, domain: usize) -> io::Result<()> {
        let read = |file| {
            let path = format!("/proc/{process}/{file}");
            std::fs::read_to_string(&path).map_err(cannot(format!("read {path}")))
        };
        let problem = match self {
            Evidence::Mapping { name, min_size } if !has_mapping(&read("maps")?, name, min_size) => {
                format!("a process has not mapped the configured shared memory, /dev/shm/*{name}*")
            }
            Evidence::NoMulticast if read("net/igmp")?.contains(DISCOVERY_GROUP) => "discovery uses multicast".into(),
            Evidence::NoParticipantIndex if has_first_index(&read("net/udp")?, domain) => {
                "the participants have indices".into()
            }
            // A kernel without IPv6 has no tcp6.
            Evidence::OnlyRouterListens
                if listeners(&(read("net/tcp")? + &read("net/tcp6").unwrap_or_default())) > 1 =>
            {
                "the processes listen for each other".into()
            }
            _ => return Ok(()),
        };
        Err(io::Error::other(format!("the tuned configuration has not taken effect: {problem}")))
    }
}

fn has_mapping(maps: &str, name: &str, min_size: u64) -> bool {
    let is_named = |line: &&str| line.split_once(" /dev/shm/").is_some_and(|(_, file)| file.contains(name));
    maps.lines().filter(is_named).filter_map(mapping_size).any(|size| size >= min_size)
}

fn mapping_size(line: &str) -> Option<u64> {
    let (start, end) = line.split(' ').next()?.split_once('-')?;
    u64::from_str_radix(end, 16).ok()?.checked_sub(u64::from_str_radix(start, 16).ok()?)
}

/// The ports follow from the default port mapping of RTPS.
fn has_first_index(sockets: &str, domain: usize) -> bool {
    [7410, 7411].iter().all(|port| has_port(sockets, port + 250 * domain))
}

fn listeners(sockets: &str) -> usize {
    sockets.lines().filter(|line| line.split_whitespace().nth(3) == Some(LISTENING)).count()
}

/// Whether a table such as /proc/net/udp has a socket with this local port.
pub fn has_port(sockets: &str, port: usize) -> bool {
    let ending = format!(":{port:04X}");
    sockets.lines().filter_map(|line| line.split_whitespace().nth(1)).any(|address| address.ends_with(&ending))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_shared_memory_of_the_configured_size_counts() {
        let maps = "1000-3000 rw-s 0 00:1a 7 /dev/shm/fastrtps_ab\n4000-9000 r-xp 0 08:01 9 /lib/libfastrtps.so";
        assert!(has_mapping(maps, "fast", 0x2000));
        assert!(!has_mapping(maps, "fast", 0x3000));
        assert!(!has_mapping(maps, "fast_datasharing", 0));
    }

    #[test]
    fn a_connected_socket_is_no_listener() {
        let sockets = "0: 0100007F:1D17 00000000:0000 0A\n1: 0100007F:1D17 0100007F:9C40 01";
        assert_eq!(listeners(sockets), 1);
    }
}
