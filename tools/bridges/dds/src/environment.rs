//! The variables of ROS 2 for discovery and security. For a node, rcl reads them and passes them to the RMW.
//!
//! The bridge does not load rcl for that, because the rcl from PyPI works only inside a Python process.

use crate::error::{Error, Result};
use shoal_rmw::discovery::{Discovery, DiscoveryRange};
use std::path::{Path, PathBuf};

/// The RMW API stores the address of a static peer in 256 bytes, including a NUL.
const MAX_PEER_LENGTH: usize = 255;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Environment {
    pub(crate) discovery: Discovery,
    is_localhost_only: bool,
    discovery_server: String,
    pub(crate) enclave: String,
    /// The folder with the enclave's keys and permissions. `None`: security is off.
    pub(crate) security_folder: Option<PathBuf>,
    pub(crate) enforces_security: bool,
}

impl Environment {
    /// `variable` returns the value of an environment variable that is set and not empty.
    pub(crate) fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self> {
        // That file often limits the nodes to some interfaces, and the bridge would use all.
        if variable("CYCLONEDDS_URI").is_some() {
            return Err(Error::Setting(
                "CYCLONEDDS_URI is set, but the bridge uses Fast DDS, and would ignore the interfaces and peers in it. \
                 Unset it for the bridge, and limit the bridge with ROS_AUTOMATIC_DISCOVERY_RANGE and ROS_STATIC_PEERS, \
                 or with an XML profile of Fast DDS"
                    .into(),
            ));
        }
        let discovery = Discovery::read(&variable).map_err(Error::Setting)?;
        let variable = |name| variable(name).unwrap_or_default();
        if let Some(peer) = discovery.static_peers.iter().find(|peer| peer.len() > MAX_PEER_LENGTH) {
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
            discovery,
            is_localhost_only: variable("ROS_LOCALHOST_ONLY") == "1",
            discovery_server,
            enclave,
            security_folder,
            enforces_security,
        })
    }

    /// If a variable keeps the bridge from discovering other computers: a sentence that explains that to the user.
    pub(crate) fn discovery_warning(&self) -> Option<String> {
        let peers = if self.discovery.static_peers.is_empty() { "" } else { ", ROS_STATIC_PEERS," };
        let reach = "and computers that name it as a peer";
        let effect = match self.discovery.range {
            _ if self.is_localhost_only => format!("ROS_LOCALHOST_ONLY=1 limits discovery to this computer {reach}"),
            DiscoveryRange::Localhost => {
                format!("ROS_AUTOMATIC_DISCOVERY_RANGE=LOCALHOST limits discovery to this computer{peers} {reach}")
            }
            DiscoveryRange::Off => "ROS_AUTOMATIC_DISCOVERY_RANGE=OFF turns discovery off".to_owned(),
            DiscoveryRange::Subnet | DiscoveryRange::SystemDefault => return None,
        };
        Some(format!("{effect}. To reach other computers, start the nodes and the bridge without it"))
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
        Environment::read(|name| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).into()))
    }

    #[test]
    fn a_setting_that_would_open_the_network_by_mistake_is_refused() {
        let refusal = |variables| read(variables).expect_err("invalid").to_string();
        assert!(refusal(&[("ROS_AUTOMATIC_DISCOVERY_RANGE", "localhost")]).contains("\"localhost\""));
        assert!(refusal(&[("CYCLONEDDS_URI", "file:///etc/loopback.xml")]).contains("CYCLONEDDS_URI is set"));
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
