//! Chooses the times (*ticks*) that `/clock` publishes in a lock-step run: the periodic ones, and also the log time of
//! each message, so that no message is ahead of the clock.

use std::time::Duration;

pub(super) struct Ticks {
    /// In ns. `None`: the clock is published only before messages, or not at all.
    period: Option<u64>,
    /// The time of the next periodic tick.
    periodic: u64,
    /// The last tick since the restart.
    last: Option<u64>,
    /// A lower bound for all ticks. It is 1 after [`early`](Self::early), so that the clock never goes back to zero.
    earliest: u64,
}

impl Ticks {
    pub(super) fn new(period: Option<Duration>) -> Ticks {
        let period = period.map(|period| u64::try_from(period.as_nanos()).unwrap_or(u64::MAX).max(1));
        Ticks { period, periodic: 0, last: None, earliest: 0 }
    }

    /// The playback continues at this time of the bag.
    pub(super) fn restart(&mut self, time: u64) {
        self.periodic = time;
        self.last = None;
    }

    /// The time to publish before the first step. It is at least 1 ns, because ROS treats a clock at zero as not
    /// started.
    pub(super) fn early(&mut self) -> u64 {
        self.earliest = 1;
        self.periodic.max(self.earliest)
    }

    /// The next tick on the way to `time`. `None`: the clock has reached that time.
    pub(super) fn towards(&mut self, time: u64) -> Option<u64> {
        let period = self.period?;
        if self.last.is_some_and(|last| last >= time) {
            return None;
        }
        let tick = self.periodic.min(time);
        if tick == self.periodic {
            self.periodic = tick.saturating_add(period);
        }
        self.last = Some(tick);
        Some(tick.max(self.earliest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn up_to(ticks: &mut Ticks, time: u64) -> Vec<u64> {
        std::iter::from_fn(|| ticks.towards(time)).collect()
    }

    #[test]
    fn the_clock_reaches_each_message_and_keeps_its_period() {
        let mut ticks = Ticks::new(Some(Duration::from_nanos(10)));
        ticks.restart(100);
        assert_eq!(up_to(&mut ticks, 123), [100, 110, 120, 123]);
        assert_eq!(up_to(&mut ticks, 123), [0; 0]);
        assert_eq!(up_to(&mut ticks, 121), [0; 0], "files may overlap");
        assert_eq!(up_to(&mut ticks, 140), [130, 140]);
        ticks.restart(5);
        assert_eq!(up_to(&mut ticks, 15), [5, 15]);
    }

    #[test]
    fn a_clock_that_has_started_early_does_not_go_back_to_zero() {
        let mut ticks = Ticks::new(Some(Duration::from_nanos(10)));
        assert_eq!(ticks.early(), 1);
        assert_eq!(up_to(&mut ticks, 10), [1, 10]);
    }
}
