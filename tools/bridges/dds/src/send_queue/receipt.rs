//! One message on its way through the queues: how it may be sent, and where it has gone.

use super::joined::Joined;
use super::path_key::PathKey;
use crate::entity::Guid;
use std::collections::HashSet;
use std::net::IpAddr;

/// What the readers of a writer [have shown](crate::deliveries) about their links.
#[derive(Default)]
pub(crate) struct GoodLinks {
    /// These hosts get the fragments in long datagrams.
    pub(crate) lossless_hosts: HashSet<IpAddr>,
    /// These readers get a heartbeat right after the message.
    pub(crate) quick_readers: Vec<Guid>,
}

#[derive(Default)]
pub(crate) struct Receipt {
    pub(super) destinations: Vec<Destination>,
    /// The number of a topic's message. A host may miss such a message if its link is far behind.
    pub(super) sequence: Option<u64>,
    pub(super) good_links: GoodLinks,
}

pub(super) struct Destination {
    pub(super) path: PathKey,
    pub(super) port: u16,
    pub(super) writer: Guid,
    pub(super) is_skipped: bool,
    /// `None`: this destination gets short datagrams.
    pub(super) joined: Option<Joined>,
}

impl Receipt {
    pub(crate) fn for_topic(sequence: u64, good_links: GoodLinks) -> Self {
        Self { destinations: Vec::new(), sequence: Some(sequence), good_links }
    }

    /// One of the addresses of a peer, if the message was sent to none of them, because their links are far behind. If
    /// the addresses are not known, any host that was skipped.
    pub(crate) fn skipped_host(&self, addresses: Option<&HashSet<IpAddr>>) -> Option<IpAddr> {
        let hosts =
            |is_skipped| self.destinations.iter().filter(move |it| it.is_skipped == is_skipped).map(|it| it.path.host);
        let Some(addresses) = addresses else { return hosts(true).next() };
        if hosts(false).any(|host| addresses.contains(&host)) {
            return None;
        }
        hosts(true).find(|host| addresses.contains(host))
    }
}
