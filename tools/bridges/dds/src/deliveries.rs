//! Follows how far the reliable readers of one writer have acknowledged its messages.
//!
//! A reader also acknowledges a message that the writer no longer has. So a message counts as lost if it is replaced
//! while a reader asks for it, although its last retransmission may have arrived. If it is replaced while a reader is
//! silent, its fate is unknown.
//!
//! The acknowledgements also show how good a reader's link is. A reader is *quick* if no queue delays a large message,
//! and *lossless* if it is quick and has not asked for a retransmission lately. On a *fast* link such a request does
//! not count, because the reader's socket is the bottleneck there.
//!
//! DDS has no congestion control. Behind a router that is too slow, each large message loses fragments, and their
//! retransmissions displace each other. So a reader that loses every message is *throttled* for a while: a new message is
//! *held* back from it until it has acknowledged the last one that it was sent. The next message replaces the held one.

use crate::acknowledgements::Report;
use crate::entity::Guid;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::Traffic;
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::time::Duration;

/// A reader that has not answered the heartbeats for this long counts as unreachable. That is ten heartbeats.
const SILENCE: Duration = Duration::from_millis(400);

/// A reader that loses so many messages in a row is throttled for this time.
const LOST_IN_A_ROW: u64 = 5;
const THROTTLE: Duration = Duration::from_secs(5);

/// A held message is sent after all if no other has followed for this long.
const LONGEST_HOLD: Duration = Duration::from_secs(1);

/// A quick reader reports on a large message within this time, which includes the wait for a periodic heartbeat.
const QUICK: Duration = Duration::from_millis(100);

/// Linux keeps the packets of an incomplete datagram for this long. While they fill its table, it drops all datagrams
/// of more than one packet.
const REASSEMBLY_TIME: Duration = Duration::from_secs(30);

/// A link is fast for this time after it has delivered whole messages at this many bytes per second.
const FAST_TIME: Duration = Duration::from_secs(1);
const FAST_RATE: f64 = 25e6;

/// A large message that a reader has not acknowledged. It shows how fast the link is.
struct Trial {
    number: u64,
    begun: Time,
    length: usize,
}

impl Trial {
    /// The later messages that the report acknowledges count with the same length.
    fn is_fast(&self, report: &Report) -> bool {
        let bytes = (report.newest.expected - self.number) as f64 * self.length as f64;
        bytes > FAST_RATE * (report.arrived - self.begun).as_secs_f64()
    }
}

/// What a reader has shown of its link.
#[derive(Default)]
struct Link {
    /// A large message on which the reader has not reported, and when the bridge has finished sending it.
    timed: Option<(u64, Time)>,
    was_quick: bool,
    lossy_until: Time,
    trial: Option<Trial>,
    fast_until: Time,
}

impl Link {
    fn hear(&mut self, report: &Report) {
        // The requests of a new reader are for what it has missed during discovery.
        if report.has_requested && self.was_quick {
            self.lossy_until = report.arrived + REASSEMBLY_TIME;
        }
        if self.trial.take_if(|it| it.number < report.newest.expected).is_some_and(|it| it.is_fast(report)) {
            self.fast_until = report.arrived + FAST_TIME;
        }
        let is_reported = |number: u64| number < report.newest.expected || report.newest.requested.contains(&number);
        if let Some((_, sent)) = self.timed.take_if(|(number, _)| is_reported(*number)) {
            self.was_quick = report.arrived - sent < QUICK;
        }
    }

    fn is_lossless(&self, now: Time) -> bool {
        self.is_quick(now) && (now >= self.lossy_until || now < self.fast_until)
    }

    fn is_quick(&self, now: Time) -> bool {
        self.was_quick && self.timed.is_none_or(|(_, sent)| now - sent < QUICK)
    }
}

