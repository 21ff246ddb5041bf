//! Counts and logs what a bridge refuses because of a quota, a rule or a failed connection.

use parking_lot::Mutex;
use std::collections::BTreeMap;

/// The status lists at most this many rejections. The oldest one is dropped first.
const MAX_REJECTIONS: usize = 256;

/// A rejection names at most this many topics.
const MAX_TOPICS: usize = 64;

/// A quota that a peer has exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Excess {
    /// The peer has too many nodes and endpoints.
    Entities,
    /// A name is too long.
    Name,
    /// A message is too large.
    Message,
    /// The peer's messages would occupy too much shared memory.
    Memory,
}

impl Excess {
    /// The key of this quota in the option `--quota`.
    fn word(self) -> &'static str {
        match self {
            Self::Entities => "entities",
            Self::Name => "name",
            Self::Message => "message",
            Self::Memory => "memory",
        }
    }
}

/// How often the bridge has refused something from one peer, for one reason.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Rejection {
    /// The address or the name of the peer.
    pub peer: String,
    /// The exceeded quota as `--quota` names it, or the rule, or the reason why a connection was refused.
    pub reason: String,
    /// The number of refusals.
    pub count: u64,
    /// The topics whose messages have exceeded the quota, each with the bytes of its largest such message.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub topics: BTreeMap<String, usize>,
}

/// The latest rejections of one bridge. Any thread may add to them.
#[derive(Default)]
pub struct Rejections(Mutex<Vec<Rejection>>);

impl Rejections {
    /// Counts that a peer has exceeded a quota, and logs the first time.
    pub fn exceed(&self, peer: &str, excess: Excess) {
        if self.count(peer, excess.word()) {
            let (peer, quota) = (peer.escape_debug(), excess.word());
            log::warn!(
                "{peer} exceeds its quota '{quota}', and the bridge refuses the excess. If the peer needs that much, \
                 raise the quota with --quota {quota}=..."
            );
        }
    }

    /// Counts a message of a peer that exceeds a quota, and logs the first one of each topic.
    pub fn exceed_with_message(&self, peer: &str, excess: Excess, topic: &str, length: usize) {
        if self.count_message(peer, excess, topic, length) {
            let (peer, quota) = (peer.escape_debug(), excess.word());
            log::warn!(
                "{peer} exceeds its quota '{quota}' with a message of {topic:?} that has {length} bytes, so \
                 messages are lost. If the peer needs that much, raise the quota with --quota {quota}=..."
            );
        }
    }

    /// Counts a message that is not sent because the bridge `peer` accepts only `longest` bytes, and logs the first one
    /// of each topic.
    pub fn withhold_message(&self, peer: &str, longest: u64, topic: &str, length: usize) {
        if self.count_message(peer, Excess::Message, topic, length) {
            let peer = peer.escape_debug();
            log::warn!(
                "a message of {topic:?} with {length} bytes is lost, because the quota 'message' of {peer} is \
                 {longest} bytes. Start that bridge with a larger --quota message=..."
            );
        }
    }

    /// Returns true for the first message of a topic.
    fn count_message(&self, peer: &str, excess: Excess, topic: &str, length: usize) -> bool {
        self.count(peer, excess.word());
        let mut rejections = self.0.lock();
        let known = rejections.iter_mut().find(|known| known.peer == peer && known.reason == excess.word());
        let Some(Rejection { topics, .. }) = known else { return false };
        if let Some(largest) = topics.get_mut(topic) {
            *largest = length.max(*largest);
            return false;
        }
        if topics.len() >= MAX_TOPICS {
            return false;
        }
        topics.insert(topic.to_owned(), length);
        true
    }

    /// Counts an entity for which the domain has no room, and logs the first one.
    pub fn refuse_entity(&self, most: usize) {
        if self.count("all peers", Excess::Entities.word()) {
            log::warn!(
                "the network has more than {most} nodes and endpoints, and the bridge refuses the others; use --allow"
            );
        }
    }

    /// Counts a connection that was refused, and logs the first one of this peer for this reason.
    pub fn refuse_connection(&self, peer: &str, reason: &str) {
        if self.count(peer, reason) {
            log::warn!("refused a connection from {}: {reason}", peer.escape_debug());
        }
    }

    /// Counts that a rule has blocked something from or to a peer. Logs only the first case for each rule.
    pub fn deny(&self, peer: &str, rule: &str, what: &dyn std::fmt::Display) {
        if self.count(peer, rule) {
            log::info!("for the peer {}, {what}", peer.escape_debug());
        }
    }

    /// Counts one rejection. Returns true if it is the first one for this peer and reason.
    fn count(&self, peer: &str, reason: &str) -> bool {
        let rejections = &mut *self.0.lock();
        if let Some(known) = rejections.iter_mut().find(|known| known.peer == peer && known.reason == reason) {
            known.count += 1;
            return false;
        }
        if rejections.len() >= MAX_REJECTIONS {
            rejections.remove(0);
        }
        rejections.push(Rejection { peer: peer.into(), reason: reason.into(), count: 1, topics: BTreeMap::new() });
        true
    }

    /// The rejections, oldest first.
    pub fn all(&self) -> Vec<Rejection> {
        self.0.lock().clone()
    }
}
