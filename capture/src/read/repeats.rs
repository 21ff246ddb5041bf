//! Recognizes the latched messages that a file of `shoal record` repeats from an earlier file.
//!
//! The file says how many of its first messages are repeated, but that number is only a hint. A tool that filters or
//! cuts files copies the number unchanged, and the earlier file may lack the message. So a reader skips a message only
//! if the reader has really returned it before.

use shoal_rmw::{Durability, Qos};
use std::collections::{HashMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

/// How many messages of a latched topic are remembered: the longest history that a publisher keeps.
const LATCHED_MEMORY: usize = 1 << 16;

/// How many messages of another topic are remembered. A latched publisher may have joined it after the recorder did.
const VOLATILE_MEMORY: usize = 1 << 10;

/// What identifies a message on its topic. A repeated message differs from the original only in its log time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fingerprint(u64);

impl Fingerprint {
    pub(crate) fn of(sequence: u32, publish_time: u64, data: &[u8]) -> Fingerprint {
        let mut hasher = DefaultHasher::new();
        (sequence, publish_time, crc32fast::hash(data)).hash(&mut hasher);
        Fingerprint(hasher.finish())
    }
}

/// The newest messages that a reader has returned, by topic name.
#[derive(Default)]
pub(crate) struct Repeats(HashMap<String, TopicMemory>);

struct TopicMemory {
    capacity: usize,
    newest: VecDeque<Fingerprint>,
}

impl Repeats {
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
            self.0.insert(topic.to_owned(), TopicMemory { capacity, newest: [message].into() });
            return false;
        };
        let is_repeated = may_be_repeated && memory.newest.contains(&message);
        if memory.newest.len() == memory.capacity {
            memory.newest.pop_front();
        }
        // A repeated message is remembered again, because the next file repeats it, too.
        memory.newest.push_back(message);
        is_repeated
    }
}
