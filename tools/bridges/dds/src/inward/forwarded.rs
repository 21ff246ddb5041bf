//! The history of a proxy whose latched DDS writer is forwarded to another network (`--forward`).
//!
//! A normal proxy publishes the history again for each late joiner, but the other bridge would pass on every copy. So
//! this proxy publishes each message once, and keeps a history itself. It must then mark each message as history or as
//! live, that is, also meant for volatile subscriptions. A message is live if a volatile DDS reader receives it too, so
//! messages are held here until that is known.
//!
//! Older messages cannot be inserted into the history later. So a volatile subscription gets a history reader: an
//! additional latched DDS reader that fetches the history before the first live message is published.

use crate::payload::Payload;
use shoal_bridge_core::time::Time;
use shoal_rmw::tools::Relayed;
use std::time::Duration;

/// DDS does not announce how many messages a writer keeps. The proxy keeps as many as fit into these limits.
pub(super) const MAX_DEPTH: u32 = 100;
const MAX_BYTES: usize = 128 << 20;

/// The limit if the first message seen is not number 1. Such a writer with large messages probably keeps only one.
const MAX_BYTES_OF_FULL_WRITER: usize = 8 << 20;

/// A message is history if the volatile reader has not received it this long after a latched reader.
const MAX_LAG: Duration = Duration::from_millis(100);

/// The history depth of a proxy whose first message has this number and this length.
pub(super) fn depth_for(sequence: u64, length: usize) -> u32 {
    let bytes = if sequence == 1 { MAX_BYTES } else { MAX_BYTES_OF_FULL_WRITER };
    ((bytes / length.max(1)) as u32).clamp(1, MAX_DEPTH)
}

#[derive(Default)]
pub(super) struct ForwardedHistory {
    /// The messages of which it is not known yet whether they are history, and when each arrived.
    undecided: Vec<(Time, Relayed, Payload)>,
    /// The number of the first message that the proxy has received.
    first: Option<u64>,
}

impl ForwardedHistory {
    /// Records a new message, and returns whether it is the first.
    pub(super) fn record_message(&mut self, sequence: u64) -> bool {
        let is_first = self.first.is_none();
        self.first.get_or_insert(sequence);
        is_first
    }

    /// Whether a late joiner misses this message, if the proxy keeps `depth` messages up to the number `last`.
    pub(super) fn lacks(&self, sequence: u64, last: u64, depth: u32) -> bool {
        self.first.is_some_and(|first| sequence < first) || sequence + u64::from(depth) <= last
    }

    pub(super) fn hold(&mut self, now: Time, relayed: Relayed, message: Payload) {
        self.undecided.push((now, relayed, message));
    }

    /// Takes all held messages, and marks those before `first_live`, the volatile reader's first message, as history.
    pub(super) fn decide(&mut self, first_live: u64) -> Vec<(Relayed, Payload)> {
        let decide = |(_, relayed, message): (Time, Relayed, Payload)| {
            let is_history = (relayed.sequence.wrapping_sub(first_live as u32) as i32) < 0;
            (Relayed { is_history, ..relayed }, message)
        };
        self.undecided.drain(..).map(decide).collect()
    }

    /// Takes the messages that were held for [`MAX_LAG`]. They stay marked as history.
    pub(super) fn expire(&mut self, now: Time) -> Vec<(Relayed, Payload)> {
        let overdue = self.undecided.partition_point(|(arrived, ..)| now - *arrived >= MAX_LAG);
        self.undecided.drain(..overdue).map(|(_, relayed, message)| (relayed, message)).collect()
    }

    pub(super) fn is_holding(&self) -> bool {
        !self.undecided.is_empty()
    }
}
