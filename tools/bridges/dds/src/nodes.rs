//! The mirrors of local nodes, and their assignment to the bridge's DDS participants. A node keeps its participant, and
//! a new node goes to the participant with the fewest nodes.

use crate::error::Result;
use crate::fast_dds::DdsNode;
use crate::participants::Participants;
use shoal_bridge_core::time::{Time, now};
use shoal_rmw::Gid;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};

/// The namespace and the name.
type Name = (String, String);

#[derive(Default)]
pub(crate) struct Nodes {
    /// Each mirror with its name, and the time at which it was added.
    mirrors: HashMap<Gid, (Name, Arc<DdsNode>, Time)>,
    /// The index of each node's participant. It outlasts a mirror whose participant is replaced.
    participants: HashMap<Gid, usize>,
    /// The mirrors of nodes that have left, with the indices of their participants. A writer may keep such a mirror on
    /// DDS for a while, so a restarted node takes it over.
    departed: HashMap<Name, (usize, Weak<DdsNode>)>,
}

impl Nodes {
    pub(crate) fn get(&self, gid: &Gid) -> Option<&Arc<DdsNode>> {
        self.mirrors.get(gid).map(|(_, node, _)| node)
    }

    pub(crate) fn participant_of(&self, gid: &Gid) -> Option<usize> {
        self.participants.get(gid).copied()
    }

    /// The nodes of a participant that were added from this time on.
    pub(crate) fn added_since(&self, index: usize, time: Time) -> HashSet<Gid> {
        let added = self.mirrors.iter().filter(|(_, (_, _, added))| *added >= time);
        added.map(|(gid, _)| *gid).filter(|gid| self.participant_of(gid) == Some(index)).collect()
    }

    /// Lets the next mirror of each of these nodes choose its participant again.
    pub(crate) fn forget_participants(&mut self, nodes: &HashSet<Gid>) {
        self.participants.retain(|gid, _| !nodes.contains(gid));
    }

    pub(crate) fn uses_participant(&self, index: usize) -> bool {
        self.participants.values().any(|other| *other == index)
    }

    pub(crate) fn add(&mut self, gid: Gid, namespace: &str, name: &str, participants: &mut Participants) -> Result<()> {
        let key = (namespace.to_owned(), name.to_owned());
        let earlier = self.departed.remove(&key).and_then(|(index, node)| Some((index, node.upgrade()?)));
        let (index, node) = match earlier.filter(|(index, _)| !participants.forgotten().contains(index)) {
            Some(earlier) => earlier,
            None => {
                let load = |index: &usize| self.participants.values().filter(|other| *other == index).count();
                let emptiest = || participants.open_for_nodes(now()).into_iter().min_by_key(load);
                let index = self.participant_of(&gid).or_else(emptiest).unwrap_or(0);
                (index, participants.create_node(index, namespace, name)?)
            }
        };
        self.participants.insert(gid, index);
        self.mirrors.insert(gid, (key, node, now()));
        Ok(())
    }

    /// Records which nodes have left the domain. Call this before their successors are added.
    pub(crate) fn record_departures(&mut self, is_living: impl Fn(&Gid) -> bool) {
        self.departed.retain(|_, (_, node)| node.strong_count() > 0);
        self.participants.retain(|gid, index| {
            let stays = is_living(gid);
            if !stays && let Some((name, node, _)) = self.mirrors.get(gid) {
                self.departed.insert(name.clone(), (*index, Arc::downgrade(node)));
            }
            stays
        });
    }

    pub(crate) fn remove(&mut self, gid: &Gid) {
        self.mirrors.remove(gid);
    }

    /// Lets no new node take over a mirror of a participant that was replaced.
    pub(crate) fn forget_departed(&mut self, replaced: usize) {
        self.departed.retain(|_, (index, _)| *index != replaced);
    }
}
