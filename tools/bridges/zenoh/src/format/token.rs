//! Liveliness tokens, with which an entity announces that it exists and describes itself.
//!
//! ```text
//! @ros2_lv/<domain>/<session>/<node id>/<id>/<kind>/<enclave>/<namespace>/<node name>
//! ```
//!
//! For an endpoint `/<name>/<type>/<type hash>/<profile>` follow. Inside a part, `/` is written as `%`.
//!
//! A bridge adds `/backends:cpu:` for a subscription, and at the end its release and its site. `rmw_zenoh_cpp` ignores
//! what it does not know.

use super::frame::{Release, Site, own_mark, parse_mark};
use super::names::{hash_text, parse_hash};
use super::profile;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::names::{from_dds, to_dds};
use shoal_rmw::{Gid, Kind, Qos, TypeHash};
use xxhash_rust::xxh3::xxh3_128;

const PREFIX: &str = "@ros2_lv";

/// Without this suffix, publishers of ROS 2 Lyrical send no messages with a `uint8[]` to a subscription.
const BACKENDS: &str = "/backends:cpu:";

const KINDS: [(Kind, &str); 5] = [
    (Kind::Node, "NN"),
    (Kind::Publisher, "MP"),
    (Kind::Subscription, "MS"),
    (Kind::Service, "SS"),
    (Kind::Client, "SC"),
];

/// The part of a token that describes the node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NodeToken {
    /// `ROS_DOMAIN_ID`.
    pub domain: usize,
    /// Identifies the process: hexadecimal, without leading zeros.
    pub session: String,
    /// Identifies the node within its process.
    pub id: String,
    /// For example `/`.
    pub enclave: String,
    /// For example `/`.
    pub namespace: String,
    /// Name without namespace.
    pub name: String,
    /// The site of the node. `None`: the node runs on `rmw_zenoh_cpp`.
    pub site: Option<Site>,
}

/// The part of a token that describes an endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointToken {
    /// Identifies the endpoint within its process.
    pub id: String,
    /// Publisher, subscription, service or client.
    pub kind: Kind,
    /// Topic or service, with a slash at the beginning.
    pub name: String,
    /// For example `std_msgs/msg/String`.
    pub type_name: String,
    /// The hash of the type.
    pub type_hash: TypeHash,
    /// The QoS profile.
    pub qos: Qos,
}

impl EndpointToken {
    /// The endpoint without its ID.
    pub fn endpoint(&self) -> Endpoint {
        let Self { kind, name, type_name, type_hash, qos, .. } = self.clone();
        Endpoint { kind, name, type_name, type_hash, qos }
    }
}

/// A Zenoh liveliness token, which announces one entity on the network: a bridge, node or endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// The node, or the endpoint's node.
    pub node: NodeToken,
    /// `None`: the token describes the node itself.
    pub endpoint: Option<EndpointToken>,
}

/// The key expression that matches all tokens of a domain.
pub fn all(domain: usize) -> String {
    format!("{PREFIX}/{domain}/**")
}

/// Whether a key is that of a token.
pub fn is_token(key: &str) -> bool {
    key.starts_with(PREFIX)
}

/// Escapes a name, so that it forms one non-empty part of a key.
fn escape(text: &str) -> String {
    match text {
        "" => "%".to_owned(),
        text => text.replace('/', "%"),
    }
}

fn unescape(part: &str) -> String {
    part.replace('%', "/")
}

fn kind_text(kind: Kind) -> &'static str {
    KINDS.iter().find(|(known, _)| *known == kind).map_or("NN", |(_, text)| text)
}

impl Token {
    /// Writes the key.
    pub fn to_key(&self) -> String {
        let Some(site) = self.node.site else { return self.key_without_site() };
        let reads = self.endpoint.as_ref().is_some_and(|endpoint| endpoint.kind == Kind::Subscription);
        format!("{}{}/{}:{site:x}", self.key_without_site(), if reads { BACKENDS } else { "" }, own_mark())
    }

    fn key_without_site(&self) -> String {
        let Token { node, endpoint } = self;
        let id = endpoint.as_ref().map_or(&node.id, |endpoint| &endpoint.id);
        let kind = kind_text(endpoint.as_ref().map_or(Kind::Node, |endpoint| endpoint.kind));
        let NodeToken { domain, session, id: node_id, .. } = node;
        let [enclave, namespace, name] = [&node.enclave, &node.namespace, &node.name].map(|text| escape(text));
        let key = format!("{PREFIX}/{domain}/{session}/{node_id}/{id}/{kind}/{enclave}/{namespace}/{name}");
        let Some(endpoint) = endpoint else { return key };
        let (ty, hash) = (to_dds(&endpoint.type_name), hash_text(&endpoint.type_hash));
        format!("{key}/{}/{ty}/{hash}/{}", escape(&endpoint.name), profile::to_text(&endpoint.qos))
    }

