//! The clocks of a bridge.

use nix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use std::ops::{Add, Sub};
use std::time::{Duration, SystemTime};

/// Nanoseconds since one computer has booted, including the time that it has slept. No sum or difference overflows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Time(pub u64);

fn nanos(span: Duration) -> u64 {
    span.as_nanos().try_into().unwrap_or(u64::MAX)
}

impl Add<Duration> for Time {
    type Output = Self;

    fn add(self, span: Duration) -> Self {
        Self(self.0.saturating_add(nanos(span)))
    }
}

impl Sub<Duration> for Time {
    type Output = Self;

    fn sub(self, span: Duration) -> Self {
        Self(self.0.saturating_sub(nanos(span)))
    }
}

impl Sub for Time {
    type Output = Duration;

    /// Zero if `earlier` is later.
    fn sub(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

/// Converts a duration of a QoS profile. `None`: the duration is infinite.
pub fn span(nanoseconds: i64) -> Option<Duration> {
    let is_finite = nanoseconds != shoal_rmw::Qos::INFINITE;
    is_finite.then_some(Duration::from_nanos(nanoseconds.try_into().ok()?))
}

/// The smallest value that is not `None`.
pub fn least<T: Ord, const N: usize>(values: [Option<T>; N]) -> Option<T> {
    values.into_iter().flatten().min()
}

/// The wall-clock time in seconds since 1970.
pub fn wall() -> f64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64()
}

/// The time in nanoseconds since 1970, as requests have it.
pub fn timestamp() -> i64 {
    (wall() * 1e9) as i64
}

/// The current time, by a clock that is never set and keeps running during a suspend.
pub fn now() -> Time {
    Time::default() + read(ClockId::CLOCK_BOOTTIME)
}

/// How long this computer has been suspended since it booted.
pub fn slept_since_boot() -> Duration {
    read(ClockId::CLOCK_BOOTTIME).saturating_sub(read(ClockId::CLOCK_MONOTONIC))
}

fn read(clock: ClockId) -> Duration {
    clock_gettime(clock).map_or(Duration::ZERO, Duration::from)
}
