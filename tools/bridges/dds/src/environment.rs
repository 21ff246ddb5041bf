//! The variables of ROS 2 for discovery and security. For a node, rcl reads them and passes them to the RMW.
//!
//! The bridge does not load rcl for that, because the rcl from PyPI works only inside a Python process.

use crate::error::{Error, Result};
use std::path::{Path, PathBuf};

/// The RMW API stores the address of a static peer in 256 bytes, including a NUL.
const MAX_PEER_LENGTH: usize = 255;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum DiscoveryRange {
    Off,
    Localhost,
    Subnet,
    SystemDefault,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Environment {
    pub(crate) range: DiscoveryRange,
    pub(crate) static_peers: Vec<String>,
    is_localhost_only: bool,
    discovery_server: String,
    pub(crate) enclave: String,
    /// The folder with the enclave's keys and permissions. `None`: security is off.
    pub(crate) security_folder: Option<PathBuf>,
    pub(crate) enforces_security: bool,
    has_cyclone_settings: bool,
}

impl Environment {
    /// `variable` returns the value of an environment variable, or an empty string.
    pub(crate) fn read(variable: impl Fn(&str) -> String) -> Result<Self> {
        let is_localhost_only = variable("ROS_LOCALHOST_ONLY") == "1";
        let range = match variable("ROS_AUTOMATIC_DISCOVERY_RANGE").as_str() {
            _ if is_localhost_only => DiscoveryRange::Localhost,
            "" | "SUBNET" => DiscoveryRange::Subnet,
            "LOCALHOST" => DiscoveryRange::Localhost,
            "OFF" => DiscoveryRange::Off,
            "SYSTEM_DEFAULT" => DiscoveryRange::SystemDefault,
            other => {
                return Err(Error::Setting(format!(
                    "ROS_AUTOMATIC_DISCOVERY_RANGE is {other:?}: set it to SUBNET, LOCALHOST, OFF or SYSTEM_DEFAULT"
                )));
            }
        };
        let peers = variable("ROS_STATIC_PEERS");
        let static_peers: Vec<_> =
            peers.split(';').filter(|peer| !peer.is_empty() && !is_localhost_only).map(str::to_owned).collect();
        if let Some(peer) = static_peers.iter().find(|peer| peer.len() > MAX_PEER_LENGTH) {
            return Err(Error::Setting(format!("{peer:?} in ROS_STATIC_PEERS is too long: separate the hosts with ;")));
        }
        let enclave = variable("ROS_SECURITY_ENCLAVE_OVERRIDE");
        let enclave = if enclave.is_empty() { "/".to_owned() } else { enclave };
        let (is_enabled, keystore) = (variable("ROS_SECURITY_ENABLE") == "true", variable("ROS_SECURITY_KEYSTORE"));
        let enforces_security = is_enabled && variable("ROS_SECURITY_STRATEGY") == "Enforce";
        let folder = Path::new(&keystore).join("enclaves").join(enclave.trim_start_matches('/'));
        let has_keys = is_enabled && !keystore.is_empty() && folder.is_dir();
        let security_folder = has_keys.then(|| folder.clone());
        if enforces_security && security_folder.is_none() {
            return Err(Error::Setting(format!(
                "security is enforced, but there is no folder {}: set ROS_SECURITY_KEYSTORE, and name the bridge's \
                 enclave with ROS_SECURITY_ENCLAVE_OVERRIDE",
                folder.display()
            )));
        }
        let discovery_server = variable("ROS_DISCOVERY_SERVER");
        Ok(Self {
            range,
            static_peers,
            is_localhost_only,
            discovery_server,
            enclave,
            security_folder,
            enforces_security,
            has_cyclone_settings: !variable("CYCLONEDDS_URI").is_empty(),
        })
    }

    pub(crate) fn stays_on_this_computer(&self) -> bool {
        let finds_no_host = self.static_peers.is_empty() && self.discovery_server.is_empty();
        self.range == DiscoveryRange::Off || (self.range == DiscoveryRange::Localhost && finds_no_host)
    }

    /// If a variable keeps the bridge from discovering other computers: a sentence that explains that to the user.
    pub(crate) fn discovery_warning(&self) -> Option<String> {
        let peers = if self.static_peers.is_empty() { "" } else { " and ROS_STATIC_PEERS" };
        let effect = match self.range {
            _ if self.is_localhost_only => "ROS_LOCALHOST_ONLY=1 limits discovery to this computer".to_owned(),
            DiscoveryRange::Localhost => {
                format!("ROS_AUTOMATIC_DISCOVERY_RANGE=LOCALHOST limits discovery to this computer{peers}")
            }
            DiscoveryRange::Off => "ROS_AUTOMATIC_DISCOVERY_RANGE=OFF turns discovery off".to_owned(),
            DiscoveryRange::Subnet | DiscoveryRange::SystemDefault => return None,
        };
        Some(format!("{effect}. To reach other computers, start the bridge without it"))
    }

    /// For the status of an unconnected bridge: a sentence for each setting that could keep peers from connecting.
    pub(crate) fn connection_hints(&self) -> Vec<String> {
        let mut hints = Vec::new();
        if !self.discovery_server.is_empty() {
            hints.push(format!("with ROS_DISCOVERY_SERVER={}, peers need that server", self.discovery_server));
        }
        if self.security_folder.is_some() {
            hints.push("with ROS_SECURITY_ENABLE=true, peers need keys of the same keystore".to_owned());
        }
        if self.has_cyclone_settings {
            hints.push("the bridge does not read CYCLONEDDS_URI: list its peers in ROS_STATIC_PEERS".to_owned());
        }
        if has_interface_list() {
            hints.push("an XML profile of Fast DDS limits the bridge to some network interfaces".to_owned());
        }
        hints
    }

    /// The warning for a user who has enabled SROS2: how much of it applies to the bridge.
    pub(crate) fn security_warning(&self) -> String {
        let enclave = &self.enclave;
        if self.security_folder.is_some() {
            format!("on DDS, all nodes of this computer have the permissions of the bridge's enclave {enclave:?}")
        } else {
            format!(
                "ROS 2 security is enabled, but the bridge runs without it. Set ROS_SECURITY_ENABLE=true, and \
                 ROS_SECURITY_KEYSTORE to a keystore with the enclave {enclave:?}"
            )
        }
    }
}

/// Whether the user's XML profiles restrict Fast DDS to some interfaces. It resolves that list only for a new
/// participant.
pub(crate) fn has_interface_list() -> bool {
    let settings = fast_dds_settings();
    settings.contains("<interfaceWhiteList") || settings.contains("<allowlist")
}

/// The user's XML profiles and transport variables as one text, for callers that search it for keywords.
pub(crate) fn fast_dds_settings() -> String {
    let named =
        ["FASTDDS_DEFAULT_PROFILES_FILE", "FASTRTPS_DEFAULT_PROFILES_FILE"].into_iter().filter_map(std::env::var_os);
    let files = named.chain(["DEFAULT_FASTDDS_PROFILES.xml".into(), "DEFAULT_FASTRTPS_PROFILES.xml".into()]);
    let variables = ["FASTDDS_BUILTIN_TRANSPORTS", "ROS_DISCOVERY_SERVER"].into_iter().flat_map(std::env::var);
    let easy_mode = std::env::var_os("ROS2_EASY_MODE").filter(|address| !address.is_empty()).map(|_| "P2P".into());
    files
        .flat_map(std::fs::read_to_string)
        .map(|xml| without_comments(&xml))
        .chain(variables)
        .chain(easy_mode)
        .collect()
}

fn without_comments(xml: &str) -> String {
    xml.split("-->").map(|part| part.split_once("<!--").map_or(part, |(before, _)| before)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(variables: &[(&str, &str)]) -> Result<Environment> {
        Environment::read(|name| {
            variables.iter().find(|(known, _)| *known == name).map_or("", |(_, value)| value).into()
        })
    }

    #[test]
    fn localhost_only_overrides_the_range_and_the_peers() {
        let peers = ("ROS_STATIC_PEERS", "a;10.0.0.2;");
        let open = read(&[peers]).expect("valid");
        assert_eq!((open.range, open.static_peers), (DiscoveryRange::Subnet, vec!["a".into(), "10.0.0.2".into()]));
        let closed = read(&[peers, ("ROS_LOCALHOST_ONLY", "1")]).expect("valid");
        assert_eq!((closed.range, closed.static_peers.len()), (DiscoveryRange::Localhost, 0));
    }

    #[test]
    fn a_setting_that_would_open_the_network_by_mistake_is_refused() {
        let refusal = |variables| read(variables).expect_err("invalid").to_string();
        assert!(refusal(&[("ROS_AUTOMATIC_DISCOVERY_RANGE", "localhost")]).contains("\"localhost\""));
        let enforced =
            [("ROS_SECURITY_ENABLE", "true"), ("ROS_SECURITY_STRATEGY", "Enforce"), ("ROS_SECURITY_KEYSTORE", "/no")];
        assert!(refusal(&enforced).contains("/no/enclaves"));
    }

    #[test]
    fn permissive_security_without_keys_is_reported() {
        let environment = read(&[("ROS_SECURITY_ENABLE", "true"), ("ROS_SECURITY_KEYSTORE", "/no")]).expect("valid");
        assert!(environment.security_warning().contains("runs without it"));
    }
}
