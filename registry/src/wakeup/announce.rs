//! Notifying peers that the graph has changed. Generation counters inform processes that poll anyway, and doorbells
//! wake the processes that asked to be woken.
//!
//! 1. A context or an endpoint that wants to be woken stores its request, executes a fence, and then reads the
//!    generation.
//! 2. A context that changes a slot increments the generations, executes a fence, and then checks for requests.
//!
//! So either the requester sees the change, or the changing context sees the request and rings the doorbell. An
//! endpoint is woken only for changes that concern it: thousands of endpoints that only want to be notified of
//! mismatches sleep through every other join.

use crate::graph::entity::{Kind, SlotId};
use crate::graph::lookup::Graph;
use crate::layout::{HotCell, SlotState, Word, bitmap, generation_index};
use crate::matching::hash::TopicHash;
use crate::matching::hot_qos::Interest;
use crate::matching::peer_search::Search;
use crate::matching::qos::qos_compatible;
use crate::registry::Registry;
use crate::wakeup::handshake::increment_generation;
use shoal_shm::sync::{AtomicU64, Ordering, fence};
use std::sync::Arc;

/// Announces changes of slots, and wakes the contexts that asked for them.
#[derive(Clone, Copy)]
pub struct Announcer<'a> {
    graph: Graph<'a>,
}

impl<'a> Announcer<'a> {
    #[inline]
    pub(crate) fn of(graph: Graph<'a>) -> Self {
        Self { graph }
    }

    /// Increments the generations for a slot of this kind and topic, and wakes the contexts that watch the graph.
    /// `new_slot` is the slot's index if it has just become visible.
    pub(crate) fn announce(self, kind: Kind, topic: TopicHash, new_slot: Option<u32>) {
        // ORDERING(registry.watch): the generations are incremented, then comes the fence of the last
        // `increment_generation`, then the bitmap and the wake-up requests are read; pairs with `watch_graph` and
        // `want`. The same fence is between a joiner's registration and its load of the heads, where it pairs with the
        // fence that a publisher executes after its commit.
        self.increment_topic_generation(kind, topic, new_slot);
        increment_generation(&self.graph.map.header().graph_generation);
        self.wake_watchers();
    }

    /// Increments the generation of an endpoint, so that its peers search the topic again. Wakes no thread.
    pub(crate) fn increment_topic_generation(self, kind: Kind, topic: TopicHash, new_slot: Option<u32>) {
        if let Some(list) = generation_index(kind, topic) {
            // ORDERING(registry.generation): Release; a peer that sees the new generation sees what has changed.
            let before = increment_generation(&self.graph.map.generations()[list]);
            self.graph.index.record_own_change(list, before, new_slot);
        }
    }

    /// Announces a change of the graph for a slot of this context, after data of that slot has changed outside the
    /// registry.
    pub fn announce_graph_change(self, s: SlotId) {
        if let Some((word, kind)) = self.graph.word(s.index).and_then(|word| Some((word, word.kind()?))) {
            self.announce(kind, word.topic(), None);
        }
    }

    /// Announces that this slot has entered or left the graph, and wakes the interested peers.
    pub(crate) fn announce_slot(self, search: &Search<'_>, index: u32, word: Word) {
        if let Some(kind) = word.kind() {
            self.announce(kind, word.topic(), None);
            self.wake_interested(search, index, word);
        }
    }

    fn wake_watchers(self) {
        for doorbell in bitmap::members(&self.graph.map.header().watch).filter_map(|ctx| self.graph.doorbell_of(ctx)) {
            doorbell.wake_after_fence();
        }
    }

