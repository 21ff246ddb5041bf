//! Decides which copies of a DDS writer's messages are published in the domain.
//!
//! Each local subscription has its own DDS reader, so the bridge receives one *copy* of a message for each
//! subscription. All copies have the writer's sequence number. They go into one proxy, and a subscription skips each
//! message whose number is not above the last one that it has taken. If a fast reader's message 7 were published before
//! a slow reader's message 6, subscriptions would skip 6. So a new message is published only from a *primary* reader:
//! one that skips no message which another reader will still get.
//!
//! A message is published either as *live*, for all subscriptions, or as history, only for latched ones. It is
//! published again for a late joiner, or as live if it was published only as history before.

use shoal_rmw::{Durability, Gid, Qos, Reliability};
use std::collections::HashMap;

pub(super) fn is_latched(qos: &Qos) -> bool {
    qos.durability == Durability::TransientLocal
}

fn is_reliable(qos: &Qos) -> bool {
    qos.reliability == Reliability::Reliable
}

/// A copy of a message that is published, and why.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct AcceptedCopy {
    /// The message was not published before.
    pub(super) is_new: bool,
    /// The message is for volatile subscriptions, too.
    pub(super) is_live: bool,
    /// How many messages before this one have not arrived.
    pub(super) lost: u64,
}

#[derive(Default)]
pub(super) struct PrimaryReaders {
    /// The volatile primary reader. `latched` has the latched primary readers.
    volatile: Option<Gid>,
    /// The previous volatile primary reader. It stays primary until the new one has received its first message.
    former: Option<Gid>,
    latched: Vec<Gid>,
    /// A reliable latched reader fills gaps. So a volatile copy that would leave a gap after `last` is dropped.
    is_volatile_lossy: bool,
    /// The first message that was dropped for that reason. From it on, the latched readers' copies count as live.
    live_from: Option<u64>,
    /// The first message that the volatile primary reader has received.
    pub(super) first_volatile: Option<u64>,
    /// The proxy keeps a history, so the volatile primary reader must not overtake the reliable latched ones.
    keeps_history: bool,
    /// The last message that was published, and the last one that volatile subscriptions could take.
    pub(super) last: u64,
    last_live: u64,
    /// For each latched reader that joined late: the last message that was published before.
    late_joiners: HashMap<Gid, u64>,
    /// The last message that each reader has received.
    received: HashMap<Gid, u64>,
    /// A primary reader has existed ever since the last message, so a gap after that message is a loss.
    is_following: bool,
}

impl PrimaryReaders {
    pub(super) fn new(keeps_history: bool) -> Self {
        Self { keeps_history, ..Self::default() }
    }

    /// Chooses among the readers that match the writer, which are sorted by age. Reliable readers are preferred.
    ///
    /// Only the oldest volatile reader is primary: a newer one starts at the writer's latest message, and would skip
    /// those that are still on their way. All latched readers are primary: DDS sends a history only to new readers, so
    /// an old one may have nothing for a new proxy.
    pub(super) fn choose(&mut self, readers: &[(Gid, Qos)]) {
        let candidates = |latched: bool| {
            let of_kind = readers.iter().filter(|(_, qos)| is_latched(qos) == latched);
            let has_reliable = of_kind.clone().any(|(_, qos)| is_reliable(qos));
            let best = of_kind.filter(|(_, qos)| is_reliable(qos) == has_reliable);
            (best.map(|(gid, _)| *gid).collect::<Vec<_>>(), has_reliable)
        };
        let (volatile, is_volatile_reliable) = candidates(false);
        let (latched, is_latched_reliable) = candidates(true);
        if self.volatile != volatile.first().copied() {
            self.first_volatile = None;
            self.former =
                self.volatile.filter(|former| !self.keeps_history && readers.iter().any(|(gid, _)| gid == former));
        }
        self.volatile = volatile.first().copied();
        self.latched = latched;
        self.is_volatile_lossy = is_latched_reliable && (!is_volatile_reliable || self.keeps_history);
        self.late_joiners.retain(|joiner, _| readers.iter().any(|(gid, _)| gid == joiner));
        self.received.retain(|reader, _| readers.iter().any(|(gid, _)| gid == reader));
        self.is_following &= !self.is_empty();
    }

    /// Whether a reader has already received this or a later message.
    pub(super) fn has_gone_back(&self, reader: Gid, sequence: u64) -> bool {
        self.received.get(&reader).is_some_and(|last| sequence <= *last)
    }

    /// Whether the volatile subscriptions get this message from this reader. The writer may not have discovered a new
    /// primary reader yet. So the former one serves until the new one receives a message, unless it would leave a gap.
    pub(super) fn is_volatile(&self, reader: Gid, sequence: u64) -> bool {
        let is_handover = self.former == Some(reader) && self.first_volatile.is_none();
        self.volatile == Some(reader) || (is_handover && sequence == self.last_live.saturating_add(1))
    }

    pub(super) fn has_latched(&self) -> bool {
        !self.latched.is_empty()
    }

    pub(super) fn has_volatile(&self) -> bool {
        self.volatile.is_some()
    }

    /// Whether `sequence` is in a late joiner's history, and a newer message has been published since it joined. The
    /// joiner then skips `sequence`.
    pub(super) fn is_overtaken(&self, reader: Gid, sequence: u64) -> bool {
        self.late_joiners.get(&reader).is_some_and(|before| sequence <= *before && *before < self.last)
    }

