//! Counts the *copies* among a proxy's newest messages: those that some subscriptions skip, such as the history for a late
//! joiner. A subscription's depth does not include them, so the ring has to keep that many more messages.

use std::collections::VecDeque;

/// The ring keeps at most this many copies for a subscription that is behind, with at most this many bytes.
const MAX_COPIES: usize = 4096;
const MAX_BYTES: usize = 64 << 20;

#[derive(Default)]
pub(super) struct Copies {
    /// How many messages were no copies.
    originals: u64,
    /// For each copy, oldest first: the originals before it, and its length.
    kept: VecDeque<(u64, usize)>,
    bytes: usize,
}

impl Copies {
    /// `depth` is that of the deepest subscription.
    pub(super) fn add_original(&mut self, depth: u32) {
        self.originals += 1;
        while self.kept.front().is_some_and(|(before, _)| self.originals - before >= depth.into()) {
            self.bytes -= self.kept.pop_front().map_or(0, |(_, length)| length);
        }
    }

    /// Returns false if the copy exceeds the limits, and so may replace an unread message.
    pub(super) fn add_copy(&mut self, length: usize) -> bool {
        if self.kept.len() == MAX_COPIES || self.bytes + length > MAX_BYTES {
            return false;
        }
        self.kept.push_back((self.originals, length));
        self.bytes += length;
        true
    }

    pub(super) fn count(&self) -> u32 {
        self.kept.len() as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_counts_until_a_whole_depth_of_originals_follows_it_and_large_copies_are_limited() {
        let mut copies = Copies::default();
        assert!(copies.add_copy(MAX_BYTES - 1) && copies.add_copy(1) && !copies.add_copy(1));
        let counts = [(); 3].map(|()| {
            copies.add_original(3);
            copies.count()
        });
        assert_eq!(counts, [2, 2, 0]);
        assert!(copies.add_copy(MAX_BYTES));
    }
}
