//! What comes next in the stream of a publisher. The messages stay in its ring, so a cursor can go back.

use crate::format::frame::{Id, Item};
use crate::link::post::{Post, Track};
use crate::routes::policy::Budget;
use crate::routes::traffic::Counter;
use shoal_rmw::{kept, Course, Durability, Ending, Qos, Relay, Result};
use std::collections::HashMap;
use std::time::Instant;

/// How many messages of one publisher are looked at before others have their turn.
pub(super) const AT_ONCE: usize = 256;

/// The subscriptions on the network that match a publisher, each with the last message before it joined.
pub(super) type Bounds = HashMap<Id, u64>;

/// What a publisher has when it is its turn to send.
pub(super) struct Turn<'a> {
    pub(super) now: Instant,
    pub(super) post: &'a mut Post,
    /// Of the whole topic.
    pub(super) budget: &'a mut Budget,
    pub(super) counter: &'a Counter,
}

impl Turn<'_> {
    pub(super) fn may_send(&self, track: &Track) -> bool {
        !track.is_full() && self.budget.spent_until(self.now).is_none()
    }

    /// When a track with more messages may go on. `None`: its lane says so.
    pub(super) fn next(&self, track: &Track) -> Option<Instant> {
        (!track.is_full()).then(|| self.budget.spent_until(self.now).unwrap_or(self.now))
    }
}

/// How many messages a publisher keeps for late joiners.
pub(super) fn history(qos: &Qos) -> u64 {
    match qos.durability {
        Durability::TransientLocal => kept(qos.history, qos.depth).max(1).into(),
        Durability::Volatile => 0,
    }
}

/// A place in the stream of a publisher.
pub(super) struct Cursor {
    pub(super) course: Course,
    /// The last message that was read or left out.
    pub(super) sequence: u64,
    /// How many ends of days were read.
    pub(super) days: u64,
    /// Messages up to this one are history.
    pub(super) bound: u64,
    /// Messages up to this one may have arrived already. So they do not count as dropped.
    pub(super) unsure: u64,
    /// Only so many of the newest messages cross. `None`: all that the publisher has.
    pub(super) newest: Option<u64>,
    /// Live messages that were left out, and not counted yet.
    pub(super) dropped: u64,
    has_ended: bool,
    has_left: bool,
}

impl Cursor {
    pub(super) fn new(course: Course) -> Self {
        let (sequence, days) = (course.bound, course.days_before);
        Self {
            course,
            sequence,
            days,
            bound: 0,
            unsure: 0,
            newest: None,
            dropped: 0,
            has_ended: false,
            has_left: false,
        }
    }

    /// Goes on behind this message and this end of a day.
    pub(super) fn go_to(&mut self, sequence: u64, days: u64) {
        (self.sequence, self.days, self.dropped, self.has_ended, self.has_left) = (sequence, days, 0, false, false);
    }

    /// Goes back to the oldest of the `history` messages that a late joiner gets.
    pub(super) fn add_history(&mut self, history: u64) {
        self.bound = self.sequence;
        self.sequence = self.sequence.min(self.course.head.saturating_sub(history));
    }

    /// Leaves out the messages up to this one.
    pub(super) fn drop_to(&mut self, sequence: u64) {
        self.dropped += sequence.saturating_sub(self.sequence.max(self.bound).max(self.unsure));
        self.sequence = self.sequence.max(sequence);
    }

    pub(super) fn has_messages(&self) -> bool {
        self.sequence < self.course.head
    }

    /// Whether the publisher has left, and that was read.
    pub(super) fn is_over(&self) -> bool {
        self.has_left
    }

    fn end_of_day(&self) -> Option<u64> {
        self.course.end_of_day(self.days.saturating_add(1))
    }

    /// Reads an end, if one comes before the next message.
    pub(super) fn end(&mut self) -> Option<Item> {
        if self.end_of_day().is_some_and(|last| last <= self.sequence) {
            self.days += 1;
            return Some(Item::EndOfDay);
        }
        if self.has_messages() {
            return None;
        }
        match self.course.ending.filter(|_| !std::mem::replace(&mut self.has_ended, true)) {
            Some(Ending::Finished(_)) => Some(Item::Finished),
            Some(Ending::Broken(_)) => Some(Item::Broken),
            None => (self.course.has_left && !std::mem::replace(&mut self.has_left, true)).then_some(Item::Left),
        }
    }

    /// Appends the next message of this day to `out`. [`Item::Nothing`]: the rest of the day is gone.
    pub(super) fn message(&mut self, relay: &Relay, out: &mut Vec<u8>) -> Result<Item> {
        let (head, before) = (self.course.head, out.len());
        let last = self.end_of_day().map_or(head, |last| last.min(head));
        self.drop_to(self.newest.map_or(0, |newest| head.saturating_sub(newest).min(last)));
        let found =
            if self.sequence < last { relay.peek(self.course.slot, self.sequence + 1..=last, out)? } else { None };
        self.drop_to(found.map_or(last, |found| found.sequence - 1));
        let Some(found) = found else { return Ok(Item::Nothing) };
        self.sequence = found.sequence;
        let (length, is_history) = (out.len() - before, found.sequence <= self.bound);
        Ok(Item::Message { length, source_timestamp: found.source_timestamp, is_history })
    }
}
