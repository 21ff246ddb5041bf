//! Decides when a sending bridge reports to the receiving bridge that a publisher is alive.

use super::ends::Stream;
use shoal_bridge_core::time::{span, Time};
use shoal_rmw::{Liveliness, Qos};
use std::time::Duration;

/// A liveliness lease is renewed this many times within its duration.
const BEATS: u32 = 4;

/// The least and the longest time between two checks of a publisher.
const CHECK: [Duration; 2] = [Duration::from_millis(10), Duration::from_secs(1)];

/// How often a lease is renewed.
pub(crate) fn period(lease: Duration) -> Duration {
    (lease / BEATS).max(CHECK[0])
}

pub(super) struct Heartbeat {
    lease: Duration,
    is_manual: bool,
    pub(super) due: Time,
    reported: Option<Time>,
}

impl Heartbeat {
    /// `None`: the publisher needs no heartbeats, because it counts as alive as long as it is in the graph.
    pub(super) fn new(qos: &Qos) -> Option<Self> {
        let is_manual = qos.liveliness != Liveliness::Automatic;
        let lease = span(qos.lease).or(is_manual.then_some(Duration::MAX))?;
        Some(Self { lease, is_manual, due: Time::default(), reported: None })
    }

    /// Makes the next heartbeat due at once, because the receiver may have restarted.
    pub(super) fn restart(&mut self) {
        (self.due, self.reported) = (Time::default(), None);
    }

    /// How long ago the publisher was alive. `None`: there is nothing to report now.
    pub(super) fn poll(&mut self, now: Time, stream: &impl Stream) -> Option<Duration> {
        let period = Some(period(self.lease)).filter(|_| self.due <= now)?;
        self.due = now + period.min(CHECK[1]);
        let age = if self.is_manual { stream.asserted_ago()? } else { Duration::ZERO };
        if stream.has_left() || age >= self.lease || self.reported.is_some_and(|reported| now - reported < period) {
            return None;
        }
        self.reported = Some(now);
        // Report the age one period too low. The next assertion may be reported up to one period late, and the lease on
        // the receiving side must not end meanwhile.
        Some(age.saturating_sub(period))
    }
}
