//! What a sending bridge has measured for one remote computer: the remote clock, and the round-trip latency of the idle
//! link.
//!
//! Each frame of the receiving bridge carries the time at which it was sent, which is a lower bound for the receiver's
//! clock when the frame arrives. The remote clock is estimated as the best of these bounds, plus half a round trip.
//! Messages are stamped with the estimate. So an error can make a message seem older than it is, but younger only by
//! that half round trip. No wall clock is involved.
//!
//! On a link whose round trip exceeds twice `MAX_RETURN_DELAY`, a message counts as older than it is, by up to half the
//! round trip. A message that expires for this reason counts as lost.

use shoal_bridge_core::time::{Time, least};
use std::time::Duration;

/// Two clocks are assumed to drift apart by at most one part in this many.
const DRIFT: u32 = 10_000;

/// The minimum round trip is taken over the last one or two periods of this length, so that a change to a slower route
/// is noticed.
const PERIOD: Duration = Duration::from_secs(30);

/// A round trip is capped at this time, because a longer one is the result of an outage.
const LONGEST_ROUND_TRIP: Duration = Duration::from_secs(1);

/// The estimate of the remote clock is at most this far ahead of its lower bound.
const MAX_RETURN_DELAY: Duration = Duration::from_millis(50);

/// After this time without a report of the remote clock, the drift may have become significant.
const CLOCK_REFRESH_PERIOD: Duration = Duration::from_secs(10);

/// The current state of a link.
#[derive(Clone, Copy, Default)]
pub struct LinkState {
    /// The current round trip. It grows when another transfer fills the link's queue.
    pub round_trip: Duration,
    /// Short best-effort frames go as datagrams.
    pub has_datagrams: bool,
}

/// The measurements of the network path to one remote computer.
#[derive(Default)]
pub struct Path {
    /// A local time, and a lower bound for the remote clock at that time.
    bound: Option<(Time, Time)>,
    /// When the receiver last reported its clock.
    reported_at: Time,
    /// The minimum round trips of the current and the previous period, and when the current one began.
    round_trips: [Option<Duration>; 2],
    period: Time,
    /// The first link on the way.
    pub link: LinkState,
}

impl Path {
    fn at_least(&self, now: Time) -> Option<Time> {
        self.bound.map(|(local, remote)| remote + (now - local) - (now - local) / DRIFT)
    }

    /// Records a frame that the receiver sent at its time `remote`. If it answers a frame of this bridge, `asked` is
    /// the local time at which that frame was sent.
    pub(crate) fn record_clock(&mut self, now: Time, remote: Time, asked: Option<Time>) {
        let at_most = asked.map_or(Time(u64::MAX), |asked| remote + (now - asked));
        // Replace the bound with a better one, or if this answer proves it wrong.
        if self.at_least(now).is_none_or(|known| known < remote || known > at_most) {
            self.bound = Some((now, remote));
        }
        self.reported_at = now;
    }

    /// Records the round trip of a short frame that was not queued after other frames of the same publisher.
    pub(crate) fn record_round_trip(&mut self, now: Time, round_trip: Duration) {
        if now - self.period > PERIOD {
            self.round_trips = [None, self.round_trips[0]];
            self.period = now;
        }
        self.round_trips[0] = least([self.round_trips[0], Some(round_trip), Some(LONGEST_ROUND_TRIP)]);
    }

    /// The round trip of the idle link.
    pub fn round_trip(&self) -> Duration {
        least(self.round_trips).unwrap_or_default()
    }

    /// The estimate of the receiver's clock. `None`: the receiver has not reported its clock.
    pub(crate) fn clock(&self, now: Time) -> Option<Time> {
        self.at_least(now).map(|remote| remote + (self.round_trip() / 2).min(MAX_RETURN_DELAY))
    }

    /// When the receiver should report its clock again.
    pub(crate) fn stale_at(&self) -> Option<Time> {
        self.bound.map(|_| self.reported_at + CLOCK_REFRESH_PERIOD)
    }
}
