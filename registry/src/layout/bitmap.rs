//! Bitmaps in the registry's header, with one bit for each context.
//!
//! The memory orders serve `has_orphan_hazards`. A leaving context sets its bit before it frees its slots. So a writer
//! that finds the slots gone also finds the bit, and still checks that context's hazards.

use shoal_shm::bits::bits;
use shoal_shm::sync::{AtomicU64, Ordering, fence};

pub(crate) fn bit_of(words: &[AtomicU64], ctx: usize) -> Option<(&AtomicU64, u64)> {
    words.get(ctx / 64).map(|word| (word, 1 << (ctx % 64)))
}

pub(crate) fn set(words: &[AtomicU64], ctx: usize) {
    if let Some((word, bit)) = bit_of(words, ctx) {
        // ORDERING(registry.orphans): the bit is set before the Release stores that free the context's slots; pairs
        // with `marked_with`.
        word.fetch_or(bit, Ordering::Relaxed);
    }
}

/// Like [`set`], but writes nothing if the bit is set already, so the word stays in the caches of all CPUs.
pub(crate) fn set_once(words: &[AtomicU64], ctx: usize) {
    // ORDERING(registry.orphans): if this thread sees a bit that another thread has set, every writer that later sees
    // this thread free a slot sees the bit too, because a load never returns an older value of the word. Pairs with
    // `marked_with`.
    if bit_of(words, ctx).is_some_and(|(word, bit)| word.load(Ordering::Relaxed) & bit == 0) {
        set(words, ctx);
    }
}

pub(crate) fn clear(words: &[AtomicU64], ctx: usize) {
    if let Some((word, bit)) = bit_of(words, ctx) {
        word.fetch_and(!bit, Ordering::Relaxed);
    }
}

/// The contexts whose bit is set.
#[inline]
pub(crate) fn members(words: &[AtomicU64]) -> impl Iterator<Item = u16> + '_ {
    words.iter().enumerate().flat_map(|(i, word)| contexts_in(word.load(Ordering::Relaxed), i))
}

/// The contexts whose bit is not set.
pub(crate) fn others(words: &[AtomicU64]) -> impl Iterator<Item = u16> + '_ {
    words.iter().enumerate().flat_map(|(i, word)| contexts_in(!word.load(Ordering::Relaxed), i))
}

/// Whether a context's bit is set, with the fence of [`marked_below`].
#[inline]
pub(crate) fn is_marked(words: &[AtomicU64], ctx: usize) -> bool {
    // ORDERING(registry.orphans): as in `marked_with`.
    fence(Ordering::Acquire);
    bit_of(words, ctx).is_some_and(|(word, bit)| word.load(Ordering::Relaxed) & bit != 0)
}

/// The contexts whose bit is set. Starts with an Acquire fence: if the caller has seen a context's slots freed, it sees
/// that context's bit. Then calls `high`, and reads only the words for contexts below that index.
#[inline]
pub(crate) fn marked_below(words: &[AtomicU64], high: impl FnOnce() -> usize) -> impl Iterator<Item = u16> + '_ {
    marked_with(words, high, || fence(Ordering::Acquire))
}

#[inline]
fn marked_with(words: &[AtomicU64], high: impl FnOnce() -> usize, fence: fn()) -> impl Iterator<Item = u16> + '_ {
    // ORDERING(registry.orphans): Acquire: the caller has scanned the directory with relaxed loads before. If it found
    // a slot gone, it now finds the context's bit. Pairs with `set`.
    fence();
    members(&words[..high().div_ceil(64).min(words.len())])
}

/// The contexts of the bits that are set in word `i` of a bitmap.
#[inline]
fn contexts_in(word: u64, i: usize) -> impl Iterator<Item = u16> {
    bits(word).map(move |bit| (i * 64 + bit.trailing_zeros() as usize) as u16)
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::graph::entity::Kind;
    use crate::layout::{SlotState, Word, seqlock};
    use crate::matching::hash::TopicHash;
    use shoal_shm::model;
    use shoal_shm::sync::{Arc, thread};

    /// A context with a reader leaves, while a writer checks for its readers.
    fn leaver_and_writer(fence: fn()) {
        let word = |state| Word::of(state, Kind::Subscription, 0, TopicHash(5));
        let scene = Arc::new((AtomicU64::new(word(SlotState::Live).0), [AtomicU64::new(0)]));
        let theirs = scene.clone();
        let leaver = thread::spawn(move || {
            let (cell, marks) = &*theirs;
            set(marks, 9);
            seqlock::store(cell, word(SlotState::Dying));
            seqlock::release(cell, word(SlotState::Dying));
        });
        let (cell, marks) = &*scene;
        let of_topic = Word(cell.load(Ordering::Relaxed)).topic() == TopicHash(5);
        if !of_topic || !seqlock::load(cell).is_readable() {
            assert_eq!(marked_with(marks, || 10, fence).collect::<Vec<_>>(), [9], "a reader that left is nowhere");
        }
        leaver.join().expect("the leaver");
    }

    /// Two threads of a context take zero-copy messages. One of them destroys its reader, and keeps using a message's
    /// memory. Meanwhile a writer checks for its readers.
    fn holders_and_writer(keep: fn(&[AtomicU64], usize), fence: fn()) {
        let word = |state| Word::of(state, Kind::Subscription, 0, TopicHash(5));
        let scene = Arc::new((AtomicU64::new(word(SlotState::Live).0), [AtomicU64::new(0)]));
        let (first, second) = (scene.clone(), scene.clone());
        let other = thread::spawn(move || set_once(&first.1, 9));
        let writer = thread::spawn(move || {
            let (cell, marks) = &*second;
            let of_topic = Word(cell.load(Ordering::Relaxed)).topic() == TopicHash(5);
            let is_gone = !of_topic || !seqlock::load(cell).is_readable();
            !is_gone || marked_with(marks, || 10, fence).eq([9])
        });
        let (cell, marks) = &*scene;
        keep(marks, 9);
        seqlock::store(cell, word(SlotState::Dying));
        seqlock::release(cell, word(SlotState::Dying));
        other.join().expect("the other thread");
        assert!(writer.join().expect("the writer"), "the writer misses a kept payload");
    }

    model! {
        a_payload_that_outlives_its_reader_is_in_a_marked_context {
            edges: ["registry.orphans"],
            claim: "a writer that no longer finds a reader finds the mark of `keep_payloads`, whichever thread set it",
            scenes: [|| holders_and_writer(set_once, || fence(Ordering::Acquire))],
            twins: [
                "the fence before the load": || holders_and_writer(set_once, || ()) => "misses a kept payload",
                "each thread's own check of the mark":
                    || holders_and_writer(|_, _| (), || fence(Ordering::Acquire)) => "misses a kept payload"
            ],
        }
    }

    model! {
        a_reader_that_is_gone_is_among_those_that_left {
            edges: ["registry.orphans"],
            claim: "a writer that no longer finds a reader's slot finds the context's mark, and so its hazards",
            scenes: [|| leaver_and_writer(|| fence(Ordering::Acquire))],
            twins: ["the fence before the load": || leaver_and_writer(|| ()) => "a reader that left is nowhere"],
        }
    }
}
