//! Tracks how far the reliable readers of one writer have acknowledged its messages.
//!
//! A reader also acknowledges a message that the writer has replaced and can no longer send. So a message is
//! *unconfirmed* if it was replaced before its acknowledgement came, and the number of such messages is an upper bound
//! of the reader's losses. With a small depth, nearly every message is unconfirmed even on a good link. The bound is
//! therefore reported only after the reader has requested a replaced message, or has stopped answering.
//!
//! The acknowledgements also show how good a reader's link is. The link has low latency if no queue delays a large
//! message. It counts as lossless if, in addition, the reader has not asked for a retransmission lately. On a fast link
//! such a request does not count, because the reader's socket is the bottleneck there.
//!
//! DDS has no congestion control. Behind a router that is too slow, each large message loses fragments, and their
//! retransmissions displace each other. So a reader that loses every message is throttled for a while: its host counts as
//! busy until the reader has acknowledged the last message.

use crate::acknowledgements::Report;
use crate::entity::Guid;
use crate::send_queue::SHORT_DATAGRAM;
use shoal_bridge_core::time::Time;
use std::collections::HashMap;
use std::ops::Range;
use std::time::Duration;

/// A reader that has not answered the heartbeats for this long counts as unreachable. That is ten heartbeats.
const READER_TIMEOUT: Duration = Duration::from_millis(400);

/// A reader that loses this many messages in a row is throttled for `THROTTLE_TIME`.
const THROTTLE_THRESHOLD: u64 = 5;
const THROTTLE_TIME: Duration = Duration::from_secs(5);

/// A reader that has lost a message gets paced messages for this time, because its socket may have overflowed.
const PACE_TIME: Duration = Duration::from_secs(30);

/// On a link with low latency, a reader reports on a large message within this time, which includes the wait for a
/// periodic heartbeat.
const LOW_LATENCY: Duration = Duration::from_millis(100);

/// Beyond this many unacknowledged bytes, a reader's socket (212,992 bytes by default) may overflow. The periodic
/// heartbeat would trigger the repair too late for a camera of depth 1.
const MAX_BYTES_WITHOUT_HEARTBEAT: u64 = 100_000;

/// A burst of small messages has one heartbeat for this many. Each takes about 1 kB of a reader's socket, and the
/// burst would stall until the periodic heartbeat. More heartbeats would cause needless copies on a slow link.
const MESSAGES_PER_HEARTBEAT: u64 = 100;

/// Linux keeps the IP fragments of an incomplete datagram for this long. While they fill its table, it drops all
/// fragmented datagrams. So a link counts as lossy for this long after a loss.
const REASSEMBLY_TIME: Duration = Duration::from_secs(30);

/// A link is fast for this time after it has delivered whole messages at this many bytes per second.
const FAST_TIME: Duration = Duration::from_secs(1);
const FAST_RATE: f64 = 25e6;

/// A large message that a reader has not acknowledged. It shows how fast the link is.
struct ThroughputSample {
    number: u64,
    begun: Time,
    length: usize,
}

impl ThroughputSample {
    /// Assumes that the later messages which the report acknowledges have the same length.
    fn is_fast(&self, report: &Report) -> bool {
        let bytes = (report.newest.expected - self.number) as f64 * self.length as f64;
        bytes > FAST_RATE * (report.arrived - self.begun).as_secs_f64()
    }
}

/// What the acknowledgements of a reader show about its link.
#[derive(Default)]
struct Link {
    /// A large message on which the reader has not reported, and when the bridge has finished sending it.
    latency_probe: Option<(u64, Time)>,
    had_low_latency: bool,
    lossy_until: Time,
    throughput_sample: Option<ThroughputSample>,
    fast_until: Time,
}

impl Link {
    fn on_report(&mut self, report: &Report) {
        // Ignore requests until the latency was measured: a new reader requests what it has missed during discovery.
        if report.has_requested && self.had_low_latency {
            self.lossy_until = report.arrived + REASSEMBLY_TIME;
        }
        let acknowledged_sample = self.throughput_sample.take_if(|sample| sample.number < report.newest.expected);
        if acknowledged_sample.is_some_and(|sample| sample.is_fast(report)) {
            self.fast_until = report.arrived + FAST_TIME;
        }
        let is_reported = |number: u64| number < report.newest.expected || report.newest.requested.contains(&number);
        if let Some((_, sent)) = self.latency_probe.take_if(|(number, _)| is_reported(*number)) {
            self.had_low_latency = report.arrived - sent < LOW_LATENCY;
        }
    }

