//! [`Graph`], the read-only queries of the registry: finding a topic's endpoints, and reading single slots, contexts
//! and generation counters. Each node or endpoint has a slot. The directory has one word for each slot, with its state,
//! kind, topic hash and incarnation.
//!
//! Each result is read under the slot's directory word, which acts as a seqlock. So a result never mixes the data of
//! two entities that used the same slot.

use crate::graph::entity::{Kind, SlotId};
use crate::graph::snapshot::{Detail, Usage};
use crate::graph::topic_index::{MAX_LIST, TopicIndex};
use crate::layout::bitmap::is_marked;
use crate::layout::{
    BLOCK, ContextEntry, ContextState, DetailWords, End, HotCell, Map, ReaderState, SlotState, Word, WriterState,
    generation_index, seqlock,
};
use crate::matching::hash::TopicHash;
use crate::matching::hot_qos::FLAG_REMOTE;
use crate::matching::qos::Qos;
use crate::matching::scope::Scope;
use shoal_shm::bits::bits;
use shoal_shm::doorbell::Doorbells;
use shoal_shm::ring;
use shoal_shm::sync::{AtomicU64, Ordering};

#[cfg(test)]
thread_local! {
    /// How many directory words the searches of this thread have read.
    pub(crate) static WORDS_READ: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// Lets tests count the work of searches.
#[inline(always)]
pub(crate) fn count_words(_words: usize) {
    #[cfg(test)]
    WORDS_READ.set(WORDS_READ.get() + _words);
}

/// An endpoint that a search has found. Another entity may reuse its slot at any time, so compare the hot cell's
/// `ctx_id` before using the cell later.
pub struct Found<'a> {
    /// The endpoint's index in the directory, and the incarnation of that slot.
    pub slot: SlotId,
    /// Publisher, subscription, service, client or node.
    pub kind: Kind,
    /// The state of the slot: JOINING, LIVE or CLOSED.
    pub state: SlotState,
    /// The endpoint's hot cell.
    pub hot: &'a HotCell,
}

impl Found<'_> {
    /// Whether the endpoint has finished joining, and so receives every sample that is sent from now on. A reader that
    /// is still joining may start after a sample that is sent now.
    pub fn has_joined(&self) -> bool {
        seqlock::has_joined(self.state)
    }
}

/// Finds the nodes, endpoints and contexts of a domain, and their words in shared memory.
#[derive(Clone, Copy)]
pub struct Graph<'a> {
    pub(crate) map: &'a Map,
    pub(crate) index: &'a TopicIndex,
}

