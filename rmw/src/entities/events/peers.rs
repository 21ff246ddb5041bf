//! Events about peers: which peers match and which do not. Peers are the subscriptions of a publisher's topic, or the
//! publishers of a subscription's topic. Each peer is counted once, when it is first seen in the graph.
//!
//! The events leave out a peer that has come and gone between two waits or takes, or before the endpoint had a handle
//! for any of these events.

use std::sync::Arc;

use shoal_registry::{Found, Interest, Kind, PolicyKind, Qos, Registry, SlotId, SlotState, TopicHash, qos_compatible};
use shoal_shm::sync::{AtomicU32, CachedFlags, Mutex, Ordering};

use super::liveliness::{LivelinessCounts, PeerLiveliness};
use super::match_count::MatchCount;
use super::status::{Count, EventKind, MatchedStatus, Status};
use crate::domain::matching::{Channel, warn_of_changed_type};
use crate::values::clock::mono_ns;
use crate::values::lists::reserve_spare;

/// What the QoS events of a publisher or subscription need to know about it.
pub(super) struct Endpoint {
    pub(super) registry: Arc<Registry>,
    pub(super) slot: SlotId,
    pub(super) channel: Channel,
    pub(super) qos: Qos,
    pub(super) kind: Kind,
}

impl Endpoint {
    pub(super) fn peers_kind(&self) -> Kind {
        match self.kind {
            Kind::Publisher => Kind::Subscription,
            _ => Kind::Publisher,
        }
    }

    /// A counter that is incremented whenever a peer of the endpoint appears, changes or leaves.
    pub(super) fn peers_generation(&self) -> u64 {
        peers_generation(&self.registry, self.kind, self.channel.topic)
    }

    pub(super) fn peers_seen(&self) -> PeersSeen {
        PeersSeen { kind: self.kind, topic: self.channel.topic, generation: self.peers_generation() }
    }
}

/// The peers of an endpoint at one moment.
#[derive(Clone, Copy)]
pub(crate) struct PeersSeen {
    kind: Kind,
    topic: TopicHash,
    generation: u64,
}

impl PeersSeen {
    pub(crate) fn have_changed(&self, registry: &Registry) -> bool {
        peers_generation(registry, self.kind, self.topic) != self.generation
    }
}

fn peers_generation(registry: &Registry, kind: Kind, topic: TopicHash) -> u64 {
    match kind {
        Kind::Publisher => registry.graph().readers_generation(topic),
        _ => registry.graph().writers_generation(topic),
    }
}

/// An endpoint's peers, as they were at one value of its topic's generation, and the events that they caused.
pub(super) struct PeerEvents {
    topic: Box<str>,
    /// The kinds of events for which peers ring this context's doorbell, one bit each.
    watched: AtomicU32,
    /// The kinds of events that have happened and were not taken, one bit each. Most calls read only these bits, and
    /// take no lock.
    unread: CachedFlags,
    state: Mutex<KnownPeers>,
    pub(super) matches: MatchCount,
}

#[derive(Default)]
struct KnownPeers {
    /// The peers that the last scan found, sorted by slot.
    peers: Vec<Peer>,
    /// How many peers ever matched. `current` is how many match now, and `current_taken` that number at the last take.
    ever: Count,
    current: u64,
    current_taken: u64,
    /// Counts the matched peers that came and those that went.
    changes: Count,
    /// Counts the peers with incompatible QoS (`policy` is the last reason). `types` counts those with another type.
    qos: Count,
    policy: Option<PolicyKind>,
    types: Count,
    liveliness: LivelinessCounts,
}

#[derive(Clone, Copy)]
struct Peer {
    slot: SlotId,
    relation: Relation,
    context_id: u64,
    /// The liveliness of a matched publisher. `None` for other peers.
    life: Option<PeerLiveliness>,
    /// The current scan has found the peer.
    is_found: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Relation {
    Matched,
    Mismatch,
    OtherType,
    /// The peer belongs to a different topic whose name has the same hash.
    OtherTopic,
}

impl PeerEvents {
    pub(super) fn new(topic: &str) -> Self {
        Self {
            topic: topic.into(),
            watched: AtomicU32::new(0),
            unread: CachedFlags::default(),
            state: Mutex::new(KnownPeers::default()),
            matches: MatchCount::default(),
        }
    }

