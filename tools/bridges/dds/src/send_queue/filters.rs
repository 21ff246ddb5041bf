//! Filters for outgoing datagrams that keep some messages from some readers, which the RMW API cannot do.
//!
//! [`HistoryFilter`] and [`BacklogFilter`] keep old messages from readers that would not get them on plain DDS.
//! [`AnnouncementFilter`] protects peers that run ROS 2 Humble.

use super::rtps::{self, is_addressed};
use crate::announcement::TOPIC;
use crate::entity::{Guid, ParticipantId};
use shoal_bridge_core::time::Time;
use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;
use std::time::Duration;

struct History {
    messages: RangeInclusive<u64>,
    volatile_readers: Vec<Guid>,
}

/// What to do with a datagram that carries a message which [`HistoryFilter`] withholds from some reader.
pub(super) struct Verdict {
    /// A datagram that has to be sent first.
    pub(super) gaps: Vec<u8>,
    pub(super) is_for_excluded_reader: bool,
}

/// Keeps a history from volatile readers, if it is written only after they have matched the writer.
///
/// DDS would send it to them as new messages. So the first transmission is dropped, and the volatile readers get a GAP,
/// by which a writer declares messages irrelevant. The reliable latched readers request the history after a heartbeat.
///
/// The history of a publisher that has ended is withheld in the same way, from the readers that have joined since.
#[derive(Default)]
pub(crate) struct HistoryFilter {
    histories: HashMap<Guid, History>,
    /// The only readers that still get the messages of a closed writer.
    last_readers: HashMap<Guid, Vec<Guid>>,
}

impl HistoryFilter {
    /// Call this before the writer sends its message with this number.
    pub(crate) fn add(&mut self, writer: Guid, sequence: u64, volatile_readers: Vec<Guid>) {
        let earlier =
            self.histories.get(&writer).map(|history| &history.messages).filter(|it| it.end() + 1 == sequence);
        let first = earlier.map_or(sequence, |messages| *messages.start());
        self.histories.insert(writer, History { messages: first..=sequence, volatile_readers });
    }

    /// Keeps all messages of the writer from all readers but these.
    pub(crate) fn close(&mut self, writer: Guid, readers: Vec<Guid>) {
        self.last_readers.insert(writer, readers);
    }

    pub(crate) fn remove(&mut self, writer: &Guid) {
        self.last_readers.remove(writer);
        self.histories.remove(writer);
    }

    /// `None`: the datagram carries no such history.
    pub(super) fn check(&self, writer: &Guid, datagram: &[u8]) -> Option<Verdict> {
        self.check_closed(writer, datagram).or_else(|| self.check_history(writer, datagram))
    }

    fn check_closed(&self, writer: &Guid, datagram: &[u8]) -> Option<Verdict> {
        let readers = self.last_readers.get(writer)?;
        let mut carried = rtps::messages(datagram);
        carried.retain(|(_, address)| !readers.iter().any(|reader| is_addressed(address, reader)));
        let (sequence, newcomer) = carried.pop()?;
        Some(Verdict { gaps: rtps::gaps(datagram, writer, &[newcomer], &(1..=sequence)), is_for_excluded_reader: true })
    }

    fn check_history(&self, writer: &Guid, datagram: &[u8]) -> Option<Verdict> {
        let History { messages, volatile_readers } = self.histories.get(writer)?;
        let mut carried = rtps::messages(datagram);
        carried.retain(|(sequence, _)| messages.contains(sequence));
        if carried.is_empty() {
            return None;
        }
        Some(Verdict {
            gaps: rtps::gaps(datagram, writer, volatile_readers, messages),
            is_for_excluded_reader: carried.iter().any(|(_, reader)| volatile_readers.contains(reader)),
        })
    }
}

/// Restrictions expire, because a reader that the bridge never learns of would request the message forever. By then,
/// the other readers have received their GAPs, or their leases have expired.
pub(super) const RESTRICTION_TIME: Duration = Duration::from_secs(40);

