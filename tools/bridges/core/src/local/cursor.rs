//! Reads the stream of a local publisher in order, and skips the messages that the [`Limits`] exclude. The messages
//! stay in the publisher's ring, so a cursor can go back.

use super::stream::Stream;
use shoal_rmw::tools::Peeked;
use shoal_rmw::{Ending, Result};
use std::time::Duration;

/// A message of this age that a newer one has replaced is outdated, and not merely part of a burst.
pub const STALE_AGE: Duration = Duration::from_millis(500);

/// Which messages have to cross the bridge.
#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    /// Only this many of the newest messages cross. `None`: all messages that the publisher still has cross.
    pub newest: Option<u64>,
    /// The publisher's depth. A message beyond it crosses only within [`STALE_AGE`], whatever `newest` allows: DDS
    /// would no longer have it, and it may be a command.
    pub offered: Option<u64>,
    /// The smallest depth among the remote subscriptions, if they differ in depth.
    pub shallowest: Option<u64>,
    /// A message that is at most this old crosses even if it is not among the `newest`, so that a burst is complete.
    pub burst: Option<Duration>,
    /// Older messages do not cross.
    pub max_age: Option<Duration>,
    /// All subscriptions are best effort, so a short message that the network loses need not be sent again.
    pub is_best_effort: bool,
    /// A subscription has a lifespan of its own, so it needs the true age of each message.
    pub needs_ages: bool,
}

/// An event in a stream that is not a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The publisher has ended a day.
    Day,
    /// The publisher has finished its stream.
    Finished,
    /// The publisher's process has died.
    Broken,
    /// The publisher has left the graph.
    Left,
}

/// A position in the stream of a publisher. Messages are named by their sequence numbers; `head` is the newest one.
#[derive(Default)]
pub struct Cursor {
    /// The last message that was read or skipped.
    pub sequence: u64,
    /// How many ends of days were read.
    pub days: u64,
    /// Messages up to this one are history: they were published before the subscription joined.
    pub bound: u64,
    /// How many messages after `bound` were skipped since the caller last reset this count.
    pub dropped: u64,
    /// How many messages of each key the history has. 0: the history is not read by key.
    key_history: u64,
    /// Whether `end` has already returned the end of the stream, and whether it has returned `End::Left`.
    has_ended: bool,
    has_left: bool,
}

impl Cursor {
    /// A cursor that is positioned after message `sequence`, and after `days` ends of days.
    pub fn new(sequence: u64, days: u64) -> Self {
        Self { sequence, days, ..Self::default() }
    }

    /// A cursor after message `sequence`, for a network protocol that has no ends of days.
    pub fn without_days(sequence: u64) -> Self {
        Self::new(sequence, u64::MAX)
    }

    /// Moves the cursor to the position after message `sequence`, and after `days` ends of days.
    pub fn go_to(&mut self, sequence: u64, days: u64) {
        *self = Self { bound: self.bound, key_history: self.key_history, ..Self::new(sequence, days) };
    }

    /// Makes the current position the end of the history, and goes back far enough to read the `history` newest
    /// messages up to `head`. With `is_keyed`, `history` counts for each key, so the cursor goes back to the start.
    pub fn add_history(&mut self, head: u64, history: u64, is_keyed: bool) {
        self.bound = self.sequence;
        self.sequence = self.sequence.min(head.saturating_sub(history));
        if is_keyed && history > 0 {
            self.key_history = history;
            self.sequence = 0;
        }
    }

    /// Moves to the end of the history, if the cursor is within it. [`add_history`](Self::add_history) then keeps that
    /// end.
    pub fn leave_history(&mut self) {
        self.sequence = self.sequence.max(self.bound);
    }

    /// Skips all messages up to `head` except the history. See [`add_history`](Self::add_history).
    pub fn drop_to_history(&mut self, head: u64, history: u64, is_keyed: bool) {
        if is_keyed && history > 0 {
            self.key_history = history;
            self.bound = self.bound.max(head);
        } else {
            self.drop_to(head.saturating_sub(history));
        }
    }

    /// Goes back before the message that was just read, because the network had no room for it.
    pub fn put_back(&mut self) {
        self.sequence = self.sequence.saturating_sub(1);
    }

