//! Collects the times at which a publisher or client sends. Its ring keeps only the newest ones, so they are polled
//! often. All times are in ns of CLOCK_MONOTONIC.

use shoal_client::peek::SendTimes;

/// The rate of a slow sender is measured over this many messages.
pub const RATE_MESSAGES: usize = 10;

/// What one sender has sent.
#[derive(Clone, Debug, Default)]
pub struct Sends {
    /// The number of its newest message, and when that was sent. Without a message: when the sender was created.
    pub count: u64,
    pub newest: u64,
    /// The first and the last time of each period since the previous reading in which the sender may have sent. Such a
    /// period is a single moment, unless send times were overwritten before a poll.
    pub periods: Vec<(u64, u64)>,
    /// The times of its last consecutive messages, newest first.
    recent: Vec<u64>,
}

impl Sends {
    pub fn new(created: u64) -> Sends {
        Sends { newest: created, ..Sends::default() }
    }

    /// The messages per second over the last [`RATE_MESSAGES`], as far as their times are known.
    pub fn recent_rate(&self) -> f64 {
        let [newest, .., oldest] = self.recent[..] else { return 0.0 };
        (self.recent.len() - 1) as f64 * 1e9 / newest.saturating_sub(oldest).max(1) as f64
    }

    /// Adds the new messages in the ring. They were all sent after `previous_poll`.
    pub fn add(&mut self, ring: &SendTimes, previous_poll: u64) {
        let new = ring.newest.saturating_sub(self.count);
        let times = &ring.times[..ring.times.len().min(new as usize)];
        let (Some(&newest), Some(&oldest)) = (times.first(), times.last()) else { return };
        if new > times.len() as u64 {
            self.periods.push((previous_poll.max(self.newest).min(oldest), oldest));
            self.recent.clear();
        }
        self.periods.extend(times.iter().rev().map(|time| (*time, *time)));
        self.recent = times.iter().chain(&self.recent).take(RATE_MESSAGES + 1).copied().collect();
        self.count = ring.newest;
        self.newest = newest;
    }

    /// The state for a reading. The next reading gets only the later periods.
    pub fn take(&mut self) -> Sends {
        Sends { periods: std::mem::take(&mut self.periods), recent: self.recent.clone(), ..*self }
    }
}
