//! The topics that a recorder has seen, and what they show about its selection.

use crate::topic::selection::Seen;
use shoal_rmw::{TypeHash, TypeInfo};
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// Identifies a topic. Publishers that differ in type or hash are recorded as separate topics.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct TopicKey {
    pub(super) name: String,
    pub(super) type_name: String,
    pub(super) hash: TypeHash,
}

impl TopicKey {
    pub(super) fn type_info(&self) -> TypeInfo {
        TypeInfo { name: self.type_name.clone(), hash: self.hash, fixed_size: None, loanable_size: None }
    }
}

/// The topics that had a publisher or a journal.
#[derive(Default)]
pub(super) struct SeenTopics {
    topics: HashMap<TopicKey, SeenTopic>,
    /// Forgotten topics that the final notes depend on, and whether they were recorded.
    witnesses: Vec<(TopicKey, bool)>,
}

struct SeenTopic {
    is_recorded: bool,
    /// The first of the latest scans that have found no running publisher.
    absent_since: Option<Instant>,
    /// The last scan has found a publisher. That may be an ended one whose process has not freed its slot yet.
    is_found: bool,
}

impl SeenTopics {
    /// Whether a topic is recorded. `None`: the topic is new.
    pub(super) fn is_recorded(&self, key: &TopicKey) -> Option<bool> {
        self.topics.get(key).map(|topics| topics.is_recorded)
    }

    pub(super) fn insert(&mut self, key: TopicKey, is_recorded: bool) {
        self.topics.insert(key, SeenTopic { is_recorded, absent_since: None, is_found: true });
    }

    /// Notes which topics a scan has found, and which of them have a running publisher.
    pub(super) fn on_scan(&mut self, is_found: impl Fn(&TopicKey) -> bool, is_running: impl Fn(&TopicKey) -> bool) {
        let now = Instant::now();
        for (key, topics) in &mut self.topics {
            topics.is_found = is_found(key);
            topics.absent_since =
                if topics.is_found && is_running(key) { None } else { topics.absent_since.or(Some(now)) };
        }
    }

    /// The topics that have had no running publisher for this long, as of the last scan.
    pub(super) fn absent_for(&self, time: Duration) -> impl Iterator<Item = &TopicKey> {
        let is_absent = move |topics: &SeenTopic| topics.absent_since.is_some_and(|since| since.elapsed() >= time);
        self.topics.iter().filter(move |(_, topics)| is_absent(topics)).map(|(key, _)| key)
    }

    /// Whether the last scan has found a publisher of this topic, if only an ended one.
    pub(super) fn is_found(&self, key: &TopicKey) -> bool {
        self.topics.get(key).is_some_and(|topics| topics.is_found)
    }

    /// Makes topics count as new when they come again. They stay among the [`names`](Self::names) only if `notes`
    /// would change without them. That happens a few times at most, as when a topic was asked for by name.
    pub(super) fn forget(&mut self, keys: &[TopicKey], notes: impl Fn(&SeenTopics) -> Vec<String>) {
        let before = notes(self);
        let removed = keys.iter().filter_map(|key| self.topics.remove_entry(key));
        let removed: Vec<_> = removed.map(|(key, topics)| (key, topics.is_recorded)).collect();
        if notes(self) != before {
            self.witnesses.extend(removed);
        }
    }

    /// The topics that are not forgotten.
    pub(super) fn keys(&self) -> impl Iterator<Item = &TopicKey> {
        self.topics.keys()
    }

    /// The name and the type of each topic.
    pub(super) fn names(&self) -> Seen {
        self.all().map(|(key, _)| (key.name.clone(), key.type_name.clone())).collect()
    }

    /// The name and the type of each topic that was recorded.
    pub(super) fn recorded_names(&self) -> Seen {
        let recorded = self.all().filter(|(_, is_recorded)| *is_recorded);
        recorded.map(|(key, _)| (key.name.clone(), key.type_name.clone())).collect()
    }

    fn all(&self) -> impl Iterator<Item = (&TopicKey, bool)> {
        let topics = self.topics.iter().map(|(key, topics)| (key, topics.is_recorded));
        topics.chain(self.witnesses.iter().map(|(key, was_recorded)| (key, *was_recorded)))
    }
}
