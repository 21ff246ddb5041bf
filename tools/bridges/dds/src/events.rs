//! The events that other threads send to the main loop.

use crate::discovery::Graph;
use crate::entity::{Guid, ParticipantId, RequestId};
use crate::payload::Payload;
use shoal_rmw::Gid;
use std::sync::Arc;

pub(crate) enum Event {
    /// This participant of the bridge has a new view of the DDS graph.
    Graph(ParticipantId, Graph),
    /// The remote readers of this local publisher's writer have changed.
    Matched(Gid),
    /// The readers of the topic with this name have paused for a KEEP_ALL subscription.
    Paused(String),
    /// A DDS client calls the mirror of this local service.
    DdsRequest(Gid, RequestId, Payload),
    /// The proxy of this DDS client has responses.
    LocalResponses(Guid),
    /// The proxies of the DDS services with this name have requests.
    LocalRequests(Arc<str>),
    /// A DDS service answers the request with this number, which the mirror of this local client has sent.
    DdsResponse(Gid, i64, Payload),
}

pub(crate) type Inbox = shoal_bridge_core::inbox::Inbox<Event>;
