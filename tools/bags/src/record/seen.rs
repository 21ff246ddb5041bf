//! The topics that a recorder has seen, and what they show about its selection.

use crate::topic::selection::Seen;
use shoal_rmw::{TypeHash, TypeInfo};
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// Identifies a topic. Publishers that differ in type or hash are recorded as separate topics.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Key {
    pub(super) name: String,
    pub(super) type_name: String,
    pub(super) hash: TypeHash,
}

impl Key {
    pub(super) fn type_info(&self) -> TypeInfo {
        TypeInfo { name: self.type_name.clone(), hash: self.hash, fixed_size: None, loanable_size: None }
    }
}

/// The topics that had a publisher or a journal.
#[derive(Default)]
pub(super) struct SeenTopics {
    known: HashMap<Key, Known>,
    /// Forgotten topics that the final notes depend on, and whether they were recorded.
    witnesses: Vec<(Key, bool)>,
}

struct Known {
    is_recorded: bool,
    /// The first of the latest scans that have found no running publisher.
    absent_since: Option<Instant>,
    /// The last scan has found a publisher. That may be an ended one whose process has not freed its slot yet.
    is_found: bool,
}

impl SeenTopics {
    /// Whether a topic is recorded. `None`: the topic is new.
    pub(super) fn is_recorded(&self, key: &Key) -> Option<bool> {
        self.known.get(key).map(|known| known.is_recorded)
    }

    pub(super) fn insert(&mut self, key: Key, is_recorded: bool) {
        self.known.insert(key, Known { is_recorded, absent_since: None, is_found: true });
    }

    /// Notes which topics a scan has found, and which of them have a running publisher.
    pub(super) fn note_scan(&mut self, is_found: impl Fn(&Key) -> bool, is_running: impl Fn(&Key) -> bool) {
        let now = Instant::now();
        for (key, known) in &mut self.known {
            known.is_found = is_found(key);
            known.absent_since =
                if known.is_found && is_running(key) { None } else { known.absent_since.or(Some(now)) };
        }
    }

    /// The topics that have had no running publisher for this long, as of the last scan.
    pub(super) fn absent_for(&self, time: Duration) -> impl Iterator<Item = &Key> {
        let is_absent = move |known: &Known| known.absent_since.is_some_and(|since| since.elapsed() >= time);
        self.known.iter().filter(move |(_, known)| is_absent(known)).map(|(key, _)| key)
    }

    /// Whether the last scan has found a publisher of this topic, if only an ended one.
    pub(super) fn is_found(&self, key: &Key) -> bool {
        self.known.get(key).is_some_and(|known| known.is_found)
    }

    /// Makes topics count as new when they come again. They stay among the [`names`](Self::names) only if `notes`
    /// would change without them. That happens a few times at most, as when a topic was asked for by name.
    pub(super) fn forget(&mut self, keys: &[Key], notes: impl Fn(&SeenTopics) -> Vec<String>) {
        let before = notes(self);
        let removed = keys.iter().filter_map(|key| self.known.remove_entry(key));
        let removed: Vec<_> = removed.map(|(key, known)| (key, known.is_recorded)).collect();
        if notes(self) != before {
            self.witnesses.extend(removed);
        }
    }

    /// The topics that are not forgotten.
    pub(super) fn keys(&self) -> impl Iterator<Item = &Key> {
        self.known.keys()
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

    fn all(&self) -> impl Iterator<Item = (&Key, bool)> {
        let known = self.known.iter().map(|(key, known)| (key, known.is_recorded));
        known.chain(self.witnesses.iter().map(|(key, was_recorded)| (key, *was_recorded)))
    }
}
