//! Decides when the DDS readers of a topic wait for a slow KEEP_ALL subscription.
//!
//! A proxy never waits for a subscription, because its thread also receives other topics. The topic *pauses* its
//! readers instead. DDS then keeps the messages, and makes a KEEP_ALL writer wait.

use crate::entity::Guid;
use std::collections::HashSet;

/// A topic pauses when a KEEP_ALL subscription has this many unread messages, or the bytes that are passed to
/// [`Pause::new`].
pub(super) const MAX_LAG: usize = 8192;

/// A paused reader keeps up to 5,000 messages in the bridge's memory. Beyond this many bytes in all readers of a topic,
/// they pass the messages on, and a slow subscription counts what it loses.
pub(super) const MAX_PAUSED_BYTES: usize = 1 << 30;

/// The main loop takes at most this many messages of a topic at a time.
const MAX_RESUMED: usize = 1024;

/// At most this many proxies of writers that have left stay during a pause.
const MAX_DEPARTED: usize = 16;

pub(super) struct Pause {
    /// The length that is assumed for each message: that of the longest recent one.
    length: usize,
    max_lag_bytes: usize,
    /// While the main loop resumes the readers: how many more messages it handles before it does its other work.
    budget: Option<usize>,
    /// A reader has messages that it passes on only when the main loop resumes it.
    is_paused: bool,
    /// The writers that have left during a pause. Their proxies stay for their last messages.
    departed: HashSet<Guid>,
}

impl Pause {
    pub(super) fn new(max_lag_bytes: usize) -> Self {
        Self { length: 1, max_lag_bytes, budget: None, is_paused: false, departed: HashSet::new() }
    }

    pub(super) fn record_message(&mut self, length: usize) {
        self.length = length.max(self.length - self.length.div_ceil(16)).max(1);
        self.budget = self.budget.map(|budget| budget.saturating_sub(1));
    }

    /// Whether the readers have to wait, if the slowest subscription lacks `lag` messages and they hold `unread` ones.
    pub(super) fn is_needed(&self, lag: usize, unread: usize) -> bool {
        let max_lag = (self.max_lag_bytes / self.length).clamp(2, MAX_LAG);
        unread.saturating_mul(self.length) <= MAX_PAUSED_BYTES && (lag >= max_lag || self.budget == Some(0))
    }

    /// Returns false if the topic was paused already. Otherwise the caller has to tell the main loop.
    pub(super) fn begin(&mut self) -> bool {
        !std::mem::replace(&mut self.is_paused, true)
    }

    /// Call this before the main loop resumes the readers. They may begin a new pause meanwhile.
    pub(super) fn begin_resuming(&mut self) {
        self.is_paused = false;
        self.budget = Some(MAX_RESUMED);
    }

    /// Returns the writers that have left during the pause, for another attempt to remove their proxies.
    pub(super) fn end_resuming(&mut self) -> HashSet<Guid> {
        self.budget = None;
        std::mem::take(&mut self.departed)
    }

    /// Records that a writer has left. Returns whether its proxy has to stay.
    pub(super) fn keeps_proxy(&mut self, writer: Guid) -> bool {
        self.departed.remove(&writer);
        self.is_paused && self.departed.len() < MAX_DEPARTED && self.departed.insert(writer)
    }

    pub(super) fn record_return(&mut self, writer: &Guid) {
        self.departed.remove(writer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_large_message_does_not_limit_the_small_ones_after_it() {
        let mut pause = Pause::new(64 << 20);
        pause.record_message(8 << 20);
        assert!(pause.is_needed(8, 0) && !pause.is_needed(7, 0) && !pause.is_needed(8, 129));
        for _ in 0..200 {
            pause.record_message(100);
        }
        assert!(pause.is_needed(MAX_LAG, 5000) && !pause.is_needed(MAX_LAG - 1, 0));
    }
}
