//! Detects a network that limits the rate of UDP packets, as flood protection does, but lets TCP pass.
//!
//! The receiver of the datagrams counts their [losses](DatagramLosses), and reports lasting ones. The sender
//! [compares](UdpLimit) that with the retransmissions of its TCP connection.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Losses are lasting if one in `LOSSY_DATAGRAMS` is missing in each of this many periods. A dropout spoils only one
/// period, because a period ends with an arrival.
const LOSSY_PERIODS: u32 = 3;
const LOSSY_DATAGRAMS: u64 = 10;
const PERIOD: Duration = Duration::from_secs(1);

/// TCP is lossy if it has retransmitted one in this many segments during [`TCP_WINDOW`].
const LOSSY_SEGMENTS: u32 = 40;
const TCP_WINDOW: Duration = Duration::from_secs(20);

#[derive(Default)]
pub(super) struct DatagramLosses {
    /// When the current period began, and its counts.
    begun: Option<Instant>,
    arrived: u64,
    missing: u64,
    lossy_periods: u32,
}

impl DatagramLosses {
    /// Records a datagram, before which this many are `missing`.
    pub(super) fn record_arrival(&mut self, now: Instant, missing: u64) {
        self.arrived += 1;
        self.missing = self.missing.saturating_add(missing);
        if now - *self.begun.get_or_insert(now) >= PERIOD {
            let is_lossy = self.missing >= self.arrived.div_ceil(LOSSY_DATAGRAMS - 1);
            let lossy_periods = if is_lossy { self.lossy_periods.saturating_add(1) } else { 0 };
            *self = Self { begun: Some(now), arrived: 0, missing: 0, lossy_periods };
        }
    }

    pub(super) fn are_lasting(&self) -> bool {
        self.lossy_periods >= LOSSY_PERIODS
    }
}

#[derive(Default)]
pub(super) struct UdpLimit {
    /// The peer reports lasting losses.
    pub(super) peer_loses: bool,
    /// When this computer's own link last had no room for a datagram. Such losses show no limit.
    pub(super) last_overflow: Option<Instant>,
    /// TCP carries everything. That ends only when TCP loses packets too, because until then it is as good as UDP.
    pub(super) is_limited: bool,
    /// The recent totals of TCP's segments and retransmissions, oldest first.
    totals: VecDeque<(Instant, u32, u32)>,
}

impl UdpLimit {
    /// Call this several times a second, with the totals of the TCP connection. Returns whether a limit has begun.
    pub(super) fn review(&mut self, now: Instant, segments: u32, retransmitted: u32) -> bool {
        self.totals.retain(|(time, ..)| now - *time < TCP_WINDOW);
        self.totals.push_back((now, segments, retransmitted));
        let (_, segments_before, retransmitted_before) = self.totals[0];
        let is_tcp_lossy =
            retransmitted.wrapping_sub(retransmitted_before) > segments.wrapping_sub(segments_before) / LOSSY_SEGMENTS;
        let was_limited = self.is_limited;
        let is_overloaded = self.last_overflow.is_some_and(|overflow| now - overflow < TCP_WINDOW);
        self.is_limited = (was_limited || (self.peer_loses && !is_overloaded)) && !is_tcp_lossy;
        self.is_limited && !was_limited
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the losses were ever lasting, in ten seconds with 100 datagrams each.
    fn has_lasting_losses(is_lost: impl Fn(u32) -> bool) -> bool {
        let (start, mut losses, mut next) = (Instant::now(), DatagramLosses::default(), 0);
        (0..1000).filter(|number| !is_lost(*number)).any(|number| {
            losses.record_arrival(start + PERIOD * number / 100, (number - next).into());
            next = number + 1;
            losses.are_lasting()
        })
    }

    #[test]
    fn neither_a_dropout_nor_a_few_losses_are_lasting() {
        assert!(has_lasting_losses(|number| number % 7 == 0));
        assert!(!has_lasting_losses(|number| number % 20 == 0));
        assert!(!has_lasting_losses(|number| (150..750).contains(&number)));
    }

    #[test]
    fn udp_gives_way_only_while_tcp_loses_nearly_nothing() {
        let (start, mut limit) = (Instant::now(), UdpLimit::default());
        let mut is_limited = |second: u32, peer_loses: bool, retransmitted: u32| {
            limit.peer_loses = peer_loses;
            limit.review(start + PERIOD * second, 100 * second, retransmitted);
            limit.is_limited
        };
        assert!(!is_limited(0, false, 0));
        assert!(is_limited(1, true, 0));
        assert!(is_limited(2, false, 1), "the peer misses no datagram, because it gets only probes");
        assert!(!is_limited(3, false, 30));
        assert!(!is_limited(4, true, 30));
        assert!(is_limited(30, true, 30));
    }
}
