//! Converts `--buffer`, which is in bytes, into the number of messages that a publisher keeps for the recorder.
//!
//! A publisher accepts only a bound in messages. The bound is therefore the number of recent messages whose sizes added
//! up to the buffer's size. Until that many have arrived, the bound is estimated from the first messages.

use super::options::{DEFAULT_BUFFER, MAX_DEPTH};
use std::cmp::Ordering;

/// The lowest bound, however large the messages are.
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
        // Ignore the largest message, because a single outlier does not predict the sizes of later ones.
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

    /// Estimates the bound before the buffer was ever filled. `None`: rely on the publisher's own limit of
    /// [`DEFAULT_BUFFER`] bytes. A larger buffer is not estimated from a single message: if that message is large, a
    /// following burst of small messages would be lost.
    fn first_estimate(&self) -> Option<u64> {
        match (self.buffer.cmp(&DEFAULT_BUFFER), self.messages) {
            (Ordering::Equal, _) | (Ordering::Greater, 1) | (_, 0) => None,
            (Ordering::Less, 1) => Some(self.fitting(1, self.bytes)),
            _ => Some(self.fitting(self.messages - 1, self.bytes - self.largest)),
        }
    }

    /// How many messages fit into the buffer, at an average size of `bytes / messages`.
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
