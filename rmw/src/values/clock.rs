//! The two clocks. Ages, periods, leases and the order of samples use CLOCK_MONOTONIC, which all processes of a host
//! share and nobody can set. The wall clock may be set at any time, so it is only shown to users.

use std::sync::atomic::{AtomicI64, Ordering};

use shoal_shm::futex::{Deadline, coarse_monotonic_nanos, coarse_wall_nanos};

/// A follower that has not subscribed to a new publisher after this many nanoseconds does not want the topic, or was
/// killed.
pub(crate) const FOLLOWER_TIMEOUT: u64 = 5_000_000_000;

/// How many times to try to read both coarse clocks within one kernel tick. The second attempt succeeds unless the
/// thread was interrupted. If the coarse clock changes during every attempt, the last difference is used.
const COARSE_ATTEMPTS: usize = 16;

/// The last result of [`measure_wall_offset`].
static WALL_OFFSET: AtomicI64 = AtomicI64::new(0);

/// Now, in nanoseconds of CLOCK_MONOTONIC.
#[inline]
pub(crate) fn mono_ns() -> u64 {
    Deadline::now().nanos()
}

/// Converts a time of CLOCK_MONOTONIC to nanoseconds since 1970, according to the current setting of the wall clock.
#[inline]
pub fn wall_at(moment: u64) -> i64 {
    // `moment` may come from a peer and have any value, so clamp it to 146 years.
    (moment.min(1 << 62) as i64).wrapping_add(wall_offset())
}

/// How far the wall clock is ahead of the host's CLOCK_MONOTONIC. That changes only when the wall clock is set or the
/// machine was suspended. The coarse clocks are cheap, and advance with the kernel's tick. Within one tick their
/// difference is exact. Being exact ensures that a sample's timestamp is never later than the time that the user reads
/// from the wall clock after taking it.
#[inline(always)]
fn wall_offset() -> i64 {
    // A tick between the two readings would falsify the difference. If it equals the cached one, there was none.
    let ahead = coarse_wall_nanos() - coarse_monotonic_nanos();
    let ahead = if ahead == WALL_OFFSET.load(Ordering::Relaxed) { ahead } else { measure_wall_offset() };
    ahead.wrapping_add(Deadline::offset())
}

/// The difference between the coarse clocks, from readings between which there was no tick.
#[cold]
fn measure_wall_offset() -> i64 {
    let mut ahead = 0;
    for _ in 0..COARSE_ATTEMPTS {
        let before = coarse_monotonic_nanos();
        ahead = coarse_wall_nanos() - before;
        if coarse_monotonic_nanos() == before {
            break;
        }
    }
    WALL_OFFSET.store(ahead, Ordering::Relaxed);
    ahead
}