    fn is_lossless(&self, now: Time) -> bool {
        self.has_low_latency(now) && (now >= self.lossy_until || now < self.fast_until)
    }

    fn has_low_latency(&self, now: Time) -> bool {
        self.had_low_latency && self.latency_probe.is_none_or(|(_, sent)| now - sent < LOW_LATENCY)
    }
}

#[derive(Default)]
struct Reader {
    link: Link,
    /// The last message before the reader has joined.
    joined_after: u64,
    /// The last message that is known to be acknowledged in time, or is counted as unconfirmed.
    checked_until: u64,
    /// How many messages are unconfirmed, and how many of them the bridge has skipped and counted as lost.
    unconfirmed: u64,
    skipped: u64,
    has_shown_loss: bool,
    throttled_until: Time,
    paced_until: Time,
    /// The last message that only this reader was told not to wait for.
    given_up: u64,
    /// The latest run of consecutive messages that were replaced while the reader still requested them.
    last_losses: Range<u64>,
    /// The last message that the reader has acknowledged. `None`: it has not reported yet.
    acknowledged: Option<u64>,
    requested: Vec<u64>,
    /// When the reader has last answered, or has had nothing to acknowledge.
    last_seen: Time,
}

impl Reader {
    fn acknowledged(&self) -> u64 {
        self.acknowledged.unwrap_or(self.joined_after)
    }

    fn is_silent(&self, now: Time) -> bool {
        now - self.last_seen > READER_TIMEOUT
    }

    fn on_report(&mut self, now: Time, report: Report) {
        let expected = report.newest.expected;
        // Cyclone DDS sends such an empty acknowledgement to request a first heartbeat.
        let is_preemptive = expected == 1 && report.newest.requested.is_empty();
        // Ignore an acknowledgement that is older than the last one. It has arrived over a second, slower path.
        if !is_preemptive && self.acknowledged <= Some(expected - 1) {
            self.link.on_report(&report);
            self.acknowledged = Some(expected - 1);
            self.requested = report.newest.requested;
            self.last_seen = now;
        }
    }

    /// Counts the unacknowledged messages up to `replaced` as unconfirmed. Returns whether there were new ones.
    fn count_unconfirmed(&mut self, replaced: u64) -> bool {
        let more = replaced.saturating_sub(self.checked_until.max(self.acknowledged()));
        self.checked_until = self.checked_until.max(replaced);
        self.unconfirmed += more;
        more > 0
    }

    /// Whether the reader has newly requested a message up to `replaced`. Throttles it after too many in a row.
    fn requests_replaced_message(&mut self, now: Time, replaced: u64) -> bool {
        let first = self.last_losses.end.max(self.joined_after + 1);
        let mut lost: Vec<_> = self.requested.iter().copied().filter(|it| (first..=replaced).contains(it)).collect();
        lost.sort_unstable();
        for &number in &lost {
            let start = if number == self.last_losses.end { self.last_losses.start } else { number };
            self.last_losses = start..number + 1;
            self.paced_until = now + PACE_TIME;
            if number + 1 - start >= THROTTLE_THRESHOLD {
                self.throttled_until = now + THROTTLE_TIME;
            }
        }
        !lost.is_empty()
    }

    /// How many messages the reader has lost at most, besides those that the bridge has not sent to it.
    fn max_losses(&self) -> u64 {
        self.unconfirmed.saturating_sub(self.skipped)
    }
}

/// A reader that has just shown that it may lose messages.
#[derive(Debug, PartialEq)]
pub(crate) struct SuspectedLoss {
    pub(crate) reader: Guid,
    /// The reader does not answer. Otherwise it has asked for a replaced message.
    pub(crate) is_silent: bool,
}

#[derive(Default)]
pub(crate) struct Review {
    pub(crate) suspected_losses: Vec<SuspectedLoss>,
    /// By how much the largest `max_losses` of any reader has grown.
    pub(crate) unknown: u64,
}

pub(crate) struct Deliveries {
    /// How many messages the writer keeps.
    pub(crate) depth: u64,
    /// How many messages were written, which is the number that the last one has on DDS.
    pub(crate) written: u64,
    /// The last message that all readers may have stopped waiting for, although the writer still has it.
    pub(crate) given_up: u64,
    readers: HashMap<Guid, Reader>,
    highest_bound: u64,
}

