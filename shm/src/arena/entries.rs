//! The owner's side of the table of [offers](crate::offer). Each large block gets an entry in that table, through which
//! other processes can evict the block. This file allocates the entries, and creates the files that contain them.

use super::backing::Backing;
use super::block::Block;
use crate::lock::fork_generation;
use crate::offer::{ENTRY_WORDS, Entry, Full, Location, MAX_FILES, entry_at};
use crate::segment::Segment;
use std::sync::Arc;

/// The entry of one block. Using it needs no lock of the arena.
#[derive(Debug)]
pub(super) struct OwnEntry {
    file: Arc<Segment>,
    index: usize,
    generation: u32,
}

impl OwnEntry {
    /// `None` in a forked child, whose parent still uses the block.
    #[inline]
    pub(super) fn get(&self) -> Option<Entry<'_>> {
        if self.generation != fork_generation() {
            return None;
        }
        entry_in(&self.file, self.index)
    }
}

fn entry_in(file: &Segment, index: usize) -> Option<Entry<'_>> {
    entry_at(file.words(0, file.len() / 8)?, index)
}

fn count_in(file: &Segment) -> usize {
    file.len() / 8 / ENTRY_WORDS
}

/// All entries of an arena.
#[derive(Debug, Default)]
pub(super) struct Entries {
    files: Vec<Arc<Segment>>,
    /// The file and the index of each entry that no block has.
    free: Vec<(Arc<Segment>, usize)>,
}

impl Entries {
    /// Makes sure that an entry is free, if the file system allows that.
    pub(super) fn reserve(&mut self, backing: &Backing) {
        if !self.free.is_empty() || self.files.len() == MAX_FILES {
            return;
        }
        let Some(file) = backing.create_offers(self.files.len()).map(Arc::new) else { return };
        self.free.extend((0..count_in(&file)).rev().map(|index| (file.clone(), index)));
        self.files.push(file);
    }

    /// Gives a free entry to a block. `None`: the block cannot be offered.
    pub(super) fn take(&mut self, block: Block) -> Option<OwnEntry> {
        let (file, index) = self.free.pop()?;
        entry_in(&file, index)?.describe(Location { segment: block.segment, offset: block.offset }, block.len);
        Some(OwnEntry { file, index, generation: fork_generation() })
    }

    /// Frees an entry. Its block must no longer be offered or claimed.
    pub(super) fn free(&mut self, entry: OwnEntry) {
        self.free.push((entry.file, entry.index));
    }

    /// Whether an evictor has claimed a sample, and so might still write to that sample's ring slot to retire it.
    pub(super) fn may_touch_a_ring(&self) -> bool {
        let mut all = self.files.iter().flat_map(|file| (0..count_in(file)).filter_map(|index| entry_in(file, index)));
        all.any(Entry::may_touch_a_ring::<Full>)
    }
}