    /// Asks peers to ring this context's doorbell for this kind of event, and then scans for the peers that exist
    /// already.
    pub(super) fn watch(&self, endpoint: &Endpoint, kind: EventKind) {
        let Some(interest) = interest(endpoint, kind) else { return };
        let bit = bit(kind);
        if self.watched.load(Ordering::Relaxed) & bit == 0 {
            endpoint.registry.own(endpoint.slot).want(interest);
            self.watched.fetch_or(bit, Ordering::Relaxed);
            self.refresh(endpoint);
        }
    }

    /// Whether there is an event of this kind that was not taken.
    pub(super) fn is_ready(&self, endpoint: &Endpoint, kind: EventKind) -> bool {
        if kind == EventKind::Liveliness {
            let (happened, taken) = self.counts(endpoint, kind);
            return happened != taken;
        }
        self.refresh(endpoint);
        self.unread.has(bit(kind))
    }

    pub(super) fn counts(&self, endpoint: &Endpoint, kind: EventKind) -> (u64, u64) {
        self.refresh(endpoint);
        let state = &mut *self.state.lock();
        match kind {
            EventKind::IncompatibleQos => state.qos.counts(),
            EventKind::IncompatibleType => state.types.counts(),
            EventKind::Liveliness => {
                state.update_liveliness(endpoint);
                state.liveliness.counts()
            }
            _ => state.changes.counts(),
        }
    }

    pub(super) fn take(&self, endpoint: &Endpoint, kind: EventKind) -> Status {
        self.refresh(endpoint);
        let state = &mut *self.state.lock();
        self.unread.clear(bit(kind));
        match kind {
            EventKind::IncompatibleQos => Status::IncompatibleQos(state.qos.take(), state.policy),
            EventKind::IncompatibleType => Status::Counted(state.types.take()),
            EventKind::Liveliness => {
                state.update_liveliness(endpoint);
                Status::Liveliness(state.liveliness.take())
            }
            _ => Status::Matched(state.take_matched()),
        }
    }

    /// When the first of the publishers' leases ends.
    pub(super) fn next_due_time(&self) -> Option<u64> {
        let state = self.state.lock();
        state.peers.iter().filter_map(|peer| peer.life?.next_due_time()).min()
    }

    /// Scans the registry again if the topic has changed since the last scan.
    fn refresh(&self, endpoint: &Endpoint) {
        // The generation is read first, so that a change during the scan causes another scan.
        let now = endpoint.peers_generation();
        if !endpoint.registry.is_forked() {
            self.unread.refresh(now, || self.scan(endpoint));
        }
    }

    #[cold]
    fn scan(&self, endpoint: &Endpoint) {
        let state = &mut *self.state.lock();
        let (known, capacity) = (state.peers.len(), state.peers.capacity());
        for peer in &mut state.peers {
            peer.is_found = false;
        }
        // The match key 0 finds the endpoints of all types.
        endpoint.registry.for_each_peer(endpoint.peers_kind(), endpoint.channel.topic, 0, |found| {
            if found.state != SlotState::Live {
                return;
            }
            match find(&mut state.peers[..known], found.slot) {
                Some(peer) => peer.is_found = true,
                // A peer that cannot be read is just leaving. That changes the generation, so another scan follows.
                None => self.add_peer(state, endpoint, &found).unwrap_or_default(),
            }
        });
        for index in 0..known {
            let peer = state.peers[index];
            if !peer.is_found && peer.relation == Relation::Matched {
                state.on_left(endpoint, &peer);
            }
        }
        state.peers.retain(|peer| peer.is_found);
        state.peers.sort_unstable_by_key(|peer| peer.slot.index);
        reserve_spare(&mut state.peers, capacity);
        // A program that takes a matched event must not get an older count afterwards.
        self.matches.invalidate();
        self.unread.set(state.unread());
    }

