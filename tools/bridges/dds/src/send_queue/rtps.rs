//! Parses, splits, rewrites and builds RTPS datagrams for the send queues.
//!
//! A datagram is a header of 20 bytes, followed by submessages. Each submessage begins with its kind, its flags (bit 0:
//! little endian) and its length. The offsets here are those of the RTPS specification, section 9.4.5.

use crate::entity::{Guid, ParticipantId};
use std::ops::RangeInclusive;

const HEADER: usize = 20;
const SUBMESSAGE_HEADER: usize = 4;

const PAD: u8 = 0x01;
const ACKNACK: u8 = 0x06;
const HEARTBEAT: u8 = 0x07;
const GAP: u8 = 0x08;
const INFO_TS: u8 = 0x09;
const INFO_DST: u8 = 0x0e;
const NACK_FRAG: u8 = 0x12;
const HEARTBEAT_FRAG: u8 = 0x13;
const DATA: u8 = 0x15;
const DATA_FRAG: u8 = 0x16;

/// Offsets in the body of a `DATA` or `DATA_FRAG` submessage.
const DATA_READER: usize = 4;
const DATA_WRITER: usize = 8;
const DATA_SEQUENCE: usize = 12;
const FIRST_FRAGMENT: usize = 20;

/// A message or a fragment of one, with the reader to which it is addressed. The bytes are only compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Part {
    /// The reader, the writer and the sequence number.
    message: [u8; 16],
    fragment: [u8; 4],
    /// The reader's participant, or zero for all participants.
    destination: [u8; 12],
}

impl Part {
    pub(super) fn for_all_participants(self) -> Self {
        Self { destination: [0; 12], ..self }
    }
}

/// `None`: the datagram is not RTPS.
pub(crate) fn sender(datagram: &[u8]) -> Option<ParticipantId> {
    Some(ParticipantId(*datagram.strip_prefix(b"RTPS")?.get(4..)?.first_chunk()?))
}

/// Each submessage, with its header.
fn whole_submessages(datagram: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = datagram.get(HEADER..).unwrap_or_default();
    std::iter::from_fn(move || {
        let &[kind, flags, first, second] = rest.first_chunk()?;
        let is_little_endian = flags & 1 == 1;
        let length = u16::from_le_bytes(if is_little_endian { [first, second] } else { [second, first] });
        let is_last = length == 0 && kind != PAD && kind != INFO_TS;
        let end = if is_last { rest.len() } else { SUBMESSAGE_HEADER + usize::from(length) };
        let (submessage, next) = rest.split_at_checked(end)?;
        rest = next;
        Some(submessage)
    })
}

/// The kind and the body of each submessage.
fn submessages(datagram: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    whole_submessages(datagram).map(|submessage| (submessage[0], &submessage[SUBMESSAGE_HEADER..]))
}

/// Cuts a datagram between its messages and fragments, into datagrams that carry about `size` bytes of them. Each piece
/// repeats the destination and the timestamp that hold at its start. An encrypted datagram has nothing to cut at.
pub(super) fn cut(datagram: &[u8], size: usize) -> Vec<Vec<u8>> {
    let header = datagram.get(..HEADER).unwrap_or(datagram);
    let mut pieces = Vec::new();
    let mut piece = header.to_vec();
    let mut destination: &[u8] = &[];
    let mut timestamp: &[u8] = &[];
    let mut carried = 0;
    for submessage in whole_submessages(datagram) {
        match submessage[0] {
            INFO_DST => destination = submessage,
            INFO_TS => timestamp = submessage,
            DATA | DATA_FRAG if carried > 0 && carried + submessage.len() > size => {
                pieces.push(std::mem::replace(&mut piece, [header, destination, timestamp].concat()));
                carried = submessage.len();
            }
            DATA | DATA_FRAG => carried += submessage.len(),
            _ => {}
        }
        piece.extend_from_slice(submessage);
    }
    if pieces.is_empty() {
        return vec![datagram.to_vec()];
    }
    pieces.push(piece);
    pieces
}

