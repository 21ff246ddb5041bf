//! Follows how far the reliable readers of one writer have acknowledged its messages.
//!
//! A reader also acknowledges a message that the writer no longer has. So a message counts as lost if it is replaced
//! while a reader asks for it, or while a reader is silent. Its last retransmission may have arrived all the same.
//!
//! DDS has no congestion control. Behind a router that is too slow, each large message loses fragments, and their
//! retransmissions displace each other. So a reader that loses every message is *throttled* for a while: a new message is
//! *held* back from it until it has acknowledged the last one that it was sent. The next message replaces the held one.

use crate::entity::Guid;
use crate::send_queue::Acknowledgement;
use shoal_bridge_core::time::Time;
use std::collections::HashMap;
use std::ops::Range;
use std::time::Duration;

/// A reader that has not answered the heartbeats for this long counts as unreachable.
const SILENCE: Duration = Duration::from_secs(2);

/// A reader that loses so many messages in a row is throttled for this time.
const LOST_IN_A_ROW: u64 = 5;
const THROTTLE: Duration = Duration::from_secs(5);

/// A held message is sent after all if no other has followed for this long.
const LONGEST_HOLD: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Reader {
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

    fn hear(&mut self, now: Time, report: Acknowledgement) {
        // Cyclone DDS asks for a first heartbeat in this way.
        let is_greeting = report.expected == 1 && report.requested.is_empty();
        // A slow second path delivers old acknowledgements.
        if !is_greeting && self.passed <= Some(report.expected - 1) {
            self.passed = Some(report.expected - 1);
            self.requested = report.requested;
            self.heard = now;
        }
    }

    /// The messages after `counted` that the reader lacks, and that are among those up to `replaced`.
    fn losses(&mut self, now: Time, counted: u64, replaced: u64) -> Vec<u64> {
        let first = counted.max(self.passed()) + 1;
        if now - self.heard > SILENCE {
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
    /// The last message that was counted as lost.
    counted: u64,
}

impl Deliveries {
    pub(crate) fn new(depth: u64) -> Self {
        Self { depth, written: 0, readers: HashMap::new(), counted: 0 }
    }

    /// Follows these readers from now on, each with its newest acknowledgement. Returns how many more messages are lost.
    /// `is_sending`: the heartbeats wait behind a message in the send queues.
    pub(crate) fn review(&mut self, now: Time, reports: Vec<(Guid, Option<Acknowledgement>)>, is_sending: bool) -> u64 {
        self.readers.retain(|known, _| reports.iter().any(|(guid, _)| guid == known));
        let mut lost = Vec::new();
        for (guid, report) in reports {
            let new = Reader { joined_after: self.written, heard: now, ..Reader::default() };
            let reader = self.readers.entry(guid).or_insert(new);
            if is_sending || reader.passed() >= self.written {
                reader.heard = now;
            }
            if let Some(report) = report {
                reader.hear(now, report);
            }
            lost.extend(reader.losses(now, self.counted, self.written.saturating_sub(self.depth)));
        }
        lost.sort_unstable();
        lost.dedup();
        self.counted = lost.last().copied().unwrap_or(self.counted);
        lost.len() as u64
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
    use crate::testing::at;

    const READER: Guid = Guid([3; 16]);

    /// Writes one message to a writer of depth 2, and then hears an acknowledgement. Returns the lost messages.
    fn step(deliveries: &mut Deliveries, millis: u64, report: Option<(u64, &[u64])>) -> u64 {
        let lost = deliveries.review(at(millis), vec![(READER, None)], false);
        deliveries.written += 1;
        let report = report.map(|(expected, requested)| Acknowledgement {
            reader: READER,
            writer: Guid([1; 16]),
            expected,
            requested: requested.to_vec(),
        });
        lost + deliveries.review(at(millis), vec![(READER, report)], false)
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
    fn a_silent_reader_loses_all_that_is_replaced_but_a_pause_of_the_writer_is_no_silence() {
        let mut deliveries = Deliveries::new(2);
        step(&mut deliveries, 0, Some((2, &[])));
        let lost = [60_000, 60_500, 61_000, 61_500, 62_500].map(|millis| step(&mut deliveries, millis, None));
        assert_eq!(lost, [0, 0, 0, 0, 3]);
    }
}
