//! Congestion control for the bulk data (long messages, requests and responses) of one link.
//!
//! Neither the kernel nor the network knows priorities, and TCP fills every buffer on the way. A short message would
//! wait behind all of that. So bulk data waits in the gateway's queue instead, and goes out in pieces. The congestion
//! window is how many of its bytes may be unacknowledged. The window grows to what the link has carried in one
//! measurement interval, which is somewhat longer than a round trip. It shrinks when bulk data stays unacknowledged for
//! a whole interval.
//!
//! The round trip is measured on a batch with no bulk data ahead of it, so it includes queueing caused by other
//! traffic. Otherwise the bridge would keep backing off, and a competing transfer would take the whole link.

use super::batch::WHOLE_BATCH;
use std::time::{Duration, Instant};

/// Bulk data may wait in the buffers of the kernel and the network for this time and half a round trip.
const TARGET_DELAY: Duration = Duration::from_millis(40);

/// TCP delays its acknowledgement of a single segment, so the smallest window has more than two.
const MIN_WINDOW: u64 = 4 << 10;

/// The window has at least this many pieces.
const PIECES_PER_WINDOW: u64 = 4;

/// After this time with bulk data in flight, the link is left to drain once, to measure the round trip again.
const DRAIN_PERIOD: Duration = Duration::from_secs(5);

/// The kernel sends no event when bytes are acknowledged, so waiting bulk data polls, with at least this interval.
const SHORTEST_POLL: Duration = Duration::from_millis(1);

/// An observation that is later than this after its interval does not show what the link has carried in that interval.
const MAX_TIMER_DELAY: Duration = Duration::from_millis(5);

/// The progress of the stream at some time, in bytes from its start.
#[derive(Clone, Copy)]
struct StreamPosition {
    at: Instant,
    acknowledged: u64,
    end_of_bulk: u64,
}

pub(super) struct Pacer {
    written: u64,
    /// The current position. `at` is when bytes were last acknowledged, or bulk data was written to an idle link.
    latest: StreamPosition,
    interval_start: StreamPosition,
    window: u64,
    round_trip: Duration,
    last_observed: Instant,
    /// When a batch was last written that had no bulk data ahead of it.
    last_drained: Instant,
    /// The offset of that batch, which measures the round trip. `None`: it has been acknowledged.
    rtt_probe_offset: Option<u64>,
}

impl Pacer {
    pub(super) fn new(now: Instant) -> Self {
        let start = StreamPosition { at: now, acknowledged: 0, end_of_bulk: 0 };
        Self {
            written: 0,
            latest: start,
            interval_start: start,
            window: MIN_WINDOW,
            round_trip: Duration::ZERO,
            last_observed: now,
            last_drained: now,
            rtt_probe_offset: None,
        }
    }

    pub(super) fn in_flight(&self) -> u64 {
        self.latest.end_of_bulk.saturating_sub(self.latest.acknowledged)
    }

    /// The size of the next piece of bulk data. `None`: bulk data has to wait.
    pub(super) fn piece(&self, now: Instant) -> Option<usize> {
        let must_drain = now - self.last_drained >= DRAIN_PERIOD;
        let has_room = self.in_flight() == 0 || (self.in_flight() < self.window && !must_drain);
        has_room.then_some(WHOLE_BATCH.min((self.window / PIECES_PER_WINDOW) as usize))
    }

    fn interval_end(&self) -> Instant {
        self.interval_start.at + self.round_trip * 3 / 2 + TARGET_DELAY
    }

    /// Records a batch of `bytes` that is about to be written.
    pub(super) fn record_write(&mut self, now: Instant, bytes: usize, is_bulk: bool) {
        if is_bulk && self.in_flight() == 0 {
            self.rtt_probe_offset = Some(self.written);
            self.last_drained = now;
            self.latest.at = now;
        }
        self.written += bytes as u64;
        if is_bulk {
            self.latest.end_of_bulk = self.written;
        }
    }

    /// Records how many written bytes are unacknowledged, and adjusts the window. TCP's own round trip caps the
    /// measured one, which a dropout may have inflated.
    pub(super) fn observe(&mut self, now: Instant, unacknowledged: usize, round_trip_of_tcp: Duration) {
        let acknowledged = self.written.saturating_sub(unacknowledged as u64);
        if acknowledged > self.latest.acknowledged {
            self.latest = StreamPosition { at: now, acknowledged, ..self.latest };
        }
        if self.rtt_probe_offset.take_if(|start| *start < acknowledged).is_some() {
            // The acknowledgement arrived between the last observation and this one, which bounds the round trip.
            self.round_trip = self.round_trip.clamp(self.last_observed - self.last_drained, now - self.last_drained);
        }
        self.last_observed = now;
        self.round_trip = self.round_trip.min(round_trip_of_tcp);
        // If no more bulk data waits, its last acknowledgements are seen only when the interval's timer has expired.
        let has_drained_in_time = self.in_flight() == 0 && now < self.interval_end() + MAX_TIMER_DELAY;
        if now < self.interval_end() || has_drained_in_time {
            // Grow to what the link has carried in this interval.
            self.window = self.window.max(self.latest.acknowledged - self.interval_start.acknowledged);
        }
        if now < self.interval_end() {
            return;
        }
        if acknowledged < self.interval_start.end_of_bulk {
            // Shrink: bulk data from before this interval is still unacknowledged.
            self.window = MIN_WINDOW.max(self.window / 4 * 3);
        }
        self.interval_start = StreamPosition { at: now, ..self.latest };
    }

