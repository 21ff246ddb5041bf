//! Hands frames (the protocol messages between two bridges) to Zenoh. That never waits for a link, because the gateway,
//! which owns the connections, queues what a link cannot take.

use crate::format::frame::{self, Frame, FrameBody, Id, Site};
use crate::gateway::links::Links;
use shoal_bridge_core::policy::{self, Policy};
use shoal_bridge_feed::ends::{Lane, Transmit};
use std::sync::Arc;
use zenoh::qos::{CongestionControl, Priority, Reliability};
use zenoh::sample::Locality;
use zenoh::{Session, Wait};

/// No more requests are forwarded while every link has at least this many bytes queued at the priority of services.
const CALLS: usize = 16 << 20;

/// Zenoh's priority for a publisher: before its first long message, and from that message on. Services have a priority
/// between the two that a publisher gets by default.
pub(crate) fn priorities(policy: &Policy, is_latched: bool) -> [Priority; 2] {
    match policy.priority {
        None => [Priority::DataHigh, if is_latched { Priority::Background } else { Priority::DataLow }],
        Some(policy::Priority::High) => [Priority::InteractiveLow; 2],
        Some(policy::Priority::Normal) => [Priority::DataHigh; 2],
        Some(policy::Priority::Low) => [Priority::DataLow; 2],
        Some(policy::Priority::Background) => [Priority::Background; 2],
    }
}

pub(crate) struct Outbox {
    pub(crate) session: Session,
    pub(crate) links: Arc<Links>,
    /// The domain ID on the network.
    pub(crate) domain: usize,
    pub(crate) site: Site,
}

impl Outbox {
    /// Sends a frame that overtakes all queued messages.
    pub(crate) fn answer(&self, to: Site, feed: Id, round: u32, says: FrameBody) {
        self.send(to, feed, Transmit::urgent(round, says), [Priority::DataHigh; 2]);
    }

    /// Sends a frame. `short` is the publisher's priority before its first long message, and `long` its priority from
    /// then on.
    pub(crate) fn send(&self, to: Site, feed: Id, transmit: Transmit, [short, long]: [Priority; 2]) {
        let Transmit { round, says, extension, payload, lane } = transmit;
        let frame = Frame { from: self.site, feed, round, says, extension };
        let put = self.session.put(frame::address(self.domain, to), payload).attachment(frame.to_bytes());
        let put = put.allowed_destination(Locality::Remote).congestion_control(CongestionControl::Block);
        let put = match lane {
            Lane::Short => put.priority(short),
            Lane::Long => put.priority(long),
            Lane::Urgent => put.priority(Priority::InteractiveHigh),
            // `express` gives each frame its own batch, and so its own datagram.
            Lane::Datagram => put.priority(Priority::RealTime).reliability(Reliability::BestEffort).express(true),
        };
        // The protocol tolerates the loss of any frame, so errors are ignored.
        let _ = put.wait();
    }

    /// Whether a sample for `rmw_zenoh_cpp` may be sent now. It goes to all links. With `may_drop` one link with room
    /// is enough, because a congested link drops the sample. Otherwise all links need room.
    pub(crate) fn has_room(&self, priority: Priority, may_drop: bool) -> bool {
        let (shortest, longest) = self.links.backlogs(priority);
        !Links::is_full(if may_drop { shortest } else { longest })
    }

    pub(crate) fn has_room_for_calls(&self) -> bool {
        self.links.backlogs(Priority::Data).0 < CALLS
    }
}
