//! How a reader learns of ended data writers that were dropped: their slots were freed although the reader had not read
//! them.
//!
//! The process that drops a data writer knows how many samples it has sent, but only the reader knows how many of them
//! it has read. If the reader never found the data writer, it has read none, so the dropping process adds them all to a
//! total. Otherwise it leaves a *notice* with the data writer's head, from which the reader subtracts what it has read.
//! If all notice words are in use, the data writer normally stays. If it must be dropped anyway, all its samples go
//! into the total, which then overcounts.
//!
//! These words are written before the data writer's slot is freed. If the dropping process dies in between, the next
//! one reports the data writer again. So a count may be too high, but never too low.

use super::words::words;
use crate::graph::entity::SlotId;
use shoal_shm::sync::{AtomicU64, Ordering};

/// How many notices a reader has. Loom models explore all interleavings, so they have one.
const NOTICES: usize = if shoal_shm::sync::EXHAUSTIVE { 1 } else { 26 };

words! {
    /// The words of one reader.
    pub struct Dropped {
        /// The graph generation before which no data writer that had closed concerns the reader.
        joined: AtomicU64,
        /// When the reader last found a new data writer, in ns of CLOCK_MONOTONIC.
        found_at: AtomicU64,
        total: AtomicU64,
        /// Each is 0, or a [`Position`]. Peers fill them.
        notices: [AtomicU64; NOTICES],
    }
}

/// A data writer and one of its sequence numbers, in one word. A notice is the position of a dropped data writer's head.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Position(pub(crate) u64);

impl Position {
    pub(crate) fn new(writer: SlotId, sequence: u64) -> Self {
        let slot = u64::from(writer.index as u16) << 16 | u64::from(writer.incarnation as u16);
        Self(slot << 32 | u64::from(sequence as u32))
    }

    pub(crate) fn index(self) -> u32 {
        (self.0 >> 48) as u32
    }

    /// Whether this is a position of this data writer.
    pub fn is_of(self, writer: SlotId) -> bool {
        Self::new(writer, self.0) == self
    }

    /// How many samples the position is ahead of sample `read`.
    pub fn samples_after(self, read: u64) -> u64 {
        (self.0 as u32).wrapping_sub(read as u32).into()
    }

    /// How many samples the position is behind sample `head`.
    pub fn samples_before(self, head: u64) -> u64 {
        (head as u32).wrapping_sub(self.0 as u32).into()
    }
}

impl Dropped {
    /// Called by a reader that ignores all data writers that had closed by this graph generation.
    pub fn ignore_closed_by(&self, generation: u64) {
        self.joined.store(generation, Ordering::Relaxed);
    }

    /// Called by the reader after it has found new data writers. `now` is in ns of CLOCK_MONOTONIC.
    pub fn record_found(&self, now: u64) {
        self.found_at.store(now, Ordering::Relaxed);
    }

    /// Whether the reader ignores a data writer with this `closed_at` stamp.
    pub(crate) fn ignores(&self, closed_at: u64) -> bool {
        closed_at <= self.joined.load(Ordering::Relaxed)
    }

    /// Whether the reader can tell exactly what it loses with a data writer that was created at this time.
    pub(crate) fn can_count(&self, created_at: u64) -> bool {
        !self.may_have_found(created_at) || self.notices.iter().any(|word| word.load(Ordering::Relaxed) == 0)
    }

    fn may_have_found(&self, created_at: u64) -> bool {
        created_at <= self.found_at.load(Ordering::Relaxed)
    }

    /// Reports a data writer that was created at this time, and has sent `head` samples.
    pub(crate) fn report(&self, writer: SlotId, created_at: u64, head: u64) {
        // ORDERING(registry.ended): these stores come before the slot's next state, which the reader loads first.
        let notice = Position::new(writer, head).0;
        let store = |word: &AtomicU64| word.compare_exchange(0, notice, Ordering::Relaxed, Ordering::Relaxed).is_ok();
        if !(self.may_have_found(created_at) && self.notices.iter().any(store)) {
            self.total.fetch_add(head, Ordering::Relaxed);
        }
    }

