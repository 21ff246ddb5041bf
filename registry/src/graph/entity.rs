//! The identity of an entity in the graph: its kind, its slot, its GID, and the data that it registers.

use crate::graph::identity::{Gid, TypeHash};
use crate::matching::qos::Qos;

/// What kind of entity a slot describes.
#[derive(Copy, Clone, Eq, PartialEq, Hash, Debug)]
#[repr(u8)]
pub enum Kind {
    /// A node.
    Node = 1,
    /// A data writer of samples.
    Publisher = 2,
    /// A data reader of samples.
    Subscription = 3,
    /// A data reader of requests (and the source of responses).
    Service = 4,
    /// A data writer of requests (and a reader of responses).
    Client = 5,
}

/// Whether an entity writes or reads a topic. Each side has its own generation counter in the topic's hash bucket.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub(crate) enum Side {
    DataWriter,
    DataReader,
    Neither,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Kind; 5] = [Kind::Node, Kind::Publisher, Kind::Subscription, Kind::Service, Kind::Client];

    #[inline]
    pub(crate) fn from_bits(bits: u64) -> Option<Kind> {
        match bits {
            1 => Some(Kind::Node),
            2 => Some(Kind::Publisher),
            3 => Some(Kind::Subscription),
            4 => Some(Kind::Service),
            5 => Some(Kind::Client),
            _ => None,
        }
    }

    #[inline]
    pub(crate) fn side(self) -> Side {
        match self {
            Kind::Node => Side::Neither,
            Kind::Publisher | Kind::Client => Side::DataWriter,
            Kind::Subscription | Kind::Service => Side::DataReader,
        }
    }

    /// The kind of endpoint at the other end of a topic. `None` for kinds that have no match events.
    pub(crate) fn topic_peer(self) -> Option<Kind> {
        match self {
            Kind::Publisher => Some(Kind::Subscription),
            Kind::Subscription => Some(Kind::Publisher),
            Kind::Node | Kind::Service | Kind::Client => None,
        }
    }

    /// The kind of reader for which a closed data writer of this kind keeps its samples. The unread masks of these
    /// readers show whether any are unread.
    pub(crate) fn lingers_for(self) -> Option<Kind> {
        match self {
            Kind::Publisher => Some(Kind::Subscription),
            Kind::Service => Some(Kind::Client),
            Kind::Client => Some(Kind::Service),
            Kind::Node | Kind::Subscription => None,
        }
    }
}

/// Identifies an entity by its slot in the directory (the registry's table of nodes and endpoints) and by which use of
/// that slot it is.
#[derive(Copy, Clone, Eq, PartialEq, Hash, Debug)]
pub struct SlotId {
    /// The slot's index in the directory.
    pub index: u32,
    /// Counts the entities that have used the slot. The count wraps around after 2^32.
    pub incarnation: u32,
}

impl SlotId {
    /// Packs the id into one word, which is never 0.
    pub fn word(self) -> u64 {
        PRESENT | u64::from(self.incarnation) << 24 | u64::from(self.index)
    }

    /// Unpacks the result of [`word`](SlotId::word). `None` for a value that `word` never returns.
    pub fn of_word(word: u64) -> Option<SlotId> {
        let (index, incarnation) = ((word & 0xff_ffff) as u32, (word >> 24) as u32);
        (word >> 56 == PRESENT >> 56).then_some(SlotId { index, incarnation })
    }
}

/// The bit that keeps a packed slot from being 0.
const PRESENT: u64 = 1 << 63;

/// The GID of an endpoint: its context's random id, then its kind and its number within the context. Little endian.
#[inline]
pub fn gid(ctx_id: u64, kind: Kind, endpoint: u32) -> Gid {
    let mut out = [0; 16];
    out[..8].copy_from_slice(&ctx_id.to_le_bytes());
    out[8..].copy_from_slice(&((kind as u64) << 56 | u64::from(endpoint)).to_le_bytes());
    Gid(out)
}

/// The data that a node or endpoint enters into the graph.
#[derive(Copy, Clone, Debug)]
pub struct Registration<'a> {
    /// Node, publisher, subscription, service or client.
    pub kind: Kind,
    /// Topic, service or node name, at most 255 bytes.
    pub name: &'a str,
    /// An endpoint's type name, at most 255 bytes. [`of_node`](Self::of_node) stores a node's namespace here.
    pub type_name: &'a str,
    /// The node that an endpoint belongs to.
    pub node: Option<SlotId>,
    /// Version and value of the type hash.
    pub type_hash: TypeHash,
    /// The resolved QoS profile.
    pub qos: Qos,
    /// The endpoint's number within its context. It is part of the GID.
    pub endpoint: u32,
    /// Flags that the caller can read back from [`Detail::flags`](crate::Detail::flags). This crate interprets only
    /// [`FLAG_REMOTE`](crate::FLAG_REMOTE) and [`FLAG_PASSIVE`](crate::FLAG_PASSIVE).
    pub flags: u64,
    /// With [`FLAG_REMOTE`](crate::FLAG_REMOTE): identifies the computer of the entity that this one stands for.
    pub site: u64,
}

impl<'a> Registration<'a> {
    /// A node, with the number 0 and without flags.
    pub fn of_node(name: &'a str, namespace: &'a str) -> Self {
        Self {
            kind: Kind::Node,
            name,
            type_name: namespace,
            node: None,
            type_hash: TypeHash::NONE,
            qos: Qos::default(),
            endpoint: 0,
            flags: 0,
            site: 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gids_differ_by_context_kind_and_number() {
        let g = gid(7, Kind::Publisher, 1);
        assert_ne!(g, gid(8, Kind::Publisher, 1));
        assert_ne!(g, gid(7, Kind::Subscription, 1));
        assert_ne!(g, gid(7, Kind::Publisher, 2));
        assert_eq!(g, gid(7, Kind::Publisher, 1));
    }

    #[test]
    fn unknown_kinds_are_refused() {
        assert_eq!(Kind::from_bits(5), Some(Kind::Client));
        assert_eq!(Kind::from_bits(0), None);
        assert_eq!(Kind::from_bits(6), None);
    }
}
