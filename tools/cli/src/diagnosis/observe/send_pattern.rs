//! Classifies a publisher by its recent send times: steady, bursty or stopped. A stream is a run of periodic messages.

use shoal_client::peek::SendTimes;

/// The number of newest send times that are evaluated.
const RECENT: usize = 32;
/// A stream has at least this many messages, and has lasted this many ns.
pub const STREAM_MESSAGES: u64 = 10;
const STREAM_TIME: u64 = 900_000_000;
/// Gaps of fewer ns than this suggest a one-off loop instead of a timer.
const LOOP_GAP: u64 = 500_000;
/// A stream has stopped after this many of its longest recent gaps, but never before `MIN_SILENCE` ns.
const MISSED_GAPS: u64 = 5;
const MIN_SILENCE: u64 = 2_000_000_000;

/// Whether a silence is much longer than the period of a stream.
pub fn is_overdue(silence: u64, period: u64) -> bool {
    silence > period.saturating_mul(MISSED_GAPS).max(MIN_SILENCE)
}

/// All times are in ns.
#[derive(Clone, Copy, Debug)]
pub struct SendPattern {
    /// The median of the recent gaps between two messages.
    usual_gap: u64,
    pub longest_gap: u64,
    mean_gap: u64,
    /// The time since the newest message.
    pub silence: u64,
    total: u64,
    /// The time from the creation of the publisher to its newest message.
    lifetime: u64,
}

impl SendPattern {
    /// `None` for fewer than two messages. The publisher was created at `since`.
    pub fn of(sent: &SendTimes, since: u64, now: u64) -> Option<SendPattern> {
        let recent = &sent.times[..sent.times.len().min(RECENT)];
        let mut gaps: Vec<u64> = recent.windows(2).map(|pair| pair[0].saturating_sub(pair[1])).collect();
        gaps.sort_unstable();
        let longest_gap = *gaps.last()?;
        Some(SendPattern {
            usual_gap: gaps[gaps.len() / 2],
            longest_gap,
            mean_gap: recent[0].saturating_sub(recent[gaps.len()]) / gaps.len() as u64,
            silence: now.saturating_sub(recent[0]),
            total: sent.newest,
            lifetime: recent[0].saturating_sub(since),
        })
    }

    /// Whether the longest recent gap is at most 1.5 times the mean.
    pub fn is_steady(&self) -> bool {
        self.longest_gap / 3 <= self.mean_gap / 2
    }

    /// The recent rate in Hz, up to the newest message. `None` if the mean and the median of the gaps disagree: a ring
    /// may keep only four send times, and one extra message then distorts their mean.
    pub fn recent_rate(&self) -> Option<f64> {
        let is_even = self.usual_gap.abs_diff(self.mean_gap) <= self.mean_gap / 5;
        is_even.then(|| 1e9 / self.usual_gap.max(1) as f64)
    }

    /// The mean rate in Hz since the publisher was created.
    pub fn mean_rate(&self) -> f64 {
        self.total as f64 * 1e9 / self.lifetime.saturating_add(self.silence).max(1) as f64
    }

    /// Whether the median gap is under a tenth of the period that the rate implies. `per_second` is the current rate.
    pub fn has_bursts(&self, per_second: f64) -> bool {
        self.total >= STREAM_MESSAGES && self.usual_gap as f64 * per_second.max(self.mean_rate()) < 0.1e9
    }

    /// Whether the publisher has sent at its recent rate for most of the time up to its newest message.
    pub fn has_always_streamed(&self) -> bool {
        self.stream_time() >= self.lifetime / 2
    }

    /// Whether the publisher was sending a stream, and has now been silent for much longer than any recent gap.
    pub fn has_stopped(&self) -> bool {
        let is_paced = self.usual_gap >= LOOP_GAP || self.has_always_streamed();
        let was_stream = is_paced && self.total >= STREAM_MESSAGES && self.stream_time() >= STREAM_TIME;
        was_stream && self.is_silent_beyond(self.longest_gap)
    }

    /// Like [`has_stopped`](Self::has_stopped), but without a minimum duration of the stream.
    pub fn has_stopped_early(&self) -> bool {
        self.usual_gap >= LOOP_GAP && self.total >= STREAM_MESSAGES && self.is_silent_beyond(self.longest_gap)
    }

    pub fn is_silent_beyond(&self, period: u64) -> bool {
        is_overdue(self.silence, period)
    }

    /// Whether the next message was not overdue yet `ago` ns ago.
    pub fn was_on_time(&self, ago: u64) -> bool {
        self.silence.saturating_sub(ago) <= self.longest_gap.saturating_mul(MISSED_GAPS)
    }

    /// How long all messages would have taken at the recent rate.
    fn stream_time(&self) -> u64 {
        self.total.saturating_mul(self.mean_gap)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A publisher that was created at 0 and keeps `kept` messages. All times are in µs.
    fn pattern(times: impl IntoIterator<Item = u64>, kept: usize, now: u64) -> SendPattern {
        let mut times: Vec<u64> = times.into_iter().map(|time| time * 1000).collect();
        let newest = times.len() as u64;
        times.reverse();
        times.truncate(kept);
        SendPattern::of(&SendTimes { newest, times }, 0, now * 1000).expect("two messages")
    }

    const SECOND: u64 = 1_000_000;

    #[test]
    fn a_stream_has_stopped_after_five_of_its_periods() {
        let slow = |now| pattern((1..=20).map(|n| n * 10 * SECOND), 4, now * SECOND).has_stopped();
        assert_eq!([slow(209), slow(249), slow(251)], [false, false, true]);
        let fast = |now| pattern((1..=50_000).map(|n| n * 100), 4, now * SECOND).has_stopped();
        assert_eq!([fast(6), fast(8)], [false, true]);
    }

    #[test]
    fn single_messages_and_bursts_are_no_stream() {
        let events = pattern([1, 2, 3, 40].map(|n| n * SECOND), 16, 3600 * SECOND);
        let at_start = pattern((0..500).map(|n| 1000 + n * 50), 16, 3600 * SECOND);
        let bursts = pattern((0..100_000).map(|n| n / 100 * 10 * SECOND + n % 100 * 50), 4, 9999 * SECOND);
        assert_eq!([events, at_start, bursts].map(|it| it.has_stopped()), [false; 3]);
        assert_eq!([events, at_start, bursts].map(|it| it.has_bursts(0.0)), [false, true, true]);
        assert_eq!(bursts.mean_rate().round(), 10.0);
        assert!(!events.is_steady());
    }

    #[test]
    fn a_stop_command_right_after_a_stream_does_not_raise_its_rate() {
        let stream = || (1..=200).map(|n| n * SECOND / 20);
        let rate = |kept| pattern(stream().chain([10 * SECOND + 100]), kept, 20 * SECOND).recent_rate();
        assert_eq!([rate(4), rate(8), rate(32)], [None, Some(20.0), Some(20.0)]);
        assert_eq!(pattern(stream(), 4, 20 * SECOND).recent_rate(), Some(20.0));
    }

    #[test]
    fn a_stream_on_demand_differs_from_that_of_a_driver() {
        let stream = |start| pattern((0..100).map(move |n| start + n * SECOND / 20), 16, start + 60 * SECOND);
        let (driver, joystick) = (stream(SECOND), stream(100 * SECOND));
        assert!(driver.has_stopped() && joystick.has_stopped() && driver.is_steady());
        assert_eq!([driver.has_always_streamed(), joystick.has_always_streamed()], [true, false]);
        assert!(!joystick.has_bursts(20.0));
    }
}
