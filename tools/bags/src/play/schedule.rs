//! When a message of the bag is due.
//!
//! Each due time is computed from the last change of the rate, not from the previous message. So timing errors do not
//! accumulate.

use std::time::{Duration, Instant};

/// The mapping between the bag's time and CLOCK_MONOTONIC.
#[derive(Clone, Copy, Debug)]
pub(super) struct Schedule {
    /// The reference point: at `moment`, the bag was at `time`, in nanoseconds.
    moment: Instant,
    time: u64,
    rate: f64,
    is_paused: bool,
}

impl Schedule {
    pub(super) fn new(time: u64, moment: Instant, rate: f64, is_paused: bool) -> Schedule {
        Schedule { moment, time, rate, is_paused }
    }

    pub(super) fn time_at(&self, moment: Instant) -> u64 {
        let passed = moment.saturating_duration_since(self.moment).as_nanos() as f64;
        if self.is_paused {
            self.time
        } else {
            // The cast from `f64` to `u64` saturates, so it cannot overflow.
            self.time.saturating_add((passed * self.rate) as u64)
        }
    }

    /// The moment at which the bag reaches `time`. `None`: playback is paused, or that moment is too far away.
    pub(super) fn moment_of(&self, time: u64) -> Option<Instant> {
        if self.is_paused {
            return None;
        }
        let ahead = time.saturating_sub(self.time);
        self.moment.checked_add(Duration::try_from_secs_f64(ahead as f64 / self.rate / 1e9).ok()?)
    }

    /// Changes the rate or the pause state from `moment` on.
    pub(super) fn change(&mut self, moment: Instant, rate: f64, is_paused: bool) {
        let time = self.time_at(moment);
        // During the start delay, the reference moment is in the future and must stay there.
        *self = Schedule { moment: moment.max(self.moment), time, rate, is_paused };
    }

    /// Delays all later messages by `lost`, the time for which the player was stopped or blocked.
    pub(super) fn delay_by(&mut self, lost: Duration) {
        self.moment = self.moment.checked_add(lost).unwrap_or(self.moment);
    }

    /// Skips forward to a later time of the bag.
    pub(super) fn skip_to(&mut self, time: u64, moment: Instant) {
        self.time = time.max(self.time_at(moment));
        self.moment = moment.max(self.moment);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn moments_follow_from_the_last_change() {
        let begin = Instant::now();
        let after = |seconds| begin + Duration::from_secs(seconds);
        let mut schedule = Schedule::new(100 * SECOND, begin, 1.0, false);
        assert_eq!(schedule.moment_of(107 * SECOND), Some(after(7)));
        assert_eq!(schedule.moment_of(3), Some(begin), "what is late is due at once");
        schedule.delay_by(Duration::from_secs(3));
        assert_eq!((schedule.moment_of(107 * SECOND), schedule.time_at(after(4))), (Some(after(10)), 101 * SECOND));
        let mut schedule = Schedule::new(100 * SECOND, begin, 1.0, false);
        schedule.change(after(2), 2.0, false);
        assert_eq!((schedule.time_at(after(5)), schedule.moment_of(112 * SECOND)), (108 * SECOND, Some(after(7))));
        schedule.change(after(5), 2.0, true);
        assert_eq!((schedule.time_at(after(50)), schedule.moment_of(109 * SECOND)), (108 * SECOND, None));
        schedule.skip_to(110 * SECOND, after(50));
        schedule.change(after(60), 0.5, false);
        assert_eq!(schedule.moment_of(111 * SECOND), Some(after(62)));
        assert!(schedule.moment_of(u64::MAX).is_none_or(|moment| moment > after(1 << 30)));
    }
}