    /// Parses a key, and ignores parts that `rmw_zenoh_cpp` adds at the end. `None`: the key is not a token of a known
    /// kind, or comes from a bridge of another release.
    pub fn parse(key: &str) -> Option<Token> {
        let (key, site) = match split_suffix(key) {
            Some((key, Release::OWN, site)) => (key, Some(site)),
            Some(_) => return None,
            None => (key, None),
        };
        let mut parts = key.split('/');
        let mut next = || parts.next().filter(|part| !part.is_empty());
        if next()? != PREFIX {
            return None;
        }
        let domain = next()?.parse().ok()?;
        let [session, node_id, id] = [next()?, next()?, next()?].map(str::to_owned);
        let text = next()?;
        let kind = KINDS.iter().find(|(_, known)| *known == text)?.0;
        let [enclave, namespace, name] = [next()?, next()?, next()?].map(unescape);
        let node = NodeToken { domain, session, id: node_id, enclave, namespace, name, site };
        if kind == Kind::Node {
            return Some(Token { node, endpoint: None });
        }
        // Refuse wildcards: they could match topics that the rules deny.
        let name = Some(unescape(next()?)).filter(|name| name.starts_with('/') && !key.contains('*'))?;
        let type_name = from_dds(next()?)?;
        let type_hash = parse_hash(next()?);
        let qos = profile::from_text(next()?)?;
        Some(Token { node, endpoint: Some(EndpointToken { id, kind, name, type_name, type_hash, qos }) })
    }
}

/// Splits off what a bridge has added at the end. `None`: the token does not come from a bridge.
fn split_suffix(key: &str) -> Option<(&str, Release, Site)> {
    let (before, last) = key.rsplit_once('/')?;
    let (mark, site) = last.split_once(':')?;
    Some((before, parse_mark(mark)?, Site::from_str_radix(site, 16).ok()?))
}

/// The release of the bridge that has declared a token, unless it is this one.
pub fn other_release(key: &str) -> Option<Release> {
    split_suffix(key).map(|(_, release, _)| release).filter(|release| *release != Release::OWN)
}

/// The GID of the entity with this token.
pub fn gid(key: &str) -> Gid {
    let key = split_suffix(key).map_or(key, |(key, ..)| key);
    Gid(xxh3_128(key.as_bytes()).to_le_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    const HASH: &str = "RIHS01_df668c740482bbd48fb39d76a70dfd4bd59db1288021743503259e948f6b1a18";

    #[test]
    fn a_node_is_read_and_written() {
        let key = "@ros2_lv/2/aac3178e146ba6f1fc6e6a4085e77f21/0/0/NN/%/%robot%left/listener";
        let token = Token::parse(key).expect("a token");
        assert_eq!((token.node.domain, token.node.namespace.as_str()), (2, "/robot/left"));
        assert_eq!((token.node.enclave.as_str(), token.node.name.as_str()), ("/", "listener"));
        assert_eq!(token.endpoint, None);
        assert_eq!(token.to_key(), key);
    }

    #[test]
    fn an_endpoint_is_read_and_written() {
        let key =
            format!("@ros2_lv/2/8b20/0/10/MP/%/%/talker/%chatter/std_msgs::msg::dds_::String_/{HASH}/::,7:,:,:,,");
        let token = Token::parse(&key).expect("a token");
        let endpoint = token.endpoint.as_ref().expect("an endpoint");
        assert_eq!((endpoint.kind, endpoint.name.as_str()), (Kind::Publisher, "/chatter"));
        assert_eq!((endpoint.type_name.as_str(), endpoint.qos.depth), ("std_msgs/msg/String", 7));
        assert_eq!((token.node.id.as_str(), endpoint.id.as_str()), ("0", "10"));
        assert_eq!(token.to_key(), key);
        assert_eq!(Token::parse(&format!("{key}/backends:cpu:")), Some(token), "Lyrical says more");
    }

    #[test]
    fn a_bridge_adds_its_site_which_is_no_part_of_the_gid() {
        let plain = format!("@ros2_lv/2/8b20/0/10/MS/%/%/n/%t/a::msg::dds_::B_/{HASH}/::,7:,:,:,,/backends:cpu:");
        let key = format!("{plain}/{}:ab", own_mark());
        let token = Token::parse(&key).expect("a token");
        assert_eq!((token.node.site, token.to_key(), gid(&key)), (Some(0xab), key, gid(&plain)));
    }

    #[test]
    fn what_is_no_token_is_refused() {
        for key in [
            "",
            "@ros2_lv/0",
            "@ros2_lv/x/1/0/0/NN/%/%/n",
            "@ros2_lv/0/1/0/0/XX/%/%/n",
            "@ros2_lv/0/1/0/0/NN/%//n",
            "@ros2_lv/0/1/0/1/MP/%/%/n/%t/String/h/::,7:,:,:,,",
            "@ros2_lv/0/1/0/1/MP/%/%/n/%t",
            "@ros2_lv/0/1/0/1/MP/%/%/n/é/a::msg::dds_::B_/h/::,7:,:,:,,",
            "@ros2_lv/0/1/0/1/SS/%/%/n/%$*/a::msg::dds_::B_/h/::,7:,:,:,,",
            "0/chatter/std_msgs::msg::dds_::String_/h",
        ] {
            assert_eq!(Token::parse(key), None, "{key}");
        }
    }

    #[test]
    fn a_gid_is_the_hash_of_the_token() {
        // XXH3's own test value: the 128-bit hash of nothing.
        assert_eq!(gid("").0, 0x99aa06d3014798d86001c324468d497f_u128.to_le_bytes());
    }
}
