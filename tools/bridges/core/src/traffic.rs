//! Counts the messages and bytes that cross.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// When there are more counters than this, the counters of topics that no longer cross are removed.
const MAX_TOPICS: usize = 4096;

/// How many messages of a topic have crossed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Traffic {
    /// The number of messages that crossed.
    pub messages: u64,
    /// The total size of these messages.
    pub bytes: u64,
    /// The number of messages that were published but did not cross.
    pub dropped: u64,
    /// An upper bound of the `messages` that one reliable reader has lost, because they were replaced unacknowledged.
    pub unknown: u64,
}

impl Traffic {
    /// One message of `length` bytes that has crossed.
    pub fn message(length: usize) -> Self {
        Self { messages: 1, bytes: length as u64, ..Self::default() }
    }

    /// Messages that did not cross.
    pub fn dropped(dropped: u64) -> Self {
        Self { dropped, ..Self::default() }
    }

    /// The average rates per second since the totals were `before`, which was `seconds` ago.
    pub fn since(self, before: Self, seconds: f64) -> Self {
        let rate = |of: fn(Self) -> u64| (of(self).saturating_sub(of(before)) as f64 / seconds).round() as u64;
        Self {
            messages: rate(|all| all.messages),
            bytes: rate(|all| all.bytes),
            dropped: rate(|all| all.dropped),
            unknown: rate(|all| all.unknown),
        }
    }
}

impl std::fmt::Display for Traffic {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let noun = if self.messages == 1 { "message" } else { "messages" };
        write!(f, "{} {noun}, {} bytes, {}", self.messages, self.bytes, self.dropped)?;
        if self.unknown > 0 {
            write!(f, " to {}", self.dropped.saturating_add(self.unknown))?;
        }
        write!(f, " dropped")
    }
}

impl std::ops::AddAssign for Traffic {
    fn add_assign(&mut self, more: Traffic) {
        // Saturates, because a remote computer may have reported absurd numbers.
        self.messages = self.messages.saturating_add(more.messages);
        self.bytes = self.bytes.saturating_add(more.bytes);
        self.dropped = self.dropped.saturating_add(more.dropped);
        self.unknown = self.unknown.saturating_add(more.unknown);
    }
}

/// The counter for one topic and direction. Any thread may add to it.
#[derive(Clone, Default)]
pub struct Counter(Arc<Mutex<Traffic>>);

impl Counter {
    /// Adds to the totals.
    pub fn add(&self, more: Traffic) {
        *self.0.lock() += more;
    }

    fn total(&self) -> Traffic {
        *self.0.lock()
    }
}

/// The counters of one direction, by the names of their topics.
#[derive(Default)]
pub struct Counters(BTreeMap<String, Counter>);

impl Counters {
    /// The counter of a topic, which is created on first use.
    pub fn of(&mut self, topic: &str) -> Counter {
        self.0.entry(topic.to_owned()).or_default().clone()
    }

    /// The totals of the topics with messages that have crossed or were dropped.
    pub fn totals(&mut self) -> impl Iterator<Item = (&str, Traffic)> {
        let has_room = self.0.len() <= MAX_TOPICS;
        self.0.retain(|_, counter| {
            Arc::strong_count(&counter.0) > 1 || (has_room && counter.total() != Traffic::default())
        });
        let totals = self.0.iter().map(|(name, counter)| (name.as_str(), counter.total()));
        totals.filter(|(_, total)| *total != Traffic::default())
    }
}
