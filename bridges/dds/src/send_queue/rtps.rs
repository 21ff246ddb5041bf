//! Reads from an RTPS datagram which writer has sent it, and which parts of messages it carries.

use crate::entity::Guid;

const HEADER: usize = 20;

const PAD: u8 = 0x01;
const HEARTBEAT: u8 = 0x07;
const GAP: u8 = 0x08;
const INFO_TS: u8 = 0x09;
const HEARTBEAT_FRAG: u8 = 0x13;
const DATA: u8 = 0x15;
const DATA_FRAG: u8 = 0x16;

/// A message or a fragment of one, with the reader to which it is addressed. The bytes are only compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Part {
    /// The reader, the writer and the sequence number.
    message: [u8; 16],
    fragment: [u8; 4],
}

pub(crate) fn is_rtps(datagram: &[u8]) -> bool {
    datagram.len() >= HEADER && datagram.starts_with(b"RTPS")
}

/// The kind and the body of each submessage.
fn submessages(datagram: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    let mut rest = datagram.get(HEADER..).unwrap_or_default();
    std::iter::from_fn(move || {
        let (&[kind, flags, first, second], after) = rest.split_first_chunk()?;
        let is_little_endian = flags & 1 == 1;
        let length = u16::from_le_bytes(if is_little_endian { [first, second] } else { [second, first] });
        let is_last = length == 0 && kind != PAD && kind != INFO_TS;
        let (body, next) = after.split_at_checked(if is_last { after.len() } else { length.into() })?;
        rest = next;
        Some((kind, body))
    })
}

/// The datagrams of readers, and encrypted datagrams, have the GUID of their participant with an entity ID of zero.
pub(super) fn writer(datagram: &[u8]) -> Guid {
    let entity = submessages(datagram).find_map(|(kind, body)| match kind {
        DATA | DATA_FRAG => body.get(8..12),
        HEARTBEAT | HEARTBEAT_FRAG | GAP => body.get(4..8),
        _ => None,
    });
    let mut guid = [0; 16];
    guid[..12].copy_from_slice(datagram.get(8..HEADER).unwrap_or(&[0; 12]));
    guid[12..].copy_from_slice(entity.unwrap_or(&[0; 4]));
    Guid(guid)
}

pub(super) fn parts(datagram: &[u8]) -> Vec<Part> {
    let part = |(kind, body): (u8, &[u8])| {
        let fragment = match kind {
            DATA => [0; 4],
            DATA_FRAG => *body.get(20..)?.first_chunk()?,
            _ => return None,
        };
        Some(Part { message: *body.get(4..)?.first_chunk()?, fragment })
    };
    submessages(datagram).filter_map(part).collect()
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
    fn a_cut_datagram_has_no_parts_and_causes_no_panic() {
        let whole = fragment(1, 1, 1, 60);
        assert_eq!(parts(&whole).len(), 1);
        for length in 0..whole.len() {
            writer(&whole[..length]);
            assert!(parts(&whole[..length]).is_empty());
        }
    }
}
