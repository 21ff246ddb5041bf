//! Recognizes peers of ROS 2 Humble, and then announces the bridge's nodes in the form that they can read.
//!
//! An announcement (a message on `ros_discovery_info`) in the newer form can crash such a peer. So the send queues
//! pause all announcements while a peer is unidentified, which it is until its own announcement shows its form.

use crate::discovery::Graph;
use crate::entity::{ParticipantId, peer_name};
use crate::error::Result;
use crate::fast_dds::{announce_for_humble, announces_for_humble, with_queues};
use crate::participants::Participants;
use shoal_bridge_core::time::Time;
use std::time::Duration;

/// A process of Humble announces its first node at once. A peer that stays silent this long is something else, such as a
/// micro-ROS agent without a board.
const MAX_PAUSE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct HumblePeers {
    /// How many participants announce their nodes in Humble's form.
    pub(crate) count: usize,
}

impl HumblePeers {
    /// Call this with each new graph, and each second.
    pub(crate) fn review(&mut self, now: Time, graph: &Graph, participants: &Participants) {
        if let Err(reason) = end_pause(now, graph, participants) {
            log::warn!("DDS peers may not learn of new nodes yet: {reason}");
        }
        let humble: Vec<_> = graph.announcements.keys().filter(|peer| is_humble(graph, peer) == Some(true)).collect();
        if self.count == 0 && !humble.is_empty() && !announces_for_humble() {
            log::warn!(
                "{} announces its nodes as ROS 2 Humble does. Unless it is a bridge, the node list that this bridge \
                 announces can crash it: start this bridge with --humble",
                peer_name(*humble[0])
            );
        }
        self.count = humble.len();
    }
}

/// `None`: the peer's announcement has not arrived.
fn is_humble(graph: &Graph, peer: &ParticipantId) -> Option<bool> {
    Some(graph.announcements.get(peer)?.as_ref()?.is_humble)
}

/// Ends the pause for the peers that are identified or timed out. Switches to Humble's form if one of them needs it.
fn end_pause(now: Time, graph: &Graph, participants: &Participants) -> Result<()> {
    let mut decided = with_queues(|queues| queues.announcement_filter.unidentified_peers.clone());
    if let Some(peer) = decided.keys().find(|peer| is_humble(graph, peer) == Some(true)) {
        if !announces_for_humble() {
            log::warn!(
                "{} runs ROS 2 Humble or older, so the bridge now acts as with --humble. Newer DDS nodes see all topics \
                 and services, but not the names of this computer's nodes",
                peer_name(*peer)
            );
        }
        announce_for_humble(true);
    }
    if !announces_for_humble() {
        decided.retain(|peer, since| is_humble(graph, peer).is_some() || now - *since > MAX_PAUSE);
    }
    if decided.is_empty() {
        return Ok(());
    }
    // Replace the announcements in the writers' histories, which may be in the newer form, before the pause ends.
    participants.announce_again()?;
    with_queues(|queues| queues.announcement_filter.unidentified_peers.retain(|peer, _| !decided.contains_key(peer)));
    // Announce once more, so that the peers need not wait for a heartbeat to request what was dropped.
    participants.announce_again()
}
