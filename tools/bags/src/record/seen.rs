//! The topics that a recorder has found so far, whether it records them or not.
//!
//! The final report needs them to name the options that had no effect. A black box (the crash recorder) runs for years,
//! so it also uses this list to find and drop the topics that have lost their publishers.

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
    /// Removed topics that the final report depends on, and whether they were recorded.
    kept_for_report: Vec<(TopicKey, bool)>,
}

struct SeenTopic {
    is_recorded: bool,
    /// Since when the scans have found no running publisher. `None`: the last scan has found one.
    absent_since: Option<Instant>,
    /// The last scan found a publisher, possibly a closed one whose process has not freed its registry slot yet.
    is_found: bool,
}

impl SeenTopics {
    /// Whether a topic is recorded. `None`: the topic is new.
    pub(super) fn is_recorded(&self, key: &TopicKey) -> Option<bool> {
        self.topics.get(key).map(|topic| topic.is_recorded)
    }

    pub(super) fn insert(&mut self, key: TopicKey, is_recorded: bool) {
        self.topics.insert(key, SeenTopic { is_recorded, absent_since: None, is_found: true });
    }

    /// Records which topics a scan has found, and which of them have a running publisher.
    pub(super) fn on_scan(&mut self, is_found: impl Fn(&TopicKey) -> bool, is_running: impl Fn(&TopicKey) -> bool) {
        let now = Instant::now();
        for (key, topic) in &mut self.topics {
            topic.is_found = is_found(key);
            if topic.is_found && is_running(key) {
                topic.absent_since = None;
            } else if topic.absent_since.is_none() {
                topic.absent_since = Some(now);
            }
        }
    }

    /// The topics that have had no running publisher for this long, as of the last scan.
    pub(super) fn absent_for(&self, time: Duration) -> impl Iterator<Item = &TopicKey> {
        let is_absent = move |topic: &SeenTopic| topic.absent_since.is_some_and(|since| since.elapsed() >= time);
        self.topics.iter().filter(move |(_, topic)| is_absent(topic)).map(|(key, _)| key)
    }

    /// Whether the last scan has found a publisher of this topic, even one that has ended.
    pub(super) fn is_found(&self, key: &TopicKey) -> bool {
        self.topics.get(key).is_some_and(|topic| topic.is_found)
    }

    /// Removes topics, so that they count as new if they come again. Returns each with whether it was recorded.
    pub(super) fn remove(&mut self, keys: &[TopicKey]) -> Vec<(TopicKey, bool)> {
        let removed = keys.iter().filter_map(|key| self.topics.remove_entry(key));
        removed.map(|(key, topic)| (key, topic.is_recorded)).collect()
    }

    /// Keeps removed topics among the [`names`](Self::names).
    pub(super) fn keep_for_report(&mut self, removed: Vec<(TopicKey, bool)>) {
        self.kept_for_report.extend(removed);
    }

    /// The topics that were not removed.
    pub(super) fn keys(&self) -> impl Iterator<Item = &TopicKey> {
        self.topics.keys()
    }

    pub(super) fn names(&self) -> Seen {
        self.all().map(|(key, _)| (key.name.clone(), key.type_name.clone())).collect()
    }

    pub(super) fn recorded_names(&self) -> Seen {
        let recorded = self.all().filter(|(_, is_recorded)| *is_recorded);
        recorded.map(|(key, _)| (key.name.clone(), key.type_name.clone())).collect()
    }

    fn all(&self) -> impl Iterator<Item = (&TopicKey, bool)> {
        let topics = self.topics.iter().map(|(key, topic)| (key, topic.is_recorded));
        topics.chain(self.kept_for_report.iter().map(|(key, was_recorded)| (key, *was_recorded)))
    }
}
