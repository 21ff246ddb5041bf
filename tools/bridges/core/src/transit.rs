//! Estimates the delay of a message when the sender's clock may differ from this computer's clock.
//!
//! The transit time from the source timestamp to the arrival includes the unknown offset between the two clocks. The
//! smallest transit time so far, the *baseline*, is assumed to belong to a message without delay.
//!
//! The first messages and the history of a publisher have no earlier message to be compared with, so a lifespan does
//! not drop them. `max-age` compares their timestamps with this computer's wall clock, as DDS does. If the remote clock
//! is ahead, the messages seem younger by that much. If it is behind by more than `max-age`, messages are dropped until
//! their constant delay reveals the offset.

use crate::time::Time;
use std::time::Duration;

/// Two clocks are assumed to drift apart by at most one part in this many.
const DRIFT_DIVISOR: u64 = 10_000;

/// If all messages are equally late for this long, the sender's clock must have been set back. After an outage, in
/// contrast, each message is less late than the previous one.
const CLOCK_STEP_TIME: Duration = Duration::from_secs(10);

/// If a publisher's first messages are equally late for this many times `max_age`, the sender's clock must be behind.
/// That time is at least a second, and at most [`CLOCK_STEP_TIME`].
const CLOCK_OFFSET_FACTOR: u32 = 5;

/// At least this many equally late messages are needed to conclude that the sender's clock was set back.
const MIN_LATE_MESSAGES: u32 = 3;

/// Tracks the transit times of one publisher's messages.
#[derive(Default)]
pub struct Transit {
    /// The baseline, in ns.
    min_transit: Option<i128>,
    /// When the baseline was last updated.
    last: Time,
    /// Set while the messages are late: since when, with which transit time, and how many messages.
    late: Option<(Time, i128, u32)>,
}

fn transit(now: Time, source_timestamp: i64) -> i128 {
    i128::from(now.0) - i128::from(source_timestamp)
}

impl Transit {
    /// Whether a new message was delayed by more than `max_age`. The baseline rises slowly, to allow for clock drift.
    pub fn is_too_late(&mut self, now: Time, source_timestamp: i64, max_age: Duration) -> bool {
        let transit = transit(now, source_timestamp);
        let drift = i128::from(now.0.saturating_sub(self.last.0) / DRIFT_DIVISOR);
        self.last = now;
        let min_transit = self.min_transit.map_or(transit, |min_transit| transit.min(min_transit + drift));
        // `is_steady` records every message as late. Undo that if the message is on time, or becomes the new baseline.
        let was_set_back = self.is_steady(now, transit, max_age, CLOCK_STEP_TIME);
        if was_set_back || transit.abs_diff(min_transit) <= max_age.as_nanos() {
            self.late = None;
        }
        self.min_transit = Some(if was_set_back { transit } else { min_transit });
        self.late.is_some()
    }

    /// Like [`is_too_late`](Self::is_too_late), but also judges a publisher's first messages, for which there is no
    /// baseline. It compares them with this computer's `wall` clock, as DDS does, until one is fresh or their steady
    /// delay shows that the sender's clock is behind.
    pub fn may_be_too_late(&mut self, now: Time, wall: f64, source_timestamp: i64, max_age: Duration) -> bool {
        if self.min_transit.is_none() && self.is_old(now, wall, source_timestamp, max_age) {
            let min_duration =
                max_age.saturating_mul(CLOCK_OFFSET_FACTOR).clamp(Duration::from_secs(1), CLOCK_STEP_TIME);
            if !self.is_steady(now, transit(now, source_timestamp), max_age, min_duration) {
                return true;
            }
        }
        self.is_too_late(now, source_timestamp, max_age)
    }

    /// Whether a message is older than `max_age`, compared with the live messages so far, or else with the `wall` clock.
    /// This records nothing, so it suits latched messages.
    pub fn is_old(&self, now: Time, wall: f64, source_timestamp: i64, max_age: Duration) -> bool {
        let age = match self.min_transit {
            Some(min_transit) => (transit(now, source_timestamp) - min_transit) as f64 / 1e9,
            None => wall - source_timestamp as f64 / 1e9,
        };
        age > max_age.as_secs_f64()
    }

    /// Records a late message. Returns true if late messages have had this transit time for over `min_duration`.
    fn is_steady(&mut self, now: Time, transit: i128, max_age: Duration, min_duration: Duration) -> bool {
        let alike = self.late.filter(|(_, first, _)| transit.abs_diff(*first) <= max_age.as_nanos());
        let (since, first, count) = alike.unwrap_or((now, transit, 0));
        self.late = Some((since, first, count.saturating_add(1)));
        now - since > min_duration && count >= MIN_LATE_MESSAGES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which messages are refused, each given by the seconds at which it arrives and at which it was sent.
    fn refused(messages: impl IntoIterator<Item = (u64, i64)>) -> Vec<u64> {
        let mut transit = Transit::default();
        let mut is_late = |(now, sent): &(u64, i64)| {
            transit.is_too_late(Time(now * 1_000_000_000), sent * 1_000_000_000, Duration::from_millis(500))
        };
        messages.into_iter().filter(|message| is_late(message)).map(|(now, _)| now).collect()
    }

    #[test]
    fn what_has_waited_in_an_outage_is_late_whatever_the_clocks_show() {
        assert_eq!(refused([(1, 5001), (2, 5002), (9, 5003), (9, 5004), (9, 5009), (10, 5010)]), [9, 9]);
    }

    /// As `refused`, but in tenths of a second, and with the wall clock, which shows the time of arrival.
    fn refused_from_the_start(messages: impl IntoIterator<Item = (u64, i64)>) -> Vec<u64> {
        let (mut transit, max_age) = (Transit::default(), Duration::from_millis(150));
        let mut is_late = |(now, sent): &(u64, i64)| {
            transit.may_be_too_late(Time(now * 100_000_000), *now as f64 / 10.0, sent * 100_000_000, max_age)
        };
        messages.into_iter().filter(|message| is_late(message)).map(|(now, _)| now).collect()
    }

    #[test]
    fn first_messages_that_have_waited_in_an_outage_are_late_by_the_wall_clock() {
        assert_eq!(refused_from_the_start([(90, 10), (90, 50), (90, 89), (91, 91)]), [90, 90]);
        let slow_link = (0..=40).map(|step| (90 + step, 50 + 2 * step as i64));
        assert_eq!(refused_from_the_start(slow_link), Vec::from_iter(90..=128));
    }

    #[test]
    fn a_clock_that_is_behind_costs_only_the_first_second_and_one_that_is_ahead_nothing() {
        let messages = |ahead: i64| (0..30).map(move |now| (now, now as i64 + ahead));
        assert_eq!(refused_from_the_start(messages(-36_000)), Vec::from_iter(0..=10));
        assert!(refused_from_the_start(messages(36_000)).is_empty());
    }

    #[test]
    fn a_clock_that_is_set_back_stops_a_topic_only_for_a_while() {
        let messages = (1..30).map(|now| (now, now as i64 - if now < 5 { 0 } else { 3600 }));
        assert_eq!(refused(messages.clone()), Vec::from_iter(5..=15));
        assert_eq!(refused(messages.step_by(7)), [8, 15, 22]);
    }
}
