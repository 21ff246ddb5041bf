//! The log of one remote publisher's newest messages, by which the Zenoh and DDS bridges of a domain avoid duplicates.
//!
//! The bridges number a publisher's messages differently, but both know a message's source timestamp. The bridge that
//! gets a message first *names* it: it logs its own stream ID (origin) and sequence number. The other bridge publishes
//! its copy under the same name, and each subscription skips the second copy. A message is either history or *live*.

use crate::time::Time;
use serde::{Deserialize, Serialize};
use shoal_rmw::tools::Relayed;
use std::collections::VecDeque;
use std::time::Duration;

/// Zenoh may deliver a message this much later than DDS. Otherwise DDS carries the topic.
pub const ZENOH_DELAY_TIMEOUT: Duration = Duration::from_millis(300);

/// How many messages a log remembers.
pub(super) const CAPACITY: usize = 160;

/// A bridge counts as active for this long after it has named a message. Older entries are not compared by timestamp,
/// because the publisher may have restarted since, with a clock that is further behind.
const ACTIVE_FOR: Duration = Duration::from_secs(5);

/// An overtaken message gets a number in a range of this size before the number of the message that overtook it.
const OUTDATED_NUMBERS: u32 = 1 << 30;

/// A kind of bridge.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum BridgeKind {
    /// `shoal bridge`.
    Zenoh = 0,
    /// `shoal bridge --dds`.
    Dds = 1,
}

impl BridgeKind {
    pub(super) fn other(self) -> Self {
        match self {
            Self::Zenoh => Self::Dds,
            Self::Dds => Self::Zenoh,
        }
    }