    /// Whether a primary reader that joined late has not received its whole history yet.
    pub(super) fn has_waiting_joiner(&self) -> bool {
        let is_waiting = |reader| self.late_joiners.get(reader).unwrap_or(&0) > self.received.get(reader).unwrap_or(&0);
        self.latched.iter().any(is_waiting)
    }

    /// Forgets all messages, because the writer numbers them from 1 again.
    pub(super) fn restart(&mut self) {
        let latched = std::mem::take(&mut self.latched);
        *self = Self {
            volatile: self.volatile,
            latched,
            is_volatile_lossy: self.is_volatile_lossy,
            ..Self::new(self.keeps_history)
        };
    }

    pub(super) fn is_empty(&self) -> bool {
        self.volatile.is_none() && self.latched.is_empty()
    }

    /// Call this before the primary readers are chosen again.
    pub(super) fn add_reader(&mut self, reader: Gid, qos: &Qos) {
        if is_latched(qos) {
            self.late_joiners.insert(reader, self.last);
        } else if self.volatile.is_none() {
            // Treat the messages so far as history: Cyclone DDS sends them to a volatile reader of Fast DDS, too.
            self.last_live = self.last;
        }
    }

    /// Records that a reader has received a message. `None`: this copy is not published.
    pub(super) fn receive(&mut self, reader: Gid, sequence: u64) -> Option<AcceptedCopy> {
        self.received.insert(reader, sequence);
        let is_volatile = self.is_volatile(reader, sequence);
        if self.volatile == Some(reader) {
            self.first_volatile.get_or_insert(sequence);
        }
        if is_volatile && self.is_volatile_lossy && sequence.saturating_sub(self.last) > 1 {
            self.live_from.get_or_insert(sequence);
            return None;
        }
        // Publish the copy if a primary reader brings a new message. Also publish an old message again if the volatile
        // subscriptions have not had it as live, or if it belongs to this late joiner's history.
        let is_new = (is_volatile || self.latched.contains(&reader)) && sequence > self.last;
        let is_repeated = if is_volatile {
            sequence > self.last_live
        } else {
            self.late_joiners.get(&reader).is_some_and(|before| sequence <= *before)
        };
        if !is_new && !is_repeated {
            return None;
        }
        // If the volatile primary reader would receive this message next, publish it as live right away. Publishing it
        // twice would count towards each subscription's depth, and replace an unread message.
        let has_begun = self.first_volatile.is_some() || self.former.is_some_and(|it| self.received.contains_key(&it));
        let is_next_live = has_begun && sequence == self.last_live.saturating_add(1);
        let is_after_gap = self.live_from.is_some_and(|first| sequence >= first);
        let is_live = is_volatile || (is_new && (is_next_live || is_after_gap));
        let lost = if is_new && self.is_following { sequence - self.last - 1 } else { 0 };
        self.is_following |= is_new;
        self.last = self.last.max(sequence);
        if is_live {
            self.last_live = sequence;
        }
        Some(AcceptedCopy { is_new, is_live, lost })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LATCHED: Qos = Qos { durability: Durability::TransientLocal, ..Qos::DEFAULT };
    const BEST_EFFORT: Qos = Qos { reliability: Reliability::BestEffort, ..Qos::DEFAULT };

    /// The messages that are published, each with whether it is live. A copy is a reader's index and a message's number.
    fn published(readers: &[Qos], copies: &[(u8, u64)]) -> Vec<(u64, bool)> {
        let mut primary_readers = PrimaryReaders::default();
        primary_readers.choose(&Vec::from_iter((0..).map(|index| Gid([index; 16])).zip(readers.iter().copied())));
        let publish =
            |&(reader, sequence): &_| Some((sequence, primary_readers.receive(Gid([reader; 16]), sequence)?.is_live));
        copies.iter().filter_map(publish).collect()
    }

    #[test]
    fn a_message_is_published_once_while_the_volatile_primary_reader_changes() {
        let readers = [(Gid([0; 16]), BEST_EFFORT), (Gid([1; 16]), LATCHED), (Gid([2; 16]), Qos::DEFAULT)];
        let mut primary_readers = PrimaryReaders::default();
        primary_readers.choose(&readers[..2]);
        primary_readers.receive(readers[0].0, 1);
        primary_readers.choose(&readers);
        let copies = [1, 0, 2].map(|index| primary_readers.receive(readers[index].0, 2).map(|copy| copy.is_live));
        assert_eq!(copies, [Some(true), None, None]);
    }

    #[test]
    fn a_history_that_only_a_newer_reader_gets_is_published_and_later_messages_come_once() {
        let copies = [(1, 4), (1, 5), (0, 6), (1, 6)];
        assert_eq!(published(&[LATCHED; 2], &copies), [(4, false), (5, false), (6, false)]);
    }

    #[test]
    fn a_best_effort_reader_does_not_overtake_a_message_that_is_sent_again() {
        let copies = [(1, 1), (0, 1), (1, 3), (1, 4), (0, 2), (0, 3), (0, 4), (0, 5), (1, 5)];
        let expected = [(1, true), (2, true), (3, true), (4, true), (5, true)];
        assert_eq!(published(&[LATCHED, BEST_EFFORT], &copies), expected);
        assert_eq!(published(&[BEST_EFFORT], &[(0, 1), (0, 3)]), [(1, true), (3, true)]);
    }
}
