//! Limits how much *bulk* (long messages, requests and responses) a link has in flight.
//!
//! Neither the kernel nor the network knows priorities, and TCP fills every buffer on the way. A short message would
//! wait behind all of that. So bulk waits in the gateway's queue instead, and goes out in pieces. The *allowance* is
//! how many bytes of it may be unacknowledged. It grows while pieces are acknowledged as fast as on an idle link, and
//! is halved when one takes [`QUEUEING`] longer. No rate is assumed, and the peer needs to know nothing of this.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// How long bulk may wait in the buffers of the kernel and the network, and so how long it may delay a short message.
const QUEUEING: Duration = Duration::from_millis(40);

/// TCP delays its acknowledgement of a single segment, so the smallest allowance has more than two.
const SMALLEST_ALLOWANCE: usize = 4 << 10;
const FIRST_ALLOWANCE: usize = 8 << 10;

/// The allowance has at least this many pieces.
const PIECES: usize = 4;

/// No batch of Zenoh has this many bytes.
pub(super) const WHOLE_BATCH: usize = 1 << 16;

/// After this time the link is left to drain once, to measure the round trip of the idle link again.
const PERIOD: Duration = Duration::from_secs(10);

/// The kernel wakes nobody when bytes are acknowledged, so bulk that waits polls at an interval within these bounds.
const SHORTEST_POLL: Duration = Duration::from_millis(1);
const LONGEST_POLL: Duration = Duration::from_millis(50);

/// A write with bulk that is not acknowledged.
struct Write {
    at: Instant,
    /// How many bytes the link had written after this write.
    end: u64,
    bulk: usize,
    /// A larger allowance would have been used.
    was_limited: bool,
}

pub(super) struct Pacer {
    written: u64,
    writes: VecDeque<Write>,
    in_flight: usize,
    allowance: usize,
    /// When the allowance was last halved. Earlier writes are no evidence for the new one.
    halved: Option<Instant>,
    /// The least round trip of this period, and of the one before.
    round_trip: Option<Duration>,
    earlier_round_trip: Option<Duration>,
    period_began: Instant,
    is_draining: bool,
}

impl Pacer {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            written: 0,
            writes: VecDeque::new(),
            in_flight: 0,
            allowance: FIRST_ALLOWANCE,
            halved: None,
            round_trip: None,
            earlier_round_trip: None,
            period_began: now,
            is_draining: false,
        }
    }

    /// The size of the next piece of bulk, after `taken` bytes for the same write. `None`: bulk has to wait.
    pub(super) fn piece(&self, taken: usize) -> Option<usize> {
        let has_room = !self.is_draining && self.in_flight + taken < self.allowance;
        has_room.then_some(WHOLE_BATCH.min(self.allowance / PIECES))
    }

    /// Records a write of `bytes`, of which `bulk` are bulk. `has_more` says that more bulk waits.
    pub(super) fn note_write(&mut self, now: Instant, bytes: usize, bulk: usize, has_more: bool) {
        self.written += bytes as u64;
        if bulk > 0 {
            self.in_flight += bulk;
            let was_limited =
                has_more && (2 * self.in_flight >= self.allowance || self.allowance < PIECES * WHOLE_BATCH);
            self.writes.push_back(Write { at: now, end: self.written, bulk, was_limited });
        }
    }

    /// Records that so many of the written bytes are unacknowledged now.
    pub(super) fn observe(&mut self, now: Instant, unacknowledged: usize) {
        let acknowledged = self.written.saturating_sub(unacknowledged as u64);
        let count = self.writes.partition_point(|write| write.end <= acknowledged);
        for write in self.writes.drain(..count).collect::<Vec<_>>() {
            let took = now - write.at;
            self.in_flight -= write.bulk;
            self.round_trip = Some(self.round_trip.map_or(took, |least| least.min(took)));
            if write.was_limited && self.halved.is_none_or(|halved| write.at >= halved) {
                // The allowance grows more slowly as the buffers fill, so that it does not overshoot. If they are
                // empty, the time says nothing: the acknowledgement was delayed, or this thread was.
                let was_idle = unacknowledged == 0 && !self.is_draining;
                let queueing = if was_idle { Duration::ZERO } else { self.queueing(took) };
                let headroom = QUEUEING.saturating_sub(queueing).div_duration_f64(QUEUEING);
                let most = if self.halved.is_none() { write.bulk } else { write.bulk / 2 };
                self.allowance += (most as f64 * headroom) as usize;
            }
        }
        let oldest = self.writes.front().filter(|oldest| self.halved.is_none_or(|halved| oldest.at >= halved));
        if unacknowledged > SMALLEST_ALLOWANCE && oldest.is_some_and(|oldest| self.queueing(now - oldest.at) > QUEUEING)
        {
            self.allowance = SMALLEST_ALLOWANCE.max(self.allowance / 2);
            self.halved = Some(now);
        }
        if now - self.period_began > PERIOD {
            self.earlier_round_trip = self.round_trip.take();
            self.period_began = now;
            self.is_draining = true;
        }
        self.is_draining &= !self.writes.is_empty();
    }

    /// How much longer a write has taken than on the idle link.
    fn queueing(&self, took: Duration) -> Duration {
        let idle = self.round_trip.into_iter().chain(self.earlier_round_trip).min();
        idle.map_or(Duration::ZERO, |idle| took.saturating_sub(idle))
    }

    /// How long bulk should wait before the next [observation](Self::observe).
    pub(super) fn pause(&self, now: Instant) -> Duration {
        let waited = self.writes.front().map_or(Duration::ZERO, |oldest| now - oldest.at);
        (waited / 8).clamp(SHORTEST_POLL, LONGEST_POLL)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends bulk for a simulated minute through a link with endless buffers. Returns the share of the link's rate that
    /// was used, and how long a short message would have waited at most after the first seconds.
    fn saturate(bytes_per_second: f64, round_trip: Duration) -> (f64, Duration) {
        let begun = Instant::now();
        let mut pacer = Pacer::new(begun);
        let (mut now, mut free, mut longest_wait) = (begun, begun, Duration::ZERO);
        let mut acknowledgements = VecDeque::<(Instant, usize)>::new();
        while now - begun < Duration::from_secs(60) {
            acknowledgements.retain(|(at, _)| *at > now);
            pacer.observe(now, acknowledgements.iter().map(|(_, bytes)| bytes).sum());
            while let Some(piece) = pacer.piece(0) {
                free = free.max(now) + Duration::from_secs_f64(piece as f64 / bytes_per_second);
                acknowledgements.push_back((free + round_trip, piece));
                pacer.note_write(now, piece, piece, true);
            }
            if now - begun > Duration::from_secs(5) {
                longest_wait = longest_wait.max(free.saturating_duration_since(now));
            }
            now += pacer.pause(now);
        }
        (pacer.written as f64 / bytes_per_second / 60.0, longest_wait)
    }

    #[test]
    fn bulk_fills_a_link_of_any_rate_and_leaves_its_buffers_nearly_empty() {
        for (bits_per_second, round_trip, longest_wait) in
            [(48e3, 5, 1000), (1e6, 1, 150), (1e6, 50, 150), (5e6, 5, 150), (100e6, 10, 150), (100e6, 50, 150)]
        {
            let (used, wait) = saturate(bits_per_second / 8.0, Duration::from_millis(round_trip));
            assert!(used > 0.9 && wait.as_millis() < longest_wait, "{bits_per_second} bit/s: {used}, {wait:?}");
        }
    }
}