impl Deliveries {
    pub(crate) fn new(depth: u64) -> Self {
        Self { depth, written: 0, given_up: 0, readers: HashMap::new(), highest_bound: 0 }
    }

    /// Applies the new report of each reader, and forgets the readers that are not listed. `is_sending`: the heartbeats
    /// are still queued behind a message, so the readers cannot answer yet.
    pub(crate) fn review(&mut self, now: Time, reports: Vec<(Guid, Option<Report>)>, is_sending: bool) -> Review {
        self.readers.retain(|known, _| reports.iter().any(|(guid, _)| guid == known));
        let replaced = self.written.saturating_sub(self.depth).max(self.given_up);
        let bound_before = self.highest_bound;
        let mut suspected_losses = Vec::new();
        for (guid, report) in reports {
            let new =
                Reader { joined_after: self.written, checked_until: self.written, last_seen: now, ..Reader::default() };
            let reader = self.readers.entry(guid).or_insert(new);
            let replaced = replaced.max(reader.given_up);
            // Count before the report is applied, because the reader may have acknowledged only after the replacement.
            let has_new_unconfirmed = reader.count_unconfirmed(replaced);
            if is_sending || reader.acknowledged() >= self.written {
                reader.last_seen = now;
            }
            if let Some(report) = report {
                reader.on_report(now, report);
            }
            match &mut reader.link.latency_probe {
                Some((number, sent)) if is_sending && *number == self.written => *sent = now,
                _ => {}
            }
            let is_silent = reader.is_silent(now);
            let must_report_silence = is_silent && (has_new_unconfirmed || !reader.has_shown_loss);
            let shows_loss = reader.requests_replaced_message(now, replaced) || must_report_silence;
            if shows_loss && reader.max_losses() > 0 {
                reader.has_shown_loss = true;
                suspected_losses.push(SuspectedLoss { reader: guid, is_silent });
            }
            if reader.has_shown_loss {
                self.highest_bound = self.highest_bound.max(reader.max_losses());
            }
        }
        Review { suspected_losses, unknown: self.highest_bound - bound_before }
    }

    /// Records that the bridge has not sent `count` messages to a reader, and has already counted them as lost.
    pub(crate) fn record_skipped(&mut self, reader: &Guid, count: u64) {
        if let Some(reader) = self.readers.get_mut(reader) {
            reader.skipped += count;
        }
    }

    /// Records that a reader was told not to wait for the messages up to this one.
    pub(crate) fn record_given_up(&mut self, reader: &Guid, message: u64) {
        if let Some(reader) = self.readers.get_mut(reader) {
            reader.given_up = reader.given_up.max(message);
        }
    }

    /// Starts to measure each link's latency and throughput with the large message that was just written.
    pub(crate) fn time_last_message(&mut self, begun: Time, now: Time, length: usize) {
        for Reader { link, .. } in self.readers.values_mut() {
            link.latency_probe.get_or_insert((self.written, now));
            // Discard a sample whose message was replaced: the reader acknowledges it even if it never arrived.
            link.throughput_sample.take_if(|sample| self.written - sample.number >= self.depth);
            link.throughput_sample.get_or_insert(ThroughputSample { number: self.written, begun, length });
        }
    }

    /// Whether a heartbeat should follow the next message, of `length` bytes, so that the reader requests at once what
    /// its socket has dropped. A throttled reader gets none, because that would only cause more retransmissions.
    pub(crate) fn needs_heartbeat(&self, now: Time, reader: &Guid, length: usize) -> bool {
        let Some(reader) = self.readers.get(reader).filter(|it| now >= it.throttled_until) else { return false };
        let unacknowledged = self.written.saturating_sub(reader.acknowledged()) + 1;
        if length > SHORT_DATAGRAM {
            let may_overflow = unacknowledged.saturating_mul(length as u64) > MAX_BYTES_WITHOUT_HEARTBEAT;
            return may_overflow && reader.link.has_low_latency(now);
        }
        let can_repair_burst = unacknowledged.min(self.depth) > MESSAGES_PER_HEARTBEAT;
        // A new reader gets its first heartbeat from Fast DDS, which tells it where to start.
        let answers = reader.acknowledged.is_some() && !reader.is_silent(now);
        can_repair_burst && answers && self.written.is_multiple_of(MESSAGES_PER_HEARTBEAT)
    }

    pub(crate) fn is_lossless(&self, now: Time, reader: &Guid) -> bool {
        self.readers.get(reader).is_some_and(|reader| reader.link.is_lossless(now))
    }