/// Splits a datagram before its first fragment. The preamble has the header, the destination and the timestamp. `None`:
/// the datagram has no fragment there, or ends so that no further fragments could be appended.
pub(super) fn split_preamble(datagram: &[u8]) -> Option<(&[u8], &[u8])> {
    let is_context = |submessage: &&[u8]| matches!(submessage[0], INFO_DST | INFO_TS);
    let preamble: usize = whole_submessages(datagram).take_while(is_context).map(<[u8]>::len).sum();
    let mut rest = whole_submessages(datagram).skip_while(is_context).peekable();
    let begins_with_fragment = rest.peek()?[0] == DATA_FRAG;
    // A length of zero means "up to the end of the datagram", and submessages are aligned to 4 bytes.
    let can_be_followed = |it: &[u8]| it[0] != INFO_DST && it[2..4] != [0, 0] && it.len().is_multiple_of(4);
    (begins_with_fragment && rest.all(can_be_followed)).then(|| datagram.split_at(HEADER + preamble))
}

/// The writer that sent a datagram. For a reader's or an encrypted datagram, the entity ID of the result is zero.
pub(super) fn writer(datagram: &[u8]) -> Guid {
    let entity = submessages(datagram).find_map(|(kind, body)| match kind {
        DATA | DATA_FRAG => body.get(DATA_WRITER..DATA_WRITER + 4),
        HEARTBEAT | HEARTBEAT_FRAG | GAP => body.get(4..8),
        _ => None,
    });
    let mut guid = [0; 16];
    guid[..12].copy_from_slice(datagram.get(8..HEADER).unwrap_or(&[0; 12]));
    guid[12..].copy_from_slice(entity.unwrap_or(&[0; 4]));
    Guid(guid)
}

pub(super) fn parts(datagram: &[u8]) -> Vec<Part> {
    let mut destination = [0; 12];
    let part = |(kind, body): (u8, &[u8])| {
        if kind == INFO_DST {
            destination = *body.first_chunk()?;
        }
        let fragment = match kind {
            DATA => [0; 4],
            DATA_FRAG => *body.get(FIRST_FRAGMENT..)?.first_chunk()?,
            _ => return None,
        };
        Some(Part { message: *body.get(DATA_READER..)?.first_chunk()?, fragment, destination })
    };
    submessages(datagram).filter_map(part).collect()
}

/// The sequence number of each message or fragment, and the reader to which it is addressed (see [`is_addressed`]).
pub(super) fn messages(datagram: &[u8]) -> Vec<(u64, Guid)> {
    let mut destination = ParticipantId([0; 12]);
    let message = |submessage: &[u8]| {
        let body = &submessage[SUBMESSAGE_HEADER..];
        if submessage[0] == INFO_DST {
            destination = ParticipantId(*body.first_chunk()?);
        }
        let reader = destination.guid(*body.get(DATA_READER..)?.first_chunk()?);
        let found = (sequence_at(submessage, DATA_SEQUENCE)?, reader);
        matches!(submessage[0], DATA | DATA_FRAG).then_some(found)
    };
    whole_submessages(datagram).filter_map(message).collect()
}

/// The sequence number at this offset in the body of a submessage.
fn sequence_at(submessage: &[u8], offset: usize) -> Option<u64> {
    Some(u64::from(word_at(submessage, offset)?) << 32 | u64::from(word_at(submessage, offset + 4)?))
}

fn word_at(submessage: &[u8], offset: usize) -> Option<u32> {
    let bytes = *submessage.get(SUBMESSAGE_HEADER + offset..)?.first_chunk()?;
    Some(if submessage[1] & 1 == 1 { u32::from_le_bytes(bytes) } else { u32::from_be_bytes(bytes) })
}

/// What a reader reports to a writer.
pub(crate) struct Acknowledgement {
    pub(crate) reader: Guid,
    pub(crate) writer: Guid,
    /// The first message that the reader still expects. Zero: it has received nothing from the writer.
    pub(crate) expected: u64,
    /// The messages that the reader lacks, wholly or in part.
    pub(crate) requested: Vec<u64>,
}