/// Which readers get a message.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Recipients {
    pub(crate) included: Vec<Guid>,
    pub(crate) excluded: Vec<Guid>,
}

impl Recipients {
    /// Cyclone DDS applies a message or a GAP to all readers of a participant, whichever of them is addressed.
    pub(crate) fn reaches(&self, reader: &Guid) -> bool {
        let participant = reader.participant();
        self.included.iter().any(|it| it == reader || (participant.is_cyclone() && it.participant() == participant))
    }

    pub(crate) fn add(&mut self, reader: Guid, is_included: bool) {
        if !self.included.contains(&reader) && !self.excluded.contains(&reader) {
            let readers = if is_included { &mut self.included } else { &mut self.excluded };
            readers.push(reader);
        }
    }
}

struct Restriction {
    messages: RangeInclusive<u64>,
    recipients: Recipients,
    until: Time,
}

/// Keeps the messages that have waited in the bridge from the volatile readers that have matched meanwhile.
///
/// Fast DDS addresses a message to all matched readers. So each datagram with a restricted message is replaced by a copy
/// for each reader that may get the message, and a GAP for the others. A reader that the bridge does not know yet gets
/// neither, and asks again if it is reliable.
#[derive(Default)]
pub(crate) struct BacklogFilter(HashMap<Guid, Vec<Restriction>>);

impl BacklogFilter {
    /// Call this before the writer sends its message with this number.
    pub(crate) fn add(&mut self, writer: Guid, sequence: u64, recipients: Recipients, now: Time) {
        let restrictions = self.0.entry(writer).or_default();
        // Drop the expired restrictions, and one for this same number, which remains if the writer refused the message.
        restrictions.retain(|it| now < it.until && *it.messages.start() < sequence);
        let until = now + RESTRICTION_TIME;
        match restrictions.last_mut() {
            Some(last) if last.messages.end() + 1 >= sequence && last.recipients == recipients => {
                last.messages = *last.messages.start()..=sequence;
                last.until = until;
            }
            _ => restrictions.push(Restriction { messages: sequence..=sequence, recipients, until }),
        }
    }

    /// Decides for a reader that was not known when the writer's messages were restricted.
    pub(crate) fn add_reader(&mut self, writer: &Guid, reader: Guid, is_included: bool) {
        for restriction in self.0.get_mut(writer).into_iter().flatten() {
            restriction.recipients.add(reader, is_included);
        }
    }

    pub(crate) fn remove(&mut self, writer: &Guid) {
        self.0.remove(writer);
    }

    /// The datagrams to send in place of this one. `None`: it carries no restricted message.
    pub(super) fn replace(&self, writer: &Guid, datagram: &[u8], now: Time) -> Option<Vec<Vec<u8>>> {
        let restrictions = self.0.get(writer)?;
        let find = |(sequence, address): (u64, Guid)| {
            Some((restrictions.iter().rfind(|it| now < it.until && it.messages.contains(&sequence))?, address))
        };
        let is_restricted = rtps::messages(datagram).into_iter().find_map(find).is_some();
        if !is_restricted {
            return None;
        }
        let mut replacements = Vec::new();
        // With a size of zero, each piece has a single message or fragment.
        for single in rtps::cut(datagram, 0) {
            let Some((Restriction { messages, recipients, .. }, address)) =
                rtps::messages(&single).pop().and_then(find)
            else {
                replacements.push(single);
                continue;
            };
            let readers = recipients.included.iter().chain(&recipients.excluded);
            for reader in readers.filter(|reader| is_addressed(&address, reader)) {
                replacements.push(if recipients.reaches(reader) {
                    rtps::addressed_to(&single, reader)
                } else {
                    rtps::gaps(&single, writer, &[*reader], messages)
                });
            }
        }
        Some(replacements)
    }
}