    /// The time until the next [observation](Self::observe). `has_more` means that bulk data waits for room.
    pub(super) fn pause(&self, now: Instant, has_more: bool) -> Duration {
        let pause = if has_more { TARGET_DELAY.min((now - self.latest.at) / 4) } else { self.interval_end() - now };
        pause.max(SHORTEST_POLL)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::Rng;
    use std::collections::VecDeque;

    /// Sends bulk data for two simulated minutes through a link with endless buffers. Every second, the thread gets no
    /// CPU for up to `stall`. Returns the share of the link's rate that was used, and how long a short message would
    /// have waited at most. `round_trip` gets the time since the start.
    fn saturate(bytes_per_second: f64, round_trip: impl Fn(Duration) -> Duration, stall: Duration) -> (f64, Duration) {
        const SECONDS: u64 = 120;
        const SEGMENT: usize = 1024;
        let (begun, mut rng) = (Instant::now(), Rng::with_seed(1));
        let mut pacer = Pacer::new(begun);
        let (mut now, mut free, mut next_stall, mut longest_wait) = (begun, begun, begun, Duration::ZERO);
        let mut segments = VecDeque::<(Instant, Instant)>::new();
        let mut smoothed = round_trip(Duration::ZERO);
        while now - begun < Duration::from_secs(SECONDS) {
            while let Some((sent, acknowledged)) = segments.front().copied().filter(|(_, at)| *at <= now) {
                smoothed = (7 * smoothed + (acknowledged - sent)) / 8;
                segments.pop_front();
            }
            pacer.observe(now, segments.len() * SEGMENT, smoothed);
            while let Some(piece) = pacer.piece(now) {
                for _ in 0..piece / SEGMENT {
                    free = free.max(now) + Duration::from_secs_f64(SEGMENT as f64 / bytes_per_second);
                    segments.push_back((now, free + round_trip(now - begun)));
                }
                pacer.record_write(now, piece / SEGMENT * SEGMENT, true);
            }
            longest_wait = longest_wait.max(free.saturating_duration_since(now));
            now += pacer.pause(now, true);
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
        assert!(used > 0.6, "{used}");
    }

    /// Sends one message through a link of unlimited rate, and returns how long its last piece has waited.
    fn send_alone(pacer: &mut Pacer, now: &mut Instant, mut bytes: usize, round_trip: Duration) -> Duration {
        let begun = *now;
        let mut wait = Duration::ZERO;
        let mut pieces = Vec::<(Instant, usize)>::new();
        loop {
            pieces.retain(|(sent, _)| *now < *sent + round_trip);
            pacer.observe(*now, pieces.iter().map(|(_, length)| length).sum(), round_trip);
            while let Some(length) = pacer.piece(*now).map(|piece| piece.min(bytes)).filter(|length| *length > 0) {
                pacer.record_write(*now, length, true);
                pieces.push((*now, length));
                bytes -= length;
                wait = *now - begun;
            }
            if pieces.is_empty() {
                return wait;
            }
            // A timer is always a little late.
            *now += pacer.pause(*now, bytes > 0) + Duration::from_millis(1);
        }
    }

    #[test]
    fn single_messages_on_a_fast_link_soon_go_out_without_a_wait() {
        for (bytes, round_trip) in [(64 << 10, 10), (64 << 10, 50), (1 << 20, 10), (1 << 20, 50)] {
            let mut now = Instant::now();
            let mut pacer = Pacer::new(now);
            let waits = [(); 10].map(|()| {
                now += Duration::from_secs(1);
                send_alone(&mut pacer, &mut now, bytes, Duration::from_millis(round_trip))
            });
            assert_eq!(waits[5..], [Duration::ZERO; 5], "{bytes} bytes, a round trip of {round_trip} ms: {waits:?}");
        }
    }

    #[test]
    fn bulk_does_not_yield_to_jitter() {
        let round_trip =
            |elapsed: Duration| Duration::from_millis(Rng::with_seed(elapsed.as_millis() as u64 / 200).u64(50..=110));
        let (used, _) = saturate(30e6 / 8.0, round_trip, Duration::ZERO);
        assert!(used > 0.7, "{used}");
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
