//! Finds out which of the bridge's guarantees do not hold, because of the user's settings or the installed Fast DDS.
//!
//! With Fast DDS's shared memory, nothing reaches a node on another computer that had the same addresses as this
//! computer when the node started. And a node on an older Fast DDS, such as 2.9, may abort in `boost::interprocess` if
//! it shares `/dev/shm` with the bridge. Plain Fast DDS has both problems too.

use super::sockets::{self, RECEIVE_BUFFER};
use crate::environment::fast_dds_settings;
use crate::send_queue::SHORT_DATAGRAM;

/// The versions of Fast DDS with which the bridge was tested.
const KNOWN_LIBRARIES: [&str; 2] = ["libfastrtps.so.2.14", "libfastdds.so.3.2"];

/// The consequences if the bridge cannot reorder outgoing datagrams, or cannot read their contents.
const SENDING: &str = "Bulk data can delay commands";
const READING: &str = "The bridge does not notice which messages and requests are lost on the way, and old messages \
                       can reach a new volatile reader";

unsafe extern "C" {
    fn shoal_dds_replaces_history_function() -> bool;
}

/// How Fast DDS runs in this process.
#[derive(Clone)]
pub(crate) struct Setup {
    /// The file name of the loaded Fast DDS library.
    library: String,
    /// history.cc has replaced the function of Fast DDS that can hang on a withdrawn message.
    is_history_fixed: bool,
    pub(crate) is_secured: bool,
    pub(crate) has_tcp: bool,
    pub(crate) has_shared_memory: bool,
    pub(crate) has_writer_profile: bool,
    receive_buffer: usize,
    sees_local_buffers: bool,
}

impl Setup {
    /// Call this while a participant exists.
    pub(crate) fn find(has_security_folder: bool) -> Self {
        let settings = fast_dds_settings();
        let has_setting = |words: &[&str]| words.iter().any(|word| settings.contains(word));
        let maps = shoal_rmw::procfs::read("/proc/self/maps").unwrap_or_default();
        let mut files = maps.lines().filter_map(|line| line.rsplit('/').next());
        let library = files.find(|file| file.starts_with("libfastrtps") || file.starts_with("libfastdds"));
        Self {
            library: library.unwrap_or("this Fast DDS").to_owned(),
            // SAFETY: history.cc defines the function, which only looks up symbols.
            is_history_fixed: unsafe { shoal_dds_replaces_history_function() },
            is_secured: has_security_folder || has_setting(&["dds.sec."]),
            has_tcp: has_setting(&["TCPv4", "TCPv6", "LARGE_DATA", "P2P"]),
            has_shared_memory: maps.contains("/dev/shm/fastrtps_") || maps.contains("/dev/shm/fastdds_"),
            has_writer_profile: has_setting(&["<data_writer", "<publisher"]),
            receive_buffer: sockets::granted_receive_buffer(),
            sees_local_buffers: sockets::sees_local_buffers(),
        }
    }

    /// Whether Fast DDS may send to a reader before the bridge can check that it does not run ROS 2 Humble. Shared
    /// memory reaches only this computer, so it does not count for a bridge whose peers are named.
    pub(crate) fn hides_discovery(&self, has_static_peers: bool) -> bool {
        self.is_secured || self.has_tcp || (self.has_shared_memory && !has_static_peers)
    }

    /// A sentence or two for each guarantee that does not hold.
    pub(crate) fn caveats(&self) -> Vec<String> {
        let mut caveats = Vec::new();
        let is_known = |known: &str| self.library == known || self.library.starts_with(&format!("{known}."));
        if !KNOWN_LIBRARIES.into_iter().any(is_known) {
            caveats.push(format!(
                "the bridge was not tested with {}, but with Fast DDS 2.14 and 3.2. It depends on their internals",
                self.library
            ));
        }
        if self.is_secured {
            caveats.push(format!("DDS security hides the contents of datagrams. {SENDING}. {READING}"));
        }
        if self.has_tcp {
            caveats.push(format!("Fast DDS may use TCP, which bypasses the bridge's queues. {SENDING}. {READING}"));
        }
        if self.has_shared_memory {
            caveats.push(format!(
                "Fast DDS uses its shared memory for peers on this computer, which bypasses the bridge's queues. \
                 {READING}. Nothing reaches such a peer if it has another /dev/shm"
            ));
        }
        if self.has_writer_profile {
            caveats.push(format!(
                "an XML profile may replace the settings of writers. {SENDING}, unless the profile sets the property \
                 fastdds.max_message_size to {SHORT_DATAGRAM}"
            ));
        }
        if self.receive_buffer < RECEIVE_BUFFER {
            caveats.push(format!(
                "all subscriptions share a receive buffer of {} kB, so large best-effort messages that arrive together \
                 can be lost. Run `sysctl net.core.rmem_max={RECEIVE_BUFFER}`",
                self.receive_buffer / 1000
            ));
        }
        if !self.sees_local_buffers {
            caveats.push(
                "large best-effort messages can overflow the receive buffer of a DDS node on this computer, because \
                 the kernel does not show how full it is. Run `modprobe udp_diag`, or use reliable QoS"
                    .into(),
            );
        }
        if !self.is_history_fixed {
            caveats.push(
                "this build of Fast DDS can get stuck on a large message that its writer withdraws. The bridge then \
                 restarts after 15 s"
                    .into(),
            );
        }
        caveats
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_deviation_from_the_usual_setup_has_its_caveat() {
        let usual = Setup {
            library: "libfastdds.so.3.2.4".into(),
            is_history_fixed: true,
            is_secured: false,
            has_tcp: false,
            has_shared_memory: false,
            has_writer_profile: false,
            receive_buffer: RECEIVE_BUFFER,
            sees_local_buffers: true,
        };
        assert!(usual.caveats().is_empty());
        for (setup, words) in [
            (Setup { library: "libfastdds.so.3.20".into(), ..usual.clone() }, "not tested with libfastdds.so.3.20"),
            (Setup { is_history_fixed: false, ..usual.clone() }, "can get stuck"),
            (Setup { sees_local_buffers: false, ..usual.clone() }, "udp_diag"),
            (Setup { is_secured: true, ..usual.clone() }, "DDS security"),
            (Setup { receive_buffer: 212_992, ..usual.clone() }, "receive buffer of 212 kB"),
        ] {
            let caveats = setup.caveats();
            assert!(caveats.len() == 1 && caveats[0].contains(words), "{caveats:?}");
        }
    }
}
