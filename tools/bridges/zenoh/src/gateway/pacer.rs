//! Limits how much *bulk* (long messages, requests and responses) a link has in flight.
//!
//! Neither the kernel nor the network knows priorities, and TCP fills every buffer on the way. A short message would
//! wait behind all of that. So bulk waits in the gateway's queue instead, and goes out in pieces. The *allowance* is
//! how many bytes of it may be unacknowledged. It grows while pieces are acknowledged as fast as on an idle link, and
//! is halved when one takes [`QUEUEING`] longer. No rate is assumed, and the peer needs to know nothing of this.
//!
//! The delay may also come from another transfer, to which the bridge would then leave the whole link. So if a halving
//! does not help, the bulk drains, and the next piece shows the round trip without it. That counts as idle from then on,
//! and if it has grown, the halving is undone.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// How long bulk may wait in the buffers of the kernel and the network, and so how long it may delay a short message.
const QUEUEING: Duration = Duration::from_millis(40);

/// How long TCP usually delays an acknowledgement.
const DELAYED_ACKNOWLEDGEMENT: Duration = Duration::from_millis(40);

/// TCP delays its acknowledgement of a single segment, so the smallest allowance has more than two.
const SMALLEST_ALLOWANCE: usize = 4 << 10;

/// The allowance has at least this many pieces.
const PIECES: usize = 4;

/// No batch of Zenoh has this many bytes.
pub(super) const WHOLE_BATCH: usize = 1 << 16;

/// After this time the link is left to drain once, to measure the round trip of the idle link again.
const PERIOD: Duration = Duration::from_secs(10);

/// The kernel wakes nobody when bytes are acknowledged, so bulk that waits polls at an interval within these bounds.
const SHORTEST_POLL: Duration = Duration::from_millis(1);
const LONGEST_POLL: Duration = Duration::from_millis(50);

/// An observation that comes this much later than planned does not measure the round trip: the thread had no CPU.
const LATE: Duration = Duration::from_millis(15);

/// A piece of bulk that is not acknowledged.
struct Write {
    at: Instant,
    /// How many bytes the link had written after this piece.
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
    has_halved: bool,
    /// The delay has not become short since the last halving.
    is_still_slow: bool,
    /// The next round trip after a drain shows whether the last halving was needed.
    doubts_halving: bool,
    /// Earlier writes are no evidence for the allowance: they came before a halving, or all at once after a drain.
    judged_from: Instant,
    /// The least round trip since the link has last carried no bulk.
    round_trip: Option<Duration>,
    /// When a piece was written that had no bulk ahead of it, and how many bytes the link had written before.
    first_piece: Option<(Instant, u64)>,
    period_began: Instant,
    is_draining: bool,
    last_observed: Instant,
}

