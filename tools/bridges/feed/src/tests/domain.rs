//! A simulated publisher and subscription, with only what a feed uses of them.

use crate::interface::Sink;
use shoal_bridge_core::endpoint::HEADER;
use shoal_bridge_core::local::publisher::Unpublished;
use shoal_bridge_core::local::stream::{Queue, Stream};
use shoal_bridge_core::time::{Time, span};
use shoal_rmw::tools::{Peeked, Relayed};
use shoal_rmw::{CDR_LITTLE_ENDIAN, Ending, Gid, Qos, Result};
use std::cell::RefCell;
use std::collections::HashMap;
use std::ops::{Range, RangeInclusive};
use std::rc::Rc;
use std::time::Duration;

/// A simulated publisher. It keeps every message that is not `evicted`, so any other missing message was skipped by the feed.
pub(super) struct Publisher {
    /// The true time. Each simulated computer (site) has a clock of its own.
    pub(super) now: Time,
    pub(super) is_finished: bool,
    pub(super) is_keyed: bool,
    /// The last message of each day.
    pub(super) days: Vec<u64>,
    /// The messages up to this one are gone.
    pub(super) evicted: u64,
    lifespan: Option<Duration>,
    /// When each message was published, and its length.
    messages: Vec<(Time, usize)>,
}

impl Publisher {
    pub(super) fn new(qos: Qos, now: Time) -> Self {
        Self {
            now,
            is_finished: false,
            is_keyed: false,
            days: Vec::new(),
            evicted: 0,
            lifespan: span(qos.lifespan),
            messages: Vec::new(),
        }
    }

    pub(super) fn publish(&mut self, length: usize) {
        self.messages.push((self.now, length));
    }

    pub(super) fn end_day(&mut self) {
        self.days.push(self.sent());
    }

    pub(super) fn sent(&self) -> u64 {
        self.messages.len() as u64
    }

    /// How long ago a message was published. `None`: it has not been.
    pub(super) fn age(&self, sequence: u64) -> Option<Duration> {
        self.messages.get(sequence as usize - 1).map(|(at, _)| self.now - *at)
    }
}

impl Stream for Publisher {
    fn head(&self) -> u64 {
        self.sent()
    }

    fn end_of_day(&self, day: u64) -> Option<u64> {
        self.days.get(day as usize - 1).copied()
    }

    fn ending(&self) -> Option<Ending> {
        self.is_finished.then(|| Ending::Finished(self.sent()))
    }

    fn has_left(&self) -> bool {
        false
    }

    fn asserted_ago(&self) -> Option<Duration> {
        None
    }

    fn peek(&self, mut messages: RangeInclusive<u64>, out: &mut Vec<u8>) -> Result<Option<Peeked>> {
        let age = |sequence| self.age(sequence).expect("the feed reads only what was published");
        let is_alive = |sequence| self.lifespan.is_none_or(|lifespan| age(sequence) < lifespan);
        let found = messages.find(|sequence| *sequence > self.evicted && is_alive(*sequence));
        Ok(found.map(|sequence| {
            let end = out.len() + self.messages[sequence as usize - 1].1;
            out.extend(CDR_LITTLE_ENDIAN);
            out.extend((sequence as u32).to_le_bytes());
            out.resize(end, 0);
            Peeked { sequence, source_timestamp: 0, age: age(sequence), is_history: false }
        }))
    }

    fn is_keyed(&self) -> bool {
        self.is_keyed
    }

    fn queue(&self) -> Result<Option<Box<dyn Queue>>> {
        Ok(None)
    }
}

/// A simulated subscription, which outlives restarts of the bridges.
#[derive(Default)]
pub(super) struct Subscription {
    /// The messages that it has taken since the site last checked.
    pub(super) fresh: Vec<u64>,
    /// The last sequence number of each origin (the ID of a publisher's stream). The subscription skips duplicates, as
    /// a real one does.
    known: HashMap<u32, u32>,
    /// The last message before each end of a day.
    pub(super) days: Vec<u64>,
    last: u64,
    pub(super) wants_history: bool,
    /// The total of its lost event.
    pub(super) lost: u64,
    /// The shared memory of its computer has no room for a message.
    pub(super) is_memory_full: bool,
    /// True: finished. False: broken.
    pub(super) end: Option<bool>,
}

pub(super) struct Proxy {
    pub(super) subscription: Rc<RefCell<Subscription>>,
    pub(super) published: u64,
    /// The last message that this proxy has published.
    pub(super) last: u64,
}

impl Sink for Proxy {
    type Payload = Vec<u8>;

    fn length(payload: &Vec<u8>) -> usize {
        payload.len()
    }

    fn renew(&mut self) {
        self.published = 0;
        self.last = 0;
    }

    fn prepare(&mut self, _: Option<Duration>) -> bool {
        true
    }

    fn identity(&self) -> u32 {
        0
    }

    fn publish(
        &mut self,
        payload: &Vec<u8>,
        at: Range<usize>,
        relayed: Relayed,
        _: Duration,
    ) -> std::result::Result<u64, Unpublished> {
        let message = payload.get(at).ok_or(Unpublished::Refused)?;
        if self.subscription.borrow().is_memory_full {
            return Err(Unpublished::NoRoom);
        }
        let sequence: u64 = u32::from_le_bytes(*message[HEADER..].first_chunk().expect("a number")).into();
        assert_eq!(u64::from(relayed.sequence), sequence, "the entry is not that of its bytes");
        assert!(std::mem::replace(&mut self.last, sequence) < sequence, "one proxy has published {sequence} twice");
        let subscription = &mut *self.subscription.borrow_mut();
        let known = subscription.known.entry(relayed.origin).or_default();
        if relayed.sequence > *known {
            *known = relayed.sequence;
            subscription.last = sequence;
            subscription.fresh.push(sequence);
        }
        self.published += 1;
        Ok(self.published)
    }

    fn count_lost(&mut self, count: u64) {
        self.subscription.borrow_mut().lost += count;
    }

    fn count_lost_history(&mut self, count: u64, counted_at: Option<Time>) {
        let subscription = &mut *self.subscription.borrow_mut();
        if counted_at.is_none() && subscription.wants_history {
            subscription.lost += count;
        }
    }

    fn count_lost_for_joiner(&mut self, count: u64, counted_at: Option<Time>) {
        self.count_lost_history(count, counted_at);
    }

    fn end_day(&mut self) {
        let subscription = &mut *self.subscription.borrow_mut();
        subscription.days.push(subscription.last);
    }

    fn finish(&mut self) {
        self.subscription.borrow_mut().end.get_or_insert(true);
    }

    fn mark_broken(&mut self) {
        self.subscription.borrow_mut().end.get_or_insert(false);
    }

    fn assert_liveliness(&mut self, _: Duration) {}

    fn behind(&self) -> Vec<(Gid, u64)> {
        Vec::new()
    }

    fn is_acknowledged(&self, _: u64) -> bool {
        false
    }
}
