//! The events that other threads send to the main loop. A *token* is a Zenoh liveliness token, which announces a
//! bridge, node or endpoint on the network.

use crate::format::frame::{Frame, Id};
use shoal_rmw::ServiceInfo;
use std::time::Instant;
use zenoh::bytes::ZBytes;
use zenoh::query::Query;

/// A local client's request on its way to a remote service.
#[derive(Clone)]
pub(crate) struct Request {
    /// The Zenoh key of the service.
    pub(crate) key: String,
    pub(crate) info: ServiceInfo,
    pub(crate) body: ZBytes,
    /// When the bridge took the request from the domain.
    pub(crate) taken: Instant,
    /// The request was sent before, perhaps through a local proxy of the remote service that has been replaced since.
    pub(crate) is_repeated: bool,
}

/// Something for the loop to do.
pub(crate) enum Event {
    /// The token of a remote entity has appeared or disappeared.
    Token {
        /// The key of the token.
        key: String,
        is_alive: bool,
    },
    /// The token of a remote bridge has appeared or disappeared.
    Bridge { key: String, is_alive: bool },
    /// A frame (protocol message) from a remote bridge has arrived.
    Frame(Frame),
    /// Messages or events of this remote publisher have arrived from its bridge.
    Received(Id),
    /// A remote publisher offers latched messages of a topic.
    History {
        /// The topic's key.
        topic: String,
        /// The key under which the publisher answers queries for its latched messages.
        place: String,
    },
    /// A remote client calls a local service.
    Request(Query),
    /// A local client calls the remote service with this key.
    Asked(String),
    /// A request for the result of an action has ended without a response.
    Unanswered(Request),
}

/// Sends events to the main loop, from any thread.
pub(crate) type Inbox = shoal_bridge_core::inbox::Inbox<Event>;