#[derive(Default)]
struct Reader {
    link: Link,
    /// The last message before the reader has joined, or that was held back from it.
    joined_after: u64,
    /// The last message that was sent to the reader while it was throttled.
    last_sent: u64,
    throttled_until: Time,
    /// Since when the message `joined_after` is held back.
    held_since: Option<Time>,
    /// The last messages in a row that were replaced while the reader asked for them.
    last_losses: Range<u64>,
    /// The last message up to which the reader expects none. `None`: it has not reported that yet.
    passed: Option<u64>,
    requested: Vec<u64>,
    /// When the reader has last answered, or has had nothing to acknowledge.
    heard: Time,
}

impl Reader {
    fn passed(&self) -> u64 {
        self.passed.unwrap_or(self.joined_after)
    }

    fn is_silent(&self, now: Time) -> bool {
        now - self.heard > SILENCE
    }

    fn hear(&mut self, now: Time, report: Report) {
        let expected = report.newest.expected;
        // Cyclone DDS asks for a first heartbeat in this way.
        let is_greeting = expected == 1 && report.newest.requested.is_empty();
        // A slow second path delivers old acknowledgements.
        if !is_greeting && self.passed <= Some(expected - 1) {
            self.link.hear(&report);
            self.passed = Some(expected - 1);
            self.requested = report.newest.requested;
            self.heard = now;
        }
    }

    /// The messages after `counted` that the reader lacks or may lack, and that are among those up to `replaced`.
    fn losses(&mut self, now: Time, counted: u64, replaced: u64) -> Vec<u64> {
        let first = counted.max(self.passed()) + 1;
        if self.is_silent(now) {
            return (first.max(self.joined_after + 1)..=replaced).collect();
        }
        let was_sent = |number: &u64| *number > self.joined_after || *number == self.last_sent;
        let is_new = |number: &u64| (self.last_losses.end..=replaced).contains(number);
        let mut lost: Vec<_> = self.requested.iter().copied().filter(was_sent).filter(is_new).collect();
        lost.sort_unstable();
        for &number in &lost {
            let start = if number == self.last_losses.end { self.last_losses.start } else { number };
            self.last_losses = start..number + 1;
            if number + 1 - start >= LOST_IN_A_ROW {
                self.throttled_until = now + THROTTLE;
            }
        }
        lost.retain(|number| *number >= first);
        lost
    }
}

/// What a new message means for the throttled readers.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Throttled {
    /// These never get the message that was held back from them.
    pub(crate) replaced: Vec<Guid>,
    /// The new message is held back from these.
    pub(crate) held: Vec<Guid>,
}

pub(crate) struct Deliveries {
    /// How many messages the writer keeps.
    depth: u64,
    /// How many messages were written, which is the number that the last one has on DDS.
    pub(crate) written: u64,
    readers: HashMap<Guid, Reader>,
    /// The last message that was counted as lost or unknown.
    counted: u64,
}

impl Deliveries {
    pub(crate) fn new(depth: u64) -> Self {
        Self { depth, written: 0, readers: HashMap::new(), counted: 0 }
    }

    /// Follows these readers from now on, each with its report. Returns how many more messages are lost, or may be.
    /// `is_sending`: the heartbeats wait behind a message in the send queues.
    pub(crate) fn review(&mut self, now: Time, reports: Vec<(Guid, Option<Report>)>, is_sending: bool) -> Traffic {
        self.readers.retain(|known, _| reports.iter().any(|(guid, _)| guid == known));
        let mut lost = BTreeSet::new();
        let mut unknown = BTreeSet::new();
        for (guid, report) in reports {
            let new = Reader { joined_after: self.written, heard: now, ..Reader::default() };
            let reader = self.readers.entry(guid).or_insert(new);
            if is_sending || reader.passed() >= self.written {
                reader.heard = now;
            }
            if let Some(report) = report {
                reader.hear(now, report);
            }
            if let Some((_, sent)) =
                reader.link.timed.as_mut().filter(|(number, _)| is_sending && *number == self.written)
            {
                *sent = now;
            }
            let fate = if reader.is_silent(now) { &mut unknown } else { &mut lost };
            fate.extend(reader.losses(now, self.counted, self.written.saturating_sub(self.depth)));
        }
        self.counted = lost.last().max(unknown.last()).copied().unwrap_or(self.counted);
        Traffic { unknown: unknown.difference(&lost).count() as u64, ..Traffic::dropped(lost.len() as u64) }
    }