impl Pacer {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            written: 0,
            writes: VecDeque::new(),
            in_flight: 0,
            allowance: SMALLEST_ALLOWANCE,
            has_halved: false,
            is_still_slow: false,
            doubts_halving: false,
            judged_from: now,
            round_trip: None,
            first_piece: None,
            period_began: now,
            is_draining: false,
            last_observed: now,
        }
    }

    /// The size of the next piece of bulk. `None`: bulk has to wait.
    pub(super) fn piece(&self) -> Option<usize> {
        let has_room = !self.is_draining && self.in_flight < self.allowance;
        has_room.then_some(WHOLE_BATCH.min(self.allowance / PIECES))
    }

    /// Records a batch of `bytes` that is about to be written. `has_more` says that more bulk waits.
    pub(super) fn note_write(&mut self, now: Instant, bytes: usize, is_bulk: bool, has_more: bool) {
        if is_bulk && self.writes.is_empty() {
            self.first_piece = Some((now, self.written));
        }
        self.written += bytes as u64;
        if is_bulk {
            self.in_flight += bytes;
            let was_limited =
                has_more && (2 * self.in_flight >= self.allowance || self.allowance < PIECES * WHOLE_BATCH);
            self.writes.push_back(Write { at: now, end: self.written, bulk: bytes, was_limited });
        }
    }

    /// Records that so many of the written bytes are unacknowledged now.
    pub(super) fn observe(&mut self, now: Instant, unacknowledged: usize) {
        let acknowledged = self.written.saturating_sub(unacknowledged as u64);
        let count = self.writes.partition_point(|write| write.end <= acknowledged);
        let is_on_time = now - self.last_observed < self.pause(self.last_observed) + LATE;
        let observed_before = std::mem::replace(&mut self.last_observed, now);
        if let Some((at, _)) = self.first_piece.take_if(|(_, start)| *start < acknowledged).filter(|_| is_on_time) {
            let idle = observed_before - at;
            if std::mem::take(&mut self.doubts_halving) && self.queueing(idle) > Some(QUEUEING / 2) {
                self.allowance *= 2;
            }
            self.round_trip = Some(idle);
        }
        for write in self.writes.drain(..count).collect::<Vec<_>>() {
            let took = now - write.at;
            self.in_flight -= write.bulk;
            if is_on_time {
                self.round_trip = Some(self.round_trip.map_or(took, |least| least.min(took)));
            }
            if write.was_limited && write.at >= self.judged_from {
                // The allowance grows more slowly as the buffers fill, so that it does not overshoot. If they are
                // empty, the acknowledgement may have been delayed.
                let was_idle = unacknowledged == 0 && !self.is_draining;
                let excused = if was_idle { DELAYED_ACKNOWLEDGEMENT } else { Duration::ZERO };
                let queueing = self.queueing(took).unwrap_or(took).saturating_sub(excused);
                let headroom = QUEUEING.saturating_sub(queueing).div_duration_f64(QUEUEING);
                self.is_still_slow &= queueing > QUEUEING / 2;
                let most = if self.has_halved { write.bulk / 2 } else { write.bulk };
                self.allowance += (most as f64 * headroom) as usize;
            }
        }
        let oldest = self.writes.front().filter(|oldest| oldest.at >= self.judged_from);
        if unacknowledged > SMALLEST_ALLOWANCE
            && oldest.is_some_and(|oldest| self.queueing(now - oldest.at) > Some(QUEUEING))
        {
            if std::mem::take(&mut self.is_still_slow) {
                self.is_draining = true;
                self.doubts_halving = true;
            } else {
                self.allowance = SMALLEST_ALLOWANCE.max(self.allowance / 2);
                self.has_halved = true;
                self.is_still_slow = true;
            }
            self.judged_from = now;
        }
        if now - self.period_began > PERIOD {
            self.period_began = now;
            self.is_draining = true;
        }
        if self.is_draining && self.writes.is_empty() {
            self.is_draining = false;
            self.judged_from = now + self.round_trip.unwrap_or_default();
        }
    }

    /// How much longer a write has taken than on the idle link. `None`: that has not been measured.
    fn queueing(&self, took: Duration) -> Option<Duration> {
        self.round_trip.map(|idle| took.saturating_sub(idle))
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
    use shoal_test_support::Rng;

    /// Sends bulk for two simulated minutes through a link with endless buffers. Every second, the thread gets no CPU
    /// for up to `stall`. Returns the share of the link's rate that was used, and how long a short message would have
    /// waited at most. `round_trip` gets the time since the start.
    fn saturate(bytes_per_second: f64, round_trip: impl Fn(Duration) -> Duration, stall: Duration) -> (f64, Duration) {
        const SECONDS: u64 = 120;
        let (begun, mut rng) = (Instant::now(), Rng::with_seed(1));
        let mut pacer = Pacer::new(begun);
        let (mut now, mut free, mut next_stall, mut longest_wait) = (begun, begun, begun, Duration::ZERO);
        let mut acknowledgements = VecDeque::<(Instant, usize)>::new();
        while now - begun < Duration::from_secs(SECONDS) {
            acknowledgements.retain(|(at, _)| *at > now);
            pacer.observe(now, acknowledgements.iter().map(|(_, bytes)| bytes).sum());
            while let Some(piece) = pacer.piece() {
                free = free.max(now) + Duration::from_secs_f64(piece as f64 / bytes_per_second);
                acknowledgements.push_back((free + round_trip(now - begun), piece));
                pacer.note_write(now, piece, true, true);
            }
            longest_wait = longest_wait.max(free.saturating_duration_since(now));
            now += pacer.pause(now);
            if now > next_stall {
                now += stall.mul_f64(rng.f64());
                next_stall = now + Duration::from_secs(1);
            }
        }
        (pacer.written as f64 / bytes_per_second / SECONDS as f64, longest_wait)
    }

    #[test]
    fn bulk_does_not_yield_to_the_queue_of_another_transfer() {
        // That transfer fills the queue within three seconds, and then empties most of it.
        let round_trip = |elapsed: Duration| Duration::from_millis(50 + elapsed.as_millis() as u64 % 3000 / 20);
        let (used, _) = saturate(10e6 / 8.0, round_trip, Duration::ZERO);
        assert!(used > 0.4, "{used}");
    }

    #[test]
    fn bulk_fills_a_link_of_any_rate_and_leaves_its_buffers_nearly_empty() {
        // The last number is the longest wait in milliseconds, besides one round trip.
        for (bits_per_second, round_trip, longest_wait) in
            [(48e3, 5, 1000), (1e6, 1, 85), (1e6, 50, 85), (5e6, 1, 85), (100e6, 10, 85), (100e6, 50, 85)]
        {
            for (stall, least_used) in [(0, 0.9), (200, 0.8)] {
                let [round_trip, stall, longest_wait] = [round_trip, stall, longest_wait].map(Duration::from_millis);
                let (used, wait) = saturate(bits_per_second / 8.0, |_| round_trip, stall);
                let case = format!("{bits_per_second} bit/s, {round_trip:?}, stalls of {stall:?}");
                assert!(used > least_used && wait < round_trip + longest_wait, "{case}: {used}, {wait:?}");
            }
        }
    }
}
