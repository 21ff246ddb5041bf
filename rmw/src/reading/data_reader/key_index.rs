//! The reading side of a [key table](crate::domain::extensions::keys): a private index of the samples in the table. The
//! table has an *entry* for each key, with a small ring of that key's newest samples. A sample has a `sequence` number
//! in the publisher's ring, and a separate `number` in its entry's ring.
//!
//! The publisher stores sample n in the table before it publishes sample n + 1. A reader that loads the head n and then
//! reads the table therefore finds each sample before n, unless that sample was replaced or dropped. Sample n itself
//! might not be there yet, but is in the publisher's ring then.
//!
//! The index may list samples that have gone since, so each read checks the sequence number before the body.

use std::collections::{BTreeMap, HashMap, VecDeque};

use shoal_message::Key;
use shoal_shm::responses::{Entry, TableView};
use shoal_shm::ring::{self, Segments, SlotMeta};
use shoal_shm::sync::{AtomicU64, Ordering};

use crate::domain::extensions::keys::{DROPS_ENTRY, Drops};

/// How often a read is repeated because the publisher has changed the table. A table is replaced at most 14 times.
const MAX_TRIES: usize = 32;

#[derive(Clone, Copy)]
pub(super) struct Stored {
    pub(super) key: Key,
    pub(super) meta: SlotMeta,
    pub(super) entry: usize,
    /// The sample's number in the ring of its entry.
    pub(super) number: u64,
}

#[derive(Default)]
struct KnownEntry {
    /// The last `number` in the entry's ring that is already indexed, or is gone.
    number: u64,
    /// The sequence numbers of the listed samples, oldest first.
    samples: VecDeque<u64>,
}

/// The samples in the key table of one publisher, by their numbers in the publisher's ring.
#[derive(Default)]
pub(super) struct KeyIndex {
    samples: BTreeMap<u64, Stored>,
    entries: Vec<KnownEntry>,
    by_key: HashMap<Key, usize>,
    /// The list is complete up to this sample.
    complete: u64,
    /// How many of the publisher's dropped samples the reader has counted as lost, or did not need.
    pub(super) known_drops: u64,
}

impl KeyIndex {
    /// Lists the samples up to `head`, which the caller has loaded before. `table` is the word that locates the table.
    pub(super) fn update(&mut self, memory: &dyn Segments, table: &AtomicU64, head: u64) {
        if self.complete >= head {
            return;
        }
        if table.load(Ordering::Relaxed) == 0 {
            // The publisher has ended, and its samples were evicted.
            self.complete = head;
            return;
        }
        for _ in 0..MAX_TRIES {
            let Some(view) = TableView::open(memory, table) else { continue };
            if self.entries.len() < view.capacity() {
                self.entries.resize_with(view.capacity(), KnownEntry::default);
            }
            let mut entries = (DROPS_ENTRY + 1..view.capacity()).filter_map(|index| Some((index, view.entry(index)?)));
            if entries.all(|(index, entry)| self.update_entry(memory, table, index, &entry, head))
                && view.is_current(table)
            {
                self.complete = if self.samples.contains_key(&head) { head } else { head - 1 };
                return;
            }
        }
    }

    /// Indexes an entry's new samples. Returns false if the entry got another key or the table was replaced meanwhile.
    fn update_entry(
        &mut self,
        memory: &dyn Segments,
        table: &AtomicU64,
        index: usize,
        entry: &Entry<'_>,
        head: u64,
    ) -> bool {
        let newest = entry.head();
        if newest <= self.entries[index].number {
            return true;
        }
        // The entry's name is its key. It is loaded before and after the samples, as in a seqlock: the publisher
        // retires all samples before it renames an entry, so the samples found in between have this key.
        let key = Key(entry.id());
        let mut found = Vec::new();
        let mut listed_up_to = newest;
        for number in (self.entries[index].number + 1..=newest).rev() {
            let Some((sequence, meta)) = header(memory, entry, number) else { break };
            if sequence > head {
                listed_up_to = number - 1;
            } else {
                found.push((sequence, Stored { key, meta, entry: index, number }));
            }
        }
        let known = &self.entries[index].samples;
        let is_gone = |sequence: &&u64| {
            let stored = self.samples.get(sequence);
            stored.is_none_or(|stored| stored.key != key || header(memory, entry, stored.number).is_none())
        };
        let gone = known.iter().take_while(is_gone).count();
        if !entry.is_current(table) || Key(entry.id()) != key {
            return false;
        }
        self.remove_oldest(index, gone);
        self.entries[index].number = listed_up_to;
        for (sequence, stored) in found.into_iter().rev() {
            self.entries[index].samples.push_back(sequence);
            self.samples.insert(sequence, stored);
            self.by_key.insert(key, index);
        }
        true
    }

