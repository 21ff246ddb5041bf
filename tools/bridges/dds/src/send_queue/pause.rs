//! Pauses the bridge's [announcements](crate::announcement) while a peer that may run ROS 2 Humble is unidentified.
//!
//! Fast DDS sends an announcement as soon as it has discovered a reader. But the bridge sees the description of that
//! reader first, and one of Humble has no type hash. All announcements pause, because the bridge cannot tell which port
//! belongs to that reader.

use super::rtps;
use crate::announcement::TOPIC;
use crate::entity::{Guid, ParticipantId};
use shoal_bridge_core::time::Time;
use std::collections::{HashMap, HashSet};

/// The parameters of a reader's description.
const TOPIC_NAME: u16 = 0x05;
const USER_DATA: u16 = 0x2c;
const ENDPOINT_GUID: u16 = 0x5a;

const TYPE_HASH: &[u8] = b"typehash=RIHS01";

const MAX_SUSPECTS: usize = 1024;

#[derive(Default)]
pub(crate) struct Pause {
    /// The writers of the bridge's announcements.
    pub(crate) writers: HashSet<Guid>,
    /// The peers that read announcements without a type hash, and since when.
    pub(crate) suspects: HashMap<ParticipantId, Time>,
}

impl Pause {
    pub(crate) fn add_suspect(&mut self, peer: ParticipantId, now: Time) {
        if self.suspects.len() < MAX_SUSPECTS {
            self.suspects.entry(peer).or_insert(now);
        }
    }

    pub(super) fn holds_back(&self, writer: &Guid) -> bool {
        !self.suspects.is_empty() && self.writers.contains(writer)
    }
}

/// The peers of which a datagram describes a reader of announcements that has no type hash.
pub(crate) fn suspects(datagram: &[u8]) -> impl Iterator<Item = ParticipantId> + '_ {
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
    fn only_a_reader_of_announcements_without_a_hash_is_a_suspect() {
        let found = |topic, user_data| Vec::from_iter(suspects(&description(topic, user_data)));
        assert_eq!(found(TOPIC, b""), [ParticipantId([9; 12])]);
        assert_eq!(found(TOPIC, b"....typehash=RIHS01_91;"), []);
        assert_eq!(found("rt/chatter", b""), []);
    }

    #[test]
    fn a_description_that_is_cut_off_before_its_topic_has_no_suspect() {
        let whole = description(TOPIC, b"");
        assert!((0..whole.len() - 8).all(|length| suspects(&whole[..length]).next().is_none()));
    }
}
