//! Keeps the latched messages from before the start offset, because a node that joined at that time would get them.

use crate::read::message::Message;
use shoal_rmw::Key;
use std::collections::{BTreeMap, VecDeque};

/// The most bytes that are kept. Beyond this, the kept messages are published at once instead of being thinned out.
const MAX_KEPT_BYTES: usize = 128 << 20;

/// The newest messages of each latched topic.
#[derive(Default)]
pub(super) struct Latched {
    /// The kept messages, keyed by their position in the bag.
    messages: BTreeMap<u64, Message>,
    /// For each topic, and each key if its type has keys, the positions of its entries in `messages`.
    topics: BTreeMap<(usize, Option<Key>), VecDeque<u64>>,
    count: u64,
    size: usize,
}

impl Latched {
    /// Keeps the newest `depth` messages of the message's topic and key. If the kept messages of all topics exceed
    /// [`MAX_KEPT_BYTES`] bytes, removes and returns them all, and the caller publishes them.
    pub(super) fn add(&mut self, message: Message, key: Option<Key>, depth: u32) -> Vec<Message> {
        self.count += 1;
        self.size += message.data.len();
        let of_topic = self.topics.entry((message.topic, key)).or_default();
        of_topic.push_back(self.count);
        self.messages.insert(self.count, message);
        if of_topic.len() > depth as usize {
            let oldest = of_topic.pop_front().and_then(|oldest| self.messages.remove(&oldest));
            self.size -= oldest.map_or(0, |oldest| oldest.data.len());
        }
        if self.size > MAX_KEPT_BYTES {
            self.take()
        } else {
            Vec::new()
        }
    }

    /// Whether another message of this topic and key would replace a kept message.
    pub(super) fn is_full(&self, topic: usize, key: Option<Key>, depth: u32) -> bool {
        self.topics.get(&(topic, key)).is_some_and(|kept| kept.len() >= depth as usize)
    }

    /// Removes and returns all kept messages, in bag order.
    pub(super) fn take(&mut self) -> Vec<Message> {
        if self.messages.is_empty() {
            return Vec::new();
        }
        std::mem::take(self).messages.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_of_each_topic_are_kept_in_their_order() {
        let mut latched = Latched::default();
        for (time, topic) in [(1, 0), (2, 1), (3, 0), (4, 1), (5, 0)] {
            let message = Message { time, topic, data: vec![0; 100], ..Message::default() };
            assert_eq!(latched.add(message, None, if topic == 0 { 2 } else { 1 }), []);
        }
        assert_eq!(latched.take().iter().map(|message| message.time).collect::<Vec<_>>(), [3, 4, 5]);
        let long = Message { time: 6, data: vec![0; MAX_KEPT_BYTES + 1], ..Message::default() };
        assert_eq!(latched.add(long, None, 1).len(), 1, "memory is bounded");
        assert_eq!(latched.take(), []);
    }
}
