//! Hands frames to Zenoh. That never waits for a link, because the gateway, which owns the connections, queues what a
//! link cannot take.

use crate::format::frame::{self, Frame, FrameBody, Id, Site};
use crate::gateway::links::Links;
use shoal_bridge_core::policy::{self, Policy};
use shoal_bridge_feed::interface::{Lane, Transmit};
use std::sync::Arc;
use zenoh::qos::{CongestionControl, Priority, Reliability};
use zenoh::sample::Locality;
use zenoh::{Session, Wait};

/// No more requests are forwarded while every link has at least this many bytes queued at the priority of services.
const MAX_QUEUED_CALL_BYTES: usize = 16 << 20;

/// Zenoh's priorities for one publisher.
#[derive(Clone, Copy)]
pub(crate) struct Priorities {
    /// The priority before the publisher's first long message.
    pub(crate) short: Priority,
    /// The priority from that message on.
    pub(crate) long: Priority,
}

impl Priorities {
    pub(crate) fn fixed(priority: Priority) -> Self {
        Self { short: priority, long: priority }
    }
}

/// The priorities of a publisher. Services have a priority between the two that a publisher gets by default.
pub(crate) fn priorities(policy: &Policy, is_latched: bool) -> Priorities {
    match policy.priority {
        None => Priorities {
            short: Priority::DataHigh,
            long: if is_latched { Priority::Background } else { Priority::DataLow },
        },
        Some(policy::Priority::High) => Priorities::fixed(Priority::InteractiveLow),
        Some(policy::Priority::Normal) => Priorities::fixed(Priority::DataHigh),
        Some(policy::Priority::Low) => Priorities::fixed(Priority::DataLow),
        Some(policy::Priority::Background) => Priorities::fixed(Priority::Background),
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
    /// Sends a frame that overtakes all queued messages. The answer to a probe of the UDP path is a datagram itself.
    pub(crate) fn answer(&self, to: Site, feed: Id, round: u32, body: FrameBody) {
        let lane = if feed == frame::UDP_PROBE { Lane::Datagram } else { Lane::Urgent };
        self.send(to, feed, Transmit { lane, ..Transmit::urgent(round, body) }, Priorities::fixed(Priority::DataHigh));
    }

    pub(crate) fn send(&self, to: Site, feed: Id, transmit: Transmit, priorities: Priorities) {
        let Transmit { round, body, payload, lane } = transmit;
        // Datagrams overtake all queued messages, so a topic of low priority (a high number) must not use them.
        let is_low = priorities.short as u8 > Priority::Data as u8 && matches!(body, FrameBody::Entries(..));
        let lane = if is_low { Lane::Short } else { lane };
        let frame = Frame { from: self.site, feed, round, body };
        let put = self.session.put(frame::address(self.domain, to), payload).attachment(frame.to_bytes());
        let put = put.allowed_destination(Locality::Remote).congestion_control(CongestionControl::Block);
        let put = match lane {
            Lane::Short => put.priority(priorities.short),
            Lane::Long => put.priority(priorities.long),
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
        self.links.backlogs(Priority::Data).0 < MAX_QUEUED_CALL_BYTES
    }
}
