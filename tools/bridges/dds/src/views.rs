//! Merges the views of the DDS graph that the bridge's participants have.
//!
//! A local node that sees a proxy expects its messages to get through. So a new endpoint enters the merged graph when
//! all participants know it, and leaves when none does. A participant that keeps missing a peer counts as partitioned
//! from that peer.

use crate::discovery::Graph;
use crate::entity::{Guid, ParticipantId};
use shoal_bridge_core::time::Time;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

/// An endpoint that only some participants know enters the graph after this time.
const HOLD_TIMEOUT: Duration = Duration::from_secs(2);

/// A participant is partitioned if it has missed a peer for this long. That is more than two leases of Fast DDS, and 15
/// of its announcements.
const PARTITION_TIMEOUT: Duration = Duration::from_secs(45);

#[derive(Default)]
pub(crate) struct Views {
    /// The endpoints in the merged graph.
    merged: HashSet<Guid>,
    /// The endpoints that wait for a participant to know them, and since when.
    held: HashMap<Guid, Time>,
    /// Since when each view (by its index) has lacked a peer that another view has.
    missed: HashMap<(usize, ParticipantId), Time>,
    /// The peers that were already reported. A peer may accept only some participants, so it is reported only once.
    reported: HashSet<ParticipantId>,
}

impl Views {
    pub(crate) fn merge(&mut self, now: Time, views: &[&Graph]) -> Graph {
        let mut graph = Graph::empty();
        let mut counts: HashMap<Guid, usize> = HashMap::new();
        for view in views {
            graph.read_at = graph.read_at.min(view.read_at);
            for (guid, endpoint) in &view.endpoints {
                let count = counts.entry(*guid).or_default();
                *count += 1;
                if *count == 1 {
                    graph.endpoints.push((*guid, endpoint.clone()));
                }
            }
            for (id, announcement) in &view.announcements {
                let merged = graph.announcements.entry(*id).or_default();
                if merged.is_none() {
                    merged.clone_from(announcement);
                }
            }
        }
        let before = std::mem::take(&mut self.held);
        graph.endpoints.retain(|(guid, _)| {
            let since = before.get(guid).copied().unwrap_or(now);
            let enters = counts[guid] == views.len() || self.merged.contains(guid) || now - since >= HOLD_TIMEOUT;
            if !enters {
                self.held.insert(*guid, since);
            }
            enters
        });
        if !self.held.is_empty() {
            // Callers treat a writer as gone if it sent before `read_at` and is not listed. A held writer must not
            // count as gone, so use the earliest possible time.
            graph.read_at = Time::default();
        }
        self.merged = graph.endpoints.iter().map(|(guid, _)| *guid).collect();
        self.record_missed_peers(now, views);
        graph
    }

    fn record_missed_peers(&mut self, now: Time, views: &[&Graph]) {
        let seen: Vec<_> = views.iter().map(|view| view.participants()).collect();
        let all: HashSet<_> = seen.iter().flatten().copied().collect();
        let before = std::mem::take(&mut self.missed);
        for (index, peers) in seen.iter().enumerate() {
            for key in all.difference(peers).map(|peer| (index, *peer)) {
                self.missed.insert(key, before.get(&key).copied().unwrap_or(now));
            }
        }
        self.reported.retain(|peer| all.contains(peer));
    }

    /// When to merge again even if no view changes.
    pub(crate) fn due(&self) -> Option<Time> {
        self.held.values().min().map(|since| *since + HOLD_TIMEOUT)
    }

    /// Whether a view has every endpoint of the last merged graph.
    pub(crate) fn is_complete(&self, view: &Graph) -> bool {
        view.endpoints.iter().filter(|(guid, _)| self.merged.contains(guid)).count() == self.merged.len()
    }

    /// The index of a partitioned view, and the peer that it misses. Each peer is reported once.
    pub(crate) fn take_partitioned_view(&mut self, now: Time) -> Option<(usize, ParticipantId)> {
        let overdue = self.missed.iter().filter(|(_, since)| now - **since >= PARTITION_TIMEOUT);
        let (index, peer) = overdue.map(|(key, _)| *key).find(|(_, peer)| !self.reported.contains(peer))?;
        self.reported.extend(self.missed.keys().filter(|(other, _)| *other == index).map(|(_, peer)| *peer));
        Some((index, peer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{at, endpoint};
    use shoal_rmw::{Kind, Qos};

    /// A view with one reader of each of these peers.
    fn view(peers: &[u8]) -> Graph {
        let reader = |peer: &u8| (Guid([*peer; 16]), endpoint(Kind::Subscription, Qos::DEFAULT));
        Graph { endpoints: peers.iter().map(reader).collect(), ..Graph::empty() }
    }

    fn merge(views: &mut Views, millis: u64, one: &[u8], other: &[u8]) -> Vec<u8> {
        views.merge(at(millis), &[&view(one), &view(other)]).endpoints.iter().map(|(guid, _)| guid.0[0]).collect()
    }

    #[test]
    fn an_endpoint_enters_when_all_know_it_or_after_a_while_and_leaves_when_none_does() {
        let mut views = Views::default();
        assert_eq!(merge(&mut views, 0, &[1, 2], &[1]), [1]);
        assert_eq!(views.due(), Some(at(0) + HOLD_TIMEOUT));
        assert_eq!(merge(&mut views, 10, &[1, 2], &[1, 2, 3]), [1, 2]);
        assert_eq!(merge(&mut views, 3000, &[2], &[1, 3]), [2, 1, 3]);
        assert!(!views.is_complete(&view(&[1, 3, 4])) && views.is_complete(&view(&[1, 2, 3, 4])));
        assert_eq!(merge(&mut views, 3010, &[2], &[2]), [2]);
        assert_eq!(views.due(), None);
    }

    #[test]
    fn a_participant_that_keeps_missing_a_peer_is_partitioned_once() {
        let mut views = Views::default();
        merge(&mut views, 0, &[1, 2], &[2]);
        merge(&mut views, 30_000, &[1], &[2]);
        assert_eq!(views.take_partitioned_view(at(30_000)), None);
        assert_eq!(views.take_partitioned_view(at(0) + PARTITION_TIMEOUT), Some((1, ParticipantId([1; 12]))));
        merge(&mut views, 50_000, &[1, 2], &[2]);
        assert_eq!(views.take_partitioned_view(at(500_000)), None);
    }
}
