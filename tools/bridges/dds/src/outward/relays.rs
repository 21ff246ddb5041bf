//! The IDs of relays, and which topics need a prefetch relay.
//!
//! A prefetch relay fills a DDS writer before any DDS reader has a proxy. It is hidden, so publishers do not count it as
//! a subscription.
//!
//! - A latched publisher always has one, so that its writer has the history before a reader matches. DDS then gives that
//!   history only to the readers that ask for it. Written later, it would reach all readers as new messages.
//! - Another publisher has one for a while when its writer has matched a reader. That reader already expects messages,
//!   but gets its proxy only after its node was announced.
//!
//! A new latched reader can thus get a history before the bridge has read the DDS graph, which takes up to a second in
//! a large network. The reader misses the messages of a publisher that starts and ends before the graph is read.

use crate::entity::Guid;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::Time;
use shoal_rmw::{Durability, Gid, Qos, Reliability, TypeHash};
use std::collections::{HashMap, HashSet};

/// The history depth of a relay. DDS does not announce the depth of a reader, and a publisher has to keep a burst until
/// the bridge has written it. A reliable KEEP_ALL publisher ignores this depth, and waits for reliable readers.
pub(super) const RELAY_DEPTH: u32 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum RelayId {
    /// The proxy of a DDS reader.
    Dds(Guid),
    Prefetch(u64),
}

impl RelayId {
    /// `None`: the relay stands for no DDS reader.
    pub(super) fn guid(&self) -> Option<&Guid> {
        match self {
            Self::Dds(guid) => Some(guid),
            Self::Prefetch(_) => None,
        }
    }
}

/// One prefetch relay reads all publishers with these properties.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Key {
    topic: String,
    type_name: String,
    type_hash: TypeHash,
    is_latched: bool,
}

impl Key {
    fn of(publisher: &Endpoint) -> Self {
        Self {
            topic: publisher.name.clone(),
            type_name: publisher.type_name.clone(),
            type_hash: publisher.type_hash,
            is_latched: is_latched(publisher),
        }
    }
}

pub(super) fn is_latched(publisher: &Endpoint) -> bool {
    publisher.qos.durability == Durability::TransientLocal
}

/// The QoS of the prefetch relay for a publisher. It matches every publisher of that durability, and makes none wait.
pub(super) fn qos_for(publisher: &Endpoint) -> Qos {
    Qos {
        reliability: Reliability::BestEffort,
        durability: publisher.qos.durability,
        depth: RELAY_DEPTH,
        ..Qos::DEFAULT
    }
}

/// The endpoints here have their names in the domain.
#[derive(Default)]
pub(super) struct PrefetchRelays {
    /// The number of each prefetch relay, and the publishers that need it.
    all: HashMap<Key, (u64, HashSet<Gid>)>,
    last_number: u64,
    /// The publishers that need a prefetch relay only until a time.
    temporary: HashMap<Gid, (Endpoint, Time)>,
}

impl PrefetchRelays {
    /// Returns the number of the prefetch relay if the caller has to create it.
    pub(super) fn start_prefetch(&mut self, gid: Gid, publisher: &Endpoint, until: Option<Time>) -> Option<u64> {
        if let Some(until) = until {
            self.temporary.insert(gid, (publisher.clone(), until));
        }
        let (number, publishers) = self.all.entry(Key::of(publisher)).or_insert_with(|| {
            self.last_number += 1;
            (self.last_number, HashSet::new())
        });
        let is_new = publishers.is_empty();
        publishers.insert(gid);
        is_new.then_some(*number)
    }

    /// Returns the number of the prefetch relay if the caller has to remove it.
    pub(super) fn stop_prefetch(&mut self, gid: &Gid, publisher: &Endpoint) -> Option<u64> {
        self.temporary.remove(gid);
        let key = Key::of(publisher);
        let (_, publishers) = self.all.get_mut(&key)?;
        publishers.remove(gid);
        if !publishers.is_empty() {
            return None;
        }
        self.all.remove(&key).map(|(number, _)| number)
    }

    /// The publishers whose time is over.
    pub(super) fn expired(&self, now: Time) -> Vec<(Gid, Endpoint)> {
        let expired = self.temporary.iter().filter(|(_, (_, until))| *until <= now);
        expired.map(|(gid, (publisher, _))| (*gid, publisher.clone())).collect()
    }
}