    /// Skips the messages up to `sequence`, and counts those that are not history as dropped.
    pub fn drop_to(&mut self, sequence: u64) {
        self.dropped += sequence.saturating_sub(self.sequence.max(self.bound));
        self.sequence = self.sequence.max(sequence);
    }

    /// Whether the cursor has reported that the publisher has left.
    pub fn is_over(&self) -> bool {
        self.has_left
    }

    /// Reads the end of a day or of the stream, if one comes before the next message.
    pub fn end(&mut self, stream: &impl Stream) -> Option<End> {
        if stream.end_of_day(self.days.saturating_add(1)).is_some_and(|last| last <= self.sequence) {
            self.days += 1;
            return Some(End::Day);
        }
        if self.sequence < stream.head() {
            return None;
        }
        if !self.has_ended
            && let Some(ending) = stream.ending()
        {
            self.has_ended = true;
            return Some(match ending {
                Ending::Finished(_) => End::Finished,
                Ending::Broken(_) => End::Broken,
            });
        }
        if stream.has_left() && !self.has_left {
            self.has_left = true;
            return Some(End::Left);
        }
        None
    }

    /// The last message of the current day so far.
    pub fn end_of_day(&self, stream: &impl Stream) -> u64 {
        stream.end_of_day(self.days.saturating_add(1)).unwrap_or(u64::MAX).min(stream.head())
    }

    /// Appends the next message of the current day to `out`. `Ok(None)`: the cursor has only skipped messages.
    ///
    /// # Errors
    /// The message cannot be mapped now, or the context was shut down.
    pub fn message(&mut self, stream: &impl Stream, limits: &Limits, out: &mut Vec<u8>) -> Result<Option<Peeked>> {
        let (head, last) = (stream.head(), self.end_of_day(stream));
        // Messages up to `replaced` are not among the newest, and are skipped unless they belong to a recent burst.
        let mut replaced = limits.newest.map_or(0, |newest| head.saturating_sub(newest).min(last));
        if stream.is_keyed() {
            replaced = self.replaced_by_key(stream, limits, replaced, last)?;
        }
        if limits.burst.is_none() {
            self.drop_to(replaced);
        }
        let before = out.len();
        let found = if self.sequence < last { stream.peek(self.sequence + 1..=last, out)? } else { None };
        let Some(found) = found else {
            self.drop_to(last);
            return Ok(None);
        };
        self.drop_to(found.sequence - 1);
        let is_older_than = |limit: Option<Duration>| limit.is_some_and(|limit| found.age > limit);
        if found.sequence <= replaced && is_older_than(limits.burst) {
            self.drop_to(replaced);
        } else if is_older_than(limits.max_age) || is_stale(stream, limits, &found)? {
            self.drop_to(found.sequence);
        } else {
            self.sequence = found.sequence;
            return Ok(Some(found));
        }
        out.truncate(before);
        Ok(None)
    }

    /// For a keyed stream, where only newer messages with the same key replace a message. Skips the replaced messages
    /// of the history, up to `last`. Returns up to which message, at most `replaced`, all next messages are replaced.
    fn replaced_by_key(&mut self, stream: &impl Stream, limits: &Limits, replaced: u64, last: u64) -> Result<u64> {
        if self.key_history > 0 && self.sequence < self.bound {
            let history = stream.replaced(self.sequence, self.bound, self.key_history)?;
            self.dropped += history.dropped;
            self.sequence = history.last.min(last).max(self.sequence);
        }
        match limits.newest {
            Some(newest) if replaced > self.sequence => {
                Ok(stream.replaced(self.sequence, stream.head(), newest)?.last.min(replaced))
            }
            _ => Ok(0),
        }
    }
}

fn is_stale(stream: &impl Stream, limits: &Limits, message: &Peeked) -> Result<bool> {
    let is_beyond = |depth: &u64| message.age > STALE_AGE && stream.head().saturating_sub(message.sequence) >= *depth;
    let Some(depth) = limits.offered.filter(is_beyond) else { return Ok(false) };
    Ok(!stream.is_keyed() || stream.replaced(message.sequence - 1, stream.head(), depth)?.last >= message.sequence)
}
