//! Adds sentences to the bridge's status that explain why no peer connects, or why messages are lost.
//!
//! The status has three lists of sentences for the user: `obstacles` keep peers from connecting, `troubles` are the
//! problems of single topics, and `caveats` are the guarantees that do not hold with this Fast DDS and its settings.

use crate::environment::Environment;
use crate::fast_dds::Interfaces;
use shoal_bridge_core::status::Status;
use std::cell::LazyCell;
use std::collections::HashSet;
use std::path::PathBuf;

/// Adds the possible reasons why a bridge that has joined DDS has no peer.
pub(crate) fn add_connection_hints(status: &mut Status, environment: &Environment, interfaces: &Interfaces) {
    status.obstacles.extend(environment.connection_hints());
    if interfaces.addresses.is_empty() {
        status.obstacles.push("this computer has no IPv4 address on a running network interface".into());
    }
}

/// Adds the number of [`dropped_datagrams`] to the trouble of each topic that has lost incoming messages.
pub(crate) fn add_dropped_datagrams(status: &mut Status) {
    let Some(dds) = &mut status.dds else { return };
    let dropped = LazyCell::new(dropped_datagrams);
    for topic in status.topics.iter().filter(|topic| topic.direction == "in" && topic.traffic.dropped > 0) {
        let Some(trouble) = dds.troubles.get_mut(&topic.name) else { continue };
        if *dropped > 0 {
            *trouble += &format!(". The kernel has dropped {} datagrams at the bridge's sockets so far", *dropped);
            let small_buffer = dds.caveats.iter().find(|caveat| caveat.contains("rmem_max"));
            trouble.extend(small_buffer.map(|caveat| format!("; {caveat}")));
        }
    }
}

/// How many datagrams the kernel has dropped at the bridge's sockets, as it does when a receive buffer is full.
fn dropped_datagrams() -> u64 {
    let descriptors = std::fs::read_dir("/proc/self/fd").into_iter().flatten().flatten();
    let own: HashSet<PathBuf> = descriptors.flat_map(|entry| entry.path().read_link()).collect();
    let own_drops = |line: &str| {
        let [.., inode, _, _, drops] = Vec::from_iter(line.split_whitespace())[..] else { return None };
        let is_own = own.contains(&PathBuf::from(format!("socket:[{inode}]")));
        is_own.then_some(drops.parse::<u64>().ok()?)
    };
    shoal_rmw::procfs::read("/proc/self/net/udp").unwrap_or_default().lines().filter_map(own_drops).sum()
}
