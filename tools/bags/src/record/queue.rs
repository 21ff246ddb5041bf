//! Converts `--buffer` into the number of messages that a publisher keeps for the recorder.
//!
//! A publisher takes no bound in bytes. So the bound is the number of recent messages that have filled the buffer.
//! Until that has happened, the bound is estimated from the first messages.

use super::options::{DEFAULT_BUFFER, MAX_DEPTH};
use std::cmp::Ordering;

/// How many messages a publisher keeps for the recorder at least.
const MIN_DEPTH: u64 = 16;

/// The sizes of the recent messages of a topic.
pub(super) struct QueueBudget {
    buffer: u64,
    /// How many messages it took to fill the buffer the last time. `None`: it was never filled.
    filled_by: Option<u64>,
    /// The messages since then: their number, their bytes, and the size of the largest one.
    messages: u64,
    bytes: u64,
    largest: u64,
}

impl QueueBudget {
    pub(super) fn new(buffer: u64) -> QueueBudget {
        QueueBudget { buffer, filled_by: None, messages: 0, bytes: 0, largest: 0 }
    }

    pub(super) fn add(&mut self, size: u64) {
        self.messages += 1;
        self.bytes += size;
        self.largest = self.largest.max(size);
        // One large message says nothing about the next ones.
        if self.bytes - self.largest >= self.buffer {
            *self = QueueBudget { filled_by: Some(self.messages - 1), ..QueueBudget::new(self.buffer) };
        }
    }

    /// The bound grows as soon as the messages get smaller. It is a power of two, so that it rarely changes.
    pub(super) fn depth(&self) -> u32 {
        let depth = match self.filled_by {
            Some(filled_by) => filled_by.max(self.fitting(self.messages, self.bytes)),
            None => self.first_estimate().unwrap_or(u64::MAX),
        };
        1 << depth.clamp(MIN_DEPTH, MAX_DEPTH.into()).ilog2()
    }

    /// `None`: the publisher's own limit for recorders is better. That limit counts bytes, and is that of the default
    /// buffer. A user who asks for more must not lose a burst of small messages because the first message was large.
    fn first_estimate(&self) -> Option<u64> {
        match (self.buffer.cmp(&DEFAULT_BUFFER), self.messages) {
            (Ordering::Equal, _) | (Ordering::Greater, 1) | (_, 0) => None,
            (Ordering::Less, 1) => Some(self.fitting(1, self.bytes)),
            _ => Some(self.fitting(self.messages - 1, self.bytes - self.largest)),
        }
    }

    /// How many messages fit into the buffer, if so many `messages` have so many `bytes`.
    fn fitting(&self, messages: u64, bytes: u64) -> u64 {
        self.buffer.saturating_mul(messages) / bytes.max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn depth_after(sizes: &[u64]) -> u32 {
        depth_of(1 << 20, sizes)
    }

    fn depth_of(buffer: u64, sizes: &[u64]) -> u32 {
        let mut budget = QueueBudget::new(buffer);
        for size in sizes {
            budget.add(*size);
        }
        budget.depth()
    }

    #[test]
    fn the_depth_follows_the_messages_that_fill_the_buffer() {
        assert_eq!(depth_after(&[1 << 14; 100]), 64);
        assert_eq!(depth_after(&[3 << 20; 2]), 16);
        assert_eq!(depth_after(&[3 << 20, 3 << 20, 256]), 4096);
    }

    #[test]
    fn the_first_messages_give_the_depth_unless_the_publishers_own_limit_is_better() {
        assert_eq!(depth_after(&[]), MAX_DEPTH);
        assert_eq!(depth_after(&[1 << 14]), 64);
        assert_eq!(depth_after(&[3 << 20, 256, 256]), 4096);
        assert_eq!(depth_of(DEFAULT_BUFFER, &[1 << 20; 2]), MAX_DEPTH);
        assert_eq!(depth_of(1 << 30, &[1 << 20]), MAX_DEPTH);
        assert_eq!(depth_of(1 << 30, &[1 << 20; 2]), 1024);
    }
}
