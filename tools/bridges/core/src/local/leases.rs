//! Liveliness across a bridge: when to renew the leases of proxy publishers, and when to report that a local publisher
//! is alive.

use super::stream::Stream;
use crate::time::{Time, span};
use shoal_rmw::{Liveliness, Qos};
use std::collections::HashMap;
use std::hash::Hash;
use std::time::Duration;

/// A liveliness lease is renewed this many times within its duration.
const RENEWALS_PER_LEASE: u32 = 4;

const SHORTEST_PERIOD: Duration = Duration::from_millis(10);
const LONGEST_CHECK_PERIOD: Duration = Duration::from_secs(1);

/// How often a lease is renewed.
fn period(lease: Duration) -> Duration {
    (lease / RENEWALS_PER_LEASE).max(SHORTEST_PERIOD)
}

/// When a publisher has to be checked again.
fn next_check(now: Time, lease: Duration) -> Time {
    now + period(lease).min(LONGEST_CHECK_PERIOD)
}

struct Lease {
    duration: Duration,
    due: Time,
}

/// The leases of proxy publishers that the bridge renews periodically, because the network does not report assertions.
pub struct Leases<Key>(HashMap<Key, Lease>);

impl<Key> Default for Leases<Key> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<Key: Eq + Hash> Leases<Key> {
    /// Adds a publisher, unless its lease is infinite. Its first renewal is due at once: `Time::default()` is the boot.
    pub fn add(&mut self, key: Key, qos: &Qos) {
        if let Some(duration) = span(qos.lease) {
            self.0.insert(key, Lease { duration, due: Time::default() });
        }
    }

    /// Removes a publisher.
    pub fn remove(&mut self, key: &Key) {
        self.0.remove(key);
    }

    /// Calls `renew` with the key and the duration of each lease that is due. Returns the time of the next renewal.
    pub fn poll(&mut self, now: Time, mut renew: impl FnMut(&Key, Duration)) -> Option<Time> {
        for (key, lease) in self.0.iter_mut().filter(|(_, lease)| lease.due <= now) {
            renew(key, lease.duration);
            lease.due = next_check(now, lease.duration);
        }
        self.0.values().map(|lease| lease.due).min()
    }
}

/// Decides when to report to the network that a local publisher is alive.
pub struct Heartbeat {
    lease: Duration,
    is_manual: bool,
    due: Time,
    /// When the publisher was last reported, or with [`has_asserted`](Self::has_asserted) last checked.
    reported: Option<Time>,
}

impl Heartbeat {
    /// `None`: the publisher needs no heartbeats, because it counts as alive as long as it is in the graph.
    pub fn new(qos: &Qos) -> Option<Self> {
        let is_manual = qos.liveliness != Liveliness::Automatic;
        let lease = span(qos.lease).or(is_manual.then_some(Duration::MAX))?;
        Some(Self { lease, is_manual, due: Time::default(), reported: None })
    }

    /// When the publisher has to be checked again.
    pub fn due(&self) -> Time {
        self.due
    }

    /// Makes the next heartbeat due at once, because the receiver may have restarted.
    pub fn restart(&mut self) {
        self.due = Time::default();
        self.reported = None;
    }

    /// For a protocol whose heartbeats carry an age: how long ago the publisher was alive. `None`: send nothing now.
    pub fn poll(&mut self, now: Time, stream: &impl Stream) -> Option<Duration> {
        if self.due > now {
            return None;
        }
        self.due = next_check(now, self.lease);
        let period = period(self.lease);
        let age = if self.is_manual { stream.asserted_ago()? } else { Duration::ZERO };
        if stream.has_left() || age >= self.lease || self.reported.is_some_and(|reported| now - reported < period) {
            return None;
        }
        self.reported = Some(now);
        // Report the age one period too low. The next assertion may be reported up to one period late, and the lease on
        // the receiving side must not end meanwhile.
        Some(age.saturating_sub(period))
    }

    /// For a protocol that can only assert liveliness now: whether a publisher with manual liveliness has asserted it
    /// since the last check. Use either this method or [`poll`](Self::poll).
    pub fn has_asserted(&mut self, now: Time, stream: &impl Stream) -> bool {
        if self.due > now {
            return false;
        }
        self.due = next_check(now, self.lease);
        let unchecked = self.reported.replace(now).map_or(self.lease, |checked| self.lease.min(now - checked));
        self.is_manual && stream.asserted_ago().is_some_and(|age| age <= unchecked)
    }
}
