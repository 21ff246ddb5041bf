//! The messages on `ros_discovery_info`, in which a DDS participant lists its ROS nodes and their endpoints.
//!
//! ```text
//! participant GID | node count | for each node: namespace, name, reader count, reader GIDs, writer count, writer GIDs
//! ```
//!
//! A GID has 24 bytes up to ROS 2 Humble and 16 bytes since Iron, under the same type name. The last 8 of the 24 bytes
//! are zero. So a newer node reads Humble's form as a participant without nodes, which is harmless. Humble reads the
//! newer form as huge counts, and can run out of memory.

use crate::entity::{Guid, ParticipantId};
use shoal_bridge_core::time::Time;
use shoal_message::{ByteOrder, CdrCursor};
use std::collections::{HashMap, HashSet};

pub(crate) const TOPIC: &str = "ros_discovery_info";

const GID_SIZE: usize = 16;
const HUMBLE_GID_SIZE: usize = 24;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct AnnouncedNode {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) endpoints: Vec<Guid>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Announcement {
    /// The participant that has the nodes. This is usually the sender, but a micro-ROS agent has one participant for
    /// each connected board, and sends the announcements about them from yet another participant.
    pub(crate) participant: ParticipantId,
    pub(crate) nodes: Vec<AnnouncedNode>,
    /// The message had GIDs of 24 bytes.
    pub(crate) is_humble: bool,
}

impl Announcement {
    /// `None`: the body is valid in neither form.
    pub(crate) fn parse(body: &[u8], is_little_endian: bool) -> Option<Self> {
        [GID_SIZE, HUMBLE_GID_SIZE].into_iter().find_map(|gid_size| {
            let nodes = Parser::new(body, gid_size, is_little_endian).nodes()?;
            let participant = ParticipantId(*body.first_chunk()?);
            Some(Self { participant, nodes, is_humble: gid_size == HUMBLE_GID_SIZE })
        })
    }
}

/// The announcements of at most this many participants that are out of reach are kept.
const MAX_ABSENT: usize = 256;

struct Received {
    arrived: Time,
    writer: Guid,
    announcement: Announcement,
}

/// The latest announcement about each participant.
#[derive(Default)]
pub(crate) struct Announcements(HashMap<ParticipantId, Received>);

impl Announcements {
    pub(crate) fn insert(&mut self, arrived: Time, writer: Guid, announcement: Announcement) {
        self.0.insert(announcement.participant, Received { arrived, writer, announcement });
    }

    pub(crate) fn has_changed(&self, since: Time) -> bool {
        self.0.values().any(|received| received.arrived >= since)
    }

    /// Returns the participants that use ROS, each with its announcement if that has arrived. Also deletes old
    /// announcements of absent participants.
    ///
    /// `announcers` are all DDS readers and writers of [`TOPIC`] that discovery knew at the time `listed`. A
    /// participant is present if it owns one of them, or if one of them has sent its announcement.
    pub(crate) fn prune_and_list(
        &mut self,
        listed: Time,
        announcers: &HashSet<Guid>,
    ) -> HashMap<ParticipantId, Option<Announcement>> {
        let mut current: HashMap<_, _> = announcers.iter().map(|guid| (guid.participant(), None)).collect();
        let mut absent = Vec::new();
        for (id, received) in &self.0 {
            if current.contains_key(id) || announcers.contains(&received.writer) {
                current.insert(*id, Some(received.announcement.clone()));
            } else if received.arrived < listed {
                absent.push((received.arrived, *id));
            }
        }
        // DDS does not repeat an announcement for a participant that returns after an outage. So the newest
        // announcements of absent participants are kept, except those that list no nodes.
        absent.sort_unstable_by(|one, other| other.cmp(one));
        for (index, (_, id)) in absent.into_iter().enumerate() {
            if index >= MAX_ABSENT || self.0[&id].announcement.nodes.is_empty() {
                self.0.remove(&id);
            }
        }
        current
    }
}

/// Converts the body of an announcement that this process has serialized to Humble's form. Returns nothing if the body
/// is invalid.
pub(crate) fn widen_gids(body: &[u8]) -> Vec<u8> {
    let mut parser = Parser::new(body, GID_SIZE, cfg!(target_endian = "little"));
    let (mut widened, mut copied) = (Vec::new(), 0);
    if parser.nodes().is_some() {
        for end in parser.gid_ends {
            widened.extend_from_slice(&body[copied..end]);
            widened.extend([0; HUMBLE_GID_SIZE - GID_SIZE]);
            copied = end;
        }
        widened.extend_from_slice(&body[copied..]);
    }
    widened
}

struct Parser<'a> {
    cursor: CdrCursor<'a>,
    gid_size: usize,
    /// The offset after each GID that was read.
    gid_ends: Vec<usize>,
}

