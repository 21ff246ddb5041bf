//! Measures what a link's TCP connection carries, for the status and for the reports of lost messages.

use super::tcp::Info;
use std::fmt;
use std::time::{Duration, Instant};

const PERIOD: Duration = Duration::from_secs(1);

/// The measurements of one period.
#[derive(Clone, Copy)]
pub(crate) struct Reading {
    bits_per_second: f64,
    tcp: Info,
    has_bbr: bool,
    /// Messages were waiting for the link at each check.
    pub(crate) was_busy: bool,
}

#[derive(Default)]
pub(super) struct Meter {
    /// When the period began, and how many bytes had been acknowledged by then.
    start: Option<(Instant, u64)>,
    was_idle: bool,
    /// Since when each check has found bytes that the peer has not acknowledged.
    waiting_since: Option<Instant>,
}

impl Meter {
    /// For how long the peer has owed an acknowledgement, at least.
    pub(super) fn silence(&mut self, now: Instant, tcp: Info, unacknowledged: usize) -> Duration {
        if unacknowledged == 0 {
            self.waiting_since = None;
            return Duration::ZERO;
        }
        tcp.since_acknowledgement.min(now - *self.waiting_since.get_or_insert(now))
    }

    /// Call this several times a second. Returns a reading at the end of each period.
    pub(super) fn check(&mut self, now: Instant, tcp: Info, has_bbr: bool, is_busy: bool) -> Option<Reading> {
        self.was_idle |= !is_busy;
        let (began, before) = *self.start.get_or_insert((now, tcp.acknowledged_bytes));
        if now - began < PERIOD {
            return None;
        }
        self.start = Some((now, tcp.acknowledged_bytes));
        let bits_per_second = 8.0 * (tcp.acknowledged_bytes - before) as f64 / (now - began).as_secs_f64();
        Some(Reading { bits_per_second, tcp, has_bbr, was_busy: !std::mem::take(&mut self.was_idle) })
    }
}

impl fmt::Display for Reading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Info { round_trip, least_round_trip, segments, retransmitted_segments, .. } = self.tcp;
        let [round_trip, least] = [round_trip, least_round_trip].map(|time| time.as_secs_f64() * 1e3);
        let megabits = self.bits_per_second / 1e6;
        write!(f, "TCP carried {megabits:.2} Mbit/s, with a round trip of {round_trip:.1} ms (least: {least:.1} ms)")?;
        if retransmitted_segments > 0 {
            let control = if self.has_bbr { "with BBR" } else { "without BBR (kernel module tcp_bbr)" };
            write!(f, ". It has sent {retransmitted_segments} of {segments} segments again, and runs {control}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reading_states_the_rate_of_its_period_and_names_bbr_only_after_retransmissions() {
        let (mut meter, begun) = (Meter::default(), Instant::now());
        let mut check = |millis, acknowledged_bytes, retransmitted_segments, is_busy| {
            let tcp = Info {
                round_trip: Duration::from_millis(400),
                least_round_trip: Duration::from_millis(6),
                since_acknowledgement: Duration::ZERO,
                acknowledged_bytes,
                segments: 900,
                retransmitted_segments,
            };
            let reading = meter.check(begun + Duration::from_millis(millis), tcp, false, is_busy);
            reading.map(|reading| (reading.to_string(), reading.was_busy))
        };
        let rate = "TCP carried 2.00 Mbit/s, with a round trip of 400.0 ms (least: 6.0 ms)";
        assert_eq!(check(0, 1000, 0, false), None);
        assert_eq!(check(1000, 251_000, 0, true), Some((rate.into(), false)));
        let losses = "It has sent 7 of 900 segments again, and runs without BBR (kernel module tcp_bbr)";
        assert_eq!(check(3000, 751_000, 7, true), Some((format!("{rate}. {losses}"), true)));
    }
}
