//! Records what RTPS acknowledgements reveal and the RMW API does not: which messages a reader has, how many requests a
//! client has written, which addresses a peer has, and that a peer has forgotten the bridge. The bridge can read
//! acknowledgements only in unencrypted UDP datagrams. A peer is a remote participant.

use crate::entity::{Guid, ParticipantId};
use crate::send_queue::Acknowledgement;
use shoal_bridge_core::time::Time;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;

/// The entity ID of the writer through which a participant announces its other writers.
const PUBLICATIONS_WRITER: [u8; 4] = [0, 0, 3, 0xc2];

/// During discovery, the network may reorder acknowledgements by up to this time.
const REORDERING_TIME: Duration = Duration::from_secs(2);

/// How long an entry is kept that nobody has taken, or whose peer has not appeared in the graph.
const ENTRY_TIMEOUT: Duration = Duration::from_secs(15);

/// Another bridge that has sent nothing for this long is out of reach. It announces itself every three seconds.
const PEER_TIMEOUT: Duration = Duration::from_secs(7);

const MAX_ENTRIES: usize = 1 << 16;
const MAX_ADDRESSES: usize = 16;

/// What a remote reader has acknowledged to a writer of the bridge since the last `take_report`.
pub(crate) struct Report {
    pub(crate) newest: Acknowledgement,
    pub(crate) arrived: Time,
    /// This or an earlier acknowledgement has asked for a retransmission.
    pub(crate) has_requested: bool,
}

#[derive(Default)]
pub(crate) struct Acknowledgements {
    /// For each remote writer: the last message that the bridge's readers no longer wait for, and since when.
    acknowledged: HashMap<Guid, (u64, Time)>,
    /// For each peer and each participant of the bridge: the times of the first and the last acknowledgement with which
    /// the peer has confirmed that it knows writers of that participant.
    known: HashMap<(ParticipantId, ParticipantId), (Time, Time)>,
    /// The pairs in which the peer has forgotten the participant, with the time of the last confirmation.
    rediscovering: HashMap<(ParticipantId, ParticipantId), Time>,
    /// By a writer of the bridge and a remote reader.
    reports: HashMap<(Guid, Guid), Report>,
    /// The source addresses of each peer's datagrams, and when the last datagram arrived.
    addresses: HashMap<ParticipantId, (HashSet<IpAddr>, Time)>,
}

impl Acknowledgements {
    /// Records an acknowledgement of the bridge. Its `expected` is the first message that the reader still waits for.
    pub(crate) fn record_sent(&mut self, now: Time, sent: Acknowledgement) {
        if sent.expected > 0 && self.acknowledged.len() < MAX_ENTRIES {
            self.acknowledged.insert(sent.writer, (sent.expected - 1, now));
        }
    }

    pub(crate) fn record_sender(&mut self, now: Time, sender: ParticipantId, from: IpAddr) {
        if self.addresses.len() < MAX_ENTRIES {
            let (addresses, last_seen) = self.addresses.entry(sender).or_default();
            *last_seen = now;
            if addresses.len() < MAX_ADDRESSES {
                addresses.insert(from);
            }
        }
    }

    pub(crate) fn record_received(&mut self, now: Time, received: Acknowledgement) {
        if self.known.len().max(self.reports.len()) >= MAX_ENTRIES {
            return;
        }
        if received.writer.0.ends_with(&PUBLICATIONS_WRITER) {
            let pair = (received.reader.participant(), received.writer.participant());
            self.record_discovery(now, pair, received.expected);
            return;
        }
        let pair = (received.writer, received.reader);
        let before = self.reports.get(&pair);
        if received.expected >= before.map_or(1, |before| before.newest.expected) {
            let has_requested = !received.requested.is_empty() || before.is_some_and(|before| before.has_requested);
            self.reports.insert(pair, Report { newest: received, arrived: now, has_requested });
        }
    }

    /// A peer that has acknowledged discovery messages, and later expects the first one again, has lost its state.
    fn record_discovery(&mut self, now: Time, pair: (ParticipantId, ParticipantId), expected: u64) {
        if expected > 1 {
            self.known.entry(pair).or_insert((now, now)).1 = now;
        } else if let Some(&(_, last)) = self.known.get(&pair).filter(|(first, _)| now - *first > REORDERING_TIME) {
            self.known.remove(&pair);
            self.rediscovering.insert(pair, last);
        }
    }

    pub(crate) fn take_report(&mut self, writer: Guid, reader: Guid) -> Option<Report> {
        self.reports.remove(&(writer, reader))
    }

    pub(crate) fn is_reachable(&self, now: Time, peer: ParticipantId) -> bool {
        self.addresses.get(&peer).is_some_and(|(_, last_seen)| now - *last_seen < PEER_TIMEOUT)
    }

    /// `None`: no datagram of this peer was seen.
    pub(crate) fn addresses(&self, peer: ParticipantId) -> Option<&HashSet<IpAddr>> {
        self.addresses.get(&peer).map(|(addresses, _)| addresses)
    }

    /// The last message of a remote writer that the bridge no longer waits for. `None`: no news since the last call.
    pub(crate) fn take_acknowledged(&mut self, writer: &Guid) -> Option<u64> {
        self.acknowledged.remove(writer).map(|(last, _)| last)
    }

    /// The pairs of a peer and a participant of the bridge that the peer has forgotten, because the participant's lease
    /// expired or the peer restarted with the same GUID. The value is the peer's last acknowledgement before that.
    pub(crate) fn take_rediscovering(&mut self) -> HashMap<(ParticipantId, ParticipantId), Time> {
        std::mem::take(&mut self.rediscovering)
    }

    /// `peers` are the participants in the graph.
    pub(crate) fn expire(&mut self, now: Time, peers: &HashSet<ParticipantId>) {
        self.acknowledged.retain(|_, (_, since)| now - *since < ENTRY_TIMEOUT);
        self.reports.retain(|_, report| now - report.arrived < ENTRY_TIMEOUT);
        self.addresses.retain(|peer, (_, since)| peers.contains(peer) || now - *since < ENTRY_TIMEOUT);
        let is_present = |peer: &ParticipantId| peers.contains(peer) || peer.is_discovery_server();
        self.known.retain(|(peer, _), (since, _)| is_present(peer) || now - *since < ENTRY_TIMEOUT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::at;

    #[test]
    fn a_peer_that_asks_for_the_first_announcement_again_is_reported_once() {
        let mut acknowledgements = Acknowledgements::default();
        let mut is_reported = |millis, own, expected| {
            let writer = ParticipantId([own; 12]).guid(PUBLICATIONS_WRITER);
            let received = Acknowledgement { reader: Guid([9; 16]), writer, expected, requested: Vec::new() };
            acknowledgements.record_received(at(millis), received);
            !acknowledgements.take_rediscovering().is_empty()
        };
        assert!(!is_reported(0, 1, 0) && !is_reported(1, 1, 7));
        assert!(!is_reported(2, 1, 1), "the network has reordered two datagrams");
        assert!(!is_reported(30_000, 2, 0), "the bridge has added a participant");
        assert!(is_reported(30_000, 1, 0) && !is_reported(30_001, 1, 1));
    }
}
