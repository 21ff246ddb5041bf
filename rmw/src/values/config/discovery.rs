//! The settings with which ROS 2 limits discovery, and how far a process with those settings reaches.

use shoal_registry::Reach;

use super::dds_limits::{self, is_loopback};
use super::text::value;

/// The variables that make Fast DDS ask a server for its peers, instead of the whole network. The last names a
/// file with such a variable.
const SERVERS: [&str; 3] = ["ROS_DISCOVERY_SERVER", "ROS2_EASY_MODE", "FASTDDS_ENVIRONMENT_FILE"];

/// `ROS_AUTOMATIC_DISCOVERY_RANGE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiscoveryRange {
    /// No other context is discovered.
    Off,
    /// The contexts of this computer, and of static peers.
    Localhost,
    /// The contexts that multicast reaches.
    Subnet,
    /// Whatever the middleware is configured for.
    SystemDefault,
}

/// Where a process searches for other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Discovery {
    /// How far it searches by itself.
    pub range: DiscoveryRange,
    /// The further computers on which it searches.
    pub static_peers: Vec<String>,
    /// Whether it uses a discovery server.
    pub has_server: bool,
    /// How far its configuration of DDS lets it reach.
    dds_limit: Reach,
}

impl Discovery {
    /// The settings of a node, for which rcl has read the range and the peers.
    pub fn of_node(range: DiscoveryRange, static_peers: Vec<String>) -> Discovery {
        Discovery::new(range, static_peers, value)
    }

    fn new(range: DiscoveryRange, static_peers: Vec<String>, variable: impl Fn(&str) -> Option<String>) -> Discovery {
        let has_server = SERVERS.into_iter().any(|name| variable(name).is_some());
        Discovery { range, static_peers, has_server, dds_limit: dds_limits::reach(variable) }
    }

    /// Reads the settings for a program without rcl. `variable` returns the value of an environment variable that is
    /// set and not empty.
    ///
    /// # Errors
    /// The range has an unknown value.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Discovery, String> {
        if variable("ROS_LOCALHOST_ONLY").is_some_and(|value| value == "1") {
            return Ok(Discovery::new(DiscoveryRange::Localhost, Vec::new(), variable));
        }
        let range = match variable("ROS_AUTOMATIC_DISCOVERY_RANGE").as_deref() {
            None | Some("SUBNET") => DiscoveryRange::Subnet,
            Some("LOCALHOST") => DiscoveryRange::Localhost,
            Some("OFF") => DiscoveryRange::Off,
            Some("SYSTEM_DEFAULT") => DiscoveryRange::SystemDefault,
            Some(other) => {
                return Err(format!(
                    "ROS_AUTOMATIC_DISCOVERY_RANGE is {other:?}: set it to SUBNET, LOCALHOST, OFF or SYSTEM_DEFAULT"
                ));
            }
        };
        let peers = variable("ROS_STATIC_PEERS").unwrap_or_default();
        let static_peers = peers.split(';').filter(|peer| !peer.is_empty()).map(str::to_owned).collect();
        Ok(Discovery::new(range, static_peers, variable))
    }

    /// How far the environment lets this process reach. As in rcl, an unknown range counts as `LOCALHOST`.
    pub fn reach_of_environment() -> Reach {
        Discovery::read(value).map_or(Reach::Localhost, |discovery| discovery.reach())
    }

    /// Which computers a node with these settings would find on DDS.
    pub fn reach(&self) -> Reach {
        let by_ros = match self.range {
            DiscoveryRange::Off => Reach::Off,
            _ if self.has_server => Reach::NamedPeers,
            DiscoveryRange::Localhost if self.static_peers.iter().all(|peer| is_loopback(peer)) => Reach::Localhost,
            DiscoveryRange::Localhost => Reach::NamedPeers,
            DiscoveryRange::Subnet | DiscoveryRange::SystemDefault => Reach::Network,
        };
        by_ros.min(self.dds_limit)
    }
}

/// What limits a node with this reach, as the end of a sentence that begins "the node is limited to".
pub fn limit(reach: Reach) -> &'static str {
    match reach {
        Reach::Off | Reach::Localhost => {
            "this computer (ROS_LOCALHOST_ONLY, ROS_AUTOMATIC_DISCOVERY_RANGE or its DDS configuration)"
        }
        Reach::NamedPeers | Reach::Network => {
            "some computers (ROS_STATIC_PEERS, ROS_DISCOVERY_SERVER or its DDS configuration)"
        }
    }
}

/// Advice for a user who wants a bridge to carry such a node.
pub const HOW_TO_CROSS: &str = "start the node without that limit, or start a DDS bridge with the same variables";

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    const RANGE: &str = "ROS_AUTOMATIC_DISCOVERY_RANGE";

    fn read(variables: &[(&str, &str)]) -> Result<Discovery, String> {
        Discovery::read(|name| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).into()))
    }

    #[test]
    fn each_setting_reaches_as_far_as_on_dds() {
        let (peers, server) = (("ROS_STATIC_PEERS", "a;10.0.0.2;"), ("ROS_DISCOVERY_SERVER", "10.0.0.2:11811"));
        for (variables, reach) in [
            (&[][..], Reach::Network),
            (&[peers], Reach::Network),
            (&[("ROS_LOCALHOST_ONLY", "0")], Reach::Network),
            (&[server], Reach::NamedPeers),
            (&[(RANGE, "LOCALHOST"), peers], Reach::NamedPeers),
            (&[(RANGE, "LOCALHOST")], Reach::Localhost),
            (&[(RANGE, "LOCALHOST"), ("ROS_STATIC_PEERS", "127.0.0.1;localhost")], Reach::Localhost),
            (&[("FASTDDS_BUILTIN_TRANSPORTS", "SHM"), server], Reach::Localhost),
            (&[("ROS_LOCALHOST_ONLY", "1"), (RANGE, "SUBNET"), peers], Reach::Localhost),
            (&[(RANGE, "OFF"), peers, server], Reach::Off),
        ] {
            assert_eq!(read(variables).expect("valid").reach(), reach, "{variables:?}");
        }
        assert_eq!(read(&[peers]).expect("valid").static_peers, ["a", "10.0.0.2"]);
        assert!(read(&[(RANGE, "localhost")]).expect_err("invalid").contains("\"localhost\""));
    }
}
