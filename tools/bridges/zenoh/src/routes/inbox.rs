//! The events that other threads send to the main loop.

use crate::format::frame::{Frame, Id};
use shoal_bridge_core::local::services::CallId;
use zenoh::query::Query;

pub(crate) enum Event {
    /// The token of a remote entity has appeared or disappeared.
    Token {
        /// The key of the token.
        key: String,
        is_alive: bool,
    },
    /// The token of a remote bridge has appeared or disappeared.
    Bridge { key: String, is_alive: bool },
    /// A frame from a remote bridge has arrived.
    Frame(Frame),
    /// Messages or events of this remote publisher have arrived from its bridge.
    Received(Id),
    /// A remote publisher offers latched messages of a topic.
    History {
        /// The topic's key.
        topic: String,
        /// The key under which the publisher answers queries for its latched messages.
        history_key: String,
    },
    /// A message from `rmw_zenoh_cpp` waits for room in the domain.
    NoRoom,
    /// A remote client calls a local service.
    Request(Query),
    /// A local client calls the remote service with this key.
    LocalRequest(String),
    /// The query that carried a local client's request has ended.
    QueryEnded {
        call: CallId,
        /// Tells the queries of one call apart.
        number: u64,
        /// The client has its response, or the remote side has said that none will come.
        is_answered: bool,
    },
}

/// Sends events to the main loop, from any thread.
pub(crate) type Inbox = shoal_bridge_core::inbox::Inbox<Event>;
