//! The table in which a reader acknowledges what it has read of each writer.
//!
//! The table is in the reader's own memory. A descriptor in the reader's cell of the registry gives its location. The
//! descriptor has the format of a ring's, with one 64-byte line of the table for each slot. An entry has two words,
//! `{key of the writer | acked}`. A writer's key is unique in the domain. Only the reader writes the table. A writer
//! that has run out of room maps the table and reads its entry. If a writer has no entry, the reader has read none of
//! its samples.
//!
//! If the reader dies between any two stores, the writer sees a sequence number that is too low, until the reader is
//! reaped.

use super::{acked, acknowledge};
use crate::arena::{AllocError, Block};
use crate::crash_point;
use crate::ring::{BlockAllocator, RingDesc, Segments};
use crate::sync::{AtomicU64, Ordering, fence};

const LINE: usize = 64;
const ENTRY_WORDS: usize = 2;
const ENTRIES_PER_LINE: usize = LINE / 8 / ENTRY_WORDS;

/// The size of a table with an entry for every possible writer of a domain. Only a broken peer has a longer table, and
/// searching one could take as long as reading the peer's whole file.
const MAX_LINES: u64 = (1 << 16) / ENTRIES_PER_LINE as u64;

/// The memory orders of the table. A loom model overrides one of them with a weaker one, to show that it is needed.
trait Strength {
    // ORDERING(acks.table): Release: the entries come before the descriptor. Pairs with `read_by`.
    const NAMED: Ordering = Ordering::Release;

    /// The fence between storing the descriptor of a new table and reusing the old table's memory.
    /// ORDERING(acks.table): pairs with `after_read`: a thread that read a word written after this sees the new
    /// descriptor.
    fn replaced() {
        fence(Ordering::Release);
    }

    /// The fence between reading a table and loading its descriptor for the second time.
    // ORDERING(acks.table): pairs with `replaced`: a thread that has read reused memory of an old table also sees the
    // new descriptor.
    fn after_read() {
        fence(Ordering::Acquire);
    }
}

struct Full;
impl Strength for Full {}

/// The reader's own handle to its table of acknowledgements.
#[derive(Debug, Default)]
pub struct AckTable {
    block: Option<Block>,
    generation: u64,
}

impl AckTable {
    /// Replaces the table with a new one for `writers`, which are pairs of a key and the last sequence number read.
    /// Stores the location of the new table in `desc_word`.
    ///
    /// # Errors
    /// There is no memory. The old table stays.
    pub fn rebuild(
        &mut self,
        arena: &mut impl BlockAllocator,
        desc_word: &AtomicU64,
        writers: &[(u64, u64)],
    ) -> Result<(), AllocError> {
        self.rebuild_with::<Full>(arena, desc_word, writers)
    }

    fn rebuild_with<S: Strength>(
        &mut self,
        arena: &mut impl BlockAllocator,
        desc_word: &AtomicU64,
        writers: &[(u64, u64)],
    ) -> Result<(), AllocError> {
        let log2_lines = writers.len().div_ceil(ENTRIES_PER_LINE).max(1).next_power_of_two().trailing_zeros();
        let block = arena.alloc(LINE << log2_lines)?;
        let words = arena.words(block);
        for word in words {
            word.store(0, Ordering::Relaxed);
        }
        for (entry, (key, read)) in words.as_chunks::<ENTRY_WORDS>().0.iter().zip(writers) {
            entry[0].store(*key, Ordering::Relaxed);
            entry[1].store(*read, Ordering::Relaxed);
        }
        crash_point!("acks.filled");
        self.generation += 1;
        let desc = RingDesc::pack(block.segment, block.offset, log2_lines, LINE, self.generation);
        desc_word.store(desc.map_or(0, RingDesc::word), S::NAMED);
        crash_point!("acks.named");
        S::replaced();
        if let Some(old) = self.block.replace(block) {
            arena.free_later(old);
        }
        Ok(())
    }

    /// Records that the writer with this `key` has been read up to `sequence`. `index` is a hint: the writer's position
    /// in the list that was last passed to `rebuild`. `wanted` and the result are as for [`acknowledge`].
    #[must_use = "a blocked writer is to be rung"]
    pub fn acknowledge(
        &self,
        arena: &impl BlockAllocator,
        key: u64,
        index: usize,
        sequence: u64,
        wanted: &AtomicU64,
    ) -> bool {
        self.entry(arena, key, index).is_some_and(|entry| acknowledge(entry, sequence, wanted))
    }

    /// The `acked` word of the writer with this `key`. The entry is at `index`, unless the last rebuild of the table
    /// failed.
    fn entry<'a>(&self, arena: &'a impl BlockAllocator, key: u64, index: usize) -> Option<&'a AtomicU64> {
        let mut entries = arena.words(self.block?).as_chunks().0.iter();
        let own = |entry: &&[AtomicU64; ENTRY_WORDS]| entry[0].load(Ordering::Relaxed) == key;
        entries.clone().nth(index).filter(own).or_else(|| entries.find(own)).map(|entry| &entry[1])
    }

    /// Frees the table.
    pub fn free(&mut self, arena: &mut impl BlockAllocator) {
        if let Some(block) = self.block.take() {
            arena.free_later(block);
        }
    }
}

/// The last sequence number that a reader has read of the writer with this `key`. `desc_word` is the word that locates
/// the reader's table. `None` if the table is being replaced, or is invalid.
pub fn read_by(segments: &dyn Segments, desc_word: &AtomicU64, key: u64) -> Option<u64> {
    read_by_with::<Full>(segments, desc_word, key)
}

fn read_by_with<S: Strength>(segments: &dyn Segments, desc_word: &AtomicU64, key: u64) -> Option<u64> {
    // ORDERING(acks.table): Acquire: the table's entries come before its descriptor. Pairs with `AckTable::rebuild`.
    let word = desc_word.load(Ordering::Acquire);
    let desc = RingDesc::checked(word).filter(|desc| desc.stride() == LINE && desc.capacity() <= MAX_LINES)?;
    let count = usize::try_from(desc.capacity()).ok()?.checked_mul(LINE / 8)?;
    let words = segments.words(desc.segment(), desc.offset(), count)?;
    let own = |entry: &&[AtomicU64; ENTRY_WORDS]| entry[0].load(Ordering::Relaxed) == key;
    let read = words.as_chunks().0.iter().find(own).map_or(0, |entry| acked(&entry[1]));
    S::after_read();
    (desc_word.load(Ordering::Relaxed) == word).then_some(read)
}

#[cfg(test)]
mod models;
#[cfg(all(test, not(loom)))]
mod tests;
