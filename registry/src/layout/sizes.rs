//! Sizes and offsets of everything in the registry file.
//!
//! After the header, the buckets, the counters and the life words, the file grows in blocks. A block holds a part of
//! each table: the directory, the context entries, the hot cells and the details. [`Table::offset`] turns an index into
//! an offset in the file.

/// Name of the registry file in a domain directory.
pub(crate) const FILE: &str = "registry";
/// Name of the lock file.
pub(crate) const LOCK: &str = "lock";
/// The byte of the lock file that every process in the domain locks.
pub(crate) const PRESENCE: u64 = 0;
/// The first word of a finished registry file.
pub(crate) const MAGIC: u64 = u64::from_le_bytes(*b"SHOALREG");

pub(crate) const MAX_CONTEXTS: usize = 4096;
pub(crate) const MAX_SLOTS: usize = 65536;
/// How many slots are reserved at a time.
pub(crate) const SLOT_BATCH: usize = 64;
/// How many buckets there are, each with two generation counters. Topics are hashed into the buckets.
pub(crate) const BUCKETS: usize = 2048;
/// How many generation counters all buckets have together.
pub(crate) const GENERATIONS: usize = BUCKETS * BUCKET_LEN / 8;
/// How many hazard words a context has. Its readers announce in them the payloads that they are reading.
pub(crate) const HAZARDS: usize = 64;
/// How many counters the whole domain shares.
pub(crate) const COUNTERS: usize = 1024;

pub(crate) const HEADER_LEN: usize = 4096;
pub(crate) const BUCKET_LEN: usize = 16;
pub(crate) const CONTEXT_LEN: usize = 1024;
pub(crate) const HOT_LEN: usize = 64;
pub(crate) const DETAIL_LEN: usize = 1280;

pub(crate) const BUCKETS_AT: usize = HEADER_LEN;
pub(crate) const COUNTERS_AT: usize = BUCKETS_AT + BUCKETS * BUCKET_LEN;
pub(crate) const LIFE_WORDS_AT: usize = COUNTERS_AT + COUNTERS * 8;
const BLOCKS_AT: usize = LIFE_WORDS_AT + MAX_CONTEXTS * 4;

/// How many slots a block has.
pub(crate) const BLOCK: usize = 512;
const BLOCKS: usize = MAX_SLOTS / BLOCK;
/// How many context entries a block has.
pub(crate) const CONTEXT_BATCH: usize = MAX_CONTEXTS / BLOCKS;
const BLOCK_LEN: usize = DETAILS.at + BLOCK * DETAIL_LEN;
pub(crate) const REGISTRY_LEN: usize = BLOCKS_AT + BLOCKS * BLOCK_LEN;

const _: () = assert!(BLOCKS_AT.is_multiple_of(4096) && BLOCK_LEN.is_multiple_of(4096));
const _: () =
    assert!(BLOCK.is_multiple_of(SLOT_BATCH) && MAX_SLOTS.is_multiple_of(BLOCK) && MAX_CONTEXTS.is_multiple_of(BLOCKS));

/// A table that is spread over the blocks: each block contains a part of it.
pub(crate) struct Table {
    /// The offset of this table's part within each block.
    at: usize,
    /// How many entries of this table each block holds.
    part: usize,
    /// How many bytes an entry has.
    pub(crate) entry: usize,
}

pub(crate) const DIRECTORY: Table = Table { at: 0, part: BLOCK, entry: 8 };
pub(crate) const CONTEXTS: Table = Table::after(&DIRECTORY, CONTEXT_BATCH, CONTEXT_LEN);
pub(crate) const HOT: Table = Table::after(&CONTEXTS, BLOCK, HOT_LEN);
pub(crate) const DETAILS: Table = Table::after(&HOT, BLOCK, DETAIL_LEN);

impl Table {
    const fn after(other: &Table, part: usize, entry: usize) -> Table {
        Table { at: other.at + other.part * other.entry, part, entry }
    }

    /// Where an entry is in the file. Every access calls this. It is inlined so that the compiler divides by constants.
    #[inline]
    pub(crate) const fn offset(&self, index: usize) -> usize {
        BLOCKS_AT + index / self.part * BLOCK_LEN + self.at + index % self.part * self.entry
    }

    /// The inverse of [`offset`](Self::offset).
    pub(crate) const fn index_at(&self, offset: usize) -> usize {
        (offset - BLOCKS_AT) / BLOCK_LEN * self.part + ((offset - BLOCKS_AT) % BLOCK_LEN - self.at) / self.entry
    }

    /// How many slots must be reserved before the file contains this entry.
    pub(crate) const fn slots_for(&self, index: usize) -> usize {
        index / self.part * BLOCK + SLOT_BATCH
    }
}

/// The length in bytes of a registry file with this many slots.
pub(crate) const fn file_len(slots: usize) -> usize {
    match slots % BLOCK {
        0 => BLOCKS_AT + slots / BLOCK * BLOCK_LEN,
        _ => DETAILS.offset(slots),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_entry_reaches_into_another_or_beyond_the_file() {
        let mut ends = vec![BLOCKS_AT];
        for block in 0..BLOCKS {
            for table in [&DIRECTORY, &CONTEXTS, &HOT, &DETAILS] {
                let (first, last) = (block * table.part, (block + 1) * table.part - 1);
                assert_eq!(table.offset(first), *ends.last().expect("a beginning"));
                assert_eq!(table.offset(last) - table.offset(first), (table.part - 1) * table.entry);
                ends.push(table.offset(last) + table.entry);
                assert!(table.offset(first) + table.entry <= file_len(table.slots_for(first)));
            }
        }
        assert_eq!((ends.last(), file_len(MAX_SLOTS)), (Some(&REGISTRY_LEN), REGISTRY_LEN));
        for slots in (SLOT_BATCH..=MAX_SLOTS).step_by(SLOT_BATCH) {
            assert_eq!(file_len(slots), DETAILS.offset(slots - 1) + DETAIL_LEN);
        }
    }
}