/// The acknowledgements in a datagram. The datagram is untrusted, and need not be RTPS.
pub(crate) fn acknowledgements(datagram: &[u8]) -> impl Iterator<Item = Acknowledgement> + '_ {
    let mut destination = None;
    let rtps = if sender(datagram).is_some() { datagram } else { &[] };
    whole_submessages(rtps).filter_map(move |submessage| {
        let body = &submessage[SUBMESSAGE_HEADER..];
        if submessage[0] == INFO_DST {
            destination = body.first_chunk().copied().map(ParticipantId);
        }
        if submessage[0] != ACKNACK {
            return None;
        }
        let writer = destination?.guid(*body.get(4..)?.first_chunk()?);
        let reader = sender(datagram)?.guid(*body.first_chunk()?);
        let expected = sequence_at(submessage, 8)?;
        // The body has a bit count at 16, and from 20 a bitmap of missing messages, most significant bit first.
        let is_set =
            |bit: &u32| word_at(submessage, 20 + *bit as usize / 32 * 4).is_some_and(|it| it << (bit % 32) >> 31 == 1);
        let missing = (0..word_at(submessage, 16)?.min(256)).filter(is_set);
        let incomplete = whole_submessages(rtps).filter(|it| it[0] == NACK_FRAG && it.get(4..12) == body.get(..8));
        let missing = missing.map(|bit| expected.saturating_add(bit.into()));
        let requested = missing.chain(incomplete.filter_map(|it| sequence_at(it, 8))).collect();
        Some(Acknowledgement { reader, writer, expected, requested })
    })
}

/// The discovery parameters of each reader that a peer announces in a datagram. The datagram is untrusted.
pub(super) fn described_readers(datagram: &[u8]) -> impl Iterator<Item = Vec<(u16, &[u8])>> {
    const SUBSCRIPTIONS_WRITER: [u8; 4] = [0, 0, 4, 0xc2];
    const HAS_INLINE_QOS: u8 = 2;
    let descriptions =
        whole_submessages(datagram).filter(|it| it[0] == DATA && it.get(12..16) == Some(&SUBSCRIPTIONS_WRITER));
    descriptions.filter_map(|submessage| {
        let mut rest = submessage.get(SUBMESSAGE_HEADER + 20..)?;
        if submessage[1] & HAS_INLINE_QOS != 0 {
            take_parameters(&mut rest, submessage[1] & 1 == 1);
        }
        let (encapsulation, mut list) = rest.split_first_chunk::<4>()?;
        Some(take_parameters(&mut list, encapsulation[1] & 1 == 1))
    })
}

/// Removes a list of parameters from the start of `bytes`, and returns the ID and the value of each.
fn take_parameters<'a>(bytes: &mut &'a [u8], is_little_endian: bool) -> Vec<(u16, &'a [u8])> {
    const END_OF_LIST: u16 = 1;
    let number = if is_little_endian { u16::from_le_bytes } else { u16::from_be_bytes };
    let mut parameters = Vec::new();
    while let Some((header, rest)) = bytes.split_first_chunk::<4>() {
        let id = number([header[0], header[1]]);
        let Some((value, next)) = rest.split_at_checked(number([header[2], header[3]]).into()) else { break };
        *bytes = next;
        if id == END_OF_LIST {
            break;
        }
        parameters.push((id, value));
    }
    parameters
}

/// Whether a message with this address is for `reader`. A part of an address is zero if it stands for several readers.
pub(super) fn is_addressed(address: &Guid, reader: &Guid) -> bool {
    let has_participant = address.participant().0 == [0; 12] || address.participant() == reader.participant();
    has_participant && (address.0.ends_with(&[0; 4]) || address.0.ends_with(&reader.0[12..]))
}

