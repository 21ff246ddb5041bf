//! Points in time on the monotonic clock.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

/// How many nanoseconds this process's CLOCK_MONOTONIC is ahead of the host's.
static OFFSET: AtomicI64 = AtomicI64::new(0);

/// A point in time on the host's CLOCK_MONOTONIC, in nanoseconds. It has the same meaning in all time namespaces.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Deadline(u64);

impl Deadline {
    /// The time `after` from now. Saturates if the sum is too large.
    #[inline]
    pub fn after(after: Duration) -> Deadline {
        Deadline::now().plus(after)
    }

    /// The current time.
    #[inline]
    pub fn now() -> Deadline {
        Deadline(now_nanos())
    }

    /// The time at which the host's CLOCK_MONOTONIC shows `nanos`.
    #[inline]
    pub fn at(nanos: u64) -> Deadline {
        Deadline(nanos.min(i64::MAX as u64))
    }

    /// The deadline in nanoseconds of the host's CLOCK_MONOTONIC.
    #[inline]
    pub fn nanos(self) -> u64 {
        self.0
    }

    /// The time that is `duration` later.
    #[inline]
    pub fn plus(self, duration: Duration) -> Deadline {
        Deadline::at(self.0.saturating_add(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)))
    }

    /// How long it is until this time. Zero if the time has passed.
    pub fn remaining(self) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(now_nanos()))
    }

    /// Whether the deadline has been reached.
    #[inline]
    pub fn passed(self) -> bool {
        now_nanos() >= self.0
    }

    /// How many nanoseconds this process's own CLOCK_MONOTONIC is ahead of the host's.
    #[inline]
    pub fn offset() -> i64 {
        OFFSET.load(Ordering::Relaxed)
    }

    /// Sets [`offset`](Self::offset) to that of the process's time namespace.
    pub fn set_offset(nanos: i64) {
        OFFSET.store(nanos, Ordering::Relaxed);
    }

    /// The deadline on this process's own CLOCK_MONOTONIC, in the form that system calls take.
    #[inline]
    pub(super) fn timespec(self) -> libc::timespec {
        let own = self.0.saturating_add_signed(Deadline::offset());
        libc::timespec { tv_sec: (own / 1_000_000_000) as libc::time_t, tv_nsec: (own % 1_000_000_000) as libc::c_long }
    }
}

#[inline(always)]
fn now_nanos() -> u64 {
    read(libc::CLOCK_MONOTONIC).wrapping_sub(Deadline::offset()).max(0) as u64
}

/// The wall clock at the kernel's last tick, in nanoseconds since 1970.
#[inline]
pub fn coarse_wall_nanos() -> i64 {
    read(libc::CLOCK_REALTIME_COARSE)
}

/// This process's own CLOCK_MONOTONIC at the kernel's last tick, in nanoseconds.
#[inline]
pub fn coarse_monotonic_nanos() -> i64 {
    read(libc::CLOCK_MONOTONIC_COARSE)
}

#[inline]
fn read(clock: libc::clockid_t) -> i64 {
    let mut now = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: these clocks exist on every Linux, and `now` lives through the call.
    unsafe { libc::clock_gettime(clock, &mut now) };
    now.tv_sec * 1_000_000_000 + now.tv_nsec
}
