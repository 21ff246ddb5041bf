//! Warns about latched topics on which a late joiner might receive other messages during playback than it did live.
//!
//! If the bag does not name the publisher (*sender*) of a message, the player keeps all such messages in one history,
//! where they can replace each other. The recorded QoS profiles do not prove that a topic had only one publisher,
//! because `ros2 bag` lists only the publishers that it found first.

use crate::read::message::Message;
use crate::read::topics::Topic;
use crate::topic::offer::TRANSFORMS;
use shoal_rmw::Key;
use shoal_rmw::tools::MAX_KEYS;
use std::collections::{HashMap, HashSet, VecDeque};

/// The depth with which tf2 subscribes to static transforms.
const LISTENER_DEPTH: u32 = 100;

#[derive(Default)]
pub(super) struct SharedHistories {
    topics: HashMap<usize, History>,
    warned: HashSet<usize>,
}

#[derive(Default)]
struct History {
    /// The log times of the messages without a sender that have not expired, and their number.
    times: HashMap<Option<Key>, VecDeque<u64>>,
    count: usize,
    has_senders: bool,
}

impl SharedHistories {
    /// Forgets all messages, because the bag is read again.
    pub(super) fn rewind(&mut self) {
        self.topics.clear();
    }

    /// Records a message of a latched topic. Returns a warning at most once for each topic.
    pub(super) fn check(&mut self, topic: &Topic, message: &Message) -> Option<String> {
        if self.warned.contains(&message.topic) {
            return None;
        }
        let history = self.topics.entry(message.topic).or_default();
        history.has_senders |= message.sender.is_some();
        let name = &topic.name;
        let warning = if message.sender.is_none() && !history.add(topic, message) {
            format!(
                "{name} may lack a latched message for late joiners if it had several publishers: the bag does not tell \
                 them apart, so newer messages replace those of any publisher; start the nodes first, and play from the \
                 start"
            )
        } else if history.has_senders && history.count > 0 {
            format!("{name} may give late joiners messages that were not latched: the bag names only some publishers")
        } else {
            return None;
        };
        self.warned.insert(message.topic);
        Some(warning)
    }
}

impl History {
    /// Adds a message without a sender. Returns false if the history overflows, so that an older message may be
    /// replaced.
    fn add(&mut self, topic: &Topic, message: &Message) -> bool {
        let offer = topic.offer();
        let times = self.times.entry(topic.key_of(&message.data)).or_default();
        let expired = times.partition_point(|time| message.time.saturating_sub(*time) >= offer.lifespan as u64);
        times.drain(..expired);
        times.push_back(message.time);
        self.count = self.count + 1 - expired;
        let depth = if topic.type_name == TRANSFORMS { LISTENER_DEPTH } else { offer.depth };
        times.len() <= depth as usize && self.count <= MAX_KEYS
    }
}
