//! Two kinds of end that a writer can declare: the end of its stream, and the end of a day within the stream. A reader
//! must notice either end only after it has read all earlier samples.
//!
//! # The end of a stream
//! The protocol uses two words of the writer's registry cell: the ring's head, and a word with a bit that means
//! "finished".
//!
//! ## Rules
//! 1. The writer finishes once. After its last commit it sets the bit, and then notifies its readers as after a commit
//!    (it executes a fence, sets its unread mark at each reader, and wakes them). It never commits again.
//! 2. A reader reads the bit first and the head second. If the bit is set, the head is the last one. The stream has
//!    ended for this reader when it has read that far.
//!
//! So a reader never finds the end before the last sample. It does not miss the end either: the writer sets the
//! reader's unread mark after the bit, and the mark makes the reader check again.
//!
//! ## When the writer dies
//! If the writer dies before it sets the bit, the stream is broken instead of finished. If it dies after that but
//! before it sets the readers' unread marks, the process that cleans up after the writer sets them.
//!
//! # Days
//! A day is a session within a stream: the writer marks the end of the session, and the stream continues.
//!
//! The writer has eight words, which it alone writes: how many days have ended, and the last sequence number of each of
//! the newest [`KEPT_DAYS`] days.
//!
//! ## Rules
//! 1. To end a day, the writer stores its last committed sequence number as the end of the day, then stores the new
//!    count, and then notifies its readers as after a commit.
//! 2. A reader loads the count first and an end second, so it finds the end of each counted day. If more than
//!    [`KEPT_DAYS`] days have ended since, it finds the end of a later day instead, which is never a smaller number.
//!
//! So a day ends for a reader only after the reader has read all samples of that day. A reader that checks only
//! occasionally still finds each of the last [`KEPT_DAYS`] ends. It misses none, because the writer sets the reader's
//! unread mark after storing the count.
//!
//! ## When the writer dies
//! If the writer dies before it stores the count, the day has not ended. If it dies after that but before it sets the
//! readers' unread marks, the process that cleans up after the writer sets them.

use crate::crash_point;
use crate::sync::{AtomicU64, Ordering};

#[cfg(test)]
mod models;

/// Called by the writer after its last commit: records that no more samples follow. The writer must then mark and wake
/// its readers.
pub fn finish(word: &AtomicU64, bit: u64) {
    // ORDERING(ending.last): Release: a reader that sees the bit sees the last head. Pairs with `last`.
    word.fetch_or(bit, Ordering::Release);
}

/// The last sequence number of a finished stream. `None`: the stream continues.
pub fn last(word: &AtomicU64, bit: u64, head: &AtomicU64) -> Option<u64> {
    // ORDERING(ending.last): Acquire, and the bit before the head: if the bit is set, this head is the last one. Pairs
    // with `finish`.
    if word.load(Ordering::Acquire) & bit == 0 {
        return None;
    }
    Some(head.load(Ordering::Acquire))
}

/// How many of the newest days have their end stored.
pub const KEPT_DAYS: usize = 7;

/// How many words a writer needs for its days: the count and the ends. They start as zeros.
pub const WORDS: usize = KEPT_DAYS + 1;

/// The memory order of the end of a day. A loom model overrides it with a weaker one, to show that it is needed.
trait Strength {
    // ORDERING(ending.day): Release: a reader that sees the count sees the end. Pairs with `days`.
    const COUNTED: Ordering = Ordering::Release;
}

struct Full;
impl Strength for Full {}

/// Called by the writer: records that `day` (counted from 1) ends after sample `last`. The writer must then mark and
/// wake its readers.
pub fn end_day(words: &[AtomicU64; WORDS], day: u64, last: u64) {
    end_day_with::<Full>(words, day, last);
}

fn end_day_with<S: Strength>(words: &[AtomicU64; WORDS], day: u64, last: u64) {
    end_word(words, day).store(last, Ordering::Relaxed);
    crash_point!("day.marked");
    words[0].store(day, S::COUNTED);
    crash_point!("day.counted");
}

/// How many days have ended.
pub fn days(words: &[AtomicU64; WORDS]) -> u64 {
    // ORDERING(ending.day): Acquire: the reader sees the end of each day that is counted. Pairs with `end_day`.
    words[0].load(Ordering::Acquire)
}

/// The last sequence number of `day` (counted from 1), which [`days`] must have counted. If that end was overwritten,
/// returns the end of a later day.
pub fn end_of(words: &[AtomicU64; WORDS], day: u64) -> u64 {
    end_word(words, day).load(Ordering::Relaxed)
}

fn end_word(words: &[AtomicU64; WORDS], day: u64) -> &AtomicU64 {
    &words[1 + (day % KEPT_DAYS as u64) as usize]
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn the_newest_ends_keep_their_places_and_an_older_one_is_as_late_as_a_newer() {
        let words = std::array::from_fn(|_| AtomicU64::new(0));
        for day in 1..=10 {
            end_day(&words, day, day * 100);
        }
        assert_eq!(days(&words), 10);
        for day in 1..=10 {
            let end = end_of(&words, day);
            assert_eq!(end, if day > 3 { day * 100 } else { (day + 7) * 100 }, "day {day}");
        }
    }
}
