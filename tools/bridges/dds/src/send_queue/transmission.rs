//! One message on its way through the queues: how it may be sent, and where it has gone.

use super::path::{Depth, PathKey, MAX_DATAGRAM};
use super::rtps;
use crate::entity::Guid;
use std::collections::HashSet;
use std::net::IpAddr;

/// The links that the readers' [acknowledgements](crate::deliveries) have shown to be good.
#[derive(Default)]
pub(crate) struct GoodLinks {
    /// These hosts get the fragments in long datagrams.
    pub(crate) lossless_hosts: HashSet<IpAddr>,
    /// These readers get a heartbeat right after the message.
    pub(crate) low_latency_readers: Vec<Guid>,
}

#[derive(Default)]
pub(crate) struct Transmission {
    pub(super) destinations: Vec<Destination>,
    /// The number of a topic's message. A host may miss such a message if its link is far behind.
    pub(super) sequence: Option<u64>,
    /// `None`: no message replaces another, or the send queues cannot tell which one.
    pub(super) depth: Option<Depth>,
    pub(super) good_links: GoodLinks,
    /// The last message that a host was asked to stop waiting for.
    pub(crate) given_up: u64,
}

pub(super) struct Destination {
    pub(super) path: PathKey,
    pub(super) port: u16,
    pub(super) writer: Guid,
    /// The messages that the host misses because of this one, or this one itself.
    pub(super) skipped: Vec<u64>,
    /// `None`: this destination gets short datagrams.
    pub(super) coalescer: Option<Coalescer>,
}

impl Transmission {
    pub(crate) fn for_topic(sequence: u64, depth: Option<Depth>, good_links: GoodLinks) -> Self {
        Self { destinations: Vec::new(), sequence: Some(sequence), depth, good_links, given_up: 0 }
    }

    /// How many messages a peer with these `addresses` misses because of this message, with one of the addresses. A
    /// message is missed only if it was skipped on all of them. If the peer's path is unknown (no addresses, multicast,
    /// or a local port), the path with the most skipped messages counts.
    pub(crate) fn skipped(&self, addresses: Option<&HashSet<IpAddr>>) -> Option<(IpAddr, u64)> {
        let is_of_peer = |it: &&Destination| addresses.is_none_or(|addresses| addresses.contains(&it.path.host));
        let mut paths: Vec<_> = self.destinations.iter().filter(is_of_peer).collect();
        if paths.is_empty() {
            paths.extend(self.destinations.iter().filter(|it| it.path.host.is_multicast()));
        }
        if addresses.is_none() || paths.iter().all(|it| it.path.host.is_multicast() || it.path.local_port.is_some()) {
            paths = Vec::from_iter(paths.into_iter().max_by_key(|it| it.skipped.len()));
        }
        let first = paths.first()?;
        let count = first.skipped.iter().filter(|number| paths.iter().all(|it| it.skipped.contains(number))).count();
        (count > 0).then_some((first.path.host, count as u64))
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
