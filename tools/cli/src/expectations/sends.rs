//! Collects the times at which a publisher or client sends. Its ring keeps only the newest ones, so they are polled
//! often. All times are in ns of CLOCK_MONOTONIC.

use shoal_client::peek::SendTimes;

/// What one sender has sent.
#[derive(Clone, Debug, Default)]
pub struct Sends {
    /// The number of its newest message, and when that was sent. Without a message: when the sender was created.
    pub count: u64,
    pub newest: u64,
    /// The first and the last time of each period since the previous reading in which the sender may have sent. Such a
    /// period is a single moment, unless send times were overwritten before a poll.
    pub periods: Vec<(u64, u64)>,
}

impl Sends {
    /// Adds the new messages in the ring. They were all sent after `previous_poll`.
    pub fn add(&mut self, ring: &SendTimes, previous_poll: u64) {
        let new = ring.newest.saturating_sub(self.count);
        let times = &ring.times[..ring.times.len().min(new as usize)];
        let (Some(&newest), Some(&oldest)) = (times.first(), times.last()) else { return };
        if new > times.len() as u64 {
            self.periods.push((previous_poll.max(self.newest).min(oldest), oldest));
        }
        self.periods.extend(times.iter().rev().map(|time| (*time, *time)));
        self.count = ring.newest;
        self.newest = newest;
    }

    /// The state for a reading. The next reading gets only the later periods.
    pub fn take(&mut self) -> Sends {
        Sends { periods: std::mem::take(&mut self.periods), ..*self }
    }
}