impl<'a> Graph<'a> {
    /// The [`HotCell`] of a slot. `None` for an index that was never in use.
    #[inline]
    pub fn hot(self, index: u32) -> Option<&'a HotCell> {
        self.map.hot(index)
    }

    /// The state of a slot. `None` if another entity has reused the slot, or if the slot is not visible.
    #[inline]
    pub fn slot_state(self, s: SlotId) -> Option<SlotState> {
        self.word(s.index).filter(|word| word.incarnation() == s.incarnation && word.is_readable())?.state()
    }

    /// The reading half of the endpoint in a slot. `None` for an index that was never in use.
    #[inline]
    pub fn reader(self, index: u32) -> Option<&'a ReaderState> {
        self.map.reader(index)
    }

    /// The writing half of the endpoint in a slot. `None` for an index that was never in use.
    #[inline]
    pub fn writer(self, index: u32) -> Option<&'a WriterState> {
        self.map.writer(index)
    }

    /// The last response that a reliable KEEP_ALL client has read, if that response came from `service`.
    pub fn last_response(self, client: SlotId, service: SlotId) -> Option<crate::Position> {
        let position = crate::Position(shoal_shm::credit::acked(&self.map.reader(client.index)?.last_response));
        position.is_of(service).then_some(position)
    }

    /// The directory word of a slot: its state, kind, incarnation and topic hash.
    #[inline]
    pub(crate) fn word(self, index: u32) -> Option<Word> {
        self.map.word(index)
    }

    /// Whether the hot cell names this context as the slot's owner. Meaningless for a FREE or CLAIMED slot.
    pub(crate) fn belongs_to(self, index: u32, ctx: u16, id: u64) -> bool {
        self.map.hot(index).is_some_and(|hot| hot.ctx_id() == id && hot.owner().0 == ctx)
    }

    /// The doorbells of any context. `None` for an index that was never used.
    #[inline]
    pub fn doorbell_of(self, ctx: u16) -> Option<Doorbells<'a>> {
        self.map.context(usize::from(ctx))?.doorbells()
    }

    /// Makes the callback thread of a reader's context check that reader. The caller has marked the reader, and wakes
    /// the thread afterwards.
    #[inline]
    pub fn set_ready(self, reader: SlotId, hot: &HotCell) {
        if let Some(entry) = self.map.context(hot.owner().0.into()) {
            entry.ready_mask().set(reader.index);
        }
    }

    /// Whether the context table lists this context as live. Makes no system call, so a context that was just killed
    /// still counts as live.
    pub fn is_live_entry(self, ctx: u16, ctx_id: u64) -> bool {
        self.map
            .context(usize::from(ctx))
            .is_some_and(|e| e.word().state() == Some(ContextState::Live) && e.id() == ctx_id)
    }

    /// The ROS 2 distribution of the context that owns an endpoint, if that context has named one.
    pub fn distribution_of(self, endpoint: &Detail) -> Option<String> {
        let (context, _) = self.hot(endpoint.slot.index)?.owner();
        self.map.context(usize::from(context))?.distribution(endpoint.ctx_id)
    }

    /// The enclave of a context, by its index and id. `None` when the context has left.
    pub fn enclave_of(self, ctx: u16, ctx_id: u64) -> Option<String> {
        let entry = self.map.context(usize::from(ctx))?;
        // Compare the id last: if the id is unchanged, the enclave that was read before belongs to this context.
        entry.enclave().filter(|_| entry.id() == ctx_id)
    }

    /// Calls `f` for every visible (JOINING, LIVE or CLOSED) slot of this kind and topic whose match key (a hash of
    /// topic and type) equals `match_key` (0: any key), in the order of the slots. Does not check whether the owners
    /// are alive. No lock is held during `f`, so `f` blocks no other thread, but it may get outdated data.
    pub fn for_each_matching(self, kind: Kind, topic: TopicHash, match_key: u64, f: &mut dyn FnMut(Found<'_>)) {
        let mut buffer = [0; MAX_LIST];
        match generation_index(kind, topic).and_then(|list| self.index.find(self.map, list, &mut buffer)) {
            Some(slots) => {
                let cells = self.map.cells(slots.iter().map(|&slot| slot.into()));
                self.visit_each(cells, kind, topic, match_key, f);
            }
            None => self.scan(kind, topic, match_key, f),
        }
    }

    #[cold]
    fn scan(self, kind: Kind, topic: TopicHash, match_key: u64, f: &mut dyn FnMut(Found<'_>)) {
        for (first, block) in (0..).step_by(BLOCK).zip(self.map.directory()) {
            self.visit_each((first..).zip(block), kind, topic, match_key, f);
        }
    }

    /// Like [`for_each_matching`](Self::for_each_matching), but checks only slots in the classes (slot index modulo 64)
    /// whose bits are set in `classes`.
    pub fn for_each_in_classes(
        self,
        classes: u64,
        kind: Kind,
        topic: TopicHash,
        match_key: u64,
        f: &mut dyn FnMut(Found<'_>),
    ) {
        for class in bits(classes) {
            let cells = self.map.cells((class.trailing_zeros() as usize..self.map.slots()).step_by(64));
            self.visit_each(cells, kind, topic, match_key, f);
        }
    }

    /// Calls `f` for those of the slots that have the wanted kind, topic and match key.
    pub(crate) fn visit_each<'c>(
        self,
        cells: impl Iterator<Item = (usize, &'c AtomicU64)>,
        kind: Kind,
        topic: TopicHash,
        match_key: u64,
        f: &mut dyn FnMut(Found<'_>),
    ) {
        for (index, cell) in cells {
            count_words(1);
            if Word(cell.load(Ordering::Relaxed)).topic() == topic {
                self.visit(index as u32, cell, kind, topic, match_key, f);
            }
        }
    }

    fn visit(
        self,
        index: u32,
        cell: &AtomicU64,
        kind: Kind,
        topic: TopicHash,
        match_key: u64,
        f: &mut dyn FnMut(Found<'_>),
    ) {
        let is_wanted = |w: Word| w.topic() == topic && w.kind() == Some(kind);
        // Do not touch the hot cell of a slot that is not wanted.
        let read = |w: Word| is_wanted(w).then(|| self.map.hot(index)).flatten().map(|hot| (hot, hot.match_key()));
        let Some((word, (hot, key))) = seqlock::read(cell, read) else { return };
        let Some(state) = word.state() else { return };
        if match_key == 0 || key == match_key {
            f(Found { slot: SlotId { index, incarnation: word.incarnation() }, kind, state, hot });
        }
    }

    /// A copy of a slot's data. `None` if another entity has reused the slot, if the slot is not visible, or if it
    /// holds invalid values.
    pub fn detail(self, s: SlotId) -> Option<Detail> {
        self.map.detail_of(s.index).filter(|detail| detail.slot == s)
    }

    /// Every JOINING or LIVE slot whose context the table shows as live. [`sweep`](crate::Registry::sweep) removes dead
    /// contexts from the table.
    pub fn snapshot(self) -> Vec<Detail> {
        self.entries_of(&Kind::ALL).collect()
    }

    /// Like [`snapshot`](Self::snapshot), but one at a time and of these kinds only. Slots of other kinds are not
    /// copied: in a large domain, almost all slots are of other kinds.
    pub fn entries_of(self, kinds: &'a [Kind]) -> impl Iterator<Item = Detail> + 'a {
        // Read the live contexts once, so that all entities of a dead context vanish from the graph together.
        let live = self.live_ids();
        let in_graph = move |d: &Detail| {
            d.state != SlotState::Closed && live.get(usize::from(d.ctx)).is_some_and(|id| *id == Some(d.ctx_id))
        };
        self.cells_of(kinds).filter_map(move |(index, _)| self.map.detail_of(index)).filter(in_graph)
    }

    /// The slots of the LIVE entities among [`entries_of`](Self::entries_of) that a context with this scope sees. This
    /// copies no names, and so is much faster.
    pub fn live_slots(self, kinds: &[Kind], scope: Scope) -> Vec<SlotId> {
        let live = self.live_ids();
        let is_shown = |hot: &&HotCell| {
            live.get(usize::from(hot.owner().0)) == Some(&Some(hot.ctx_id())) && scope.sees(hot.qos().scope())
        };
        let slot = |(index, cell)| {
            let (word, _) = seqlock::read(cell, |_| self.map.hot(index).filter(is_shown))?;
            (word.state()? == SlotState::Live).then(|| SlotId { index, incarnation: word.incarnation() })
        };
        self.cells_of(kinds).filter_map(slot).collect()
    }

    /// Each visible endpoint of this kind, after the slot of its node.
    pub fn nodes_of_endpoints(self, kind: Kind) -> Vec<(SlotId, SlotId)> {
        let pair = |(index, cell)| {
            let (word, node) = seqlock::read(cell, |_| self.map.detail(index)?.node())?;
            (word.kind()? == kind).then(|| (node, SlotId { index, incarnation: word.incarnation() }))
        };
        self.cells_of(&[kind]).filter_map(pair).collect()
    }

    /// The directory words that have one of these kinds now, with their indices.
    fn cells_of(self, kinds: &[Kind]) -> impl Iterator<Item = (u32, &'a AtomicU64)> {
        let has_kind =
            |cell: &AtomicU64| Word(cell.load(Ordering::Relaxed)).kind().is_some_and(|it| kinds.contains(&it));
        (0..).zip(self.map.directory().flatten()).filter(move |(_, cell)| has_kind(cell))
    }

    /// Whether the owner of an endpoint is in the graph. The cleanup after a death frees the slots of a dead context
    /// one by one, but the graph loses them all at once.
    pub fn has_owner(self, found: &Found<'_>) -> bool {
        self.is_live_entry(found.hot.owner().0, found.hot.ctx_id())
    }

    /// Whether the context of an endpoint was shut down. Such a reader stays in the graph, but never takes again. So no
    /// data writer waits for it or keeps a sample for it.
    #[inline]
    pub fn has_shut_down(self, endpoint: &HotCell) -> bool {
        // Each response asks this. The bit is in a cache line that rarely changes, and is cheaper to find.
        let ctx = endpoint.owner().0;
        is_marked(&self.map.header().has_orphan_hazards, ctx.into()) && self.end_of(ctx) == End::ShutDown
    }

    /// How the last context with this index has ended.
    pub(crate) fn end_of(self, ctx: u16) -> End {
        self.map.context(ctx.into()).map_or(End::Running, |entry| entry.end())
    }

    /// How full the domain is, for tools and tests.
    pub fn usage(self) -> Usage {
        self.map.usage()
    }

    fn live_ids(self) -> Vec<Option<u64>> {
        let id = |e: &ContextEntry| (e.word().state() == Some(ContextState::Live)).then(|| e.id());
        (0..self.map.header().contexts_high()).map(|i| self.map.context(i).and_then(id)).collect()
    }

    /// The part of a QoS profile that decides whether endpoints match. Reads the endpoint's detail slot, which has the
    /// whole profile, only if the QoS profile has a deadline or a lease. Most matches need only the hot cells, which
    /// are contiguous in memory.
    pub fn profile(self, s: SlotId, hot: &HotCell) -> Option<Qos> {
        hot.qos().for_match().or_else(|| self.qos_of(s))
    }

    /// The full QoS profile of a visible slot. `None` as for [`detail`](Self::detail). Allocates nothing.
    pub fn qos_of(self, s: SlotId) -> Option<Qos> {
        self.words_of(s)?.qos()
    }

    /// The name and the type name of a visible slot. `None` as for [`detail`](Self::detail).
    pub fn names_of(self, s: SlotId) -> Option<(String, String)> {
        let words = self.words_of(s)?;
        words.name().zip(words.type_name())
    }

    /// The flags with which a visible slot was registered. `None` in the same cases as [`qos_of`](Self::qos_of).
    pub fn flags_of(self, s: SlotId) -> Option<u64> {
        Some(self.words_of(s)?.flags())
    }

    /// The [site](crate::Registration::site) of a proxy. `None` if another entity has reused the slot.
    pub fn site_of(self, s: SlotId) -> Option<u64> {
        Some(self.words_of(s)?.site())
    }

    /// Whether a visible slot has this name. `None` in the same cases as [`qos_of`](Self::qos_of).
    pub fn has_name(self, s: SlotId, name: &str) -> Option<bool> {
        let (word, is_same) =
            seqlock::read(self.map.cell(s.index)?, |_| Some(self.map.detail(s.index)?.has_name(name)))?;
        (word.incarnation() == s.incarnation).then_some(is_same)
    }

    /// Whether two visible slots have the same type name. It does not allocate.
    pub fn have_same_type_name(self, one: SlotId, other: SlotId) -> bool {
        let (Some(one), Some(other)) = (self.words_of(one), self.words_of(other)) else { return false };
        one.has_type_name_of(&other)
    }

    /// Whether `peer` is the proxy of a remote endpoint that has the type name of `own`, but no type hash. The bridge
    /// will replace such a proxy with one that has the hash of the local endpoints. `None` if a slot is not visible. It
    /// does not allocate.
    pub fn awaits_type_hash(self, peer: SlotId, own: SlotId) -> Option<bool> {
        let peer = self.words_of(peer)?;
        let lacks_hash = peer.flags() & FLAG_REMOTE != 0 && !peer.type_hash().is_known();
        Some(lacks_hash && peer.has_type_name_of(&self.words_of(own)?))
    }

    fn words_of(self, s: SlotId) -> Option<DetailWords> {
        self.map.copy(s.index).filter(|copied| copied.word.incarnation() == s.incarnation).map(|copied| copied.words)
    }

    /// When the entity in a slot was created, in ns of CLOCK_MONOTONIC.
    pub fn creation_time(self, index: u32) -> u64 {
        self.map.record(index).map_or(0, |record| record.since())
    }

    /// The graph generation at which a CLOSED slot was closed (its `closed_at` stamp). A slot that has no stamp yet
    /// counts as the newest.
    pub(crate) fn closing_order(self, slot: u32) -> u64 {
        match self.map.writer(slot).map_or(0, |writer| writer.closed_at.load(Ordering::Relaxed)) {
            0 => u64::MAX,
            stamp => stamp,
        }
    }

    /// The word that locates a publisher's table with a ring for each key. Only the publisher writes it. It is valid
    /// only if the publisher [has keys](crate::HotQos::is_keyed), and for a reader that has seen one of its samples.
    pub fn key_table(self, s: SlotId) -> Option<&'a AtomicU64> {
        Some(&self.map.writer(s.index)?.key_table)
    }

    /// The publishers of the graph, and the ended ones that were created at `since` or later and still have slots.
    pub fn publishers_with_ended(self, since: u64) -> Vec<Detail> {
        let indices = 0..self.map.slots() as u32;
        let publishers = indices.filter(|index| self.word(*index).is_some_and(|it| it.kind() == Some(Kind::Publisher)));
        let is_listed = |publisher: &Detail| match publisher.state {
            SlotState::Joining => false,
            SlotState::Live if self.is_live_entry(publisher.ctx, publisher.ctx_id) => true,
            _ => self.creation_time(publisher.slot.index) >= since,
        };
        publishers.filter_map(|index| self.map.detail_of(index)).filter(is_listed).collect()
    }

    /// A counter that increases whenever a publisher or client in the topic's hash bucket changes. Several topics share
    /// a bucket. Read it before searching for those endpoints, so that a change during the search causes another
    /// search.
    #[inline]
    pub fn writers_generation(self, topic: TopicHash) -> u64 {
        load_generation(self.map.writers_gen(topic))
    }

    /// Like [`writers_generation`](Self::writers_generation), for the subscriptions and services in the topic's bucket.
    #[inline]
    pub fn readers_generation(self, topic: TopicHash) -> u64 {
        load_generation(self.map.readers_gen(topic))
    }

    /// Like [`readers_generation`](Self::readers_generation), for a data writer that has just committed a sample. A
    /// reader that joins after this call finds the sample itself.
    #[inline]
    pub fn readers_after_commit(self, topic: TopicHash) -> u64 {
        ring::generation_after_commit(self.map.readers_gen(topic))
    }

    /// A counter that increases with every change of the graph.
    #[inline]
    pub fn graph_generation(self) -> u64 {
        load_generation(&self.map.header().graph_generation)
    }

    /// How many contexts have left the domain. When the count changes, this process may still have memory of a departed
    /// context mapped.
    #[inline]
    pub fn departures(self) -> u64 {
        self.map.header().departures.load(Ordering::Relaxed)
    }

    /// How many local nodes that are not hidden have ended without a shutdown and not with status 0, or were reported
    /// as failed. A node may count twice. The count increases before the node leaves the graph.
    pub fn deaths(self) -> u64 {
        self.map.header().deaths.load(Ordering::Relaxed)
    }
}

#[inline]
fn load_generation(generation: &AtomicU64) -> u64 {
    // ORDERING(registry.generation): Acquire; pairs with `announce`: what changed is visible.
    generation.load(Ordering::Acquire)
}
