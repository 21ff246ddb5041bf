//! Hazard pointers: how a reader announces that it is reading a chunk, so that the writer does not reuse the chunk's
//! memory.
//!
//! The reader must not write into the memory of the writer. So it writes the id of the chunk into a word of its *own*
//! context, a hazard. The writer reads the hazards of its readers before it frees a chunk.
//!
//! # The table
//! Each context has a row of 64-bit words in the registry:
//! - Word 0 is the highest index that was ever in use. It only increases, and it limits how many words a writer has to
//!   search.
//! - Each other word is 0, or the id of a chunk ([`ChunkRef::id`](crate::ring::ChunkRef::id)) that a reader of this
//!   context is reading.
//!
//! # Rules
//! 1. Only the context that owns the table writes to it. After its death the process that removes it sets all words to
//!    0.
//! 2. The process tracks in its private memory which words are in use. A [`HazardSlot`] owns one word.
//! 3. To read a chunk, a reader stores the chunk's id, executes a `SeqCst` fence, and then checks that the ring's slot
//!    still names the chunk. If not, it clears the word, and has not touched the chunk.
//! 4. After its last read of the chunk, the reader clears the word with `Release`. A loan (a sample that the user reads
//!    without a copy) keeps its word until the loan ends. A few words are never given to loans, so that ordinary reads
//!    are always possible.
//! 5. To free a chunk, the writer retires the ring's slot, executes a `SeqCst` fence, and then searches the tables. If
//!    it finds the id, the chunk waits, and the writer searches again later. No new reader can start to read the chunk,
//!    because its slot is retired. If the writer does not find the id, the chunk is free.
//!
//! # Why a loan stays unchanged
//! No writer frees the chunk or releases its pages while the loan has its word, even after the ring was closed. The
//! pages stay mapped even if their file is unlinked, or the publisher exits, is killed or is reaped. Other processes
//! clear the word only after the reading context has died.
//!
//! # When things go wrong
//! If a reader dies, its words stay until another process removes its context. The chunks that it announced are freed
//! then. If a process writes nonsense into its table, the worst effect is that some memory is not used again.
//!
//! # Example
//! ```
//! use shoal_shm::arena::Arena;
//! use shoal_shm::hazard::{scan, HazardTable};
//! use shoal_shm::ring::{read_loan, SlotMeta, Writer};
//! use std::sync::atomic::AtomicU64;
//!
//! // In the product all of this is in shared memory: the table in the reader's context, the rest in the writer's.
//! let table: Vec<AtomicU64> = (0..8).map(|_| AtomicU64::new(0)).collect();
//! let (head, desc) = (AtomicU64::new(0), AtomicU64::new(0));
//! let mut arena = Arena::heap();
//! // Context 7 keeps one sample. Bodies of 5000 bytes do not fit into a slot, so each gets a chunk.
//! let mut writer = Writer::new(7, 64, 1);
//! let publish = |writer: &mut Writer, arena: &mut Arena| {
//!     let mut room = writer.reserve(arena, 5000)?;
//!     room.body(arena).expect("a chunk").fill(42);
//!     writer.commit(arena, room, SlotMeta::default(), &[], &head, &desc, &mut |id| scan(&table, id))
//! };
//!
//! publish(&mut writer, &mut arena)?;
//! let hazards = HazardTable::new(&table);
//! let loan = read_loan(&arena, &desc, 7, 1, hazards.acquire().expect("a free word")).expect("sample 1");
//!
//! publish(&mut writer, &mut arena)?;
//! assert_eq!(writer.in_limbo(), 1, "sample 1 is retired, but its chunk waits for the reader");
//!
//! drop(loan);
//! writer.reclaim(&mut arena, &mut |id| scan(&table, id));
//! assert_eq!(writer.in_limbo(), 0);
//! # Ok::<(), shoal_shm::arena::AllocError>(())
//! ```

use crate::sync::{AtomicU64, Ordering};
use std::cell::Cell;
use std::marker::PhantomData;
use std::sync::Arc;

/// The maximum number of hazard words that are used in a table. The limit exists because one 64-bit mask tracks the
/// free words.
const MAX_HAZARDS: usize = 62;

/// How many hazard words are never given to loans. An ordinary read needs a word for only a moment.
const RESERVED_FOR_READS: usize = 6;

/// The hazard table of a context, as its own process uses it.
#[derive(Clone)]
pub struct HazardTable<'a> {
    words: &'a [AtomicU64],
    /// Bit i is set while a thread of this process has word i.
    taken: Arc<AtomicU64>,
}

impl<'a> HazardTable<'a> {
    /// Takes over the words of a table. Call this once for each table, and clone the result: only clones share the
    /// record of which words are free.
    pub fn new(words: &'a [AtomicU64]) -> HazardTable<'a> {
        HazardTable { words, taken: Arc::new(AtomicU64::new(1)) }
    }

    /// Acquires one hazard word, which can announce one chunk at a time. `None` if all words are in use.
    #[inline]
    pub fn acquire(&self) -> Option<HazardSlot<'_>> {
        self.acquire_leaving_free(0)
    }

