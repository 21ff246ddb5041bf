//! The share of a work queue that goes to the consumers of one other site. A work queue gives each message (item) to
//! the one consumer that claims it.
//!
//! The bridge claims one item for each remote consumer, and acknowledges the item when the consumer has done so. So an
//! item's lease (how long a claim lasts) has to cover the work and one round trip. If the link is lost, the item passes
//! to another consumer.

use crate::frame::Receipt;
use shoal_bridge_core::local::cursor::Cursor;
use shoal_bridge_core::local::stream::{Queue, Stream};
use shoal_rmw::Result;
use shoal_rmw::tools::Peeked;
use std::time::Duration;

/// Local consumers do not wake the bridge, so the bridge polls at this interval while an item is unacknowledged.
pub(crate) const POLL: Duration = Duration::from_millis(20);

pub(crate) struct Work {
    pub(crate) queue: Box<dyn Queue>,
    /// How many subscriptions of the site share the work.
    pub(crate) consumers: usize,
    /// The claimed items, each with the number of its entry in the feed.
    sent: Vec<(u64, u64)>,
}

impl Work {
    pub(crate) fn new(queue: Box<dyn Queue>) -> Self {
        Self { queue, consumers: 0, sent: Vec::new() }
    }

    /// Claims an item for entry `number`, and appends it to `out`. `Ok(None)`: no consumer or no item is free.
    pub(crate) fn next(
        &mut self,
        cursor: &mut Cursor,
        stream: &impl Stream,
        number: u64,
        out: &mut Vec<u8>,
    ) -> Result<Option<Peeked>> {
        let claimed = if self.sent.len() < self.consumers { self.queue.claim(stream.head()) } else { None };
        let Some(item) = claimed else { return Ok(None) };
        let read = stream.peek(item..=item, out);
        let Ok(Some(found)) = read else {
            self.queue.give_back(item);
            if read.is_ok() && stream.has_left() && self.queue.floor(stream.head()) < item {
                // The publisher has left, and its items can no longer be read.
                cursor.drop_to(stream.head());
                self.consumers = 0;
            }
            return read.map(|_| None);
        };
        self.sent.push((item, number));
        Ok(Some(found))
    }

    /// Acknowledges what the site has acknowledged.
    pub(crate) fn confirm(&mut self, receipt: &Receipt) {
        self.sent.retain(|(item, number)| {
            let is_done = *number <= receipt.position.number && !receipt.open.contains(item);
            if is_done {
                self.queue.acknowledge(*item);
            }
            !is_done
        });
    }

    /// Returns to the queue the items that were sent after entry `number`, because they have not arrived.
    pub(crate) fn go_back(&mut self, number: u64) {
        let lost = self.sent.split_off(self.sent.partition_point(|(_, sent)| *sent <= number));
        for (item, _) in lost {
            self.queue.give_back(item);
        }
    }

    /// Whether the site has unacknowledged items.
    pub(crate) fn is_open(&self) -> bool {
        !self.sent.is_empty()
    }
}
