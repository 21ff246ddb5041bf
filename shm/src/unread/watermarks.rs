//! A copy of a reader's watermarks, with which a wait finds a sample without the reader's lock.
//!
//! An unread mark alone does not prove that there is a sample: writers also mark for the end of a stream, and a take
//! may get a sample before its mark arrives. But a marked writer whose head is above the reader's watermark has a
//! sample.
//!
//! # Rules
//! 1. Only the holder of the reader's lock stores. It [`set`](Watermarks::set)s a watermark here before it advances the
//!    reader's own.
//! 2. It invalidates the copy with [`hide`](Watermarks::hide) when its list of writers changes, or when a take may skip
//!    samples.
//! 3. [`show`](Watermarks::show) makes the copy valid again. It replaces all entries, and then stores the topic's
//!    generation at which the list was made. While the topic has that generation, each slot of the list belongs to the
//!    same writer.
//! 4. A wait trusts [`has_sample`](Watermarks::has_sample) only if it returns true, and otherwise checks under the
//!    lock. So the copy need not have every writer.
//!
//! If another thread takes the sample meanwhile, the answer was true before that take, as it would be under the lock.
//! The copy is not in shared memory.

use super::class_of;
use crate::sync::{AtomicU64, EXHAUSTIVE, Ordering};

/// The size of the copy. With more writers than this, several share an entry and overwrite each other.
const ENTRIES: usize = if EXHAUSTIVE { 1 } else { 16 };

/// An entry is `{watermark:48 | index of the writer's slot:16}`.
const SLOT_BITS: u32 = 16;

/// An empty entry, and the generation of hidden watermarks.
const NONE: u64 = u64::MAX;

/// How far a reader has read its writers.
#[derive(Debug)]
#[repr(C)]
pub struct Watermarks {
    generation: AtomicU64,
    entries: [AtomicU64; ENTRIES],
}

impl Default for Watermarks {
    fn default() -> Self {
        Self { generation: AtomicU64::new(NONE), entries: std::array::from_fn(|_| AtomicU64::new(NONE)) }
    }
}

impl Watermarks {
    /// Stores the watermark of the writer that has this position in the reader's list, and this slot in the registry.
    #[inline]
    pub fn set(&self, position: usize, slot: u32, watermark: u64) {
        let fits = slot >> SLOT_BITS == 0 && watermark < NONE >> SLOT_BITS;
        let entry = if fits { watermark << SLOT_BITS | u64::from(slot) } else { NONE };
        self.entries[position % ENTRIES].store(entry, Ordering::Relaxed);
    }

    /// Invalidates the copy, so that waits check under the reader's lock.
    #[inline]
    pub fn hide(&self) {
        self.generation.store(NONE, Ordering::Relaxed);
    }

    /// Refills an invalid copy and makes it valid. Each item of `writers` has the arguments of [`set`](Self::set).
    pub fn show(&self, generation: u64, writers: impl Iterator<Item = (usize, u32, u64)>) {
        // ORDERING(wait.watermarks): Release: the entries come before their generation. Pairs with `has_sample`.
        self.show_with(generation, writers, Ordering::Release);
    }

    fn show_with(&self, generation: u64, writers: impl Iterator<Item = (usize, u32, u64)>, order: Ordering) {
        for entry in &self.entries {
            entry.store(NONE, Ordering::Relaxed);
        }
        for (position, slot, watermark) in writers.take(ENTRIES) {
            self.set(position, slot, watermark);
        }
        self.generation.store(generation, order);
    }

    /// Whether a writer of the marked `classes` surely has an unread sample. `generation` is that of the topic now, and
    /// `head` loads the head of a slot.
    #[inline(always)]
    pub fn has_sample(&self, classes: u64, generation: u64, head: impl Fn(u32) -> u64) -> bool {
        // ORDERING(wait.watermarks): Acquire; pairs with `show`.
        if self.generation.load(Ordering::Acquire) != generation || generation == NONE {
            return false;
        }
        self.entries.iter().any(|entry| {
            let entry = entry.load(Ordering::Relaxed);
            let slot = (entry % (1 << SLOT_BITS)) as u32;
            entry != NONE && classes & class_of(slot) != 0 && head(slot) > entry >> SLOT_BITS
        })
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::model;
    use crate::sync::{Arc, thread};

    const STALE: &str = "a wait takes the head of another topic's writer for a sample";

    /// The writer in slot 1 has left, and a busy writer of another topic has its slot. The reader updates its list.
    fn writer_is_replaced(shown: Ordering) {
        let watermarks = Arc::new(Watermarks::default());
        watermarks.show(1, [(0, 1, 5)].into_iter());
        let theirs = watermarks.clone();
        let reader = thread::spawn(move || {
            theirs.hide();
            theirs.show_with(2, [(0, 2, 0)].into_iter(), shown);
        });
        assert!(!watermarks.has_sample(u64::MAX, 2, |slot| if slot == 1 { 9 } else { 0 }), "{STALE}");
        reader.join().expect("the reader");
        assert!(watermarks.has_sample(u64::MAX, 2, |_| 1), "the new writer's first sample is found");
    }

    model! {
        watermarks_are_as_new_as_their_generation {
            edges: ["wait.watermarks"],
            claim: "a wait that finds the topic's generation compares only the heads of that generation's writers",
            scenes: [|| writer_is_replaced(Ordering::Release)],
            twins: ["the Release of the generation": || writer_is_replaced(Ordering::Relaxed) => STALE],
        }
    }
}
