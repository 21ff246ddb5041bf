//! The messages of a local publisher, as a bridge reads them.

use crate::time::slept_since_boot;
use shoal_client::RelayedQueue;
use shoal_rmw::tools::{LostHistory, Peeked, PublisherProgress, Relay, Replaced};
use shoal_rmw::{Ending, Result};
use std::ops::{Range, RangeInclusive};
use std::time::{Duration, UNIX_EPOCH};

/// The stream of a publisher. Its messages can be read again as long as the publisher keeps them.
pub trait Stream {
    /// The sequence number of the publisher's last message.
    fn head(&self) -> u64;
    /// The last message of a day. Days count from 1. `None`: the day has not ended.
    fn end_of_day(&self, day: u64) -> Option<u64>;
    /// How the stream has ended. `None`: it continues.
    fn ending(&self) -> Option<Ending>;
    /// Whether the publisher has left the graph.
    fn has_left(&self) -> bool;
    /// How long ago a publisher with manual liveliness has asserted its liveliness.
    fn asserted_ago(&self) -> Option<Duration>;
    /// Appends the first of these messages that the publisher still has.
    fn peek(&self, messages: RangeInclusive<u64>, out: &mut Vec<u8>) -> Result<Option<Peeked>>;
    /// For the proxy of another bridge: how many messages it had lost on their way here when the first subscription
    /// joined, and how many it has lost by now.
    fn lost_upstream(&self) -> Range<u64> {
        0..0
    }
    /// For the proxy of another bridge: which messages its history lacks.
    fn lost_history(&self) -> LostHistory {
        LostHistory::default()
    }
    /// See [`Relay::count_missing_history`].
    fn count_missing_history(&self, _messages: RangeInclusive<u64>) -> u64 {
        0
    }
    /// Whether the publisher keeps the newest messages of each key.
    fn is_keyed(&self) -> bool {
        false
    }
    /// Whether a late joiner gets the newest messages of each key.
    fn has_key_history(&self) -> bool {
        self.is_keyed()
    }
    /// For a stream with keys: see [`Relay::replaced`].
    fn replaced(&self, after: u64, _last: u64, _depth: u64) -> Result<Replaced> {
        Ok(Replaced { last: after, dropped: 0 })
    }
    /// The publisher's work queue, if it has one.
    fn queue(&self) -> Result<Option<Box<dyn Queue>>>;
}

/// A publisher's work queue, from which the bridge claims items for remote consumers. See [`RelayedQueue`].
pub trait Queue: Send {
    /// How long a claim lasts.
    fn lease(&self) -> Duration;
    /// The last item up to which all items are acknowledged.
    fn floor(&mut self, head: u64) -> u64;
    /// Claims a free item.
    fn claim(&mut self, head: u64) -> Option<u64>;
    /// Marks a claimed item as done.
    fn acknowledge(&mut self, item: u64);
    /// Makes a claimed item free again.
    fn give_back(&mut self, item: u64);
}

/// The stream of a publisher in shared memory.
pub struct Ring<'a> {
    /// How much the publisher has sent so far.
    pub progress: &'a PublisherProgress,
    /// Any relay that matches the publisher.
    pub relay: &'a Relay,
}

impl Stream for Ring<'_> {
    fn head(&self) -> u64 {
        self.progress.head
    }

    fn end_of_day(&self, day: u64) -> Option<u64> {
        self.progress.end_of_day(day)
    }

    fn ending(&self) -> Option<Ending> {
        self.progress.ending
    }

    fn has_left(&self) -> bool {
        self.progress.has_left
    }

    fn asserted_ago(&self) -> Option<Duration> {
        self.relay.asserted_ago(self.progress.slot)
    }

    fn peek(&self, messages: RangeInclusive<u64>, out: &mut Vec<u8>) -> Result<Option<Peeked>> {
        let Some(found) = self.relay.peek(self.progress.slot, messages, out)? else { return Ok(None) };
        // The monotonic clock, which gives a message's age, stops during a suspend, so correct the age by the wall
        // clock. The wall clock keeps running but may be set, so the correction is limited to the time that the
        // computer was suspended.
        let by_wall = (UNIX_EPOCH + Duration::from_nanos(found.source_timestamp.unsigned_abs())).elapsed();
        let unexplained = by_wall.unwrap_or_default().saturating_sub(found.age);
        Ok(Some(Peeked { age: found.age + unexplained.min(slept_since_boot()), ..found }))
    }

    fn lost_upstream(&self) -> Range<u64> {
        self.progress.lost_before..self.progress.lost
    }

    fn lost_history(&self) -> LostHistory {
        self.progress.lost_history
    }

    fn count_missing_history(&self, messages: RangeInclusive<u64>) -> u64 {
        // The peek before has mapped these messages, so this fails only after the bridge has left the domain.
        self.relay.count_missing_history(self.progress.slot, messages).unwrap_or(0)
    }

    fn is_keyed(&self) -> bool {
        self.progress.is_keyed
    }

    fn has_key_history(&self) -> bool {
        self.progress.has_key_history()
    }

    fn replaced(&self, after: u64, last: u64, depth: u64) -> Result<Replaced> {
        self.relay.replaced(self.progress.slot, after, last, depth)
    }

    fn queue(&self) -> Result<Option<Box<dyn Queue>>> {
        Ok(RelayedQueue::open(self.relay, self.progress.slot)?.map(|queue| Box::new(queue) as _))
    }
}

impl Queue for RelayedQueue {
    fn lease(&self) -> Duration {
        self.lease()
    }

    fn floor(&mut self, head: u64) -> u64 {
        self.floor(head)
    }

    fn claim(&mut self, head: u64) -> Option<u64> {
        self.claim(head)
    }

    fn acknowledge(&mut self, item: u64) {
        self.acknowledge(item);
    }

    fn give_back(&mut self, item: u64) {
        self.give_back(item);
    }
}
