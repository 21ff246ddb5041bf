//! Assigns a sender ID to each message of a latched topic, so that a player can keep a history for each publisher.
//!
//! A new publisher inherits the ID of one that has left. During playback, the messages of a restarted node then replace
//! those from before the restart, and a restart loop does not add a history for each restart.

use super::latched::MAX_DEPARTED;
use super::options::MAX_DEPTH;
use crate::file::sender::Sender;
use crate::topic::offer::TRANSFORMS;
use shoal_client::FoundPublisher;
use shoal_rmw::tools::Origin;
use shoal_rmw::{Durability, Gid, Qos};

#[derive(Default)]
pub(super) struct Senders {
    /// The latched publishers that have sent something, oldest first.
    latched: Vec<(Gid, Sender)>,
    volatile: Vec<Gid>,
    /// The topic has had a latched publisher.
    is_latched: bool,
    pub(super) has_journal: bool,
    /// How many publishers may have left before the ID of the oldest one is reused.
    spared: usize,
    /// The ID of a publisher of static transforms was reused.
    has_replaced: bool,
    has_warned: bool,
}

impl Senders {
    pub(super) fn new(type_name: &str) -> Senders {
        // A static transform stays valid after its publisher has left.
        Senders { spared: if type_name == TRANSFORMS { MAX_DEPARTED } else { 0 }, ..Senders::default() }
    }

    /// Records the publishers that a scan of the graph has found.
    pub(super) fn update(&mut self, publishers: &[FoundPublisher]) {
        let volatile = publishers.iter().filter(|found| found.detail.qos.durability == Durability::Volatile);
        self.volatile = volatile.map(|found| found.detail.gid).collect();
        self.is_latched |= self.volatile.len() < publishers.len();
    }

    /// The sender of a message. `None`: the topic is not latched, or the publisher's QoS is unknown. `living` lists the
    /// topic's current publishers, and is called only for a new publisher.
    pub(super) fn of(&mut self, gid: Gid, origin: &Origin, living: impl FnOnce() -> Vec<Gid>) -> Option<Sender> {
        let lifespan = origin.lifespan.map_or(Qos::INFINITE, |lifespan| lifespan as i64);
        self.has_journal |= origin.is_journaled;
        let depth = if origin.is_journaled { Some(MAX_DEPTH) } else { origin.latched };
        let Some(depth) = depth else {
            return (self.is_latched && self.volatile.contains(&gid)).then_some(Sender { id: 0, depth: 0, lifespan });
        };
        if let Some((_, sender)) = self.latched.iter().find(|(known, _)| *known == gid) {
            return Some(*sender);
        }
        let mut sender = Sender { id: Sender::id_of(gid), depth: depth.max(1), lifespan };
        // The message comes from a journal without a live publisher. A journal neither inherits an ID nor passes one
        // on.
        if origin.latched.is_none() {
            return Some(sender);
        }
        if let Some(index) = self.predecessor(&living()) {
            sender.id = self.latched.remove(index).1.id;
            self.has_replaced = self.spared > 0;
        }
        self.latched.push((gid, sender));
        Some(sender)
    }

    /// Returns a warning once, after the static transforms of a departed publisher were given up.
    pub(super) fn take_warning(&mut self, topic: &str) -> Option<String> {
        if !self.has_replaced || self.has_warned {
            return None;
        }
        self.has_warned = true;
        Some(format!(
            "more than {MAX_DEPARTED} publishers of {topic} have left. Later files, snapshots and playbacks that \
             start later lack the transforms of the oldest ones; keep the publishers of static transforms running"
        ))
    }

    /// The index of the departed publisher whose ID a new publisher inherits.
    fn predecessor(&self, living: &[Gid]) -> Option<usize> {
        let has_left = |(gid, _): &(Gid, Sender)| !living.contains(gid);
        let departed = self.latched.iter().filter(|entry| has_left(entry)).count();
        if departed <= self.spared {
            return None;
        }
        self.latched.iter().position(has_left)
    }
}
