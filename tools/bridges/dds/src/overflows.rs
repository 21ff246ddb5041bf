//! The datagrams that the kernel has dropped at the bridge's sockets, as it does when a receive buffer is full.

use shoal_bridge_core::status::Status;
use std::cell::LazyCell;
use std::collections::HashSet;
use std::path::PathBuf;

/// Adds their number to the trouble of each topic that has lost incoming messages.
pub(crate) fn add_to_troubles(status: &mut Status) {
    let Some(dds) = &mut status.dds else { return };
    let dropped = LazyCell::new(dropped_datagrams);
    for topic in status.topics.iter().filter(|topic| topic.direction == "in" && topic.traffic.dropped > 0) {
        if let Some(trouble) = dds.troubles.get_mut(&topic.name).filter(|_| *dropped > 0) {
            *trouble += &format!(". The kernel has dropped {} datagrams at the bridge's sockets so far", *dropped);
            let small_buffer = dds.caveats.iter().find(|caveat| caveat.contains("rmem_max"));
            trouble.extend(small_buffer.map(|caveat| format!("; {caveat}")));
        }
    }
}

fn dropped_datagrams() -> u64 {
    let descriptors = std::fs::read_dir("/proc/self/fd").into_iter().flatten().flatten();
    let own: HashSet<PathBuf> = descriptors.flat_map(|entry| entry.path().read_link()).collect();
    let of_socket = |line: &str| {
        let [.., inode, _, _, drops] = Vec::from_iter(line.split_whitespace())[..] else { return None };
        drops.parse::<u64>().ok().filter(|_| own.contains(&PathBuf::from(format!("socket:[{inode}]"))))
    };
    shoal_rmw::procfs::read("/proc/self/net/udp").unwrap_or_default().lines().filter_map(of_socket).sum()
}
