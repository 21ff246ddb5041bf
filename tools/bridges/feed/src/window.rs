//! The sender's flow control for one feed. A frame (a protocol message with numbered entries) is *in flight* until the
//! receiver acknowledges it with a *receipt*. The congestion window is how many bytes may be in flight.
//!
//! The window grows while receipts come as fast as on an idle link, and shrinks when they take longer, so a fast link
//! is filled whatever its round trip. If any link of the path is slow, messages wait in the publisher's ring, where
//! newer ones replace them, and not in a queue of the network.

use crate::path::Path;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::Traffic;
use std::collections::VecDeque;
use std::time::Duration;

/// The minimum, initial and maximum window, in bytes. One frame may always be sent.
const MIN_WINDOW: usize = 16 << 10;
const INITIAL_WINDOW: usize = 256 << 10;
pub(crate) const MAX_WINDOW: usize = 32 << 20;

/// This many bytes fit into one of Zenoh's batches.
pub(crate) const BATCH: usize = 60_000;

/// What a frame costs besides its messages, in bytes.
const OVERHEAD: usize = 100;

/// A frame may wait in queues for three idle round trips, and at least this long, before the link counts as congested.
const MIN_QUEUEING: Duration = Duration::from_millis(100);

/// A longer wait in queues always counts as congestion.
const MAX_QUEUEING: Duration = Duration::from_millis(300);

/// A frame that exceeds this timeout counts as delayed by an outage:
///
/// `(BASE_DELAY + 2 * round trip + bytes in flight / BYTES_PER_SECOND) * backoff`
///
/// The round trip is the shortest of the last three, and at most `MAX_ROUND_TRIP`. A slower link works too: the
/// receiver keeps a late frame's long messages, and publishes them once the sender confirms that they are not replaced.
const BASE_DELAY: Duration = Duration::from_millis(500);
const BYTES_PER_SECOND: f64 = 50_000.0;
const MAX_ROUND_TRIP: Duration = Duration::from_secs(1);

/// After this long without a frame, the measurements of a slow link are discarded.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// What the sender knows of a frame that it has sent.
pub(crate) struct Sent {
    /// The number of the frame's last entry.
    pub(crate) number: u64,
    pub(crate) traffic: Traffic,
    /// The bytes of the frame's payload.
    pub(crate) bytes: usize,
    /// The receiver may accept later frames even if this one is lost.
    pub(crate) may_be_lost: bool,
    /// The frame exceeds the size limit of a UDP datagram, or some message of its feed has. After such a message, all
    /// frames of the feed are sent with the priority for large data.
    pub(crate) is_long: bool,
}

struct InFlight {
    sent: Sent,
    at: Time,
    overdue_at: Time,
    /// The bytes that were in flight when the frame was sent, including the frame itself.
    bytes_in_flight: usize,
}

pub(crate) struct Window {
    /// The frames in flight, oldest first. `bytes` is their total cost, and `size` is the congestion window.
    frames: VecDeque<InFlight>,
    bytes: usize,
    size: usize,
    /// When the window last shrank. Frames that were sent earlier are no evidence for the new size.
    shrunk: Option<Time>,
    /// How many of the frames must not be lost, and how many are long.
    required: usize,
    long: usize,
    round_trips: [Duration; 3],
    /// Multiplies the timeout of a frame. It doubles when the receiver finds a frame late.
    backoff: u32,
    /// When the last frame arrived, or the sender last started the feed again.
    active: Time,
}

impl Sent {
    fn cost(&self) -> usize {
        self.bytes + OVERHEAD
    }
}

impl InFlight {
    /// Whether the frame has been on its way for longer than it would be without congestion.
    fn shows_congestion(&self, now: Time, path: &Path) -> bool {
        let idle = path.round_trip();
        // Long frames are paced by the gateway, so a smaller window would not shorten the link's current round trip.
        let unavoidable = if self.sent.is_long { idle.max(path.link.round_trip) } else { idle };
        now - self.at > unavoidable + (3 * idle).clamp(MIN_QUEUEING, MAX_QUEUEING)
    }
}

