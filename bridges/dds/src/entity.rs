//! The identities and descriptions of nodes and endpoints, on both sides of the bridge.

use shoal_rmw::{Kind, Qos, TypeInfo};
use std::time::Duration;

/// A volatile Cyclone DDS reader skips the messages that a writer has sent before the reader discovered it, and DDS does
/// not report when that has happened. So a new writer waits this long before it sends to Cyclone DDS.
pub(crate) const CYCLONE_DISCOVERY: Duration = Duration::from_millis(200);

/// The identity of an entity in the domain.
pub(crate) type Gid = [u8; 16];

/// The version and value of a type hash. Version 0: there is no hash.
pub(crate) type TypeHash = (u8, [u8; 32]);

/// The identity of a DDS reader or writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Guid(pub(crate) [u8; 16]);

impl Guid {
    pub(crate) fn participant(&self) -> ParticipantId {
        ParticipantId(std::array::from_fn(|index| self.0[index]))
    }
}

/// The first 12 bytes of a GUID, which all endpoints of a DDS participant share. They begin with the vendor's number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ParticipantId(pub(crate) [u8; 12]);

impl ParticipantId {
    pub(crate) fn is_cyclone(&self) -> bool {
        self.0[..2] == [0x01, 0x10]
    }
}

impl std::fmt::Display for ParticipantId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// A publisher, subscription, service or client.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Endpoint {
    pub(crate) kind: Kind,
    /// The name of the topic or service, such as `/chatter`.
    pub(crate) name: String,
    /// Such as `std_msgs/msg/String`.
    pub(crate) type_name: String,
    pub(crate) type_hash: TypeHash,
    pub(crate) qos: Qos,
}

impl Endpoint {
    pub(crate) fn type_info(&self) -> TypeInfo {
        TypeInfo { name: self.type_name.clone(), hash: self.type_hash, fixed_size: None, loanable_size: None }
    }
}
