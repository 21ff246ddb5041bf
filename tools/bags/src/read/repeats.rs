//! Recognizes messages that a reader has returned before.
//!
//! A file of `shoal record` repeats the latched messages of earlier files. The file says how many of its first messages
//! are repeated, but that number is only a hint. A tool that filters or cuts files copies the number unchanged, and the
//! earlier file may lack the message. A reader therefore skips a message only if it has really returned it before. But
//! its memory is bounded, and the last message of a rarely updated key may have dropped out of it. The hint is
//! therefore trusted for a message whose publish time lies in the range of the forgotten messages.

use crate::file::index::span;
use shoal_rmw::{Durability, Qos};
use std::collections::{HashMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

/// How many messages of a latched topic are remembered: the longest history that a publisher keeps.
const LATCHED_MEMORY: usize = 1 << 16;

/// The same for a volatile topic. It is not 0, because a latched publisher may have joined after the QoS was recorded.
const VOLATILE_MEMORY: usize = 1 << 10;

/// What identifies a message on its topic. A repeated message differs from the original only in its log time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fingerprint {
    hash: u64,
    publish_time: u64,
}

impl Fingerprint {
    pub(crate) fn of(sequence: u32, publish_time: u64, data: &[u8]) -> Fingerprint {
        let mut hasher = DefaultHasher::new();
        (sequence, publish_time, crc32fast::hash(data)).hash(&mut hasher);
        Fingerprint { hash: hasher.finish(), publish_time }
    }
}

/// The newest messages that a reader has returned, by topic name.
#[derive(Default)]
pub(crate) struct Repeats(HashMap<String, TopicMemory>);

struct TopicMemory {
    capacity: usize,
    newest: VecDeque<Fingerprint>,
    /// The earliest and the latest publish time of the messages of a latched topic that have left `newest`.
    forgotten: Option<(u64, u64)>,
}

impl Repeats {
    /// Records that a latched publisher has joined a topic, which its recorded QoS profiles may not show.
    pub(crate) fn mark_latched(&mut self, topic: &str) {
        if let Some(memory) = self.0.get_mut(topic) {
            memory.capacity = LATCHED_MEMORY;
        }
    }

    /// Remembers a message, and returns whether the reader has to skip it. `may_be_repeated`: the message is at the
    /// start of its file. `profiles` returns the recorded QoS profiles of the topic.
    pub(crate) fn is_repeated(
        &mut self,
        topic: &str,
        message: Fingerprint,
        may_be_repeated: bool,
        profiles: impl FnOnce() -> Vec<Qos>,
    ) -> bool {
        let Some(memory) = self.0.get_mut(topic) else {
            let profiles = profiles();
            let is_volatile = !profiles.is_empty() && profiles.iter().all(|qos| qos.durability == Durability::Volatile);
            let capacity = if is_volatile { VOLATILE_MEMORY } else { LATCHED_MEMORY };
            self.0.insert(topic.to_owned(), TopicMemory { capacity, newest: [message].into(), forgotten: None });
            return false;
        };
        let is_forgotten = memory.forgotten.is_some_and(|(first, last)| (first..=last).contains(&message.publish_time));
        let is_repeated = may_be_repeated && (is_forgotten || memory.newest.contains(&message));
        if memory.newest.len() == memory.capacity {
            let oldest = memory.newest.pop_front().map(|oldest| (oldest.publish_time, oldest.publish_time));
            if memory.capacity == LATCHED_MEMORY {
                memory.forgotten = span(memory.forgotten, oldest);
            }
        }
        // A repeated message is remembered again, because the next file repeats it, too.
        memory.newest.push_back(message);
        is_repeated
    }
}

/// A topic's first message with the current log time. The merge returns another track's copy before any later time.
struct FirstMessage {
    time: u64,
    track: usize,
    message: Fingerprint,
    /// The topic has had a duplicate.
    is_reported: bool,
}

/// Detects that two merged lists of files (*tracks*) have the same messages, as overlapping snapshots do.
#[derive(Default)]
pub(super) struct Duplicates(HashMap<String, FirstMessage>);

impl Duplicates {
    /// Remembers a message. Returns true if it is the first message of its topic that another track has, too.
    pub(super) fn is_first_duplicate(&mut self, topic: &str, time: u64, track: usize, message: Fingerprint) -> bool {
        let Some(first) = self.0.get_mut(topic) else {
            self.0.insert(topic.to_owned(), FirstMessage { time, track, message, is_reported: false });
            return false;
        };
        if first.time != time {
            *first = FirstMessage { time, track, message, ..*first };
        }
        let is_new_duplicate = first.track != track && first.message == message && !first.is_reported;
        first.is_reported |= is_new_duplicate;
        is_new_duplicate
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_of_a_rare_key_is_recognized_after_many_others() {
        let mut repeats = Repeats::default();
        let mut is_skipped = |number: u32, may_be_repeated: bool| {
            repeats.is_repeated("/t", Fingerprint::of(number, number.into(), &[]), may_be_repeated, Vec::new)
        };
        for number in 0..70_000 {
            assert!(!is_skipped(number, false));
        }
        assert!(is_skipped(0, true));
        assert!(!is_skipped(70_000, true), "the hint of a filtered file may be wrong");
    }
}
