//! The latched messages of a topic: the messages that a new subscription would receive.
//!
//! The recorder writes them again at the start of each file, and after a pause. It also keeps the messages of
//! publishers that have left (*departed*), because those may still describe the robot, as `/robot_description` does. A
//! black box, which keeps only the last seconds, does not repeat those: they expire with its old files.

use crate::file::chunk::{Chunk, Stamp};
use shoal_rmw::tools::MAX_KEYS;
use shoal_rmw::{Gid, Key};
use std::collections::{HashMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

/// The most departed publishers whose messages are kept, per topic.
pub(super) const MAX_DEPARTED: usize = 16;

/// The most bytes that are kept of one publisher with keys. Its own history is bounded by its share of shared memory.
const MAX_KEYED_BYTES: usize = 512 << 20;

/// A message of a TRANSIENT_LOCAL publisher.
#[derive(Clone)]
pub(super) struct Latched {
    pub(super) publisher: Gid,
    /// `None`: the publisher has no keys.
    pub(super) key: Option<Key>,
    /// How many messages the publisher keeps of each key.
    pub(super) depth: usize,
    /// The wall-clock time at which the message's lifespan ends.
    pub(super) expires: u64,
    /// The message's position among the topic's latched messages: the order of arrival, until `sort_by_content`.
    pub(super) number: u64,
    pub(super) stamp: Stamp,
    pub(super) data: Arc<[u8]>,
}

impl Latched {
    pub(super) fn write(&self, chunk: &mut Chunk, logged: u64) {
        chunk.add_copy(Stamp { received: logged, ..self.stamp }, &self.data);
    }
}

#[derive(Clone, Default)]
struct PublisherHistory {
    by_key: HashMap<Option<Key>, VecDeque<Latched>>,
    bytes: usize,
}

impl PublisherHistory {
    fn add(&mut self, message: Latched) {
        let messages = self.by_key.entry(message.key).or_default();
        let replaced = messages.drain(..messages.len().saturating_sub(message.depth.saturating_sub(1)));
        self.bytes -= replaced.map(|message| message.data.len()).sum::<usize>();
        self.bytes += message.data.len();
        messages.push_back(message);
        // Exceed the limits by an eighth before trimming, so that the keys are not sorted for each message.
        if self.by_key.len() > MAX_KEYS + MAX_KEYS / 8 || self.bytes > MAX_KEYED_BYTES + MAX_KEYED_BYTES / 8 {
            self.forget_oldest_keys();
        }
    }

    fn forget_oldest_keys(&mut self) {
        let newest = |messages: &VecDeque<Latched>| messages.back().map(|message| message.number);
        let mut keys: Vec<_> = self.by_key.iter().map(|(key, messages)| (newest(messages), *key)).collect();
        keys.sort_unstable();
        // Always keep the most recently updated key.
        keys.pop();
        for (_, key) in keys {
            if self.by_key.len() <= MAX_KEYS && self.bytes <= MAX_KEYED_BYTES {
                break;
            }
            self.bytes -= self.by_key.remove(&key).iter().flatten().map(|message| message.data.len()).sum::<usize>();
        }
    }
}

/// The latched messages of a topic at one moment.
#[derive(Clone, Default)]
pub(super) struct LatchedHistory {
    /// In the order in which the recorder first saw them.
    publishers: Vec<(Gid, PublisherHistory)>,
}

impl LatchedHistory {
    /// Adds a message. `living` lists the topic's current publishers, and is called only if there are many.
    pub(super) fn add(&mut self, message: Latched, living: impl FnOnce() -> Vec<Gid>) {
        if let Some((_, history)) = self.publishers.iter_mut().find(|(gid, _)| *gid == message.publisher) {
            history.add(message);
            return;
        }
        let publisher = message.publisher;
        let mut history = PublisherHistory::default();
        history.add(message);
        self.publishers.push((publisher, history));
        if self.publishers.len() > MAX_DEPARTED {
            self.forget_departed(&living());
        }
    }

    fn forget_departed(&mut self, living: &[Gid]) {
        let departed = self.publishers().into_iter().filter(|gid| !living.contains(gid));
        let surplus: Vec<Gid> = departed.rev().skip(MAX_DEPARTED).collect();
        self.publishers.retain(|(gid, _)| !surplus.contains(gid));
    }

    /// Forgets the departed publishers, except those with an unwritten message: one whose number is `written` or
    /// higher.
    pub(super) fn forget_all_departed(&mut self, living: &[Gid], written: u64) {
        let is_waiting = |history: &PublisherHistory| history.by_key.values().flatten().any(|it| it.number >= written);
        self.publishers.retain(|(gid, history)| living.contains(gid) || is_waiting(history));
    }

    /// Renumbers the messages with these numbers, so that their order does not depend on which publisher was first. The
    /// messages of one sender keep their order.
    ///
    /// Sorting by node name would not work: tf2's `static_transform_publisher` has a random name, and a departed
    /// publisher has none. Messages are compared backwards, because a timestamp at the start may differ between runs.
    pub(super) fn sort_by_content(&mut self, numbers: Range<u64>) {
        fn backwards<'a>(messages: &'a [&mut Latched]) -> impl Iterator<Item = &'a u8> {
            messages.iter().flat_map(|message| message.data.iter()).rev()
        }
        let sender = |message: &Latched| message.stamp.sender.map(|sender| sender.id);
        let all = self.publishers.iter_mut().flat_map(|(_, history)| history.by_key.values_mut().flatten());
        let mut messages: Vec<_> = all.filter(|message| numbers.contains(&message.number)).collect();
        messages.sort_unstable_by_key(|message| (sender(message), message.number));
        let mut by_sender: Vec<_> = messages.chunk_by_mut(|one, next| sender(one) == sender(next)).collect();
        by_sender.sort_by(|one, other| backwards(one).cmp(backwards(other)));
        for (message, number) in by_sender.into_iter().flatten().zip(numbers) {
            message.number = number;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.publishers.is_empty()
    }

    fn publishers(&self) -> Vec<Gid> {
        self.publishers.iter().map(|(gid, _)| *gid).collect()
    }

    /// The messages that have not expired at this wall-clock time, in the order of their numbers.
    pub(super) fn valid_at(&self, time: u64) -> Vec<Latched> {
        let all = self.publishers.iter().flat_map(|(_, history)| history.by_key.values().flatten());
        let mut valid: Vec<Latched> = all.filter(|message| message.expires > time).cloned().collect();
        valid.sort_unstable_by_key(|message| message.number);
        valid
    }
}

/// Reconstructs a topic's latched messages as of the start of any segment (flushed chunk) in the snapshot buffer.
#[derive(Default)]
pub(super) struct EarlierLatched {
    /// At the start of the oldest segment.
    oldest: LatchedHistory,
    /// The latched messages in the buffer, each with the number of its segment.
    buffered: VecDeque<(u64, Latched)>,
}

impl EarlierLatched {
    pub(super) fn add(&mut self, segment: u64, message: Latched) {
        self.buffered.push_back((segment, message));
    }

    /// Folds the messages of the segments before `segment`, which have left the buffer, into `oldest`.
    pub(super) fn advance_to(&mut self, segment: u64, current: &LatchedHistory) {
        let count = self.buffered.partition_point(|(own, _)| *own < segment);
        for (_, message) in self.buffered.drain(..count) {
            self.oldest.add(message, || current.publishers());
        }
    }

    /// The latched messages at the start of a segment.
    pub(super) fn at(&self, segment: u64, current: &LatchedHistory) -> LatchedHistory {
        let mut history = self.oldest.clone();
        for (_, message) in self.buffered.iter().take_while(|(own, _)| *own < segment) {
            history.add(message.clone(), || current.publishers());
        }
        history
    }
}
