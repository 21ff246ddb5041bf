//! What the bridge needs from the writers and services of DDS. Unit tests implement these traits without DDS.

use crate::entity::{Guid, RequestId};
use crate::error::Result;
use crate::payload::Payload;
use crate::send_queue::Audience;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::Traffic;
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

pub(crate) trait Writer: Send {
    /// `timestamp` is the source timestamp, or zero for the current time. `readers` are the DDS readers that the bridge
    /// knows. A reliable KEEP_ALL writer whose history is full blocks for up to 100 ms, and then fails.
    fn write(&mut self, message: &Payload, timestamp: i64, readers: &[Guid]) -> Result<()>;
    fn route(&self, reader: &Guid) -> Route;
    /// An address of the reader, if the last message was sent to none of them, because their links are far behind.
    fn skipped_host(&self, reader: &Guid) -> Option<IpAddr>;
    /// Reads the acknowledgements of these readers, and returns how many more messages are [lost](crate::deliveries), or
    /// may be.
    fn review_deliveries(&mut self, now: Time, reliable_readers: &[Guid]) -> Traffic;
    /// Holds the next message back from the [throttled](crate::deliveries) ones among all `readers`. Returns whether one
    /// of them loses an earlier message.
    fn throttle(&mut self, now: Time, readers: Vec<Guid>) -> bool;
    /// How many of the last messages a reader has not acknowledged. `None`: the bridge sees no acknowledgements of it.
    fn unacknowledged(&self, reader: &Guid) -> Option<u64>;
    /// Keeps the next message from these readers.
    fn withhold_next(&mut self, readers: Vec<Guid>);
    /// Keeps all messages from all readers but these.
    fn withhold_from_others(&self, readers: Vec<Guid>);
    /// Sends the next message only to the included readers.
    fn reserve_next(&mut self, audience: Audience);
    /// Decides whether a reader that was in no audience gets the reserved messages.
    fn add_to_reservations(&self, reader: Guid, is_included: bool);
    /// When a reader has last matched or left, after the writer was created.
    fn last_match(&self) -> Option<Time>;
    fn assert_liveliness(&self) -> Result<()>;
    /// Whether the next message should wait, because all links of the last message are still busy with earlier ones.
    fn is_congested(&self) -> bool;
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