    /// Returns how many samples the reader has lost since the last call. `unread` returns that number for a notice, or
    /// `None` to leave the notice for a later call.
    pub(crate) fn take(&self, mut unread: impl FnMut(Position) -> Option<u64>) -> u64 {
        let mut lost = 0u64;
        for word in &self.notices {
            let notice = word.load(Ordering::Relaxed);
            if notice == 0 {
                continue;
            }
            if let Some(count) = unread(Position(notice)) {
                word.store(0, Ordering::Relaxed);
                lost += count;
            }
        }
        lost.saturating_add(self.total.swap(0, Ordering::Relaxed))
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::graph::entity::Kind;
    use crate::layout::words::Words;
    use crate::layout::{SlotState, Word, seqlock};
    use crate::matching::hash::TopicHash;
    use shoal_shm::model;
    use shoal_shm::sync::{Arc, thread};

    const WRITER: SlotId = SlotId { index: 3, incarnation: 0 };

    fn word(state: SlotState) -> Word {
        Word::of(state, Kind::Publisher, 0, TopicHash(5))
    }

    fn unordered(cell: &AtomicU64, word: Word) {
        cell.store(word.0, Ordering::Relaxed);
    }

    fn closing(cell: &AtomicU64, to: Word) {
        assert_eq!(seqlock::advance(cell, 0, &[SlotState::Live], SlotState::Closed), Some(to));
    }

    /// A publisher sends its last sample and closes, while a reaper ranks it by the time of that sample.
    fn last_time(change: fn(&AtomicU64, Word)) {
        let scene = Arc::new((AtomicU64::new(word(SlotState::Live).0), AtomicU64::new(1)));
        let theirs = scene.clone();
        let publisher = thread::spawn(move || {
            crate::memory::closed_writers::store_sent(&theirs.1, 2);
            change(&theirs.0, word(SlotState::Closed));
        });
        if seqlock::load(&scene.0).state() == Some(SlotState::Closed) {
            assert_eq!(crate::matching::peer_search::load_sent(&scene.1), 2, "{STALE}");
        }
        publisher.join().expect("the publisher");
    }

    /// A reaper drops a publisher with five samples. The reader has read two of them if it has found the publisher.
    fn dropping(found_at: u64, change: fn(&AtomicU64, Word)) {
        let words: [AtomicU64; Dropped::LEN] = std::array::from_fn(|_| AtomicU64::new(0));
        Dropped::of(&words).expect("all words").record_found(found_at);
        let scene = Arc::new((AtomicU64::new(word(SlotState::Closed).0), words));
        let theirs = scene.clone();
        let reaper = thread::spawn(move || {
            Dropped::of(&theirs.1).expect("all words").report(WRITER, 1, 5);
            change(&theirs.0, word(SlotState::Dying));
        });
        if !seqlock::load(&scene.0).is_readable() {
            let lost = Dropped::of(&scene.1)
                .expect("all words")
                .take(|notice| notice.is_of(WRITER).then(|| notice.samples_after(2)));
            assert_eq!(lost, if found_at == 0 { 5 } else { 3 }, "{UNCOUNTED}");
        }
        reaper.join().expect("the reaper");
    }

    const STALE: &str = "a closed publisher is ranked by an earlier sample";
    const UNCOUNTED: &str = "a publisher is gone, and its samples are not counted";

    model! {
        an_ended_publisher_leaves_its_last_time_and_its_losses {
            edges: ["registry.ended"],
            claim: "a closed publisher has the time of its last sample, and the reader of a dropped one finds its losses",
            scenes: [|| last_time(closing), || dropping(0, seqlock::store), || dropping(2, seqlock::store)],
            twins: [
                "the Release of CLOSED": || last_time(unordered) => STALE,
                "the Release of DYING": || dropping(2, unordered) => UNCOUNTED,
            ],
        }
    }
}
