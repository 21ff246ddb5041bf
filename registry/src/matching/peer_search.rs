//! Finds the peers (the matching endpoints) of slots that change. It either searches the *directory*, the registry's
//! table with one word for each slot, once for each slot, or makes one sorted copy of it for many slots.
//!
//! A context that leaves or is cleaned up after its death may own thousands of endpoints of one topic. A search for
//! each of them would take quadratic time.
//!
//! The same search also counts the [`successors`](Search::successors) of a closed data writer: the closed data writers
//! with newer samples, as after restarts of one publisher. Their samples may make the older ones unnecessary.

use crate::graph::entity::{Kind, SlotId};
use crate::graph::lookup::{Found, Graph, count_words};
use crate::layout::{HotCell, SlotState, Word};
use crate::matching::hash::TopicHash;
use crate::matching::qos::Qos;
use crate::memory::followers::Followers;
use shoal_shm::sync::{AtomicU64, Ordering, fence};
use shoal_shm::unread;
use std::hash::{DefaultHasher, Hash, Hasher};

/// For fewer slots than this, a search for each is cheaper than a snapshot, and allocates nothing.
const MIN_SLOTS_FOR_SNAPSHOT: usize = 64;

/// Where to find the peers of a slot.
pub(crate) struct Search<'a> {
    pub(crate) graph: Graph<'a>,
    /// The endpoints that existed when the search began. Without a snapshot, each call searches the current graph.
    snapshot: Option<Snapshot>,
}

/// A topic's hash, and a kind of endpoint.
type Key = (u64, u8);

/// Sorts the closed data writers of a topic: by group, and then the one with the oldest samples first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SortKey {
    /// The data writers of a group match the same readers, so the samples of one can replace those of another.
    group: u64,
    /// When a publisher sent its newest sample. 0: unknown.
    last_sent: u64,
    /// Orders the data writers by when they were closed.
    closed_at: u64,
}

/// Whether the data writers of a group must have the same deadline, lifespan and lease. The caller passes `Same` for a
/// reader that requests a deadline or a lease, because only such a reader's matches depend on them.
#[derive(Clone, Copy, Hash)]
pub(crate) enum Timing {
    Same,
    Any,
}

/// A copy of the directory, as two lists that are sorted by topic and kind.
#[derive(Default)]
struct Snapshot {
    /// The slots of live contexts.
    slots: Vec<(Key, u32)>,
    /// The CLOSED slots, each listed twice: once for each [`Timing`].
    closed: Vec<(Key, SortKey)>,
    /// A bit for the class of each publisher that followers had not subscribed to before the lists were made.
    newcomers: u64,
}

fn key(topic: TopicHash, kind: Kind) -> Key {
    (topic.0, kind as u8)
}

/// Loads when a data writer sent its newest sample. The caller has found the data writer CLOSED.
pub(crate) fn load_sent(word: &AtomicU64) -> u64 {
    // ORDERING(registry.ended): after the Acquire load of the slot's state; pairs with `store_sent`.
    word.load(Ordering::Relaxed)
}

impl<'a> Search<'a> {
    pub(crate) fn directory(graph: Graph<'a>) -> Self {
        Self { graph, snapshot: None }
    }

    /// Chooses the cheaper search for the peers of `count` slots. An endpoint that is missing from a snapshot has
    /// joined after this call. That endpoint sees whatever the caller stored before the call, so it needs no wake-up.
    pub(crate) fn for_slots(graph: Graph<'a>, count: usize) -> Self {
        let mut search = Self::directory(graph);
        if count >= MIN_SLOTS_FOR_SNAPSHOT {
            search.snapshot = Some(search.read_snapshot());
        }
        search
    }

    fn read_snapshot(&self) -> Snapshot {
        // ORDERING(registry.interest): the caller's changes are stored, then comes the fence, then the directory is
        // read; pairs with the fence in `announce` of an endpoint that joins.
        fence(Ordering::SeqCst);
        count_words(self.graph.map.slots());
        let mut snapshot =
            Snapshot { newcomers: Followers::of(self.graph).classes_of_newcomers(), ..Snapshot::default() };
        for slot in 0..self.graph.map.slots() as u32 {
            let Some(word) = self.graph.word(slot).filter(|word| word.is_readable()) else { continue };
            let Some(kind) = word.kind() else { continue };
            let Some(hot) = self.graph.map.hot(slot) else { continue };
            if word.state() == Some(SlotState::Closed) {
                let slot = SlotId { index: slot, incarnation: word.incarnation() };
                for timing in [Timing::Same, Timing::Any] {
                    snapshot.closed.push((key(word.topic(), kind), self.sort_key(slot, kind, hot, timing)));
                }
            } else if self.graph.is_live_entry(hot.owner().0, hot.ctx_id()) {
                snapshot.slots.push((key(word.topic(), kind), slot));
            }
        }
        snapshot.slots.sort_unstable();
        snapshot.closed.sort_unstable();
        snapshot
    }

