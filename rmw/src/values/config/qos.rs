//! QoS overrides: the tables `[[qos]]` of the file that `SHOAL_CONFIG` names.
//!
//! ```toml
//! [[qos]]
//! topic = "/scan"
//! side = "subscription"  # or "publisher"; default: both
//! node = "/mapper"       # default: all nodes
//! reliability = "best-effort"
//! durability = "volatile"
//! depth = 5
//! ```

use std::fmt;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use shoal_registry::{Durability, History, KEEP_ALL_DEPTH, Kind, Qos, Reliability};

use super::text::{full_name, word};

const SIDES: [(&str, Kind); 3] =
    [("publisher", Kind::Publisher), ("subscription", Kind::Subscription), ("subscriber", Kind::Subscription)];
const RELIABILITIES: [(&str, Reliability); 2] =
    [("reliable", Reliability::Reliable), ("best-effort", Reliability::BestEffort)];
const DURABILITIES: [(&str, Durability); 2] =
    [("volatile", Durability::Volatile), ("transient-local", Durability::TransientLocal)];

/// Policies that replace those which a node requests. `Display` prints the override as a TOML table.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub struct QosOverride {
    /// The full name of the topic.
    #[serde(deserialize_with = "full_name")]
    pub topic: String,
    /// `None`: publishers and subscriptions.
    #[serde(default, deserialize_with = "side")]
    pub side: Option<Kind>,
    /// The full name of the node. `None`: all nodes.
    #[serde(default, deserialize_with = "node")]
    pub node: Option<String>,
    /// The new reliability.
    #[serde(default, deserialize_with = "reliability")]
    pub reliability: Option<Reliability>,
    /// The new durability.
    #[serde(default, deserialize_with = "durability")]
    pub durability: Option<Durability>,
    /// The new depth, which also selects KEEP_LAST.
    #[serde(default, deserialize_with = "depth")]
    pub depth: Option<u32>,
}

impl QosOverride {
    /// Whether the override is for this endpoint.
    pub fn selects(&self, kind: Kind, node: &str, topic: &str) -> bool {
        let is_node = self.node.as_ref().is_none_or(|own| own == node);
        self.topic == topic && self.side.is_none_or(|side| side == kind) && is_node
    }

    /// Replaces the policies that the override sets.
    pub fn apply(&self, qos: &mut Qos) {
        if let Some(reliability) = self.reliability {
            qos.reliability = reliability;
            qos.is_lenient = false;
        }
        if let Some(durability) = self.durability {
            qos.durability = durability;
        }
        if let Some(depth) = self.depth {
            qos.history = History::KeepLast;
            qos.depth = depth;
        }
    }

    /// The policies as they are written in the file, such as `depth = 5`.
    pub fn policies(&self) -> Vec<String> {
        let mut lines = Vec::new();
        lines.extend(line("reliability", self.reliability, &RELIABILITIES));
        lines.extend(line("durability", self.durability, &DURABILITIES));
        lines.extend(self.depth.map(|depth| format!("depth = {depth}")));
        lines
    }
}

impl fmt::Display for QosOverride {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines = vec!["[[qos]]".to_owned(), format!("topic = {:?}", self.topic)];
        lines.extend(line("side", self.side, &SIDES));
        lines.extend(self.node.iter().map(|node| format!("node = {node:?}")));
        lines.extend(self.policies());
        f.write_str(&lines.join("\n"))
    }
}

fn line<T: PartialEq + Copy>(key: &str, value: Option<T>, words: &[(&str, T)]) -> Option<String> {
    let (word, _) = words.iter().find(|(_, meaning)| Some(*meaning) == value)?;
    Some(format!("{key} = \"{word}\""))
}

fn side<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Kind>, D::Error> {
    word("side", &SIDES, from).map(Some)
}

fn node<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    full_name(from).map(Some)
}

fn reliability<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Reliability>, D::Error> {
    word("reliability", &RELIABILITIES, from).map(Some)
}

fn durability<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Durability>, D::Error> {
    word("durability", &DURABILITIES, from).map(Some)
}

fn depth<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u32>, D::Error> {
    let given = i64::deserialize(from)?;
    let fits = u32::try_from(given).ok().filter(|depth| (1..=KEEP_ALL_DEPTH).contains(depth));
    fits.map(Some).ok_or_else(|| D::Error::custom(format!("depth = {given}: give 1 to {KEEP_ALL_DEPTH}")))
}
