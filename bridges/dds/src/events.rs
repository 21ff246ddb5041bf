//! The events that other threads send to the main loop.

use crate::discovery::Graph;
use crate::entity::{Gid, Guid};
use crate::fast_dds::RequestId;
use crate::payload::Payload;

pub(crate) enum Event {
    /// The graph on DDS has changed.
    Graph(Graph),
    /// A DDS client calls the mirror of this local service.
    DdsRequest(Gid, RequestId, Payload),
    /// The stand-in of this DDS client has responses.
    LocalResponses(Guid),
    /// The stand-in of this DDS service has requests.
    LocalRequests(Guid),
    /// A DDS service answers the request with this number, which the mirror of this local client has sent.
    DdsResponse(Gid, i64, Payload),
}

pub(crate) type Inbox = shoal_bridge_core::inbox::Inbox<Event>;