/// A copy of a datagram up to its first message or fragment, which only `reader` accepts.
pub(super) fn addressed_to(datagram: &[u8], reader: &Guid) -> Vec<u8> {
    let mut copy = datagram[..HEADER].to_vec();
    for submessage in whole_submessages(datagram) {
        if let (DATA | DATA_FRAG, Some(after_reader)) = (submessage[0], submessage.get(12..)) {
            // Insert the reader's participant as the destination, and replace the reader's entity ID.
            copy.extend([INFO_DST, 0, 0, 12]);
            copy.extend(reader.participant().0);
            copy.extend([&submessage[..8], &reader.0[12..], after_reader].concat());
            break;
        }
        copy.extend_from_slice(submessage);
    }
    copy
}

/// A datagram with the header of `model`, in which a writer tells readers that these messages are not for them.
pub(super) fn gaps(model: &[u8], writer: &Guid, readers: &[Guid], messages: &RangeInclusive<u64>) -> Vec<u8> {
    let mut datagram = model[..HEADER].to_vec();
    for reader in readers {
        datagram.extend([INFO_DST, 0, 0, 12]);
        datagram.extend(reader.participant().0);
        datagram.extend([GAP, 0, 0, 28]);
        datagram.extend(&reader.0[12..]);
        datagram.extend(&writer.0[12..]);
        datagram.extend(messages.start().to_be_bytes());
        // The end of the range, and an empty list of further messages.
        datagram.extend((messages.end() + 1).to_be_bytes());
        datagram.extend([0; 4]);
    }
    datagram
}

/// A datagram in which a writer of Fast DDS tells readers that it has these messages.
pub(super) fn heartbeats(writer: &Guid, readers: &[Guid], messages: &RangeInclusive<u64>, count: u32) -> Vec<u8> {
    let mut datagram = [&b"RTPS\x02\x02\x01\x0f"[..], &writer.participant().0].concat();
    for reader in readers {
        datagram.extend([INFO_DST, 0, 0, 12]);
        datagram.extend(reader.participant().0);
        datagram.extend([HEARTBEAT, 0, 0, 28]);
        datagram.extend(&reader.0[12..]);
        datagram.extend(&writer.0[12..]);
        datagram.extend(messages.start().to_be_bytes());
        datagram.extend(messages.end().to_be_bytes());
        datagram.extend(count.to_be_bytes());
    }
    datagram
}

