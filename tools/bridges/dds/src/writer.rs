//! What the bridge needs from the writers and services of DDS. Unit tests implement these traits without DDS.

use crate::deliveries::Review;
use crate::entity::{Guid, RequestId};
use crate::error::Result;
use crate::payload::Payload;
use crate::send_queue::Recipients;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::Time;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// How messages reach a reader.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum Route {
    /// In datagrams that the bridge can read. Only then can it keep messages from the reader, and see acknowledgements.
    #[default]
    Visible,
    /// Encrypted, or through TCP.
    Opaque,
    /// Through the shared memory of Fast DDS.
    SharedMemory,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Congestion {
    /// Earlier messages wait in the send queues, because their links are full.
    Backlog,
    /// A link is idle, but an earlier message is still being sent, because it is paced or the CPU is busy.
    Sending,
    /// A [throttled](crate::deliveries) reader has not acknowledged the last message.
    Throttle,
}

pub(crate) trait Writer: Send {
    /// `timestamp` is the source timestamp, or zero for the current time. `readers` are the DDS readers that the bridge
    /// knows. A reliable KEEP_ALL writer whose history is full blocks for up to 100 ms, and then fails.
    fn write(&mut self, message: &Payload, timestamp: i64, readers: &[Guid]) -> Result<()>;
    fn route(&self, reader: &Guid) -> Route;
    /// An address from which datagrams of the reader have arrived.
    fn host(&self, reader: &Guid) -> Option<IpAddr>;
    /// For each host whose link is behind: how many messages the send queues skipped during the last write.
    fn skipped(&self) -> BTreeMap<IpAddr, u64>;
    /// Reads the acknowledgements of these readers.
    fn review_deliveries(&mut self, now: Time, reliable_readers: &[Guid]) -> Review;
    /// How many of the last messages a reader has not acknowledged. `None`: the bridge sees no acknowledgements of it.
    fn unacknowledged(&self, reader: &Guid) -> Option<u64>;
    /// Keeps the next message from these readers.
    fn withhold_next(&mut self, readers: Vec<Guid>);
    /// Keeps all messages from all readers but these.
    fn withhold_from_others(&self, readers: Vec<Guid>);
    /// Sends the next message only to the included readers.
    fn restrict_next(&mut self, recipients: Recipients);
    /// Decides whether a reader that was not among the [`Recipients`] gets the restricted messages.
    fn add_to_restrictions(&self, reader: Guid, is_included: bool);
    /// When a reader last matched or left, not counting the matches during the writer's creation.
    fn last_match(&self) -> Option<Time>;
    fn assert_liveliness(&self) -> Result<()>;
    /// Why the next message should wait. `None`: a link of the last message is free. A throttled writer gives up
    /// all messages but the last one, because their retransmissions would displace each other.
    fn congestion(&mut self, now: Time) -> Option<Congestion>;
    /// Whether datagrams of this writer wait for a link.
    fn is_sending(&self) -> bool;
    /// Whether all reliable readers have acknowledged all messages.
    fn is_acknowledged(&self) -> bool;
}

/// A service on DDS.
pub(crate) trait Responder {
    /// Blocks for up to 100 ms if the client's reader is not matched yet.
    fn respond(&self, request: RequestId, response: &mut Payload) -> Result<()>;
    /// Whether the last response waits for a link.
    fn is_sending(&self) -> bool;
}

/// Creates writers in one DDS node.
pub(crate) type WriterFactory = Arc<dyn Fn(&Endpoint) -> Result<Box<dyn Writer>> + Send + Sync>;
