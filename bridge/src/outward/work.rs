//! The share of a work queue that goes to the consumers of one other site.
//!
//! The bridge claims one item for each of them, and acknowledges it when they have. So the lease of an item runs for the
//! work and one round trip, and an item whose link is gone passes to other consumers.

use super::cursor::Cursor;
use crate::format::frame::{Item, Receipt};
use shoal_rmw::{Relay, RelayedQueue, Result};
use std::time::Duration;

/// Other consumers do not wake the bridge. So it looks this often while an item is not acknowledged.
pub(super) const LOOK: Duration = Duration::from_millis(20);

pub(super) struct Work {
    pub(super) queue: RelayedQueue,
    /// How many subscriptions of the site share the work.
    pub(super) consumers: usize,
    /// The claimed items, each with the number of its entry in the feed.
    sent: Vec<(u64, u64)>,
}

impl Work {
    pub(super) fn new(queue: RelayedQueue) -> Self {
        Self { queue, consumers: 0, sent: Vec::new() }
    }

    /// Claims an item for entry `number`, and appends it to `out`. `Ok(None)`: no consumer or no item is free.
    pub(super) fn next(
        &mut self,
        cursor: &mut Cursor,
        relay: &Relay,
        number: u64,
        out: &mut Vec<u8>,
    ) -> Result<Option<(u64, Item)>> {
        let claimed = (self.sent.len() < self.consumers).then(|| self.queue.claim(cursor.course.head));
        let (Some(item), before) = (claimed.flatten(), out.len()) else { return Ok(None) };
        let read = relay.peek(cursor.course.slot, item..=item, out);
        let Ok(Some(found)) = read else {
            self.queue.give_back(item);
            if read.is_ok() && cursor.course.has_left && self.queue.floor(cursor.course.head) < item {
                // The items have gone with their publisher.
                cursor.drop_to(cursor.course.head);
                self.consumers = 0;
            }
            return read.map(|_| None);
        };
        self.sent.push((item, number));
        let (length, source_timestamp) = (out.len() - before, found.source_timestamp);
        Ok(Some((item, Item::Message { length, source_timestamp, is_history: false })))
    }

    /// Acknowledges what the site has acknowledged.
    pub(super) fn confirm(&mut self, receipt: &Receipt) {
        self.sent.retain(|(item, number)| {
            let is_done = *number <= receipt.position.number && !receipt.open.contains(item);
            if is_done {
                self.queue.acknowledge(*item);
            }
            !is_done
        });
    }

    /// Gives back what was sent behind entry `number`, and has not arrived.
    pub(super) fn go_back(&mut self, number: u64) {
        let lost = self.sent.split_off(self.sent.partition_point(|(_, sent)| *sent <= number));
        lost.into_iter().for_each(|(item, _)| self.queue.give_back(item));
    }

    /// Whether the site has items.
    pub(super) fn is_open(&self) -> bool {
        !self.sent.is_empty()
    }
}