impl Window {
    pub(crate) fn new() -> Self {
        Self {
            frames: VecDeque::new(),
            bytes: 0,
            size: INITIAL_WINDOW,
            shrunk: None,
            required: 0,
            long: 0,
            round_trips: Default::default(),
            backoff: 1,
            active: Time::default(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.frames.is_empty()
    }

    pub(crate) fn oldest(&self) -> Option<Time> {
        self.frames.front().map(|frame| frame.at)
    }

    /// Makes the window small, and lets it grow quickly. Datagrams have no other limit on their bursts.
    pub(crate) fn slow_start(&mut self) {
        self.size = MIN_WINDOW;
        self.shrunk = None;
    }

    /// Whether another frame may be sent. A feed that uses only datagrams keeps sending during a dropout, so that the
    /// first datagram afterwards arrives at once.
    pub(crate) fn has_room(&self, now: Time, path: &Path) -> bool {
        let has_only_datagrams = path.link.has_datagrams && self.may_skip() && !self.has_long_frames();
        // The window shrinks only at a receipt, so stop at once if a long frame shows that the link has become slow.
        let is_congested = |oldest: &InFlight| oldest.sent.is_long && oldest.shows_congestion(now, path);
        if self.frames.front().is_some_and(is_congested) {
            return false;
        }
        self.bytes < self.size && (has_only_datagrams || !self.is_overdue(now, Duration::ZERO))
    }

    /// Whether a receipt has been missing for longer than a working link needs, plus the time `more`.
    pub(crate) fn is_overdue(&self, now: Time, more: Duration) -> bool {
        self.frames.front().is_some_and(|oldest| now > oldest.overdue_at + more)
    }

    /// Whether the receiver may accept the next frame even if all frames in flight are lost.
    pub(crate) fn may_skip(&self) -> bool {
        self.required == 0
    }

    /// Whether long frames are in flight. A datagram would overtake them, and the receiver would then discard them.
    pub(crate) fn has_long_frames(&self) -> bool {
        self.long > 0
    }

    /// The timeout for a new frame of this size: see [`BASE_DELAY`].
    pub(crate) fn longest_delay(&self, bytes: usize) -> Duration {
        let round_trip = self.round_trips.into_iter().fold(MAX_ROUND_TRIP, Duration::min);
        let transfer = Duration::from_secs_f64((self.bytes + bytes) as f64 / BYTES_PER_SECOND);
        (BASE_DELAY + 2 * round_trip + transfer) * self.backoff
    }

    /// Discards the measurements of a slow link after a long pause.
    pub(crate) fn reset_if_idle(&mut self, now: Time) {
        if self.frames.is_empty() && now - self.active > IDLE_TIMEOUT {
            self.backoff = 1;
            self.round_trips = Default::default();
        }
    }

    pub(crate) fn add(&mut self, now: Time, sent: Sent) {
        let overdue_at = now + self.longest_delay(sent.cost());
        self.bytes += sent.cost();
        self.required += usize::from(!sent.may_be_lost);
        self.long += usize::from(sent.is_long);
        self.frames.push_back(InFlight { sent, at: now, overdue_at, bytes_in_flight: self.bytes });
    }

    /// The send time of the frame in flight whose last entry is `number`.
    pub(crate) fn sent_at(&self, number: u64) -> Option<Time> {
        let at = self.frames.binary_search_by_key(&number, |frame| frame.sent.number).ok()?;
        Some(self.frames[at].at)
    }

    /// Records that the entries up to `number` have arrived. Returns their counts of messages and bytes.
    pub(crate) fn confirm(&mut self, now: Time, number: u64, path: &mut Path) -> Traffic {
        let (before, mut traffic, mut last) = (self.bytes, Traffic::default(), None);
        let arrived = self.frames.partition_point(|frame| frame.sent.number <= number);
        for frame in self.frames.drain(..arrived) {
            self.bytes -= frame.sent.cost();
            self.required -= usize::from(!frame.sent.may_be_lost);
            self.long -= usize::from(frame.sent.is_long);
            traffic += frame.sent.traffic;
            last = Some(frame);
        }
        let Some(last) = last else { return traffic };
        let round_trip = now - last.at;
        self.active = now;
        // Only a short frame that had no other frame ahead of it measures the round trip of the idle link.
        let was_alone = last.bytes_in_flight == last.sent.cost();
        if was_alone && last.bytes_in_flight < BATCH {
            path.record_round_trip(now, round_trip);
        }
        self.round_trips = [round_trip, self.round_trips[0], self.round_trips[1]];
        // Undo one doubling of the timeout if messages have arrived in less than half of it.
        if traffic.messages > 0 && 2 * round_trip < last.overdue_at - last.at {
            self.backoff = self.backoff.div_ceil(2);
        }
        self.resize(now, &last, before - self.bytes, path);
        traffic
    }

    /// Adjusts the window after a receipt for `arrived` bytes. `last` is the newest frame that the receipt covers.
    fn resize(&mut self, now: Time, last: &InFlight, arrived: usize, path: &Path) {
        if !last.shows_congestion(now, path) {
            // Grow only if at least half of the window is in use, and more slowly after the first congestion.
            let is_used = 2 * last.bytes_in_flight.max(self.bytes + arrived) >= self.size;
            let more = if self.shrunk.is_none() { arrived } else { arrived / 4 };
            self.size = MAX_WINDOW.min(self.size + if is_used { more } else { 0 });
        } else if self.shrunk.is_none_or(|shrunk| last.at > shrunk) && last.bytes_in_flight > MIN_WINDOW {
            // Halve the window, at most once per round trip. Delays within the minimum window are ignored.
            self.size = MIN_WINDOW.max(self.size.min(last.bytes_in_flight) / 2);
            self.shrunk = Some(now);
        }
    }

    /// Forgets the frames in flight. `was_late` means that the receiver has refused a frame as late. Then frames get
    /// more time, so that a retry succeeds on a link that is merely slow.
    pub(crate) fn begin_round(&mut self, now: Time, was_late: bool) {
        self.active = now;
        self.backoff = (self.backoff << u32::from(was_late)).min(1 << 10);
        self.frames.clear();
        self.bytes = 0;
        self.required = 0;
        self.long = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_window_takes_no_more_images_while_one_is_held_up() {
        let (mut window, mut path) = (Window::new(), Path::default());
        let at = |millis| Time::default() + Duration::from_millis(millis);
        window.add(
            at(0),
            Sent { number: 1, traffic: Traffic::default(), bytes: 200_000, may_be_lost: false, is_long: true },
        );
        assert!(window.has_room(at(50), &path));
        assert!(!window.has_room(at(200), &path));
        window.confirm(at(1600), 1, &mut path);
        assert!(window.has_room(at(1600), &path));
    }
}