    /// Rings the peers that want to know what just happened to this slot. The caller has announced the change.
    fn wake_interested(self, search: &Search<'_>, index: u32, word: Word) {
        let Some(peer_kind) = word.kind().and_then(Kind::topic_peer) else { return };
        let Some(hot) = self.graph.map.hot(index) else { return };
        let has_joined = word.state() == Some(SlotState::Live);
        let own = SlotId { index, incarnation: word.incarnation() };
        search.for_each_peer(peer_kind, word.topic(), 0, &mut |peer| {
            let interest = peer.hot.qos().interest();
            if interest == Interest::default() || peer.state == SlotState::Closed {
                return;
            }
            let has_same_type = peer.hot.match_key() == hot.match_key();
            let change = match (has_same_type, has_joined) {
                (false, false) => return,
                (false, true) => Interest::INCOMPATIBLE_TYPE,
                (true, false) => Interest::PEER_LEFT,
                (true, true) if self.is_compatible(own, hot, peer.slot, peer.hot, peer_kind) => Interest::MATCHED,
                (true, true) => Interest::INCOMPATIBLE_QOS,
            };
            if interest.meets(change)
                && let Some(doorbell) = self.graph.doorbell_of(peer.hot.owner().0)
            {
                doorbell.wake_after_fence();
            }
        });
    }

    /// Wakes the matching peers that asked for match events, after the state of the slot `s` of this context has
    /// changed.
    pub fn wake_matched(self, s: SlotId) {
        let Some(word) = self.graph.word(s.index).filter(|word| word.incarnation() == s.incarnation) else { return };
        let Some(peer_kind) = word.kind().and_then(Kind::topic_peer) else { return };
        let Some(hot) = self.graph.map.hot(s.index) else { return };
        // ORDERING(registry.interest): the change is stored, then comes the fence, then the peers' wake-up requests are
        // read; pairs with the fence in `want`.
        fence(Ordering::SeqCst);
        self.graph.for_each_matching(peer_kind, word.topic(), hot.match_key(), &mut |peer| {
            if peer.hot.qos().interest().meets(Interest::MATCHED)
                && let Some(doorbell) = self.graph.doorbell_of(peer.hot.owner().0)
            {
                doorbell.wake_after_fence();
            }
        });
    }

    fn is_compatible(self, own: SlotId, hot: &HotCell, peer: SlotId, peer_hot: &HotCell, peer_kind: Kind) -> bool {
        let (Some(mine), Some(theirs)) = (self.graph.profile(own, hot), self.graph.profile(peer, peer_hot)) else {
            return false;
        };
        match peer_kind {
            Kind::Subscription => qos_compatible(&mine, &theirs).is_ok(),
            _ => qos_compatible(&theirs, &mine).is_ok(),
        }
    }

    /// Undoes [`watch_graph`](crate::Registry::watch_graph), for any context.
    pub(crate) fn unwatch(self, ctx: usize) {
        bitmap::clear(&self.graph.map.header().watch, ctx);
    }
}

/// Remembers the last change of the graph that was reported to its owner. Several threads may use it at once.
pub struct GraphChanges {
    registry: Arc<Registry>,
    /// The graph's generation at the last report.
    reported: AtomicU64,
}

impl GraphChanges {
    /// Starts tracking. All changes up to now count as reported.
    pub fn new(registry: &Arc<Registry>) -> GraphChanges {
        GraphChanges { registry: registry.clone(), reported: AtomicU64::new(registry.graph().graph_generation()) }
    }

    /// The registry with the graph.
    pub fn registry(&self) -> &Arc<Registry> {
        &self.registry
    }

    /// Whether there is a change to report.
    pub fn has_changes(&self) -> bool {
        // Load `reported` with Acquire and before the generation: a thread that sees another thread's report then sees
        // that generation or a later one.
        self.reported.load(Ordering::Acquire) != self.registry.graph().graph_generation()
    }

    /// Marks all changes as reported, and returns whether there were any. If several threads call this at once, only
    /// one gets true.
    pub fn report(&self) -> bool {
        let now = self.registry.graph().graph_generation();
        self.reported.swap(now, Ordering::AcqRel) != now
    }
}