    /// Adds and counts a peer that is seen for the first time.
    fn add_peer(&self, state: &mut KnownPeers, endpoint: &Endpoint, found: &Found<'_>) -> Option<()> {
        let context_id = found.hot.ctx_id();
        if found.hot.match_key() != endpoint.channel.match_key {
            let same = endpoint.registry.graph().has_name(found.slot, &self.topic)?;
            let relation = if same { Relation::OtherType } else { Relation::OtherTopic };
            if same && !endpoint.registry.graph().awaits_type_hash(found.slot, endpoint.slot)? {
                state.types.add(1);
                warn_of_changed_type(&endpoint.registry, endpoint.slot, found.slot);
            }
            state.peers.push(Peer { slot: found.slot, relation, context_id, life: None, is_found: true });
            return Some(());
        }
        let peer = endpoint.registry.graph().profile(found.slot, found.hot)?;
        let compatibility = match endpoint.kind {
            Kind::Publisher => qos_compatible(&endpoint.qos, &peer),
            _ => qos_compatible(&peer, &endpoint.qos),
        };
        let (relation, life) = match compatibility {
            Ok(()) => (Relation::Matched, state.matched(endpoint, &peer, found.hot.qos().is_remote())),
            Err(policy) => (state.mismatched(policy), None),
        };
        state.peers.push(Peer { slot: found.slot, relation, context_id, life, is_found: true });
        Some(())
    }
}

fn interest(endpoint: &Endpoint, kind: EventKind) -> Option<Interest> {
    match kind {
        EventKind::Liveliness => (endpoint.kind == Kind::Subscription).then_some(Interest::MATCHED),
        EventKind::Matched => Some(Interest::MATCHED),
        EventKind::IncompatibleQos => Some(Interest::INCOMPATIBLE_QOS),
        EventKind::IncompatibleType => Some(Interest::INCOMPATIBLE_TYPE),
        EventKind::DeadlineMissed | EventKind::MessageLost => None,
    }
}

fn bit(kind: EventKind) -> u32 {
    1 << kind as u32
}

impl KnownPeers {
    /// The kinds with events that were not taken, one bit each.
    fn unread(&self) -> u32 {
        let kinds = [
            (EventKind::Matched, self.changes.counts()),
            (EventKind::IncompatibleQos, self.qos.counts()),
            (EventKind::IncompatibleType, self.types.counts()),
        ];
        kinds.iter().filter(|(_, (happened, taken))| happened != taken).fold(0, |bits, (kind, _)| bits | bit(*kind))
    }

    fn matched(&mut self, endpoint: &Endpoint, peer: &Qos, is_remote: bool) -> Option<PeerLiveliness> {
        self.ever.add(1);
        self.changes.add(1);
        self.current += 1;
        (endpoint.kind == Kind::Subscription).then(|| self.liveliness.on_matched(peer, is_remote))
    }

    fn mismatched(&mut self, policy: PolicyKind) -> Relation {
        self.qos.add(1);
        self.policy = Some(policy);
        Relation::Mismatch
    }

    fn on_left(&mut self, endpoint: &Endpoint, peer: &Peer) {
        self.current -= 1;
        self.changes.add(1);
        if let Some(life) = peer.life {
            self.liveliness.on_left(life, endpoint.registry.endings().died(peer.slot, peer.context_id));
        }
    }

    /// Updates the liveliness of all manual publishers from their last assertions.
    fn update_liveliness(&mut self, endpoint: &Endpoint) {
        let now = mono_ns();
        for peer in &mut self.peers {
            if let (Some(life), Some(state)) = (&mut peer.life, endpoint.registry.graph().writer(peer.slot.index)) {
                self.liveliness.update_liveliness(life, state.last_assertion(), now);
            }
        }
    }

    fn take_matched(&mut self) -> MatchedStatus {
        self.changes.take();
        let before = std::mem::replace(&mut self.current_taken, self.current);
        let current_change = self.current as i64 - before as i64;
        MatchedStatus { ever: self.ever.take(), current: self.current, current_change }
    }
}

/// The peer in this slot. `peers` is sorted by slot index.
fn find(peers: &mut [Peer], slot: SlotId) -> Option<&mut Peer> {
    let at = peers.binary_search_by_key(&slot.index, |peer| peer.slot.index).ok()?;
    peers.get_mut(at).filter(|peer| peer.slot == slot)
}
