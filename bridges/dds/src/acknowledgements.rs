//! What the acknowledgements of RTPS reveal, and the RMW API does not: how many requests a client has written, and that
//! a peer has forgotten the bridge. The bridge sees them only in unencrypted UDP datagrams.

use crate::entity::{Guid, ParticipantId};
use crate::send_queue::Acknowledgement;
use shoal_bridge_core::time::Time;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

/// The entity ID of the writer through which a participant announces its other writers.
const ANNOUNCER: [u8; 4] = [0, 0, 3, 0xc2];

/// The network may reorder the acknowledgements of a discovery for this long.
const REORDERING: Duration = Duration::from_secs(2);

/// An acknowledgement waits this long for its peer to appear in the graph.
const LONGEST_EARLY: Duration = Duration::from_secs(15);

const MAX_ENTRIES: usize = 1 << 16;

#[derive(Default)]
pub(crate) struct Acknowledgements {
    /// For each remote writer: the last message that a reader of the bridge has got or will never get, and since when.
    passed: HashMap<Guid, (u64, Time)>,
    /// For each peer and each participant of the bridge: since when the peer knows writers of that participant.
    known: HashMap<(ParticipantId, ParticipantId), Time>,
    rediscovering: HashSet<ParticipantId>,
}

impl Acknowledgements {
    pub(crate) fn note_sent(&mut self, now: Time, sent: Acknowledgement) {
        if sent.expected > 0 && self.passed.len() < MAX_ENTRIES {
            self.passed.insert(sent.writer, (sent.expected - 1, now));
        }
    }

    pub(crate) fn note_received(&mut self, now: Time, received: Acknowledgement) {
        if !received.writer.0.ends_with(&ANNOUNCER) || self.known.len() >= MAX_ENTRIES {
            return;
        }
        let pair = (received.sender, received.writer.participant());
        if received.expected > 1 {
            self.known.entry(pair).or_insert(now);
        } else if self.known.get(&pair).is_some_and(|since| now - *since > REORDERING) {
            self.known.remove(&pair);
            self.rediscovering.insert(received.sender);
        }
    }

    /// The last message of a writer that the bridge has got or will never get. `None`: there is no news.
    pub(crate) fn take_passed(&mut self, writer: &Guid) -> Option<u64> {
        self.passed.remove(writer).map(|(last, _)| last)
    }

    /// The peers that have begun to discover the bridge again, usually because its lease had ended there.
    pub(crate) fn take_rediscovering(&mut self) -> HashSet<ParticipantId> {
        std::mem::take(&mut self.rediscovering)
    }

    /// `peers` are the participants in the graph.
    pub(crate) fn expire(&mut self, now: Time, peers: &HashSet<ParticipantId>) {
        self.passed.retain(|_, (_, since)| now - *since < LONGEST_EARLY);
        self.known.retain(|(peer, _), since| peers.contains(peer) || now - *since < LONGEST_EARLY);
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
            let writer = ParticipantId([own; 12]).guid(ANNOUNCER);
            let received = Acknowledgement { sender: ParticipantId([9; 12]), writer, expected };
            acknowledgements.note_received(at(millis), received);
            !acknowledgements.take_rediscovering().is_empty()
        };
        assert!(!is_reported(0, 1, 0) && !is_reported(1, 1, 7));
        assert!(!is_reported(2, 1, 1), "the network has reordered two datagrams");
        assert!(!is_reported(30_000, 2, 0), "the bridge has added a participant");
        assert!(is_reported(30_000, 1, 0) && !is_reported(30_001, 1, 1));
    }
}