    pub(crate) fn has_lost_lately(&self, now: Time, reader: &Guid) -> bool {
        self.readers.get(reader).is_some_and(|reader| now < reader.paced_until)
    }

    pub(crate) fn is_silent(&self, now: Time, reader: &Guid) -> bool {
        self.readers.get(reader).is_some_and(|reader| reader.is_silent(now))
    }

    /// The throttled readers that answer, but have not acknowledged the last message.
    pub(crate) fn busy_readers(&self, now: Time) -> impl Iterator<Item = &Guid> {
        let is_busy =
            move |it: &Reader| now < it.throttled_until && it.acknowledged() < self.written && !it.is_silent(now);
        self.readers.iter().filter(move |(_, reader)| is_busy(reader)).map(|(guid, _)| guid)
    }

    /// How many of the last messages a reader has not acknowledged. `None`: the reader is not tracked.
    pub(crate) fn unacknowledged(&self, reader: &Guid) -> Option<u64> {
        Some(self.written.saturating_sub(self.readers.get(reader)?.acknowledged()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::send_queue::Acknowledgement;
    use crate::testing::at;

    const READER: Guid = Guid([3; 16]);

    /// Writes one message to a writer of depth 2, and then processes an acknowledgement.
    fn write_and_review(deliveries: &mut Deliveries, millis: u64, report: Option<(u64, &[u64])>) -> Review {
        deliveries.review(at(millis), vec![(READER, None)], false);
        deliveries.written += 1;
        deliveries.review(at(millis), vec![(READER, report.map(|it| report_at(millis, it)))], false)
    }

    fn report_at(millis: u64, (expected, requested): (u64, &[u64])) -> Report {
        let newest = Acknowledgement { reader: READER, writer: Guid([1; 16]), expected, requested: requested.to_vec() };
        Report { newest, arrived: at(millis), has_requested: !requested.is_empty() }
    }

    /// Works like [`write_and_review`], and returns the reader's bound if there is a suspected loss to report.
    fn step(deliveries: &mut Deliveries, millis: u64, report: Option<(u64, &[u64])>) -> Option<u64> {
        let suspected = write_and_review(deliveries, millis, report).suspected_losses.pop()?;
        Some(deliveries.readers[&suspected.reader].max_losses())
    }

    #[test]
    fn a_reader_has_to_earn_long_datagrams_and_loses_them_for_a_while_with_one_request() {
        let mut deliveries = Deliveries::new(10);
        let mut link_after = |sent: u64, delay: u64, is_complete: bool| {
            write_and_review(&mut deliveries, sent, None);
            deliveries.time_last_message(at(sent), at(sent), 10_000);
            let last = deliveries.written;
            let report = if is_complete { (last + 1, &[][..]) } else { (last, &[last][..]) };
            let now = at(sent + delay);
            let gets_heartbeat = |deliveries: &Deliveries| deliveries.needs_heartbeat(now, &READER, 1_000_000);
            assert!(delay < 100 || !gets_heartbeat(&deliveries), "an overdue report ends the trust");
            deliveries.review(now, vec![(READER, Some(report_at(sent + delay, report)))], false);
            (gets_heartbeat(&deliveries), deliveries.is_lossless(now, &READER))
        };
        assert_eq!(link_after(0, 300, true), (false, false));
        assert_eq!(link_after(1000, 45, true), (true, true));
        assert_eq!(link_after(2000, 5, false), (true, false));
        assert_eq!(link_after(31_000, 5, true), (true, false));
        assert_eq!(link_after(33_000, 5, true), (true, true));
        assert_eq!(link_after(34_000, 300, true), (false, false));
        assert!(!deliveries.is_lossless(at(0), &Guid([4; 16])), "a best-effort reader is not followed");
    }

    #[test]
    fn a_burst_of_small_messages_has_heartbeats_if_the_reader_answers_and_the_writer_can_repeat_them() {
        let heartbeats = |depth, expected: fn(u64) -> Option<u64>| {
            let mut deliveries = Deliveries::new(depth);
            let has_heartbeat = |millis: &u64| {
                let is_needed = deliveries.needs_heartbeat(at(*millis), &READER, 64);
                write_and_review(&mut deliveries, *millis, expected(*millis).map(|expected| (expected, &[][..])));
                is_needed
            };
            (1..=1000).filter(has_heartbeat).count()
        };
        assert_eq!(heartbeats(1000, |_| Some(2)), 8);
        assert_eq!(heartbeats(10, |_| Some(2)), 0, "the messages are replaced");
        assert_eq!(heartbeats(1000, Some), 0, "the reader keeps up");
        assert_eq!(heartbeats(1000, |_| None), 0, "the reader has not answered yet");
        assert_eq!(heartbeats(1000, |millis| (millis == 1).then_some(2)), 3, "the reader is silent after 400 ms");
    }

    #[test]
    fn requests_do_not_count_while_the_link_delivers_whole_messages_fast() {
        let mut deliveries = Deliveries::new(10);
        let mut is_lossless_after = |sent: u64, delay: u64, is_complete: bool| {
            write_and_review(&mut deliveries, sent, None);
            deliveries.time_last_message(at(sent), at(sent), 1_000_000);
            let last = deliveries.written;
            let report = if is_complete { (last + 1, &[][..]) } else { (last, &[last][..]) };
            deliveries.review(at(sent + delay), vec![(READER, Some(report_at(sent + delay, report)))], false);
            deliveries.is_lossless(at(sent + delay), &READER)
        };
        assert!(is_lossless_after(0, 10, true));
        assert!(is_lossless_after(500, 10, false));
        assert!(!is_lossless_after(2000, 10, false), "a quick request does not show that the link is fast");
        assert!(!is_lossless_after(3000, 90, true));
        assert!(is_lossless_after(4000, 10, true));
    }

    #[test]
    fn the_bound_has_each_late_acknowledgement_but_is_reported_only_when_the_reader_requests_a_replaced_message() {
        let mut deliveries = Deliveries::new(2);
        let reports: [Option<(u64, &[u64])>; 7] =
            [None, None, None, Some((4, &[4])), Some((5, &[5])), Some((5, &[5])), Some((5, &[5, 7]))];
        let bounds = reports.map(|report| step(&mut deliveries, 0, report));
        assert_eq!(bounds, [None, None, None, None, None, None, Some(3)]);
        assert_eq!(deliveries.unacknowledged(&READER), Some(3));
        let review = write_and_review(&mut deliveries, 0, Some((9, &[])));
        assert_eq!((review.suspected_losses, review.unknown), (vec![], 1), "the status stays a bound");
        assert_eq!(step(&mut deliveries, 0, Some((7, &[7]))), None, "a second path has delayed this acknowledgement");
        assert_eq!(deliveries.unacknowledged(&READER), Some(1));
    }

    #[test]
    fn the_bound_has_what_a_reader_was_told_to_do_without_but_not_what_is_counted_as_lost() {
        let mut deliveries = Deliveries::new(10);
        for _ in 0..5 {
            step(&mut deliveries, 0, None);
        }
        deliveries.given_up = 5;
        deliveries.record_skipped(&READER, 3);
        assert_eq!(step(&mut deliveries, 0, Some((1, &[1]))), Some(2));
    }

    #[test]
    fn a_reader_that_loses_every_message_is_busy_for_a_while_until_it_acknowledges_or_is_silent() {
        let mut deliveries = Deliveries::new(2);
        let mut is_busy_after = |millis, report: Option<(u64, &[u64])>| {
            step(&mut deliveries, millis, report);
            deliveries.busy_readers(at(millis)).count() == 1
        };
        let busy = [1, 1, 1, 2, 3, 4, 5].map(|oldest| is_busy_after(0, Some((oldest, &[oldest]))));
        assert_eq!(busy, [false, false, false, false, false, false, true]);
        assert!(!is_busy_after(100, Some((9, &[]))));
        assert!(is_busy_after(200, Some((9, &[9]))));
        assert!(!is_busy_after(1000, None));
        assert!(!is_busy_after(9000, Some((11, &[11]))));
    }

    #[test]
    fn a_preemptive_acknowledgement_acknowledges_nothing_and_takes_nothing_back() {
        let mut deliveries = Deliveries { written: 100, ..Deliveries::new(2) };
        step(&mut deliveries, 0, Some((1, &[])));
        assert_eq!(deliveries.unacknowledged(&READER), Some(1));
    }

    #[test]
    fn a_silent_reader_may_lack_all_that_is_replaced_but_a_pause_of_the_writer_is_no_silence() {
        let mut deliveries = Deliveries::new(2);
        step(&mut deliveries, 0, Some((2, &[])));
        let bounds = [60_000, 60_100, 60_200, 60_300, 60_500].map(|millis| step(&mut deliveries, millis, None));
        assert_eq!(bounds, [None, None, None, None, Some(3)]);
    }
}
