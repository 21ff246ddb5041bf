//! A publisher of the domain, as the sender of a feed (its stream to another bridge) reads it.

use crate::feed::ends::{Queue, Stream};
use shoal_bridge_core::time::slept_since_boot;
use shoal_rmw::{Ending, Peeked, PublisherProgress, Relay, RelayedQueue, Result};
use std::ops::RangeInclusive;
use std::time::{Duration, UNIX_EPOCH};

const SHORTEST_SLEEP: Duration = Duration::from_millis(100);

/// The progress of a local publisher, and a relay: the reader through which the bridge reads the publisher's messages
/// for a remote subscription.
pub(crate) struct Ring<'a> {
    pub(crate) progress: &'a PublisherProgress,
    pub(crate) relay: &'a Relay,
}

impl Stream for Ring<'_> {
    fn head(&self) -> u64 {
        self.progress.head
    }

    fn start(&self) -> u64 {
        self.progress.bound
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
        let slept = if unexplained > SHORTEST_SLEEP { unexplained.min(slept_since_boot()) } else { Duration::ZERO };
        Ok(Some(Peeked { age: found.age + slept, ..found }))
    }

    fn queue(&self) -> Result<Option<Box<dyn Queue>>> {
        Ok(self.relay.queue(self.progress.slot)?.map(|queue| Box::new(queue) as _))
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
