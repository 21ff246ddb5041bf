//! Filters for outgoing datagrams that keep some messages from some readers, which the RMW API cannot do.
//!
//! [`HistoryFilter`] and [`BacklogFilter`] keep old messages from readers that would not get them on plain DDS.
//! [`TypeFilter`] keeps messages from readers of another version of their type. [`AnnouncementFilter`] protects peers
//! that run ROS 2 Humble.

use super::rtps::{self, is_addressed};
use crate::announcement::TOPIC;
use crate::entity::{Guid, ParticipantId};
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::Time;
use shoal_rmw::{Kind, TypeHash};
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

    /// For a datagram with a single message or fragment that is sent to `address`: a copy for each included reader, and
    /// a GAP for these `messages` for each excluded one.
    fn readdress(&self, single: &[u8], address: &Guid, messages: &RangeInclusive<u64>) -> Vec<Vec<u8>> {
        let readers = self.included.iter().chain(&self.excluded).filter(|reader| is_addressed(address, reader));
        let datagram_for = |reader: &Guid| {
            if self.reaches(reader) {
                return rtps::addressed_to(single, reader);
            }
            rtps::gaps(single, &rtps::writer(single), &[*reader], messages)
        };
        readers.map(datagram_for).collect()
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
            replacements.extend(recipients.readdress(&single, &address, messages));
        }
        Some(replacements)
    }
}

/// A reader that a datagram has described stays known for this long without appearing in the graph.
const DESCRIPTION_TIMEOUT: Duration = Duration::from_secs(10);

const MAX_DESCRIBED_READERS: usize = 1 << 16;

/// Keeps messages from the readers that have another type hash. DDS matches by the name of a type alone.
///
/// Fast DDS sends a history as soon as it has read a reader's description, long before the bridge reads the graph. So
/// the filter also reads those descriptions itself.
#[derive(Default)]
pub(crate) struct TypeFilter {
    /// The topic and the hash of each writer of the bridge.
    writers: HashMap<Guid, (String, TypeHash)>,
    /// The remote readers of each topic, with their hashes, and until when they may be absent from the graph.
    readers: HashMap<String, HashMap<Guid, (TypeHash, Time)>>,
    /// How many readers were described since the last graph.
    described: usize,
}

impl TypeFilter {
    pub(crate) fn add_writer(&mut self, writer: Guid, endpoint: &Endpoint) {
        self.writers.insert(writer, (endpoint.name.clone(), endpoint.type_hash));
    }

    pub(crate) fn remove(&mut self, writer: &Guid) {
        self.writers.remove(writer);
    }

    pub(crate) fn add_described(&mut self, reader: &Description, now: Time) {
        if let (Some(topic), true) = (reader.topic.strip_prefix("rt"), self.described < MAX_DESCRIBED_READERS) {
            self.described += 1;
            let until = now + DESCRIPTION_TIMEOUT;
            self.readers.entry(topic.to_owned()).or_default().insert(reader.guid, (reader.hash, until));
        }
    }

    /// Adds the readers of a new graph, and forgets those that have left.
    pub(crate) fn set_endpoints(&mut self, endpoints: &[(Guid, Endpoint)], now: Time) {
        for (guid, reader) in endpoints.iter().filter(|(_, it)| it.kind == Kind::Subscription) {
            self.readers.entry(reader.name.clone()).or_default().insert(*guid, (reader.type_hash, now));
        }
        self.readers.retain(|_, readers| {
            readers.retain(|_, (_, until)| now <= *until);
            !readers.is_empty()
        });
        self.described = 0;
    }

    /// The datagrams to send in place of this one. `None`: all readers may get it.
    pub(super) fn replace(&self, writer: &Guid, datagram: &[u8]) -> Option<Vec<Vec<u8>>> {
        let (topic, own) = self.writers.get(writer)?;
        let readers = self.readers.get(topic)?;
        let fits = |hash: &TypeHash| hash == own || !hash.is_known() || !own.is_known();
        if readers.values().all(|(hash, _)| fits(hash)) {
            return None;
        }
        let mut recipients = Recipients::default();
        for (reader, (hash, _)) in readers {
            recipients.add(*reader, fits(hash));
        }
        let readdress = |single: Vec<u8>| match rtps::messages(&single).pop() {
            Some((sequence, address)) => recipients.readdress(&single, &address, &(1..=sequence)),
            None => vec![single],
        };
        Some(rtps::cut(datagram, 0).into_iter().flat_map(readdress).collect())
    }
}

/// The parameters of a reader's description.
const TOPIC_NAME: u16 = 0x05;
const USER_DATA: u16 = 0x2c;
const ENDPOINT_GUID: u16 = 0x5a;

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
    pub(crate) fn add_described(&mut self, reader: &Description, now: Time) {
        if reader.topic == TOPIC && !reader.hash.is_known() && self.unidentified_peers.len() < MAX_UNIDENTIFIED_PEERS {
            self.unidentified_peers.entry(reader.guid.participant()).or_insert(now);
        }
    }

    pub(super) fn holds_back(&self, writer: &Guid) -> bool {
        !self.unidentified_peers.is_empty() && self.writers.contains(writer)
    }
}

/// What a peer announces of a reader.
pub(crate) struct Description {
    guid: Guid,
    /// In the form of DDS, such as `rt/chatter`.
    topic: String,
    hash: TypeHash,
}

/// The readers that a datagram describes.
pub(crate) fn described_readers(datagram: &[u8]) -> impl Iterator<Item = Description> + '_ {
    rtps::described_readers(datagram).filter_map(|parameters| {
        let value = |wanted: u16| parameters.iter().find(|(id, _)| *id == wanted).map(|(_, value)| *value);
        // Both texts follow their length.
        let text = |wanted: u16| Some(String::from_utf8_lossy(value(wanted)?.get(4..)?));
        let hash = text(USER_DATA).and_then(|it| TypeHash::parse(it.split_once("typehash=")?.1.split(';').next()?));
        let topic = text(TOPIC_NAME)?.split('\0').next()?.to_owned();
        Some(Description { guid: Guid(*value(ENDPOINT_GUID)?.first_chunk()?), topic, hash: hash.unwrap_or_default() })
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
        let found = |topic, user_data: &[u8]| {
            let mut filter = AnnouncementFilter::default();
            for reader in described_readers(&description(topic, user_data)) {
                filter.add_described(&reader, Time::default());
            }
            Vec::from_iter(filter.unidentified_peers.into_keys())
        };
        assert_eq!(found(TOPIC, b""), [ParticipantId([9; 12])]);
        assert_eq!(found(TOPIC, format!("....typehash=RIHS01_{};", "91".repeat(32)).as_bytes()), []);
        assert_eq!(found("rt/chatter", b""), []);
    }

    #[test]
    fn a_description_that_is_cut_off_before_its_topic_names_no_peer() {
        let whole = description(TOPIC, b"");
        assert!((0..whole.len() - 8).all(|length| described_readers(&whole[..length]).next().is_none()));
    }
}
