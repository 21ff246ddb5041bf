//! Keeps the latched messages from before the start offset, because a node that joined at that time would get them.

use crate::file::sender::Sender;
use crate::read::message::Message;
use shoal_rmw::Key;
use std::collections::{BTreeMap, VecDeque};

/// The most bytes that are kept. Beyond this, the kept messages are published at once instead of being thinned out.
const MAX_KEPT_BYTES: usize = 128 << 20;

/// A topic, one of its publishers, and a key if the type has keys.
type History = (usize, Option<Sender>, Option<Key>);

/// The newest messages of each latched publisher.
#[derive(Default)]
pub(super) struct Latched {
    /// The kept messages, keyed by their position in the bag.
    messages: BTreeMap<u64, Message>,
    /// For each history, the positions of its entries in `messages`.
    histories: BTreeMap<History, VecDeque<u64>>,
    count: u64,
    size: usize,
}

impl Latched {
    /// Keeps the newest `depth` messages of the message's history. If the kept messages of all topics exceed
    /// [`MAX_KEPT_BYTES`] bytes, removes and returns them all, and the caller publishes them.
    pub(super) fn add(&mut self, message: Message, key: Option<Key>, depth: u32) -> Vec<Message> {
        self.count += 1;
        self.size += size_of::<Message>() + message.data.len();
        let kept = self.histories.entry((message.topic, message.sender, key)).or_default();
        kept.push_back(self.count);
        self.messages.insert(self.count, message);
        if kept.len() > depth as usize {
            let oldest = kept.pop_front().and_then(|oldest| self.messages.remove(&oldest));
            self.size -= oldest.map_or(0, |oldest| size_of::<Message>() + oldest.data.len());
        }
        if self.size > MAX_KEPT_BYTES { self.take() } else { Vec::new() }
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
