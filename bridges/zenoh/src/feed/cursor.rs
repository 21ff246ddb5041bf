//! Reads the stream of a local publisher in order. The messages stay in the publisher's ring, so a cursor can go back.
//! To *cross* is to go over the network. A *day* is a session within a stream, whose end the publisher marks.

use super::ends::Stream;
use crate::format::frame::{Item, Terms};
pub(crate) use shoal_bridge_core::memory::history;
use shoal_bridge_core::time::least;
use shoal_rmw::{Ending, Peeked, Result};
use std::time::Duration;

/// At most this many messages of one publisher are read before the other publishers get their turn.
pub(crate) const AT_ONCE: usize = 256;

/// This many bytes fit into one of Zenoh's batches. A larger message counts as long.
pub(crate) const SHORT: usize = 60_000;

/// Which messages have to cross.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Limits {
    /// Only this many of the newest messages cross. `None`: all messages that the publisher still has cross.
    pub(crate) newest: Option<u64>,
    /// Older messages do not cross.
    pub(crate) max_age: Option<Duration>,
    /// Messages with more bytes do not cross.
    pub(crate) longest: Option<u64>,
    /// All subscriptions are best effort, so a short message that the network loses is not sent again.
    pub(crate) is_best_effort: bool,
}

impl Limits {
    /// Adds the limits (`terms`) that the receiving bridge has reported. `newest` does not apply to a work queue,
    /// because every item has to cross.
    pub(super) fn with(self, terms: Option<Terms>, is_queue: bool) -> Self {
        let max_age = least([self.max_age, terms.and_then(|terms| terms.max_age)]);
        Self { newest: self.newest.filter(|_| !is_queue), max_age, longest: terms.map(|terms| terms.longest), ..self }
    }
}

/// A place in the stream of a publisher.
#[derive(Default)]
pub(crate) struct Cursor {
    /// The last message that was read or left out.
    pub(crate) sequence: u64,
    /// How many ends of days were read.
    pub(crate) days: u64,
    /// Messages up to this one are history: they were published before the subscription joined.
    pub(crate) bound: u64,
    /// Messages up to this one may already have arrived, so skipping them does not count as dropping them.
    pub(crate) unsure: u64,
    /// How many messages after `bound` and `unsure` were left out since the caller last took this count.
    pub(crate) dropped: u64,
    has_ended: bool,
    has_left: bool,
}

impl Cursor {
    /// A cursor that is positioned after message `sequence`, and after `days` ends of days.
    pub(crate) fn new(sequence: u64, days: u64) -> Self {
        Self { sequence, days, ..Self::default() }
    }

    /// Moves the cursor to the position after message `sequence`, and after `days` ends of days.
    pub(crate) fn go_to(&mut self, sequence: u64, days: u64) {
        *self = Self { bound: self.bound, unsure: self.unsure, ..Self::new(sequence, days) };
    }

    /// Makes the current position the end of the history, and goes back far enough to read the `history` newest
    /// messages up to `head`.
    pub(crate) fn add_history(&mut self, head: u64, history: u64) {
        self.bound = self.sequence;
        self.sequence = self.sequence.min(head.saturating_sub(history));
    }

    /// Leaves out the messages up to this one.
    pub(crate) fn drop_to(&mut self, sequence: u64) {
        self.dropped += sequence.saturating_sub(self.sequence.max(self.bound).max(self.unsure));
        self.sequence = self.sequence.max(sequence);
    }

    /// Whether the cursor has reported that the publisher has left.
    pub(crate) fn is_over(&self) -> bool {
        self.has_left
    }

    /// Reads the end of a day or of the stream, if one comes before the next message.
    pub(crate) fn end(&mut self, stream: &impl Stream) -> Option<Item> {
        if stream.end_of_day(self.days.saturating_add(1)).is_some_and(|last| last <= self.sequence) {
            self.days += 1;
            return Some(Item::EndOfDay);
        }
        if self.sequence < stream.head() {
            return None;
        }
        match stream.ending().filter(|_| !std::mem::replace(&mut self.has_ended, true)) {
            Some(Ending::Finished(_)) => Some(Item::Finished),
            Some(Ending::Broken(_)) => Some(Item::Broken),
            None => (stream.has_left() && !std::mem::replace(&mut self.has_left, true)).then_some(Item::Left),
        }
    }

    /// Appends the next message of the current day to `out`. `Ok(None)`: the cursor has only skipped messages.
    pub(crate) fn message(
        &mut self,
        stream: &impl Stream,
        limits: &Limits,
        out: &mut Vec<u8>,
    ) -> Result<Option<Peeked>> {
        let (head, before) = (stream.head(), out.len());
        let last = stream.end_of_day(self.days.saturating_add(1)).map_or(head, |last| last.min(head));
        self.drop_to(limits.newest.map_or(0, |newest| head.saturating_sub(newest).min(last)));
        let found = if self.sequence < last { stream.peek(self.sequence + 1..=last, out)? } else { None };
        self.drop_to(found.map_or(last, |found| found.sequence - 1));
        let Some(found) = found else { return Ok(None) };
        let is_long = limits.longest.is_some_and(|longest| (out.len() - before) as u64 > longest);
        if is_long || limits.max_age.is_some_and(|max_age| found.age > max_age) {
            out.truncate(before);
            self.drop_to(found.sequence);
            return Ok(None);
        }
        self.sequence = found.sequence;
        Ok(Some(found))
    }
}
