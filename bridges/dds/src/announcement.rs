//! The messages on `ros_discovery_info`, in which a DDS participant lists its ROS nodes and their endpoints.
//!
//! ```text
//! participant GID | node count | for each node: namespace, name, reader count, reader GIDs, writer count, writer GIDs
//! ```
//!
//! A GID has 24 bytes up to ROS 2 Humble and 16 bytes since Iron, under the same type name. The last 8 of the 24 bytes
//! are zero. So a newer node reads Humble's form as a participant without nodes, which is harmless. Humble reads the
//! newer form as huge counts, and can run out of memory.

use crate::entity::Guid;

const GID: usize = 16;
const HUMBLE_GID: usize = 24;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct AnnouncedNode {
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// The node's readers and writers.
    pub(crate) endpoints: Vec<Guid>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Announcement {
    pub(crate) nodes: Vec<AnnouncedNode>,
    /// The message had GIDs of 24 bytes.
    pub(crate) is_humble: bool,
}

impl Announcement {
    /// `None`: the body is valid in neither form.
    pub(crate) fn parse(body: &[u8], is_little_endian: bool) -> Option<Self> {
        [GID, HUMBLE_GID].into_iter().find_map(|gid_size| {
            let nodes = Parser::new(body, gid_size, is_little_endian).nodes()?;
            Some(Self { nodes, is_humble: gid_size == HUMBLE_GID })
        })
    }
}

/// Converts the body of an announcement that this process has serialized to Humble's form. Returns nothing if the body
/// is invalid.
pub(crate) fn widen_gids(body: &[u8]) -> Vec<u8> {
    let mut parser = Parser::new(body, GID, cfg!(target_endian = "little"));
    let (mut widened, mut copied) = (Vec::new(), 0);
    if parser.nodes().is_some() {
        for end in parser.gid_ends {
            widened.extend_from_slice(&body[copied..end]);
            widened.extend([0; HUMBLE_GID - GID]);
            copied = end;
        }
        widened.extend_from_slice(&body[copied..]);
    }
    widened
}

struct Parser<'a> {
    body: &'a [u8],
    at: usize,
    gid_size: usize,
    is_little_endian: bool,
    /// The offset after each GID that was read.
    gid_ends: Vec<usize>,
}

impl<'a> Parser<'a> {
    fn new(body: &'a [u8], gid_size: usize, is_little_endian: bool) -> Self {
        Self { body, at: 0, gid_size, is_little_endian, gid_ends: Vec::new() }
    }

    /// Reads the whole body. No allocation depends on a count: a wrong count fails at the end of the body.
    fn nodes(&mut self) -> Option<Vec<AnnouncedNode>> {
        self.gid()?;
        let mut nodes = Vec::new();
        for _ in 0..self.count()? {
            let (namespace, name, mut endpoints) = (self.string()?, self.string()?, Vec::new());
            for _list in ["readers", "writers"] {
                for _ in 0..self.count()? {
                    endpoints.push(self.gid()?);
                }
            }
            nodes.push(AnnouncedNode { namespace, name, endpoints });
        }
        // RTPS pads a message to a multiple of 4 bytes.
        (self.body.len() - self.at < 4).then_some(nodes)
    }

    fn bytes(&mut self, length: usize) -> Option<&'a [u8]> {
        let bytes = self.body.get(self.at..)?.get(..length)?;
        self.at += length;
        Some(bytes)
    }

    fn count(&mut self) -> Option<u32> {
        self.at = self.at.next_multiple_of(4);
        let bytes = *self.bytes(4)?.first_chunk()?;
        Some(if self.is_little_endian { u32::from_le_bytes(bytes) } else { u32::from_be_bytes(bytes) })
    }

    fn string(&mut self) -> Option<String> {
        let length = self.count()? as usize;
        Some(std::str::from_utf8(self.bytes(length)?.strip_suffix(&[0])?).ok()?.to_owned())
    }

    fn gid(&mut self) -> Option<Guid> {
        let gid = *self.bytes(self.gid_size)?.first_chunk()?;
        self.gid_ends.push(self.at);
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
        let node =
            AnnouncedNode { namespace: "/r".into(), name: "arm".into(), endpoints: vec![Guid([8; 16]), Guid([9; 16])] };
        for (padding, is_humble) in [(&[0; 0][..], false), (&[0; 8], true)] {
            let nodes = vec![node.clone()];
            assert_eq!(Announcement::parse(&body(padding), true), Some(Announcement { nodes, is_humble }));
        }
        let without_nodes = [&[7; 16][..], &[0; 12]].concat();
        assert_eq!(
            Announcement::parse(&without_nodes, true),
            Some(Announcement { nodes: Vec::new(), is_humble: true })
        );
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
