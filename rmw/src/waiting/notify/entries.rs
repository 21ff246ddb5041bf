//! The callbacks of a context, by the [group](shoal_shm::unread::group_of) of their endpoint. Most groups have at most
//! one endpoint, so finding a callback takes as long in a large context as in a small one.

use std::sync::Arc;

use shoal_registry::SlotId;
use shoal_shm::unread::{GROUPS, Groups, group_of};

use crate::domain::callbacks::interface::{Callback, CallbackId, CallbackKey, Countable};

/// The first key of an endpoint, which is the key of its message callback. Keys are
/// `{slot index of the endpoint | which callback}`.
pub(super) fn first_key(slot: SlotId) -> CallbackKey {
    u64::from(slot.index) << 32
}

fn group_of_key(key: CallbackKey) -> usize {
    group_of((key >> 32) as u32)
}

pub(super) struct Entry {
    pub(super) id: CallbackId,
    pub(super) source: Arc<dyn Countable>,
    pub(super) callback: Option<Callback>,
    /// The serial number of the `set` call that installed or cleared the current callback.
    pub(super) serial: u64,
    /// How many arrivals were reported, or were already consumed before there was a callback.
    pub(super) reported: u64,
}

impl Entry {
    /// Whether a count could find something to report.
    pub(super) fn needs_count(&self) -> bool {
        self.callback.is_some() && self.source.total_if_idle().is_none_or(|total| total > self.reported)
    }
}

#[derive(Default)]
pub(super) struct Entries {
    /// The entries of each group, sorted by key. A context without callbacks has no lists.
    lists: Vec<Vec<Entry>>,
    used: Groups,
}

impl Entries {
    pub(super) fn of_group(&self, group: usize) -> &[Entry] {
        self.lists.get(group).map_or(&[], Vec::as_slice)
    }

    /// The groups that have ever had an entry.
    pub(super) fn used_groups(&self) -> Groups {
        self.used
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.lists.iter().flatten()
    }

    pub(super) fn get(&self, key: CallbackKey) -> Option<&Entry> {
        self.of_group(group_of_key(key)).iter().find(|entry| entry.id.key == key)
    }

    pub(super) fn get_mut(&mut self, key: CallbackKey) -> Option<&mut Entry> {
        self.lists.get_mut(group_of_key(key))?.iter_mut().find(|entry| entry.id.key == key)
    }

    pub(super) fn get_or_insert_with(&mut self, key: CallbackKey, new: impl FnOnce() -> Entry) -> &mut Entry {
        self.lists.resize_with(GROUPS, Vec::new);
        self.used.insert(group_of_key(key));
        let list = &mut self.lists[group_of_key(key)];
        match list.binary_search_by_key(&key, |entry| entry.id.key) {
            Ok(at) => &mut list[at],
            Err(at) => list.insert_mut(at, new()),
        }
    }

    pub(super) fn remove(&mut self, key: CallbackKey) -> Option<Entry> {
        let list = self.lists.get_mut(group_of_key(key))?;
        let at = list.iter().position(|entry| entry.id.key == key)?;
        Some(list.remove(at))
    }
}
