//! Which of the lost messages of a remote publisher are still part of its history, so that a late joiner misses them.

use std::collections::VecDeque;
use std::ops::Range;

/// The lost messages among the newest ones. Messages are numbered in the order in which they were published or lost.
pub(super) struct Gaps {
    /// How many messages the publisher keeps for late joiners.
    depth: u64,
    next: u64,
    /// Oldest first.
    in_history: VecDeque<Range<u64>>,
    before_history: u64,
}

impl Gaps {
    pub(super) fn new(depth: u64) -> Self {
        Self { depth, next: 0, in_history: VecDeque::new(), before_history: 0 }
    }

    /// Records a published message. Returns the number of losses that are older than the history, if it has changed.
    pub(super) fn note_published(&mut self) -> Option<u64> {
        self.advance(1)
    }

    /// Works like [`note_published`](Self::note_published) for lost messages.
    pub(super) fn record_lost(&mut self, count: u64) -> Option<u64> {
        self.in_history.push_back(self.next..self.next.saturating_add(count));
        self.advance(count)
    }

    fn advance(&mut self, count: u64) -> Option<u64> {
        self.next = self.next.saturating_add(count);
        let oldest = self.next.saturating_sub(self.depth);
        let before = self.before_history;
        while let Some(gap) = self.in_history.front_mut().filter(|gap| gap.start < oldest || gap.is_empty()) {
            let start = oldest.clamp(gap.start, gap.end);
            self.before_history += start - gap.start;
            gap.start = start;
            if gap.is_empty() {
                self.in_history.pop_front();
            }
        }
        (self.before_history != before).then_some(self.before_history)
    }
}