/// A copy of a datagram whose heartbeats offer no message before `first`, and have the counts that `next_count` returns.
/// `None`: it has no heartbeat.
pub(super) fn with_heartbeats(datagram: &[u8], first: u64, mut next_count: impl FnMut() -> u32) -> Option<Vec<u8>> {
    const FIRST: usize = 8;
    const LAST: usize = 16;
    const COUNT: usize = 24;
    let mut copy = None;
    let mut offset = HEADER;
    for submessage in whole_submessages(datagram) {
        if submessage[0] == HEARTBEAT && word_at(submessage, COUNT).is_some() {
            let first = first.min(sequence_at(submessage, LAST)?).max(sequence_at(submessage, FIRST)?);
            let body = &mut copy.get_or_insert_with(|| datagram.to_vec())[offset + SUBMESSAGE_HEADER..];
            for (at, word) in [(FIRST, (first >> 32) as u32), (FIRST + 4, first as u32), (COUNT, next_count())] {
                let bytes = if submessage[1] & 1 == 1 { word.to_le_bytes() } else { word.to_be_bytes() };
                body[at..at + 4].copy_from_slice(&bytes);
            }
        }
        offset += submessage.len();
    }
    copy
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// A datagram of `length` bytes with a timestamp and one fragment.
    pub(in crate::send_queue) fn fragment(writer: u8, sequence: u8, number: u8, length: usize) -> Vec<u8> {
        let mut datagram = [&b"RTPS\x02\x03\x01\x0f"[..], &[7; 12], &[INFO_TS, 1, 8, 0], &[0; 8]].concat();
        datagram.extend([DATA_FRAG, 1, 0, 0, 0, 0, 28, 0, 0, 0, 0, 0, 0, 0, writer, 3]);
        datagram.extend([0, 0, 0, 0, sequence, 0, 0, 0, number, 0, 0, 0]);
        datagram.resize(length, 0);
        datagram
    }

    /// A datagram with a destination, a timestamp and eight fragments, as Fast DDS fills it.
    pub(in crate::send_queue) fn full_datagram(writer: u8, sequence: u8, first: u8) -> Vec<u8> {
        let mut datagram = fragment(writer, sequence, 0, HEADER + 12);
        datagram.splice(HEADER..HEADER, [&[INFO_DST, 1, 12, 0][..], &[9; 12]].concat());
        for number in first..first + 8 {
            let mut submessage = fragment(writer, sequence, number, 8032).split_off(HEADER + 12);
            submessage[2..4].copy_from_slice(&7996_u16.to_le_bytes());
            datagram.extend(submessage);
        }
        datagram
    }

    #[test]
    fn each_piece_has_the_destination_and_the_timestamp_and_no_fragment_is_lost() {
        let whole = full_datagram(1, 1, 1);
        let pieces = cut(&whole, 17_000);
        assert_eq!(pieces.len(), 4);
        assert!(pieces.iter().all(|piece| piece[..HEADER + 28] == whole[..HEADER + 28]));
        assert_eq!(
            Vec::from_iter(pieces.iter().flat_map(|piece| &piece[HEADER + 28..])),
            Vec::from_iter(&whole[HEADER + 28..])
        );
        let single = fragment(1, 1, 1, 64_000);
        assert_eq!(cut(&single, 8000), [single]);
    }

    pub(in crate::send_queue) fn heartbeat(writer: u8) -> Vec<u8> {
        [&b"RTPS\x02\x03\x01\x0f"[..], &[7; 12], &[HEARTBEAT, 0, 0, 28], &[0, 0, 0, 0, 0, 0, writer, 3], &[0; 20]]
            .concat()
    }

    #[test]
    fn the_data_and_the_heartbeat_of_a_writer_name_the_same_writer() {
        assert_eq!(writer(&fragment(1, 1, 1, 100)), writer(&heartbeat(1)));
        assert_ne!(writer(&heartbeat(2)), writer(&heartbeat(1)));
        assert!(parts(&heartbeat(1)).is_empty());
    }

    #[test]
    fn a_changed_heartbeat_offers_no_more_than_before_and_stays_valid() {
        let offering = |messages, count| heartbeats(&Guid([1; 16]), &[Guid([2; 16])], &messages, count);
        for (first, changed) in [(1, 5), (7, 7), (20, 9)] {
            assert_eq!(with_heartbeats(&offering(5..=9, 1), first, || 2), Some(offering(changed..=9, 2)));
        }
    }

    #[test]
    fn an_acknowledgement_names_its_writer_and_the_missing_messages_unless_it_is_cut_off() {
        let mut whole = [&heartbeat(1)[..], &[INFO_DST, 1, 12, 0], &[9; 12], &[NACK_FRAG, 1, 16, 0]].concat();
        whole.extend([[1; 4], [9; 4], [0; 4], [5, 0, 0, 0], [ACKNACK, 1, 28, 0]].concat());
        whole.extend([[1; 4], [9; 4], [0; 4], [5, 0, 0, 0], [4, 0, 0, 0], [0, 0, 0, 0b0101_1000], [0; 4]].concat());
        let found = Vec::from_iter(acknowledgements(&whole).map(|it| (it.writer, it.expected, it.requested)));
        assert_eq!(found, [(Guid([9; 16]), 5, vec![6, 8, 5])]);
        assert!((0..whole.len()).all(|length| acknowledgements(&whole[..length]).next().is_none()));
    }

    #[test]
    fn a_cut_datagram_has_no_parts_and_causes_no_panic() {
        let whole = fragment(1, 1, 1, 60);
        assert_eq!(parts(&whole).len(), 1);
        for length in 0..whole.len() {
            writer(&whole[..length]);
            assert_eq!(cut(&whole[..length], 10), [&whole[..length]]);
            assert!(parts(&whole[..length]).is_empty());
        }
    }
}