impl<'a> Parser<'a> {
    fn new(body: &'a [u8], gid_size: usize, is_little_endian: bool) -> Self {
        let order = if is_little_endian { ByteOrder::Little } else { ByteOrder::Big };
        Self { cursor: CdrCursor::new(body, order), gid_size, gid_ends: Vec::new() }
    }

    /// Reads the whole body. No allocation depends on a count: a wrong count fails at the end of the body.
    fn nodes(&mut self) -> Option<Vec<AnnouncedNode>> {
        self.gid()?;
        let mut nodes = Vec::new();
        for _ in 0..self.cursor.length()? {
            let (namespace, name, mut endpoints) = (self.string()?, self.string()?, Vec::new());
            for _list in ["readers", "writers"] {
                for _ in 0..self.cursor.length()? {
                    endpoints.push(self.gid()?);
                }
            }
            nodes.push(AnnouncedNode { namespace, name, endpoints });
        }
        // RTPS pads a message to a multiple of 4 bytes.
        (self.cursor.remaining() < 4).then_some(nodes)
    }

    fn string(&mut self) -> Option<String> {
        let length = self.cursor.length()?;
        Some(std::str::from_utf8(self.cursor.take(length, 1)?.strip_suffix(&[0])?).ok()?.to_owned())
    }

    fn gid(&mut self) -> Option<Guid> {
        let gid = *self.cursor.take(self.gid_size, 1)?.first_chunk()?;
        self.gid_ends.push(self.cursor.offset());
        Some(Guid(gid))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The node `/r/arm` with one reader and one writer.
    fn body(padding: &[u8]) -> Vec<u8> {
        let names = b"\x01\0\0\0\x03\0\0\0/r\0\0\x04\0\0\0arm\0";
        [&[7; 16], padding, names, &[1, 0, 0, 0], &[8; 16], padding, &[1, 0, 0, 0], &[9; 16], padding].concat()
    }

    #[test]
    fn both_forms_give_the_same_nodes() {
        let participant = ParticipantId([7; 12]);
        let node =
            AnnouncedNode { namespace: "/r".into(), name: "arm".into(), endpoints: vec![Guid([8; 16]), Guid([9; 16])] };
        for (padding, is_humble) in [(&[0; 0][..], false), (&[0; 8], true)] {
            let nodes = vec![node.clone()];
            assert_eq!(Announcement::parse(&body(padding), true), Some(Announcement { participant, nodes, is_humble }));
        }
        let without_nodes = [&[7; 16][..], &[0; 12]].concat();
        assert_eq!(
            Announcement::parse(&without_nodes, true),
            Some(Announcement { participant, nodes: Vec::new(), is_humble: true })
        );
    }

    fn about(participant: u8) -> Announcement {
        let announcement = Announcement::parse(&body(&[]), true).expect("valid");
        Announcement { participant: ParticipantId([participant; 12]), ..announcement }
    }

    #[test]
    fn each_board_of_an_agent_is_a_participant_for_as_long_as_the_agent_announces_it() {
        let (agent, mut announcements) = (ParticipantId([9; 12]), Announcements::default());
        let writers = [1, 2].map(|board| agent.guid([0, 0, board, 3]));
        announcements.insert(Time(1), writers[0], about(1));
        announcements.insert(Time(1), writers[1], about(2));
        let board = |number| (ParticipantId([number; 12]), Some(about(number)));
        assert_eq!(announcements.prune_and_list(Time(2), &writers.into()), [(agent, None), board(1), board(2)].into());
        assert_eq!(announcements.prune_and_list(Time(3), &[writers[1]].into()), [(agent, None), board(2)].into());
    }

    #[test]
    fn a_participant_that_returns_has_its_nodes_and_those_that_stay_away_are_forgotten() {
        let mut announcements = Announcements::default();
        let writer = |number: u64| Guid(u128::from(number).to_le_bytes());
        for number in 0..1000 {
            let participant = writer(number).participant();
            announcements.insert(Time(number), writer(number), Announcement { participant, ..about(0) });
            assert!(announcements.prune_and_list(Time(number + 1), &HashSet::new()).is_empty());
        }
        assert_eq!(announcements.0.len(), MAX_ABSENT);
        assert!(announcements.prune_and_list(Time(2000), &[writer(900)].into())[&writer(900).participant()].is_some());
    }

    #[test]
    fn widening_gives_the_form_of_humble() {
        assert_eq!(widen_gids(&body(&[])), body(&[0; 8]));
    }

    #[test]
    fn a_cut_message_or_a_huge_count_is_refused() {
        let mut body = body(&[]);
        assert!((0..body.len()).all(|length| Announcement::parse(&body[..length], true).is_none()));
        body[16..20].fill(0xff);
        assert_eq!(Announcement::parse(&body, true), None);
    }
}