    /// Call this after a large message was written.
    pub(crate) fn time_last_message(&mut self, begun: Time, now: Time, length: usize) {
        for reader in self.readers.values_mut() {
            reader.link.timed.get_or_insert((self.written, now));
            // A reader also acknowledges a message that was replaced.
            reader.link.trial.take_if(|trial| self.written - trial.number >= self.depth);
            reader.link.trial.get_or_insert(Trial { number: self.written, begun, length });
        }
    }

    /// A throttled reader does not count as quick, because more heartbeats would only cause more retransmissions.
    pub(crate) fn is_quick(&self, now: Time, reader: &Guid) -> bool {
        self.readers.get(reader).is_some_and(|reader| reader.link.is_quick(now) && now >= reader.throttled_until)
    }

    pub(crate) fn is_lossless(&self, now: Time, reader: &Guid) -> bool {
        self.readers.get(reader).is_some_and(|reader| reader.link.is_lossless(now))
    }

    /// Call this before a large message is written.
    pub(crate) fn throttle(&mut self, now: Time) -> Throttled {
        let mut throttled = Throttled::default();
        for (guid, reader) in &mut self.readers {
            if reader.held_since.take().is_some() && reader.passed() < reader.joined_after {
                throttled.replaced.push(*guid);
            }
            if now < reader.throttled_until && reader.passed() < reader.last_sent {
                reader.joined_after = self.written + 1;
                reader.held_since = Some(now);
                throttled.held.push(*guid);
            } else if now < reader.throttled_until {
                reader.last_sent = self.written + 1;
            }
        }
        throttled
    }

    /// The readers that get their held messages now.
    pub(crate) fn release(&mut self, now: Time) -> Vec<Guid> {
        let mut released = Vec::new();
        for (guid, reader) in &mut self.readers {
            if reader.held_since.take_if(|since| now - *since > LONGEST_HOLD).is_some() {
                reader.last_sent = reader.joined_after;
                released.push(*guid);
            }
        }
        released
    }

