//! The settings with which a user asks for a bridge to other computers: `SHOAL_NETWORK`, or else the peers of DDS.

use std::path::{Path, PathBuf};

use super::dds_limits::is_loopback;
use super::discovery::Discovery;
use super::text::{read_text, toml_error};

/// The variable that chooses the bridge.
pub const VARIABLE: &str = "SHOAL_NETWORK";

/// The variables that decide whom a DDS bridge reaches, each with the value that is as good as none.
const DISCOVERY: [(&str, &str); 7] = [
    ("ROS_STATIC_PEERS", ""),
    ("ROS_DISCOVERY_SERVER", ""),
    ("ROS_AUTOMATIC_DISCOVERY_RANGE", "SUBNET"),
    ("ROS_LOCALHOST_ONLY", "0"),
    ("ROS_SECURITY_ENABLE", "false"),
    ("FASTDDS_DEFAULT_PROFILES_FILE", ""),
    ("FASTRTPS_DEFAULT_PROFILES_FILE", ""),
];

/// The protocol of a bridge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BridgeKind {
    /// `shoal bridge --dds`.
    Dds,
    /// `shoal bridge`.
    Zenoh,
}

/// The bridge that a user has asked for.
#[derive(Debug, PartialEq, Eq)]
pub struct NetworkRequest {
    /// Its protocol.
    pub kind: BridgeKind,
    /// Only the peers of DDS ask for it. They may be left over from DDS, or be meant for a bridge of the user's own.
    pub is_implied: bool,
    /// The absolute path of its configuration file.
    pub config: Option<PathBuf>,
    /// The file and the discovery variables as one line, by which two requests are compared.
    pub settings: String,
}

impl NetworkRequest {
    /// Reads the request, if there is one. `variable` returns the value of an environment variable that is set and not
    /// empty.
    ///
    /// # Errors
    /// The value is neither a keyword nor a TOML file.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Option<NetworkRequest>, String> {
        let value = variable(VARIABLE).filter(|value| !value.trim().is_empty());
        let (kind, config) = match value.as_deref().map(str::trim) {
            None if names_peers(&variable) => (BridgeKind::Dds, None),
            None => return Ok(None),
            Some(word) if word.eq_ignore_ascii_case("off") => return Ok(None),
            Some(word) if word.eq_ignore_ascii_case("dds") => (BridgeKind::Dds, None),
            Some(file) => {
                let wrong = |reason| format!("{VARIABLE}={file} is not dds, off or a bridge's TOML file: {reason}");
                let path = std::path::absolute(file).map_err(|reason| wrong(reason.to_string()))?;
                (kind_of_file(&path).map_err(wrong)?, Some(path))
            }
        };
        let mut settings = format!("{VARIABLE}={}", config.as_deref().unwrap_or(Path::new("dds")).display());
        for (name, default) in DISCOVERY.into_iter().filter(|_| kind == BridgeKind::Dds) {
            if let Some(value) = variable(name).filter(|value| value != default) {
                settings += &format!(" {name}={value}");
            }
        }
        Ok(Some(NetworkRequest { kind, is_implied: value.is_none(), config, settings }))
    }
}

/// Whether a node on DDS would search for another computer that the user has named. Laptops may use a local server.
fn names_peers(variable: impl Fn(&str) -> Option<String>) -> bool {
    let has_peer = Discovery::read(&variable).is_ok_and(|it| !it.static_peers.iter().all(|peer| is_loopback(peer)));
    has_peer || variable("ROS_DISCOVERY_SERVER").is_some()
}

/// Only a Zenoh bridge has addresses, and it needs one.
fn kind_of_file(path: &Path) -> Result<BridgeKind, String> {
    // The bridge could not read a pipe a second time, and would run without its rules.
    if path.exists() && !path.is_file() {
        return Err("it is not a regular file".into());
    }
    let text = read_text(path).map_err(|reason| reason.to_string())?;
    let table: toml::Table = toml::from_str(&text).map_err(|error| toml_error(&text, &error))?;
    let has_address = table.contains_key("listen") || table.contains_key("connect");
    Ok(if has_address { BridgeKind::Zenoh } else { BridgeKind::Dds })
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;
    use shoal_test_support::TempDir;

    fn read(variables: &[(&str, &str)]) -> Result<Option<NetworkRequest>, String> {
        NetworkRequest::read(|name| variables.iter().find(|(known, _)| *known == name).map(|(_, it)| (*it).into()))
    }

    fn kind(variables: &[(&str, &str)]) -> Option<BridgeKind> {
        read(variables).expect("valid").map(|request| request.kind)
    }

    #[test]
    fn only_a_setting_asks_for_a_bridge() {
        assert_eq!(kind(&[("ROS_AUTOMATIC_DISCOVERY_RANGE", "SUBNET"), ("CYCLONEDDS_URI", "a.xml")]), None);
        for word in ["dds", "DDS", "dds\r"] {
            assert_eq!(kind(&[(VARIABLE, word)]), Some(BridgeKind::Dds));
        }
        for peers in [";", "localhost;127.0.0.1"] {
            assert_eq!(kind(&[("ROS_STATIC_PEERS", peers)]), None);
        }
        assert_eq!(kind(&[("ROS_STATIC_PEERS", "10.0.0.2"), ("ROS_LOCALHOST_ONLY", "1")]), None);
        for peers in ["ROS_STATIC_PEERS", "ROS_DISCOVERY_SERVER"] {
            assert_eq!(kind(&[(peers, "10.0.0.2")]), Some(BridgeKind::Dds));
            assert_eq!(kind(&[(peers, "10.0.0.2"), (VARIABLE, "Off")]), None);
            assert!(read(&[(peers, "10.0.0.2"), (VARIABLE, "of")]).expect_err("a typo").contains("=of is not dds"));
        }
    }

    #[test]
    fn a_file_with_an_address_asks_for_zenoh() {
        let folder = TempDir::in_shared_memory();
        let path = folder.path().join("bridge.toml");
        let variables = [(VARIABLE, path.to_str().expect("UTF-8"))];
        for (text, expected) in [
            ("allow = ['/scan']\n# connect = []", BridgeKind::Dds),
            ("\u{feff}connect = ['laptop:7447']\r\n", BridgeKind::Zenoh),
            ("listen = ['0.0.0.0:7447']", BridgeKind::Zenoh),
        ] {
            std::fs::write(&path, text).expect("a file");
            assert_eq!(kind(&variables), Some(expected), "{text}");
        }
        std::fs::write(&path, "connect = [").expect("a file");
        assert!(read(&variables).expect_err("no TOML").contains("line 1"));
        assert!(read(&[(VARIABLE, "/dev/null")]).expect_err("a device").contains("regular file"));
    }
}
