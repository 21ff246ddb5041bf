//! The checked settings of a bridge.

use crate::names::BridgeName;
use crate::policy::TopicSetting;
use crate::view::View;
use shoal_rmw::Reach;
use shoal_rmw::discovery::Discovery;
use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

/// Everything that configures a bridge.
#[derive(Clone, Debug)]
pub struct Options {
    /// `ROS_DOMAIN_ID` on this computer.
    pub domain_id: usize,
    /// The name by which other bridges know this bridge.
    pub name: BridgeName,
    /// Which nodes and endpoints cross, and under which names.
    pub view: View,
    /// Rate limits, priorities and age limits of topics.
    pub topics: Vec<TopicSetting>,
    /// How long remote publishers and subscriptions stay in the graph after their link is lost.
    pub patience: Duration,
    /// Addresses, certificates and quotas.
    pub link: LinkOptions,
    /// The options that only a DDS bridge has.
    pub dds: DdsOptions,
    /// The process ID of the supervisor, if the bridge runs as a worker.
    pub supervisor: Option<u32>,
    /// The path of the log, if a node has started the bridge.
    pub log: Option<String>,
}

/// The options that only a DDS bridge has.
#[derive(Clone, Copy, Debug, Default)]
pub struct DdsOptions {
    /// Announce nodes in the form that ROS 2 Humble reads, from the start. `None`: if the transports make that necessary.
    pub humble: Option<bool>,
    /// Connect DDS with the networks of the domain's other bridges, too.
    pub forward: bool,
}

/// How the bridge connects to its peers.
#[derive(Clone, Debug)]
pub struct LinkOptions {
    /// The addresses on which the bridge accepts connections.
    pub listen: Vec<Address>,
    /// The addresses to which the bridge connects. It retries until it succeeds, and reconnects after a link is lost.
    pub connect: Vec<Address>,
    /// Certificates, for endpoints that begin with `tls/`.
    pub tls: Option<TlsOptions>,
    /// A link that is silent for this long counts as lost.
    pub timeout: Duration,
    /// The resources that each peer may use.
    pub quotas: Quotas,
}

impl Default for LinkOptions {
    fn default() -> Self {
        Self {
            listen: Vec::new(),
            connect: Vec::new(),
            tls: None,
            timeout: Duration::from_secs(10),
            quotas: Quotas::default(),
        }
    }
}

impl LinkOptions {
    /// How far a Zenoh bridge reaches. A loopback address may lead to a router or a tunnel, so the bridge stays on this
    /// computer only if its environment says so too.
    pub fn reach(&self) -> Reach {
        let is_local = self.listen.iter().chain(&self.connect).all(Address::is_loopback);
        if is_local && Discovery::reach_of_environment() <= Reach::Localhost {
            Reach::Localhost
        } else {
            Reach::NamedPeers
        }
    }

    /// Explains the problem if no other computer can reach the bridge.
    pub fn obstacle(&self) -> Option<String> {
        let first = self.listen.first()?;
        if !self.connect.is_empty() || !self.listen.iter().all(Address::is_loopback) {
            return None;
        }
        Some(format!(
            "the bridge listens only on loopback, which no other computer reaches. Start it with --listen 0.0.0.0:{}, \
             or with --connect HOST:PORT",
            first.port
        ))
    }
}

/// The PEM files for TLS. Each side presents a certificate and verifies the certificate of the other side.
#[derive(Clone, Debug)]
pub struct TlsOptions {
    /// The certificate of the only authority that the bridge trusts.
    pub authority: PathBuf,
    /// The certificate that this bridge presents.
    pub certificate: PathBuf,
    /// The private key of that certificate.
    pub key: PathBuf,
}

/// Limits for the resources that one peer may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quotas {
    /// The number of nodes and endpoints.
    pub entities: usize,
    /// The length of an endpoint's names in bytes: those of its node, topic and type, which make up its Zenoh key.
    pub name: usize,
    /// The size of one message in bytes.
    pub message: usize,
    /// The shared memory that the peer's messages may occupy, in bytes. `None`: half of the memory limit.
    pub memory: Option<u64>,
}

impl Default for Quotas {
    fn default() -> Self {
        Self { entities: 25_000, name: 2048, message: 256 << 20, memory: None }
    }
}

/// A host and a port, for TCP or for TLS.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    /// Whether connections use TLS.
    pub is_tls: bool,
    /// A host name or an IP address. An IPv6 address is stored without brackets.
    pub host: String,
    /// The TCP and UDP port.
    pub port: u16,
}

/// The error for an invalid address.
#[derive(Debug, thiserror::Error)]
#[error("'{0}' is no address: write HOST:PORT, such as 192.168.1.5:7447 or [fd00::5]:7447, or tls/HOST:PORT")]
pub struct EndpointError(String);

impl FromStr for Address {
    type Err = EndpointError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (protocol, address) = text.split_once('/').unwrap_or(("tcp", text));
        let parsed = address.rsplit_once(':').and_then(|(host, port)| {
            let host = host.strip_circumfix('[', ']').unwrap_or(host);
            let is_right = !host.is_empty() && !host.contains(['/', '?', '#', ' ', ',', '[', ']']);
            let (is_tls, port) = (protocol == "tls", port.parse().ok()?);
            (is_right && (is_tls || protocol == "tcp")).then(|| Self { is_tls, host: host.to_owned(), port })
        });
        parsed.ok_or_else(|| EndpointError(text.to_owned()))
    }
}

impl Address {
    fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }

    /// The prefix that Zenoh uses for this kind of address.
    pub fn protocol(&self) -> &'static str {
        if self.is_tls { "tls" } else { "tcp" }
    }
}

impl std::fmt::Display for Address {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (open, close) = if self.host.contains(':') { ("[", "]") } else { ("", "") };
        write!(f, "{}/{open}{}{close}:{}", self.protocol(), self.host, self.port)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_endpoint_is_refused() {
        for text in ["", "7447", ":7447", "host", "host:x", "udp/host:1", "tcp/host:1?x", "host:70000", "[::1:7447"] {
            assert!(text.parse::<Address>().is_err(), "{text}");
        }
        let endpoint: Address = "tls/[::1]:7447".parse().expect("an endpoint");
        assert_eq!((endpoint.host.as_str(), endpoint.to_string().as_str()), ("::1", "tls/[::1]:7447"));
    }
}
