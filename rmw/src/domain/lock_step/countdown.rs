//! Detects wall timers in a lock-step run. They make a run unrepeatable, so the player warns of them. The result has no
//! effect on the schedule.
//!
//! The middleware sees no timers, only the timeouts of waits. An executor with a wall timer computes `deadline - now`
//! between two waits, so its timeouts count down: each is shorter than the previous one by at least the duration of the
//! previous wait, and by at most the time since the wait before that one ended. A loop around `spin_once(timeout)` does
//! not follow this pattern.

use std::time::{Duration, Instant};

/// This many shrinking timeouts in a row are no coincidence, even with rclpy, whose timeouts vary with its own delays.
const MIN_STREAK: u32 = 16;

/// A wait with a timeout.
#[derive(Clone, Copy)]
pub(crate) struct TimedWait {
    pub(crate) timeout: Duration,
    /// When the caller entered the middleware. That may be before the run.
    pub(crate) began: Instant,
}

impl TimedWait {
    /// When the wait times out. `None`: too far in the future.
    #[inline]
    pub(crate) fn end(self) -> Option<Instant> {
        self.began.checked_add(self.timeout)
    }
}

#[derive(Default)]
pub(super) struct Countdown {
    last: Option<TimedWait>,
    /// When the wait before `last` ended, if known. The timeout of `last` was computed after this time.
    computed_after: Option<Instant>,
    /// The end of the thread's last wait.
    ended: Option<Instant>,
    /// How many waits in a row have counted down.
    streak: u32,
    has_timeouts: bool,
    /// At least one timeout did not fit a countdown.
    has_mismatch: bool,
}

impl Countdown {
    /// `None`: the wait has no timeout.
    pub(super) fn begin_wait(&mut self, wait: Option<TimedWait>) {
        let wait = wait.filter(|wait| !wait.timeout.is_zero());
        self.has_timeouts |= wait.is_some();
        match (self.last, wait) {
            (Some(last), Some(next)) => self.compare(last, next),
            _ => self.streak = 0,
        }
        self.last = wait;
        self.computed_after = self.ended;
    }

    pub(super) fn end_wait(&mut self, now: Instant) {
        self.ended = Some(now);
    }

    fn compare(&mut self, last: TimedWait, next: TimedWait) {
        let earliest = self.computed_after.unwrap_or(last.began);
        if next.timeout != last.timeout && next.began.duration_since(earliest) >= last.timeout {
            // The deadline may have passed, and the new timeout then belongs to the timer's next period.
            self.streak = 0;
            return;
        }
        // The bounds on how much the timeout shrinks in a countdown, as the module's comment explains.
        let least = self.ended.map_or(Duration::ZERO, |ended| ended.duration_since(last.began));
        let most = self.computed_after.map_or(Duration::MAX, |after| next.began.duration_since(after));
        let shrunk = last.timeout.saturating_sub(next.timeout);
        if !shrunk.is_zero() && (least..=most).contains(&shrunk) {
            self.streak += 1;
        } else {
            self.streak = 0;
            self.has_mismatch = true;
        }
    }

    /// Whether the thread has counted down for long enough to be sure.
    pub(super) fn is_certain(&self) -> bool {
        self.streak >= MIN_STREAK
    }

    /// Whether the thread has timeouts, and all of them fit a countdown.
    pub(super) fn is_possible(&self) -> bool {
        self.has_timeouts && !self.has_mismatch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A wait of 1 ms begins every 3 ms. `timeout` gets the milliseconds at which the caller computes it.
    fn after(waits: u64, timeout: impl Fn(u64) -> Option<u64>) -> (bool, bool) {
        let start = Instant::now();
        let mut countdown = Countdown::default();
        for computed in (0..waits).map(|wait| 3 * wait) {
            let at = |milliseconds| start + Duration::from_millis(computed + milliseconds);
            let timeout = timeout(computed).map(Duration::from_millis);
            countdown.begin_wait(timeout.map(|timeout| TimedWait { timeout, began: at(1) }));
            countdown.end_wait(at(2));
        }
        (countdown.is_possible(), countdown.is_certain())
    }

    #[test]
    fn a_wall_timer_is_possible_from_its_first_wait_and_certain_after_many() {
        assert_eq!(after(1, |now| Some(1000 - now)), (true, false));
        assert_eq!(after(20, |now| Some(1000 - now)), (true, true));
        assert_eq!(after(100, |now| Some(10 - now % 10)), (true, false), "a timer that fires during the run");
    }

    #[test]
    fn no_timeout_a_poll_a_constant_timeout_and_a_timeout_in_simulated_time_are_no_wall_timer() {
        assert_eq!(after(100, |_| None), (false, false));
        assert_eq!(after(100, |_| Some(0)), (false, false));
        assert_eq!(after(100, |_| Some(1)), (false, false));
        assert_eq!(after(100, |now| Some(100 - now % 2)), (false, false));
        assert_eq!(after(30, |now| Some(1000 - now * 10)), (false, false));
    }
}