    /// Like [`for_each_matching`](Graph::for_each_matching). This search may skip slots that are CLOSED or whose
    /// context is not live.
    pub(crate) fn for_each_peer(&self, kind: Kind, topic: TopicHash, match_key: u64, f: &mut dyn FnMut(Found<'_>)) {
        match &self.snapshot {
            None => self.graph.for_each_matching(kind, topic, match_key, f),
            Some(Snapshot { slots, .. }) => {
                let wanted = key(topic, kind);
                let from = &slots[slots.partition_point(|(key, _)| *key < wanted)..];
                let peers = from.iter().take_while(|(key, _)| *key == wanted).map(|(_, slot)| *slot as usize);
                self.graph.visit_each(self.graph.map.cells(peers), kind, topic, match_key, f);
            }
        }
    }

    /// Whether a follower may still have to subscribe to the publisher in this slot. Call this before searching for the
    /// publisher's subscriptions.
    pub(crate) fn is_newcomer(&self, slot: u32) -> bool {
        let classes = match &self.snapshot {
            None => Followers::of(self.graph).classes_of_newcomers(),
            Some(snapshot) => snapshot.newcomers,
        };
        classes & unread::class_of(slot) != 0
    }

    /// How many closed data writers of the same topic and [group](SortKey::group) have newer samples than this one.
    pub(crate) fn successors(&self, slot: u32, word: Word, hot: &HotCell, timing: Timing) -> usize {
        let Some(kind) = word.kind().filter(|_| word.state() == Some(SlotState::Closed)) else { return 0 };
        let topic = word.topic();
        let mine = self.sort_key(SlotId { index: slot, incarnation: word.incarnation() }, kind, hot, timing);
        // The upper bound of this group in the sort order.
        let last = SortKey { last_sent: u64::MAX, closed_at: u64::MAX, ..mine };
        match &self.snapshot {
            None => {
                let mut later = 0;
                self.graph.for_each_matching(kind, topic, hot.match_key(), &mut |f| {
                    if f.state == SlotState::Closed {
                        let other = self.sort_key(f.slot, kind, f.hot, timing);
                        later += usize::from(mine < other && other <= last);
                    }
                });
                later
            }
            Some(Snapshot { closed, .. }) => {
                let up_to = |sort_key| closed.partition_point(|entry| *entry <= (key(topic, kind), sort_key));
                up_to(last) - up_to(mine)
            }
        }
    }

    /// The group is a hash of the match key (topic and type), and for a publisher also of parts of its QoS.
    fn sort_key(&self, slot: SlotId, kind: Kind, hot: &HotCell, timing: Timing) -> SortKey {
        let closed_at = self.graph.closing_order(slot.index);
        let mut group = DefaultHasher::new();
        (hot.match_key(), timing).hash(&mut group);
        if kind != Kind::Publisher {
            return SortKey { group: group.finish(), last_sent: 0, closed_at };
        }
        let last_sent = self.graph.map.writer(slot.index).map_or(0, |writer| load_sent(&writer.last_sent));
        let offered = self.graph.profile(slot, hot).map(|qos| match timing {
            Timing::Same => Qos { depth: 0, ..qos },
            Timing::Any => Qos { depth: 0, deadline: 0, lifespan: 0, lease: 0, ..qos },
        });
        // Only publishers that agree in all of these are in one group.
        (offered, hot.qos().is_keyed(), hot.has_samples(), last_sent > 0).hash(&mut group);
        SortKey { group: group.finish(), last_sent, closed_at }
    }
}

#[cfg(test)]
mod tests {
    use crate::graph::identity::TypeHash;
    use crate::graph::lookup::WORDS_READ;
    use crate::{Interest, JoinOptions, Kind, Qos, Registration, Registry, SlotId, SlotState};
    use shoal_shm::doorbell::DoorbellId;
    use shoal_shm::segment::Access;
    use shoal_shm::sync::Ordering;
    use std::path::PathBuf;
    use std::sync::Arc;

    const MANY: usize = 1000;
    /// How many directory words may be read per slot. One scan for each slot would read far more.
    const WORDS_FOR_EACH: usize = 20;

    /// A folder that is removed with this value.
    struct Root(PathBuf);