    /// How many of the last messages a reader has not acknowledged. `None`: the reader is not followed.
    pub(crate) fn unacknowledged(&self, reader: &Guid) -> Option<u64> {
        Some(self.written.saturating_sub(self.readers.get(reader)?.passed()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::send_queue::Acknowledgement;
    use crate::testing::at;

    const READER: Guid = Guid([3; 16]);

    /// Writes one message to a writer of depth 2, and then hears an acknowledgement.
    fn write_and_hear(deliveries: &mut Deliveries, millis: u64, report: Option<(u64, &[u64])>) -> Traffic {
        let mut fates = deliveries.review(at(millis), vec![(READER, None)], false);
        deliveries.written += 1;
        fates += deliveries.review(at(millis), vec![(READER, report.map(|it| report_at(millis, it)))], false);
        fates
    }

    fn report_at(millis: u64, (expected, requested): (u64, &[u64])) -> Report {
        let newest = Acknowledgement { reader: READER, writer: Guid([1; 16]), expected, requested: requested.to_vec() };
        Report { newest, arrived: at(millis), has_requested: !requested.is_empty() }
    }

    /// Works like [`write_and_hear`], and returns the lost messages.
    fn step(deliveries: &mut Deliveries, millis: u64, report: Option<(u64, &[u64])>) -> u64 {
        write_and_hear(deliveries, millis, report).dropped
    }

    #[test]
    fn a_reader_has_to_earn_long_datagrams_and_loses_them_for_a_while_with_one_request() {
        let mut deliveries = Deliveries::new(10);
        let mut link_after = |sent: u64, delay: u64, is_complete: bool| {
            write_and_hear(&mut deliveries, sent, None);
            deliveries.time_last_message(at(sent), at(sent), 10_000);
            let last = deliveries.written;
            let report = if is_complete { (last + 1, &[][..]) } else { (last, &[last][..]) };
            let now = at(sent + delay);
            assert!(delay < 100 || !deliveries.is_quick(now, &READER), "an overdue report ends the trust");
            deliveries.review(now, vec![(READER, Some(report_at(sent + delay, report)))], false);
            (deliveries.is_quick(now, &READER), deliveries.is_lossless(now, &READER))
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
    fn requests_do_not_count_while_the_link_delivers_whole_messages_fast() {
        let mut deliveries = Deliveries::new(10);
        let mut is_lossless_after = |sent: u64, delay: u64, is_complete: bool| {
            write_and_hear(&mut deliveries, sent, None);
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
    fn a_message_is_lost_only_if_it_is_replaced_while_a_reader_asks_for_it() {
        let mut deliveries = Deliveries::new(2);
        let reports: [Option<(u64, &[u64])>; 7] =
            [None, None, None, Some((4, &[4])), Some((5, &[5])), Some((5, &[5])), Some((5, &[5, 7]))];
        assert_eq!(reports.map(|report| step(&mut deliveries, 0, report)), [0, 0, 0, 0, 0, 0, 1]);
        assert_eq!(deliveries.unacknowledged(&READER), Some(3));
        assert_eq!(step(&mut deliveries, 0, Some((9, &[]))), 0);
        assert_eq!(step(&mut deliveries, 0, Some((7, &[7]))), 0, "a second path has delayed this acknowledgement");
        assert_eq!(deliveries.unacknowledged(&READER), Some(1));
    }

    #[test]
    fn a_reader_that_loses_every_message_gets_one_at_a_time_for_a_while() {
        let mut deliveries = Deliveries::new(2);
        let mut write = |millis, expected, requested: &[u64]| {
            let Throttled { replaced, held } = deliveries.throttle(at(millis));
            step(&mut deliveries, millis, Some((expected, requested)));
            (replaced.len(), held.len())
        };
        assert_eq!([1, 1, 1, 2, 3, 4, 5].map(|oldest| write(0, oldest, &[oldest])), [(0, 0); 7]);
        assert_eq!([write(0, 8, &[8]), write(0, 8, &[8, 9]), write(0, 9, &[9, 10])], [(0, 0), (0, 1), (1, 1)]);
        assert_eq!([write(1000, 11, &[11]), write(1000, 11, &[11, 12])], [(1, 0), (0, 1)]);
        assert_eq!([1500, 2500].map(|millis| deliveries.release(at(millis))), [vec![], vec![READER]]);
        assert_eq!(deliveries.throttle(at(9000)), Throttled::default());
    }

    #[test]
    fn a_greeting_acknowledges_nothing_and_takes_nothing_back() {
        let mut deliveries = Deliveries { written: 100, ..Deliveries::new(2) };
        step(&mut deliveries, 0, Some((1, &[])));
        assert_eq!(deliveries.unacknowledged(&READER), Some(1));
    }

    #[test]
    fn a_silent_reader_may_lack_all_that_is_replaced_but_a_pause_of_the_writer_is_no_silence() {
        let mut deliveries = Deliveries::new(2);
        step(&mut deliveries, 0, Some((2, &[])));
        let fates =
            [60_000, 60_100, 60_200, 60_300, 60_500].map(|millis| write_and_hear(&mut deliveries, millis, None));
        assert_eq!(fates.map(|it| (it.dropped, it.unknown)), [(0, 0), (0, 0), (0, 0), (0, 0), (0, 3)]);
    }
}