/// The parameters of a reader's description.
const TOPIC_NAME: u16 = 0x05;
const USER_DATA: u16 = 0x2c;
const ENDPOINT_GUID: u16 = 0x5a;

const TYPE_HASH: &[u8] = b"typehash=RIHS01";

const MAX_UNIDENTIFIED_PEERS: usize = 1024;

/// Pauses the bridge's [announcements](crate::announcement) while a peer that may run ROS 2 Humble is unidentified.
///
/// An announcement in the newer form can crash such a peer, and Fast DDS sends one as soon as it discovers a reader.
/// But the bridge sees the reader's discovery data first, which lacks a type hash on Humble. The announcements to all
/// peers pause, because the bridge cannot tell which port belongs to that reader.
#[derive(Default)]
pub(crate) struct AnnouncementFilter {
    /// The writers of the bridge's announcements.
    pub(crate) writers: HashSet<Guid>,
    /// The peers that read announcements without a type hash, and since when.
    pub(crate) unidentified_peers: HashMap<ParticipantId, Time>,
}

impl AnnouncementFilter {
    pub(crate) fn add_unidentified_peer(&mut self, peer: ParticipantId, now: Time) {
        if self.unidentified_peers.len() < MAX_UNIDENTIFIED_PEERS {
            self.unidentified_peers.entry(peer).or_insert(now);
        }
    }

    pub(super) fn holds_back(&self, writer: &Guid) -> bool {
        !self.unidentified_peers.is_empty() && self.writers.contains(writer)
    }
}

/// The peers of which a datagram describes a reader of announcements that has no type hash.
pub(crate) fn unidentified_peers(datagram: &[u8]) -> impl Iterator<Item = ParticipantId> + '_ {
    rtps::described_readers(datagram).filter_map(|parameters| {
        let value = |wanted: u16| parameters.iter().find(|(id, _)| *id == wanted).map(|(_, value)| *value);
        let topic = value(TOPIC_NAME)?.get(4..)?.split(|byte| *byte == 0).next()?;
        let has_hash = value(USER_DATA).is_some_and(|data| data.windows(TYPE_HASH.len()).any(|it| it == TYPE_HASH));
        let peer = ParticipantId(*value(ENDPOINT_GUID)?.first_chunk()?);
        (topic == TOPIC.as_bytes() && !has_hash).then_some(peer)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn description(topic: &str, user_data: &[u8]) -> Vec<u8> {
        let mut datagram = [&b"RTPS\x02\x03\x01\x0f"[..], &[7; 12], &[0x15, 5, 0, 0, 0, 0, 16, 0]].concat();
        datagram.extend([[0; 4], [0, 0, 4, 0xc2], [0; 4], [1, 0, 0, 0], [0, 3, 0, 0]].concat());
        let name = [&[0; 4], topic.as_bytes(), &[0]].concat();
        for (id, value) in [(ENDPOINT_GUID, &[9; 16][..]), (TOPIC_NAME, &name), (USER_DATA, user_data), (1, &[])] {
            let length = value.len().next_multiple_of(4);
            datagram.extend([id.to_le_bytes(), (length as u16).to_le_bytes()].concat());
            datagram.extend(value.iter().chain(&[0; 3]).take(length));
        }
        datagram
    }

    #[test]
    fn only_a_reader_of_announcements_without_a_hash_is_unidentified() {
        let found = |topic, user_data| Vec::from_iter(unidentified_peers(&description(topic, user_data)));
        assert_eq!(found(TOPIC, b""), [ParticipantId([9; 12])]);
        assert_eq!(found(TOPIC, b"....typehash=RIHS01_91;"), []);
        assert_eq!(found("rt/chatter", b""), []);
    }

    #[test]
    fn a_description_that_is_cut_off_before_its_topic_names_no_peer() {
        let whole = description(TOPIC, b"");
        assert!((0..whole.len() - 8).all(|length| unidentified_peers(&whole[..length]).next().is_none()));
    }
}
