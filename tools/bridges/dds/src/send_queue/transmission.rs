//! The state of one message while Fast DDS sends it.
//!
//! The bridge creates a [`Transmission`] before it writes a message to DDS. Fast DDS then cuts the message into
//! datagrams, and the [send queues](super::SendQueues) record each address that the datagrams go to. If the queue of an
//! address is too far behind, that address skips whole messages. Afterwards the bridge asks [`Transmission::skipped`]
//! how many messages each remote reader has missed in this way.

use super::path::{Depth, MAX_DATAGRAM, PathKey};
use super::rtps;
use crate::entity::Guid;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;

/// The links that can take more than usual, according to the readers' [acknowledgements](crate::deliveries).
#[derive(Default)]
pub(crate) struct GoodLinks {
    /// These hosts get the fragments in long datagrams.
    pub(crate) lossless_hosts: HashSet<IpAddr>,
    /// These readers get a heartbeat right after the message.
    pub(crate) heartbeat_readers: Vec<Guid>,
}

/// A default socket has room for this many bytes of datagrams, even while its reader does not run.
pub(super) const SAFE_BURST: usize = 80_000;

/// Spreads a large message over time for some hosts. For each, it has the bytes that a port gets in a millisecond.
#[derive(Default)]
pub(crate) struct Pace(pub(super) HashMap<IpAddr, usize>);

impl Pace {
    /// Paces a message for a peer, whose socket gets a copy through each of its `addresses`. `period` is the time since
    /// the writer's last message. A message takes at most half of it, so that pacing does not limit the throughput.
    pub(crate) fn add(&mut self, addresses: &HashSet<IpAddr>, length: usize, period: Duration) {
        let burst = (SAFE_BURST / addresses.len().max(1)).max(2 * length / period.as_millis().max(1) as usize);
        if length > burst {
            self.0.extend(addresses.iter().map(|address| (*address, burst)));
        }
    }
}

#[derive(Default)]
pub(crate) struct Transmission {
    pub(super) destinations: Vec<Destination>,
    /// The sequence number of a topic's message. `None`: it is no such message, and is never skipped.
    pub(super) sequence: Option<u64>,
    /// The KEEP_LAST depth. `None`: no message replaces another, or the send queues cannot tell which one.
    pub(super) depth: Option<Depth>,
    pub(super) good_links: GoodLinks,
    pub(crate) pace: Pace,
}

/// One address and port that the message goes to.
pub(super) struct Destination {
    pub(super) path: PathKey,
    pub(super) port: u16,
    pub(super) writer: Guid,
    /// The sequence numbers that the host skips: earlier messages that were dropped from its queue, or this message.
    pub(super) skipped: Vec<u64>,
    /// The highest sequence number that the bridge has told the host not to wait for, because it is overloaded.
    pub(super) given_up: u64,
    /// `None`: this destination gets short datagrams.
    pub(super) coalescer: Option<Coalescer>,
}

impl Transmission {
    pub(crate) fn for_topic(sequence: u64, depth: Option<Depth>, good_links: GoodLinks) -> Self {
        Self { sequence: Some(sequence), depth, good_links, ..Self::default() }
    }

    /// How many messages a peer with these `addresses` misses because of this message, and one of the addresses. A peer
    /// with several links misses a message only if it was skipped on all of them.
    pub(crate) fn skipped(&self, addresses: Option<&HashSet<IpAddr>>) -> Option<(IpAddr, u64)> {
        let routes = self.routes_to(addresses);
        let first = routes.first()?;
        let is_skipped_on_all = |sequence: &&u64| routes.iter().all(|route| route.skipped.contains(sequence));
        let count = first.skipped.iter().filter(is_skipped_on_all).count();
        (count > 0).then_some((first.path.host, count as u64))
    }

    /// The last message for which a peer with these `addresses` was told not to wait. Fast DDS also sends to a peer's
    /// dead addresses, such as Docker's. Their queues are always overloaded, but the peer learns nothing of that.
    pub(crate) fn given_up(&self, addresses: Option<&HashSet<IpAddr>>) -> u64 {
        self.routes_to(addresses).iter().map(|route| route.given_up).max().unwrap_or(0)
    }

    /// The destinations that lead to a peer. If the bridge cannot tell which they are, it assumes the one that has
    /// skipped the most. That is so if the peer's addresses are unknown, with multicast, and for a peer on this
    /// computer.
    fn routes_to(&self, addresses: Option<&HashSet<IpAddr>>) -> Vec<&Destination> {
        let is_of_peer = |it: &&Destination| addresses.is_none_or(|addresses| addresses.contains(&it.path.host));
        let mut routes: Vec<_> = self.destinations.iter().filter(is_of_peer).collect();
        if routes.is_empty() {
            routes.extend(self.destinations.iter().filter(|it| it.path.host.is_multicast()));
        }
        let is_shared = |it: &&Destination| it.path.host.is_multicast() || it.path.local_port.is_some();
        if addresses.is_none() || routes.iter().all(is_shared) {
            let worst = routes.into_iter().max_by_key(|it| it.skipped.len());
            return Vec::from_iter(worst);
        }
        routes
    }
}

/// Joins the fragments of one message into long datagrams, for one port of a host.
///
/// The fragments have to be short, because another reader of the same message may be behind a bad link. But each
/// datagram costs system calls on both sides, and a wake-up.
#[derive(Default)]
pub(super) struct Coalescer {
    datagram: Vec<u8>,
    /// The length of the [preamble](rtps::split_preamble) that all its fragments share.
    preamble: usize,
}

impl Coalescer {
    /// Adds the next datagram of a writer, and calls `send` with each datagram that is complete.
    pub(super) fn add(&mut self, datagram: &[u8], mut send: impl FnMut(&[u8])) {
        let Some((preamble, fragments)) = rtps::split_preamble(datagram) else {
            self.flush(&mut send);
            return send(datagram);
        };
        let has_room = self.datagram.len() + fragments.len() <= MAX_DATAGRAM;
        if !has_room || self.datagram.get(..self.preamble) != Some(preamble) {
            self.flush(send);
            self.datagram.reserve(MAX_DATAGRAM);
            self.datagram.extend_from_slice(preamble);
            self.preamble = preamble.len();
        }
        self.datagram.extend_from_slice(fragments);
    }

    pub(super) fn flush(&mut self, mut send: impl FnMut(&[u8])) {
        if !self.datagram.is_empty() {
            send(&self.datagram);
            self.datagram.clear();
        }
    }
}
