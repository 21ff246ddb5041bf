//! The identities of endpoints, messages and requests on DDS, and the delays that the bridge allows for discovery.

use serde::{Deserialize, Serialize};
use shoal_bridge_core::handover::Key;
use std::time::Duration;

/// A best-effort reader, and a volatile reader of Cyclone DDS, miss the messages that a writer has sent before the reader
/// discovered it. DDS does not report when that has happened. So a new writer waits this long before it sends to them.
pub(crate) const WRITER_DISCOVERY: Duration = Duration::from_millis(200);

/// A participant announces a new endpoint's node shortly after the endpoint itself. The endpoint waits this long for
/// that, and then gets its proxy without its node.
pub(crate) const ANNOUNCEMENT_DELAY: Duration = Duration::from_secs(2);

/// When the bridge has found a peer again, the interrupted calls wait this long for the peer to find the bridge.
pub(crate) const REMATCH_DELAY: Duration = Duration::from_secs(1);

/// The identity of a DDS reader or writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Guid(pub(crate) [u8; 16]);

impl Guid {
    pub(crate) fn participant(&self) -> ParticipantId {
        ParticipantId(std::array::from_fn(|index| self.0[index]))
    }

    /// Whether the endpoint's type has a key, which the last byte of a GUID shows.
    pub(crate) fn has_key(&self) -> bool {
        const WRITER_WITH_KEY: u8 = 0x02;
        const READER_WITH_KEY: u8 = 0x07;
        matches!(self.0[15], WRITER_WITH_KEY | READER_WITH_KEY)
    }
}

/// The first 12 bytes of a GUID, which all endpoints of a DDS participant share. They begin with the vendor's number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ParticipantId(pub(crate) [u8; 12]);

impl ParticipantId {
    pub(crate) fn is_cyclone(&self) -> bool {
        self.0[..2] == [0x01, 0x10]
    }

    /// Whether this is the fixed GUID of a Fast DDS 2 discovery server: `DS`, the server's number, and `_EPROSIMA`.
    pub(crate) fn is_discovery_server(&self) -> bool {
        self.0.starts_with(b"DS") && self.0.ends_with(b"_EPROSIMA")
    }

    /// Whether two participants of Fast DDS run on one computer.
    pub(crate) fn shares_host_with(&self, other: Self) -> bool {
        self.0[..4] == other.0[..4]
    }

    pub(crate) fn guid(&self, entity: [u8; 4]) -> Guid {
        Guid(std::array::from_fn(|index| self.0.get(index).copied().unwrap_or(entity[index % 4])))
    }
}

impl std::fmt::Display for ParticipantId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// The name of a participant in the log and the status.
pub(crate) fn peer_name(participant: ParticipantId) -> String {
    format!("the DDS participant {participant}")
}

/// Why a writer has no proxy.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Ignored {
    Refused,
    /// The Zenoh bridge carries it. Has the publisher's key if this bridge can tell which messages Zenoh has delivered.
    LeftToZenoh(Option<Key>),
}

/// The origin of a received message.
#[derive(Clone, Copy)]
pub(crate) struct SampleInfo {
    pub(crate) writer: Guid,
    /// The writer's number for the message, from 1.
    pub(crate) sequence: u64,
    /// Nanoseconds since 1970, by the writer's clock.
    pub(crate) source_timestamp: i64,
    /// How long the message has waited in a paused reader. Subscriptions that have joined meanwhile skip it.
    pub(crate) age: Duration,
}

/// Identifies a request that a DDS service has received.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct RequestId {
    /// The client's reader or writer.
    pub(crate) client: Guid,
    pub(crate) sequence: i64,
}

impl RequestId {
    /// The same request, identified by its client's writer, whose entity ID follows that of the reader in
    /// `rmw_fastrtps_cpp`. A client accepts a response with either GUID. But a service drops a response to a reader's
    /// GUID if that client has sent nothing since it was matched.
    pub(crate) fn with_writer(self) -> Self {
        const WRITER: u8 = 0x03;
        const READER: u8 = 0x04;
        let [.., high, middle, low, READER] = self.client.0 else { return self };
        let writer = u32::from_be_bytes([high, middle, low, WRITER]).wrapping_add(1 << 8);
        Self { client: self.client.participant().guid(writer.to_be_bytes()), ..self }
    }
}
