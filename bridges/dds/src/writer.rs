//! What the bridge needs from the writers and services of DDS. Unit tests implement these traits without DDS.

use crate::entity::{Guid, RequestId};
use crate::error::Result;
use crate::payload::Payload;
use crate::send_queue::Audience;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::Time;
use std::net::IpAddr;
use std::sync::Arc;

pub(crate) trait Writer: Send {
    /// Returns a host that does not get the message, because its link is much slower than those of the other readers.
    /// A reliable KEEP_ALL writer whose history is full blocks for up to 100 ms, and then fails.
    fn write(&mut self, message: &Payload) -> Result<Option<IpAddr>>;
    /// Keeps the next message from these readers. Returns false if one of them may get it nevertheless.
    fn withhold_next(&mut self, readers: Vec<Guid>) -> Result<bool>;
    /// Keeps all messages from all readers but these. That does not hold for Fast DDS readers on this computer.
    fn withhold_from_others(&self, readers: Vec<Guid>);
    /// Sends the next message only to the included readers.
    fn reserve_next(&mut self, audience: Audience) -> Result<()>;
    /// Decides whether a reader that was in no audience gets the reserved messages.
    fn add_to_reservations(&self, reader: Guid, is_included: bool);
    /// Whether the last message has taken a way on which the bridge can keep it from this reader.
    fn can_exclude(&self, reader: &Guid) -> bool;
    /// When a reader has last matched or left, after the writer was created.
    fn last_match(&self) -> Option<Time>;
    fn assert_liveliness(&self) -> Result<()>;
    /// Whether the next message should wait, because the links to all readers are still busy with earlier ones.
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
