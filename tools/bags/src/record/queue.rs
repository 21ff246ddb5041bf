//! Converts `--buffer` into the number of messages that a publisher keeps for the recorder.
//!
//! A publisher takes no bound in bytes. So the bound is the number of recent messages that have filled the buffer.
//! Until that has happened, only the publisher's own limits for a recorder apply.

use super::options::MAX_DEPTH;

/// How many messages a publisher keeps for the recorder at least.
const MIN_DEPTH: u64 = 16;

/// The sizes of the recent messages of a topic.
pub(super) struct QueueBudget {
    buffer: u64,
    /// How many messages it took to fill the buffer the last time.
    filled_by: u64,
    /// The messages since then: their number, their bytes, and the size of the largest one.
    messages: u64,
    bytes: u64,
    largest: u64,
}

impl QueueBudget {
    pub(super) fn new(buffer: u64) -> QueueBudget {
        QueueBudget { buffer, filled_by: u64::MAX, messages: 0, bytes: 0, largest: 0 }
    }

    pub(super) fn add(&mut self, size: u64) {
        self.messages += 1;
        self.bytes += size;
        self.largest = self.largest.max(size);
        // One large message says nothing about the next ones.
        if self.bytes - self.largest >= self.buffer {
            *self = QueueBudget { filled_by: self.messages - 1, ..QueueBudget::new(self.buffer) };
        }
    }

    /// The bound grows as soon as the messages get smaller. It is a power of two, so that it rarely changes.
    pub(super) fn depth(&self) -> u32 {
        let fitting = self.buffer.saturating_mul(self.messages) / self.bytes.max(1);
        1 << fitting.max(self.filled_by).clamp(MIN_DEPTH, MAX_DEPTH.into()).ilog2()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn depth_after(sizes: &[u64]) -> u32 {
        let mut budget = QueueBudget::new(1 << 20);
        for size in sizes {
            budget.add(*size);
        }
        budget.depth()
    }

    #[test]
    fn the_depth_follows_the_messages_that_fill_the_buffer() {
        assert_eq!(depth_after(&[3 << 20]), MAX_DEPTH);
        assert_eq!(depth_after(&[3 << 20, 300, 300]), MAX_DEPTH);
        assert_eq!(depth_after(&[1 << 14; 100]), 64);
        assert_eq!(depth_after(&[3 << 20; 2]), 16);
        assert_eq!(depth_after(&[3 << 20, 3 << 20, 256]), 4096);
    }
}