    /// Like [`acquire`](Self::acquire), for a word that may be in use for a long time. Also returns `None` if the only
    /// free words are those reserved for ordinary reads.
    #[inline]
    pub fn acquire_for_loan(&self) -> Option<HazardSlot<'_>> {
        self.acquire_leaving_free(RESERVED_FOR_READS)
    }

    /// Acquires the first free hazard word, but never one of the last `others` words of the table.
    #[inline]
    fn acquire_leaving_free(&self, others: usize) -> Option<HazardSlot<'_>> {
        let usable = MAX_HAZARDS.min(self.words.len().saturating_sub(1));
        let mut taken = self.taken.load(Ordering::Relaxed);
        loop {
            let index = taken.trailing_ones() as usize;
            if index + others > usable {
                return None;
            }
            let word = self.words.get(index)?;
            // Acquire: this thread sees that the word's last holder has cleared it. Pairs with `release`.
            match self.taken.compare_exchange_weak(taken, taken | 1 << index, Ordering::Acquire, Ordering::Relaxed) {
                Ok(_) => return Some(self.slot(word, index)),
                Err(now) => taken = now,
            }
        }
    }

    /// Clears and frees the hazard word of a [`HazardTicket`] from this table. The writer may then reuse the chunk.
    pub fn end(&self, ticket: HazardTicket) {
        if let Some(word) = self.words.get(ticket.index) {
            release(word, &self.taken, 1 << ticket.index);
        }
    }

    #[inline]
    fn slot(&self, word: &'a AtomicU64, index: usize) -> HazardSlot<'_> {
        if self.words[0].load(Ordering::Relaxed) < index as u64 {
            // Word 0 is raised before any announcement in the new word, and the reader's fence keeps that order. So a
            // writer that sees the announcement also sees the raised index.
            self.words[0].fetch_max(index as u64, Ordering::Relaxed);
        }
        // A dead context that used this table before may have left a chunk id in the word. That id would look like a
        // read in progress.
        word.store(0, Ordering::Relaxed);
        HazardSlot { word, taken: &self.taken, bit: 1 << index, kept: false, not_sync: PhantomData }
    }
}

/// Exclusive use of one hazard word. Dropping the slot frees the word.
pub struct HazardSlot<'a> {
    word: &'a AtomicU64,
    taken: &'a AtomicU64,
    bit: u64,
    /// Whether a ticket has taken over the word, so that dropping the slot must not free it.
    kept: bool,
    /// A slot has one announcement at a time, so two threads must not use it at once.
    not_sync: PhantomData<Cell<()>>,
}

impl HazardSlot<'_> {
    /// Keeps the word and its announcement until the ticket is ended.
    pub(crate) fn into_ticket(mut self) -> HazardTicket {
        self.kept = true;
        HazardTicket { index: self.bit.trailing_zeros() as usize }
    }

    /// Stores the id of a chunk in the hazard word. `None` if an enclosing read is already using the word. The caller
    /// must execute the fence afterwards.
    #[inline]
    pub(crate) fn announce(&self, id: u64) -> Option<Announcement<'_>> {
        if self.word.load(Ordering::Relaxed) != 0 {
            return None;
        }
        self.word.store(id, Ordering::Relaxed);
        Some(Announcement(self.word))
    }
}

/// Gives a reader its hazard word. A reader calls this only for a sample that has a chunk.
pub trait Hazard {
    /// `None` if no word is free.
    fn slot(&self) -> Option<&HazardSlot<'_>>;
}

impl Hazard for HazardSlot<'_> {
    #[inline]
    fn slot(&self) -> Option<&HazardSlot<'_>> {
        Some(self)
    }
}

impl Drop for HazardSlot<'_> {
    #[inline]
    fn drop(&mut self) {
        if !self.kept {
            release(self.word, self.taken, self.bit);
        }
    }
}

#[inline]
fn release(word: &AtomicU64, taken: &AtomicU64, bit: u64) {
    // ORDERING(hazard.clear): Release: the reads of the chunk are over before its memory is used again. Pairs with
    // `scan`.
    word.store(0, Ordering::Release);
    taken.fetch_and(!bit, Ordering::Release);
}

/// An announcement that does not borrow the table, so that it can be kept for a long time. End it with
/// [`HazardTable::end`] of the same table. If the ticket is lost, its chunk stays in use until the context ends.
#[must_use = "end it, or its chunk is kept until the context ends"]
#[derive(Debug)]
pub struct HazardTicket {
    index: usize,
}

/// An announced chunk. Dropping this clears the hazard word.
pub(crate) struct Announcement<'s>(&'s AtomicU64);

impl Drop for Announcement<'_> {
    #[inline]
    fn drop(&mut self) {
        // ORDERING(hazard.clear): Release: the reads of the chunk are over before its memory is used again. Pairs with
        // `scan`.
        self.0.store(0, Ordering::Release);
    }
}

/// Whether a reader of the context with this table announces the chunk `id`. The caller has retired the slot that named
/// the chunk, and has executed a `fence(SeqCst)` since.
#[inline]
pub fn scan(table: &[AtomicU64], id: u64) -> bool {
    // ORDERING(hazard.clear): Acquire: if this sees a cleared word, the reader's last read comes before the memory is
    // used again.
    scan_with(table, id, Ordering::Acquire)
}

/// Like [`scan`], for all chunks whose ids `is_wanted` picks.
pub fn scan_for(table: &[AtomicU64], is_wanted: impl Fn(u64) -> bool) -> bool {
    // ORDERING(hazard.clear): as in `scan`.
    any_announced(table, Ordering::Acquire, is_wanted)
}

#[inline]
pub(crate) fn scan_with(table: &[AtomicU64], id: u64, cleared: Ordering) -> bool {
    any_announced(table, cleared, |announced| announced == id)
}

#[inline]
fn any_announced(table: &[AtomicU64], cleared: Ordering, is_wanted: impl Fn(u64) -> bool) -> bool {
    let Some((high, words)) = table.split_first() else { return false };
    // The reader raised word 0 before it stored the hazard. After the fences of both sides, a writer that must see the
    // hazard also sees the raised word 0.
    let used = usize::try_from(high.load(Ordering::Relaxed)).unwrap_or(usize::MAX).min(words.len());
    words[..used].iter().any(|word| is_wanted(word.load(cleared)))
}

#[cfg(test)]
mod models;
#[cfg(all(test, not(loom)))]
mod tests;