    impl Root {
        fn new(test: &str) -> Root {
            let root = PathBuf::from(format!("/dev/shm/shoal-search-{test}-{}", std::process::id()));
            std::fs::create_dir_all(&root).expect("a folder");
            Root(root)
        }

        fn join(&self) -> Arc<Registry> {
            let root = self.0.clone();
            Registry::join(&JoinOptions {
                root,
                access: Access::Owner,
                domain: "1".into(),
                enclave: "/".into(),
                scope: Default::default(),
            })
            .expect("room")
        }
    }

    impl Drop for Root {
        fn drop(&mut self) {
            let _ = std::fs::remove_dir_all(&self.0);
        }
    }

    /// Registers an endpoint. A publisher has sent one sample. A subscription has a depth of `depth`, and has read
    /// nothing.
    fn enter(registry: &Registry, kind: Kind, name: &str, depth: u32) -> SlotId {
        let (qos, type_hash) = (Qos { depth, ..Qos::default() }, TypeHash { version: 1, value: [1; 32] });
        let entry =
            Registration { kind, name, type_name: "T", node: None, type_hash, qos, endpoint: 1, flags: 0, site: 0 };
        let slot = registry.slots().claim(&entry).expect("room");
        registry.slots().publish(slot);
        let hot = registry.graph().hot(slot.index).expect("claimed");
        match kind {
            Kind::Publisher => hot.head().store(1, Ordering::Relaxed),
            _ => hot.pending().store(u64::MAX, Ordering::Relaxed),
        }
        slot
    }

    #[track_caller]
    fn is_linear(what: impl FnOnce()) {
        WORDS_READ.set(0);
        what();
        assert!(WORDS_READ.get() <= WORDS_FOR_EACH * MANY, "{} words for {MANY} publishers", WORDS_READ.get());
    }

    #[test]
    fn a_context_with_many_endpoints_leaves_in_linear_time_and_wakes_their_peers() {
        let root = Root::new("leaves");
        let (leaver, other) = (root.join(), root.join());
        for name in (0..MANY).map(|i| format!("/t{}", i % (MANY / 2))) {
            enter(&leaver, Kind::Publisher, &name, 1);
            enter(&leaver, Kind::Subscription, &name, 1);
        }
        other.own(enter(&other, Kind::Publisher, "/t77", 1)).want(Interest::MATCHED);
        let _ = other.doorbell().at(DoorbellId::CALLBACKS).arm();
        is_linear(|| drop(leaver));
        assert!(!other.doorbell().is_parked(), "the peer was not woken");
        assert_eq!(other.graph().usage().slots, 1);
    }

    #[test]
    fn many_publishers_of_one_topic_linger_and_are_reaped_in_linear_time() {
        const DEPTH: usize = 100;
        let root = Root::new("lingers");
        let (leaver, other) = (root.join(), root.join());
        let reader = enter(&other, Kind::Subscription, "/t", DEPTH as u32);
        let publishers: Vec<_> = (0..MANY).map(|_| enter(&leaver, Kind::Publisher, "/t", 1)).collect();
        is_linear(|| drop(leaver));
        let kept: Vec<_> =
            publishers.iter().filter(|s| other.graph().slot_state(**s) == Some(SlotState::Closed)).collect();
        assert!(kept.into_iter().eq(&publishers[MANY - DEPTH..]), "the newest fill the reader's history");
        is_linear(|| other.sweep_now());
        assert_eq!(other.graph().usage().slots, 1 + DEPTH);
        other.graph().hot(reader.index).expect("claimed").pending().store(0, Ordering::Relaxed);
        is_linear(|| other.sweep_now());
        assert_eq!((other.graph().usage().slots, other.graph().usage().contexts), (1, 1));
    }

    #[test]
    fn many_closed_publishers_are_checked_in_linear_time() {
        let root = Root::new("closed");
        let registry = root.join();
        enter(&registry, Kind::Subscription, "/t", 100);
        let slots: Vec<_> = (0..MANY).map(|_| enter(&registry, Kind::Publisher, "/t", 1)).collect();
        for slot in &slots {
            registry.slots().close(*slot);
        }
        is_linear(|| {
            let lingering = registry.lingering(MANY);
            assert!(slots.iter().filter(|slot| !lingering.is_drained(**slot)).eq(&slots[MANY - 100..]));
        });
    }

    #[test]
    fn publishers_of_topics_that_nobody_reads_come_and_go_without_a_scan() {
        let root = Root::new("unread");
        let registry = root.join();
        is_linear(|| {
            let slots: Vec<_> = (0..MANY).map(|i| enter(&registry, Kind::Publisher, &format!("/t{i}"), 1)).collect();
            for slot in slots {
                registry.slots().withdraw(slot);
            }
        });
    }
}
