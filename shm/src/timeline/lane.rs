//! A lane: the ring with the newest events of one thread, and its last stall (a long gap between two events).
//!
//! ```text
//! words   0      the id of the thread that has the lane, in its own PID namespace
//!         1      how many events were written
//!         2      the newest event that has a time; only the thread reads it
//!         3      the last stall
//!         8..    event n, counted from 0, is stored in word 8 + n mod EVENTS
//! ```
//! The thread stores an event and then the count. An observer loads the count, the events, and the count again, and
//! discards the events that the thread may have overwritten by then. A thread that dies in between loses one event.

use super::event::{MIN_DIFFERENCE, Stall};
use crate::sync::{AtomicU64, EXHAUSTIVE, Ordering};

const THREAD: usize = 0;
const COUNT: usize = 1;
const NEWEST: usize = 2;
const STALL: usize = 3;
const RING: usize = 8;
pub(super) const EVENTS: u64 = if EXHAUSTIVE { 2 } else { 256 };
pub(super) const WORDS: usize = RING + EVENTS as usize;

/// The memory orders of a lane. A loom model weakens one of them, to show that it is needed.
trait Strength {
    // ORDERING(timeline.event): Release; pairs with `read`: an observer that sees the count sees the event.
    const COUNTED: Ordering = Ordering::Release;
    // ORDERING(timeline.event): Release; pairs with `read`: an observer that sees the event sees the earlier count.
    const WRITTEN: Ordering = Ordering::Release;
}

struct Full;
impl Strength for Full {}

#[derive(Clone, Copy)]
pub(super) struct Lane<'a>(pub(super) &'a [AtomicU64; WORDS]);

impl Lane<'_> {
    /// Assigns the lane to a thread, and clears the stall of its previous thread.
    pub(super) fn set_thread(self, id: u32) {
        self.0[STALL].store(0, Ordering::Relaxed);
        self.0[THREAD].store(id.into(), Ordering::Relaxed);
    }

    pub(super) fn thread(self) -> u32 {
        self.0[THREAD].load(Ordering::Relaxed) as u32
    }

    pub(super) fn stall(self) -> u64 {
        self.0[STALL].load(Ordering::Relaxed)
    }

    /// Records a stall if the event `word` comes long after the previous one. The time is in a word's highest bits, so
    /// words compare like times. Call this before the `push` of an event that has a time.
    #[inline]
    pub(super) fn detect_stall(self, word: u64) {
        let previous = self.0[NEWEST].load(Ordering::Relaxed);
        self.0[NEWEST].store(word, Ordering::Relaxed);
        if word > previous.wrapping_add(MIN_DIFFERENCE) {
            self.record_stall(word.wrapping_sub(previous));
        }
    }

    #[cold]
    fn record_stall(self, difference: u64) {
        let count = self.0[COUNT].load(Ordering::Relaxed);
        let load = |number: u64| self.0[RING + (number % EVENTS) as usize].load(Ordering::Relaxed);
        let earlier = (count.saturating_sub(EVENTS)..count).rev().map(load);
        if let Some(word) = Stall::word(difference, earlier) {
            self.0[STALL].store(word, Ordering::Relaxed);
        }
    }

    #[inline]
    pub(super) fn push(self, word: u64) {
        self.push_with::<Full>(word);
    }

    #[inline]
    fn push_with<S: Strength>(self, word: u64) {
        let count = self.0[COUNT].load(Ordering::Relaxed);
        self.0[RING + (count % EVENTS) as usize].store(word, S::WRITTEN);
        self.0[COUNT].store(count.wrapping_add(1), S::COUNTED);
    }

    /// Reads the events from number `next` on that are not overwritten. Also returns the number of the first.
    pub(super) fn read(self, next: u64) -> (u64, Vec<u64>) {
        // ORDERING(timeline.event): Acquire, here and for each event; pairs with `push`.
        let end = self.0[COUNT].load(Ordering::Acquire);
        let first = next.clamp(end.saturating_sub(EVENTS), end);
        let load = |number: u64| self.0[RING + (number % EVENTS) as usize].load(Ordering::Acquire);
        let mut words: Vec<u64> = (first..end).map(load).collect();
        // The thread may be writing the event with this number now.
        let count = self.0[COUNT].load(Ordering::Relaxed);
        let intact = count.saturating_sub(EVENTS - 1).clamp(first, end);
        words.drain(..(intact - first) as usize);
        (intact, words)
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::model;
    use crate::sync::{Arc, thread};

    const WRONG: &str = "the observer has got an event under another number";

    /// A thread writes each event's number plus one, and laps an observer.
    fn lapped<S: Strength + 'static>() {
        let words: Arc<[AtomicU64; WORDS]> = Arc::new(std::array::from_fn(|_| AtomicU64::new(0)));
        let theirs = words.clone();
        let observer = thread::spawn(move || {
            let (first, found) = Lane(&theirs).read(0);
            assert!(found.iter().zip(first..).all(|(word, number)| *word == number + 1), "{WRONG}");
        });
        for number in 0..=EVENTS {
            Lane(&words).push_with::<S>(number + 1);
        }
        observer.join().expect("the observer");
    }

    struct EarlyCount;
    impl Strength for EarlyCount {
        const COUNTED: Ordering = Ordering::Relaxed;
    }

    struct EarlyEvent;
    impl Strength for EarlyEvent {
        const WRITTEN: Ordering = Ordering::Relaxed;
    }

    model! {
        an_observer_gets_events_in_their_order {
            edges: ["timeline.event"],
            claim: "an observer gets each event under its own number, or not at all",
            scenes: [lapped::<Full>],
            twins: [
                "the Release of the count": lapped::<EarlyCount> => WRONG,
                "the Release of the event": lapped::<EarlyEvent> => WRONG,
            ],
        }
    }
}
