//! How a reader learns of ended data writers that were dropped: their slots were freed although the reader had not read
//! them.
//!
//! The process that drops a data writer knows how many samples it has sent, but only the reader knows how many of them
//! it has read. If the reader never found the data writer, it has read none, so the dropping process adds them all to a
//! total. Otherwise it leaves a *notice* with the data writer's head, from which the reader subtracts what it has read.
//! If all notice words are in use, the data writer normally stays. If it must be dropped anyway, all its samples go
//! into the total, which then overcounts.
//!
//! ```text
//! words of a reader's detail slot
//!        98   the graph generation before which no data writer that had closed concerns the reader
//!        99   when the reader last found a new data writer, in ns of CLOCK_MONOTONIC
//!       100   the total
//!  101..128   notices: slot index:16 | low bits of its incarnation:16 | low bits of its head:32, or 0
//! ```
//! These words are written before the data writer's slot is freed. If the dropping process dies in between, the next
//! one reports the data writer again. So a count may be too high, but never too low.

use crate::graph::entity::SlotId;
use shoal_shm::sync::{AtomicU64, Ordering};

/// Where these words are in the detail slot.
pub(crate) const DROPPED: std::ops::Range<usize> = 98..128;

const JOINED: usize = 0;
const FOUND_AT: usize = 1;
const TOTAL: usize = 2;
const NOTICES: usize = 3;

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

/// The words of one reader.
#[derive(Clone, Copy)]
pub struct Dropped<'a>(pub(crate) &'a [AtomicU64]);

impl Dropped<'_> {
    /// Called by a reader that ignores all data writers that had closed by this graph generation.
    pub fn ignore_closed_by(self, generation: u64) {
        self.0[JOINED].store(generation, Ordering::Relaxed);
    }

    /// Called by the reader after it has found new data writers. `now` is in ns of CLOCK_MONOTONIC.
    pub fn record_found(self, now: u64) {
        self.0[FOUND_AT].store(now, Ordering::Relaxed);
    }

    /// Whether the reader ignores a data writer with this `closed_at` stamp.
    pub(crate) fn ignores(self, closed_at: u64) -> bool {
        closed_at <= self.0[JOINED].load(Ordering::Relaxed)
    }

    /// Whether the reader can tell exactly what it loses with a data writer that was created at this time.
    pub(crate) fn can_count(self, created_at: u64) -> bool {
        !self.may_have_found(created_at) || self.0[NOTICES..].iter().any(|word| word.load(Ordering::Relaxed) == 0)
    }

    fn may_have_found(self, created_at: u64) -> bool {
        created_at <= self.0[FOUND_AT].load(Ordering::Relaxed)
    }

    /// Reports a data writer that was created at this time, and has sent `head` samples.
    pub(crate) fn report(self, writer: SlotId, created_at: u64, head: u64) {
        // ORDERING(registry.ended): these stores come before the slot's next state, which the reader loads first.
        let notice = Position::new(writer, head).0;
        let store = |word: &AtomicU64| word.compare_exchange(0, notice, Ordering::Relaxed, Ordering::Relaxed).is_ok();
        if !(self.may_have_found(created_at) && self.0[NOTICES..].iter().any(store)) {
            self.0[TOTAL].fetch_add(head, Ordering::Relaxed);
        }
    }

    /// Returns how many samples the reader has lost since the last call. `unread` returns that number for a notice, or
    /// `None` to leave the notice for a later call.
    pub(crate) fn take(self, mut unread: impl FnMut(Position) -> Option<u64>) -> u64 {
        let mut lost = 0u64;
        for word in &self.0[NOTICES..] {
            let notice = word.load(Ordering::Relaxed);
            if notice == 0 {
                continue;
            }
            if let Some(count) = unread(Position(notice)) {
                word.store(0, Ordering::Relaxed);
                lost += count;
            }
        }
        lost.saturating_add(self.0[TOTAL].swap(0, Ordering::Relaxed))
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::graph::entity::Kind;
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
        let words: [AtomicU64; NOTICES + 1] = std::array::from_fn(|_| AtomicU64::new(0));
        Dropped(&words).record_found(found_at);
        let scene = Arc::new((AtomicU64::new(word(SlotState::Closed).0), words));
        let theirs = scene.clone();
        let reaper = thread::spawn(move || {
            Dropped(&theirs.1).report(WRITER, 1, 5);
            change(&theirs.0, word(SlotState::Dying));
        });
        if !seqlock::load(&scene.0).is_readable() {
            let lost = Dropped(&scene.1).take(|notice| notice.is_of(WRITER).then(|| notice.samples_after(2)));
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