    /// The name of the note in which the bridge [announces](super::Handover::announce).
    pub(super) fn note(self) -> &'static str {
        match self {
            Self::Zenoh => "silent",
            Self::Dds => "reachable",
        }
    }
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Named {
    timestamp: i64,
    origin: u32,
    sequence: u32,
    bridge: BridgeKind,
    is_history: bool,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Progress {
    /// How many messages the other bridge has named or counted as lost that this bridge has not reached yet.
    behind: u64,
    /// Since when only the other bridge has received messages.
    silent_since: Option<Time>,
    named_at: Option<Time>,
}

/// What to do with a message.
#[derive(Debug, PartialEq)]
pub(super) enum Verdict {
    Publish(Relayed),
    /// The message is part of a history that is longer than the log, so subscriptions may have it already.
    PublishAgain(Relayed),
    /// The other bridge has published a newer message, but not this one.
    Lost,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Log {
    progress: [Progress; 2],
    /// The oldest is first.
    messages: VecDeque<Named>,
}

impl Log {
    /// Decides how the bridge `own` publishes a message that is at least `age` old.
    pub(super) fn name(&mut self, now: Time, own: BridgeKind, message: Relayed, age: Duration) -> Verdict {
        let Relayed { origin, sequence, is_history, source_timestamp: timestamp, .. } = message;
        self.progress[own as usize].silent_since = None;
        // With a coarse clock, two live messages of one bridge may have the same timestamp.
        let is_same_message = |named: &&Named| {
            let has_same_name = named.origin == origin && named.sequence == sequence;
            let is_copy = named.bridge != own || (is_history && named.origin != origin);
            named.timestamp == timestamp && (has_same_name || is_copy)
        };
        // Case 1: the message has a name already. Publish this copy under that name.
        if let Some(named) = self.messages.iter().rev().find(is_same_message).copied() {
            let behind = &mut self.progress[own as usize].behind;
            *behind = behind.saturating_sub((named.bridge != own).into());
            // If the other bridge published it as live, each volatile subscription has it or started later.
            let is_history = is_history || (named.bridge != own && !named.is_history);
            return Verdict::Publish(Relayed { origin: named.origin, sequence: named.sequence, is_history, ..message });
        }
        // Case 2: the other bridge has published a later message. A live message is then lost, unless the other
        // bridge has published it or counted it as lost.
        if let Some(next) = self.overtaken_by(now, own, message, age) {
            if !is_history && self.discount_losses(own, 1, timestamp) == 0 {
                return Verdict::Lost;
            }
            // With a number below that of `next`, this copy is skipped by all subscriptions except a late joiner.
            let sequence = next.sequence.wrapping_sub(OUTDATED_NUMBERS).wrapping_add(sequence % OUTDATED_NUMBERS);
            return Verdict::Publish(Relayed { origin: next.origin, sequence, is_history: true, ..message });
        }
        // Case 3: this bridge names the message. But history that is older than a full log is not logged.
        if self.messages.len() >= CAPACITY {
            let oldest = self.messages[0];
            if is_history && timestamp < oldest.timestamp {
                let is_known_copy = oldest.bridge == own && oldest.origin == origin;
                return if is_known_copy { Verdict::Publish(message) } else { Verdict::PublishAgain(message) };
            }
            self.messages.pop_front();
        }
        self.messages.push_back(Named { timestamp, origin, sequence, bridge: own, is_history });
        self.progress[own as usize] = Progress { behind: 0, silent_since: None, named_at: Some(now) };
        let other = &mut self.progress[own.other() as usize];
        other.behind = other.behind.saturating_add(1);
        other.silent_since.get_or_insert(now);
        Verdict::Publish(message)
    }

    /// The oldest later message of the other bridge, if that bridge was still active when this message was sent.
    fn overtaken_by(&self, now: Time, own: BridgeKind, message: Relayed, age: Duration) -> Option<Named> {
        let timestamp = message.source_timestamp;
        let is_stale = !message.is_history && age > ZENOH_DELAY_TIMEOUT;
        let is_behind = is_stale || self.last_timestamp(own.other()) > Some(timestamp);
        if !is_behind || !self.is_active(now - age, own.other()) {
            return None;
        }
        self.named_by(own.other()).find(|named| named.timestamp > timestamp)
    }

    /// The bridge `own` has missed `count` messages before this timestamp. Returns how many of them the other bridge has
    /// published or counted as lost. The caller counts the rest.
    pub(super) fn discount_losses(&mut self, own: BridgeKind, count: u64, before: i64) -> u64 {
        // `behind` includes the other bridge's messages from `before` on, which cannot be among the missed ones.
        let later = self.named_by(own.other()).filter(|named| named.timestamp >= before).count() as u64;
        let behind = &mut self.progress[own as usize].behind;
        let discounted = count.min(behind.saturating_sub(later));
        *behind -= discounted;
        let other = &mut self.progress[own.other() as usize];
        other.behind = other.behind.saturating_add(count - discounted);
        discounted
    }

    /// Whether a bridge has received this message or a later one.
    pub(super) fn has_passed(&self, bridge: BridgeKind, timestamp: i64) -> bool {
        self.last_timestamp(bridge) >= Some(timestamp) || self.messages.iter().any(|it| it.timestamp == timestamp)
    }

    /// Whether only the other bridge gets messages.
    pub(super) fn is_silent(&self, now: Time, bridge: BridgeKind) -> bool {
        let since = self.progress[bridge as usize].silent_since;
        since.is_some_and(|since| now - since > ZENOH_DELAY_TIMEOUT) && self.is_active(now, bridge.other())
    }

    fn is_active(&self, now: Time, bridge: BridgeKind) -> bool {
        self.progress[bridge as usize].named_at.is_some_and(|at| now - at < ACTIVE_FOR)
    }

    /// The timestamp of the bridge's last message. `None` also if origins alternate: the node then has several
    /// publishers of the topic, with no common order. One publisher gets a new origin at each takeover by DDS.
    fn last_timestamp(&self, bridge: BridgeKind) -> Option<i64> {
        let mut origins: Vec<u32> = self.named_by(bridge).map(|named| named.origin).collect();
        origins.dedup();
        origins.sort_unstable();
        if origins.array_windows().any(|[one, next]| one == next) {
            return None;
        }
        Some(self.named_by(bridge).next_back()?.timestamp)
    }

    fn named_by(&self, bridge: BridgeKind) -> impl DoubleEndedIterator<Item = Named> + '_ {
        self.messages.iter().copied().filter(move |named| named.bridge == bridge)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use BridgeKind::{Dds, Zenoh};

    const FRESH: Duration = Duration::ZERO;

    /// The bridges, and one subscription.
    #[derive(Default)]
    struct Robot {
        log: Log,
        now: Time,
        /// The last number that the subscription has taken of each origin.
        seen: [Option<u32>; 2],
        taken: Vec<i64>,
        lost: u64,
        repeated: u64,
    }

    impl Robot {
        /// A message's timestamp is its number on Zenoh. On DDS, the number is 1,000 higher.
        fn receive(&mut self, bridge: BridgeKind, timestamps: impl IntoIterator<Item = i64>, is_history: bool) {
            for timestamp in timestamps {
                let origin = bridge as u32;
                let sequence = timestamp as u32 + 1000 * origin;
                let message = Relayed { origin, sequence, is_history, is_early: false, source_timestamp: timestamp };
                match self.log.name(self.now, bridge, message, FRESH) {
                    Verdict::Publish(copy) => self.take(copy),
                    Verdict::PublishAgain(_) => self.repeated += 1,
                    Verdict::Lost => self.lost += 1,
                }
            }
        }

        fn take(&mut self, copy: Relayed) {
            let seen = &mut self.seen[copy.origin as usize];
            if seen.is_none_or(|last| copy.sequence.wrapping_sub(last) as i32 > 0) {
                *seen = Some(copy.sequence);
                self.taken.push(copy.source_timestamp);
            }
        }

        fn miss(&mut self, bridge: BridgeKind, count: u64, before: i64) {
            self.lost += count - self.log.discount_losses(bridge, count, before);
        }
    }

    #[test]
    fn each_message_arrives_once_whichever_bridge_is_ahead() {
        let mut robot = Robot::default();
        robot.receive(Zenoh, 1..=5, false);
        robot.receive(Dds, 3..=9, false);
        robot.receive(Zenoh, 6..=12, false);
        robot.receive(Dds, 10..=12, false);
        assert_eq!((robot.taken, robot.lost), (Vec::from_iter(1..=12), 0));
    }

    #[test]
    fn only_the_messages_that_neither_bridge_has_published_count_as_lost() {
        let mut robot = Robot::default();
        robot.receive(Zenoh, 1..=5, false);
        robot.receive(Dds, 31..=80, false);
        robot.miss(Zenoh, 65, 71);
        robot.receive(Zenoh, 71..=81, false);
        assert_eq!((robot.taken.len(), robot.lost), (56, 25));
    }

    #[test]
    fn an_overtaken_message_counts_as_lost_once_and_does_not_arrive_out_of_order() {
        let mut robot = Robot::default();
        robot.receive(Dds, [1], false);
        robot.receive(Zenoh, [4], false);
        robot.miss(Zenoh, 1, 6);
        robot.receive(Zenoh, [6], false);
        robot.receive(Dds, 2..=7, false);
        assert_eq!((robot.taken, robot.lost), (vec![1, 4, 6, 7], 3));
    }

    #[test]
    fn an_old_command_does_not_follow_the_last_one_after_repeated_or_long_outages() {
        let mut log = Log::default();
        let message = |origin, source_timestamp| Relayed {
            origin,
            sequence: 1,
            is_history: false,
            is_early: false,
            source_timestamp,
        };
        let mut now = Time::default();
        // In the last outage, the origins alternate as those of two publishers do.
        for (outage, origin, length) in
            [(1, 1, 2 * ACTIVE_FOR), (2, 2, ZENOH_DELAY_TIMEOUT), (3, 3, 2 * ACTIVE_FOR), (4, 2, ACTIVE_FOR)]
        {
            log.name(now, Dds, message(origin, 10 * outage + 1), FRESH);
            now = now + length;
            assert_eq!(log.name(now, Zenoh, message(0, 10 * outage), length), Verdict::Lost, "outage {outage}");
            log.name(now, Zenoh, message(0, 10 * outage + 1), length);
        }
    }

    #[test]
    fn a_backlog_that_is_longer_than_the_log_is_not_repeated() {
        let mut robot = Robot::default();
        robot.receive(Dds, 1..=500, false);
        robot.receive(Zenoh, 1..=501, false);
        assert_eq!((robot.taken, robot.lost), (Vec::from_iter(1..=501), 0));
    }

    #[test]
    fn a_history_arrives_once_and_the_part_beyond_the_log_is_reported() {
        let mut robot = Robot::default();
        robot.receive(Dds, 1..=200, true);
        robot.now = robot.now + 100 * ACTIVE_FOR;
        robot.receive(Dds, 1..=200, true);
        robot.receive(Zenoh, 1..=201, true);
        assert_eq!((robot.taken, robot.repeated), (Vec::from_iter(1..=201), 200 - CAPACITY as u64));
    }

    #[test]
    fn a_publisher_whose_clock_is_behind_that_of_an_earlier_one_gets_through() {
        let mut robot = Robot::default();
        robot.receive(Dds, [900], false);
        robot.now = robot.now + ACTIVE_FOR;
        robot.receive(Zenoh, 1..=2, false);
        assert_eq!(robot.taken, [900, 1, 2]);
    }

    #[test]
    fn a_subscription_that_starts_between_the_two_copies_of_a_message_gets_neither() {
        let mut robot = Robot::default();
        robot.receive(Zenoh, [1], false);
        let copy = Relayed { origin: 1, sequence: 1001, is_history: false, is_early: false, source_timestamp: 1 };
        let expected = Relayed { origin: 0, sequence: 1, is_history: true, is_early: false, source_timestamp: 1 };
        assert_eq!(robot.log.name(robot.now, Dds, copy, FRESH), Verdict::Publish(expected));
    }

    #[test]
    fn one_publisher_of_a_node_does_not_overtake_another() {
        let mut log = Log::default();
        let message = |origin, source_timestamp| Relayed {
            origin,
            sequence: 1,
            is_history: false,
            is_early: false,
            source_timestamp,
        };
        log.name(Time(0), Zenoh, message(1, 10), FRESH);
        log.name(Time(0), Zenoh, message(2, 15), FRESH);
        log.name(Time(0), Zenoh, message(1, 30), FRESH);
        assert!(!log.has_passed(Zenoh, 20));
        assert_eq!(log.name(Time(0), Dds, message(3, 20), FRESH), Verdict::Publish(message(3, 20)));
    }

    #[test]
    fn a_bridge_is_silent_from_a_missed_message_until_its_next_one() {
        let mut robot = Robot::default();
        robot.receive(Dds, [1], false);
        let is_silent = |robot: &Robot, later| robot.log.is_silent(Time::default() + later, Zenoh);
        assert_eq!(
            [ZENOH_DELAY_TIMEOUT, 2 * ZENOH_DELAY_TIMEOUT, ACTIVE_FOR].map(|later| is_silent(&robot, later)),
            [false, true, false]
        );
        robot.receive(Zenoh, [1], false);
        assert!(!is_silent(&robot, 2 * ZENOH_DELAY_TIMEOUT));
    }
}