    fn remove_oldest(&mut self, index: usize, count: usize) {
        let known = &mut self.entries[index].samples;
        let mut key = None;
        for sequence in known.drain(..count) {
            key = self.samples.remove(&sequence).map(|stored| stored.key);
        }
        if let Some(key) = key.filter(|key| known.is_empty() && self.by_key.get(key) == Some(&index)) {
            self.by_key.remove(&key);
        }
    }

    pub(super) fn clear(&mut self) {
        *self = Self { known_drops: self.known_drops, ..Self::default() };
    }

    pub(super) fn complete(&self) -> u64 {
        self.complete
    }

    pub(super) fn get(&self, sequence: u64) -> Option<&Stored> {
        self.samples.get(&sequence)
    }

    /// The listed samples after sample `after`, oldest first.
    pub(super) fn after(&self, after: u64) -> impl Iterator<Item = (u64, &Stored)> {
        self.samples.range(after.saturating_add(1)..).map(|(sequence, stored)| (*sequence, stored))
    }

    /// How many samples of the same key follow a listed sample, up to sample `last`.
    pub(super) fn newer_up_to(&self, sequence: u64, stored: &Stored, last: u64) -> u64 {
        let known = &self.entries[stored.entry].samples;
        let count_up_to = |limit: u64| known.partition_point(|other| *other <= limit);
        count_up_to(last).saturating_sub(count_up_to(sequence)) as u64
    }

    /// How many samples of a key came after sample `after` and were sent after `time`.
    pub(super) fn count_later(&self, key: Key, after: u64, time: u64) -> u64 {
        let Some(known) = self.by_key.get(&key).map(|index| &self.entries[*index].samples) else { return 0 };
        let is_earlier = |sequence: &u64| {
            *sequence <= after || self.samples.get(sequence).is_none_or(|stored| stored.meta.sent_at <= time)
        };
        (known.len() - known.partition_point(is_earlier)) as u64
    }
}

/// The sequence number and the header of a sample in an entry's ring. `None`: the sample is gone.
fn header(memory: &dyn Segments, entry: &Entry<'_>, number: u64) -> Option<(u64, SlotMeta)> {
    let preview = ring::preview(memory, entry.ring(), number)?;
    Some((u64::from_le_bytes(preview.start?), preview.meta))
}

/// Calls `read` with an entry of the table. A result of `None` counts only if the table was not replaced meanwhile.
pub(super) fn with_entry<R>(
    memory: &dyn Segments,
    table: &AtomicU64,
    index: usize,
    mut read: impl FnMut(&Entry<'_>) -> Option<R>,
) -> Option<R> {
    for _ in 0..MAX_TRIES {
        let Some(view) = TableView::open(memory, table) else { continue };
        let result = view.entry(index).and_then(|entry| read(&entry));
        if result.is_some() || view.is_current(table) {
            return result;
        }
    }
    None
}

/// The publisher's count of dropped samples. `None`: the count kept changing while this process tried to read it.
pub(super) fn drops(memory: &dyn Segments, table: &AtomicU64) -> Option<Drops> {
    (0..MAX_TRIES).find_map(|_| {
        with_entry(memory, table, DROPS_ENTRY, |entry| {
            let drops = match entry.head() {
                0 => Drops::default(),
                // A record that was just replaced still has its header.
                head => Drops::of(&ring::preview(memory, entry.ring(), head)?.meta),
            };
            entry.is_current(table).then_some(drops)
        })
    })
}
