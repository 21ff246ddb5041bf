//! The [`Rank`] of a sample of any data writer in the domain: how firmly the sample has to be kept. A process computes
//! the rank before it evicts the sample.
//!
//! The evictor cannot ask the data writer, which may be stopped. So it applies the data writer's own rule
//! ([`retention`]) to what the registry shows of the data writer and of its readers. It does that once for each
//! [`Route`]: a sender with the addressee of its samples, which is all matched readers, one client, or the sender's own
//! key table (its copies of the newest samples of each key). The lowest rank is `Expendable`, the highest `Promised`.

use std::collections::HashMap;

use shoal_registry::{
    Detail, Found, HotCell, Kind, Rank, ReaderFacts, Registry, Reliability, Retention, SampleKind, SlotId, SlotState,
    TopicHash, WriterFacts, retention,
};
use shoal_shm::credit::read_by;
use shoal_shm::offer::{Route, Sample};
use shoal_shm::ring;

use crate::domain::extensions::work_queue;
use crate::domain::matching;
use crate::domain::memory::peer_mappings::Peers;
use crate::domain::wakeup::unread_marks::{class_bit, is_drained, released_key, wants_unread};
use crate::values::clock::{FOLLOWER_TIMEOUT, mono_ns};

/// Which samples of one route are still needed.
#[derive(Clone, Copy)]
struct RouteNeeds {
    /// How many samples are kept at each rank, counted backwards from sample `head`. A sample older than all of those
    /// never becomes needed again: the history only moves forward, and a new subscription starts at the history or at
    /// the head.
    kept: Retention,
    head: u64,
    /// The age in ns at which a sample expires.
    lifespan: u64,
    /// A follower may still subscribe, and would read the recent samples.
    awaits_follower: bool,
    has_readers: bool,
    has_ended: bool,
}

impl RouteNeeds {
    /// All samples have this rank. With `None`, no sample is needed.
    fn all(rank: Option<Rank>) -> Self {
        let kept = rank.map(|rank| Retention::default().with(rank, u64::MAX)).unwrap_or_default();
        Self { kept, head: 0, lifespan: u64::MAX, awaits_follower: false, has_readers: true, has_ended: false }
    }
}

/// Computes the ranks of samples. The caller must read which samples are offered for eviction before it creates the
/// ranker. A data writer marks its readers before it offers a sample, so a reader without a mark by now has read it.
pub(super) struct SampleRanker<'a> {
    registry: &'a Registry,
    peers: &'a Peers,
    /// The size of the file system.
    total_bytes: u64,
    by_route: HashMap<Route, RouteNeeds>,
}

impl<'a> SampleRanker<'a> {
    pub(super) fn new(registry: &'a Registry, peers: &'a Peers) -> Self {
        let total_bytes = registry.dir().space().map_or(u64::MAX, |space| space.total);
        Self { registry, peers, total_bytes, by_route: HashMap::new() }
    }

    /// The rank of a sample. `None`: no reader would get it. `block_len` is the size of the sample's block. The size
    /// from the first call for a route is used for all samples of that route.
    pub(super) fn rank_of(&mut self, sample: &Sample, sent_at: u64, block_len: u64) -> Option<Rank> {
        let needs = self.needs(sample.route, block_len);
        let age = mono_ns().saturating_sub(sent_at);
        if age >= needs.lifespan {
            return None;
        }
        let rank = needs.kept.rank_of(needs.head.saturating_sub(sample.sequence));
        if rank.is_none() && needs.awaits_follower && age < FOLLOWER_TIMEOUT {
            return Some(Rank::Expendable);
        }
        rank
    }

    /// Whether the sender of a route has ended. `block_len` is the size of one of its blocks.
    pub(super) fn has_ended(&mut self, route: Route, block_len: u64) -> bool {
        self.needs(route, block_len).has_ended
    }

    /// Whether a route has no reader at all. `block_len` is the size of one of its blocks.
    pub(super) fn has_no_reader(&mut self, route: Route, block_len: u64) -> bool {
        !self.needs(route, block_len).has_readers
    }

    fn needs(&mut self, route: Route, block_len: u64) -> RouteNeeds {
        let needs = self.by_route.get(&route).copied().unwrap_or_else(|| self.compute_needs(route, block_len));
        self.by_route.insert(route, needs);
        needs
    }

    fn compute_needs(&self, route: Route, block_len: u64) -> RouteNeeds {
        let Some(sender) =
            SlotId::of_word(route.sender).filter(|slot| self.registry.graph().slot_state(*slot).is_some())
        else {
            return RouteNeeds::all(None);
        };
        match SlotId::of_word(route.addressee) {
            Some(addressee) if addressee == sender => self.needs_of_key_table(sender, block_len),
            Some(client) => self.needs_of_client(sender, client),
            // If the readers' needs cannot be read from the registry, keep all samples.
            None => self.needs_of_readers(sender, block_len).unwrap_or(RouteNeeds::all(Some(Rank::Promised))),
        }
    }

    /// A reader would mistake an evicted copy in a key table for a replaced one, and the loss would go unreported. All
    /// copies are therefore kept until they expire, as long as the publisher has a history or a reader has unread
    /// samples.
    fn needs_of_key_table(&self, publisher: SlotId, block_len: u64) -> RouteNeeds {
        let Some(ring) = self.needs_of_readers(publisher, block_len) else {
            return RouteNeeds::all(Some(Rank::Promised));
        };
        let is_needed = ring.kept.wanted() > 0;
        RouteNeeds { lifespan: ring.lifespan, ..RouteNeeds::all(is_needed.then_some(Rank::Promised)) }
    }

    /// The responses of a service are needed until their client has read them.
    fn needs_of_client(&self, service: SlotId, client: SlotId) -> RouteNeeds {
        let graph = self.registry.graph();
        let is_behind =
            graph.hot(client.index).is_some_and(|cell| wants_unread(self.registry, cell, class_bit(service)));
        let is_unread = is_behind && graph.slot_state(client).is_some();
        let is_lossless = |slot: SlotId| graph.hot(slot.index).is_some_and(|cell| cell.qos().is_lossless());
        let rank = if !is_lossless(service) || !is_lossless(client) {
            Rank::Queued
        } else if graph.slot_state(service) == Some(SlotState::Closed) {
            Rank::Left
        } else {
            Rank::Promised
        };
        RouteNeeds::all(is_unread.then_some(rank))
    }

    /// Combines the needs of the sender's history and of each matched reader. `None`: the sender cannot be read.
    fn needs_of_readers(&self, sender: SlotId, block_len: u64) -> Option<RouteNeeds> {
        let graph = self.registry.graph();
        let detail = graph.detail(sender)?;
        let cell = graph.hot(sender.index)?;
        let reader_kind = if detail.kind == Kind::Client { Kind::Service } else { Kind::Subscription };
        let head = ring::newest(cell.head());
        let writer = self.writer_facts(&detail, cell, head)?;
        // Start with what the sender keeps without any reader. Each reader with unread samples then adds its needs.
        let mut kept = retention(&writer, &ReaderFacts::default());
        // This call is needed only for its memory ordering, as in a data writer after a commit: a reader that joins too
        // late for the search below starts after the offered samples.
        let topic = TopicHash::of(&detail.name);
        graph.readers_after_commit(topic);
        let mut has_remote = false;
        let mut is_remote_behind = false;
        let mut has_readers = false;
        graph.for_each_matching(reader_kind, topic, cell.match_key(), &mut |reader| {
            if graph.has_shut_down(reader.hot) || !cell.qos().scope().sees(reader.hot.qos().scope()) {
                return;
            }
            has_readers = true;
            let requested = reader.hot.qos().towards(writer.is_lossless);
            let is_reliable = requested.reliability() == Reliability::Reliable;
            let is_remote = is_reliable && requested.is_remote();
            has_remote |= is_remote;
            if is_drained(reader.hot, class_bit(sender)) {
                return;
            }
            is_remote_behind |= is_remote;
            let unread = self.last_released(sender, &reader).map_or(u64::MAX, |last| head.saturating_sub(last));
            let facts = ReaderFacts::of(requested, unread);
            // A reader with a content filter may need more unread samples than its depth. Keep those as expendable.
            kept = kept.with(Rank::Expendable, unread.min(facts.depth.into()));
            let depth = matching::kept(requested.history(), requested.depth());
            kept = kept.and(retention(&writer, &facts.in_shortage(depth, block_len, self.total_bytes)));
        });
        // Keep all samples as expendable for a reliable remote reader that is behind. Also do so if the sender kept
        // samples for such a reader at its last send and the reader is gone: its bridge may restart.
        let awaits_bridge = writer.awaits_bridge && !has_remote && !writer.has_ended;
        if is_remote_behind || awaits_bridge {
            kept = kept.with(Rank::Expendable, u64::MAX);
        }
        let has_lifespan = reader_kind == Kind::Subscription && cell.qos().has_lifespan();
        let lifespan = if has_lifespan { u64::try_from(detail.qos.lifespan).unwrap_or(u64::MAX) } else { u64::MAX };
        Some(RouteNeeds {
            kept,
            head,
            lifespan,
            awaits_follower: writer.awaits_follower,
            has_readers,
            has_ended: writer.has_ended,
        })
    }

    /// The sender's inputs to [`retention`]. `None`: the table of its work queue cannot be read.
    fn writer_facts(&self, sender: &Detail, cell: &HotCell, head: u64) -> Option<WriterFacts> {
        let mut facts = self.registry.graph().writer(sender.slot.index)?.facts(sender.state == SlotState::Closed);
        if let SampleKind::Items(unacknowledged) = &mut facts.kind {
            // Without a table, the queue has ended and promises nothing.
            let items = work_queue::open(self.registry.dir(), cell.ctx_id(), cell.owner().1).ok()?;
            *unacknowledged = items.map_or(0, |items| head.saturating_sub(items.done_up_to(0, head)));
        }
        Some(facts)
    }

    /// The last sample that a reader no longer needs, if it reports that.
    fn last_released(&self, publisher: SlotId, reader: &Found<'_>) -> Option<u64> {
        let table = self.registry.graph().reader(reader.slot.index)?.ack_table();
        self.peers.read(reader.hot.ctx_id(), |memory| read_by(memory, table, released_key(publisher, reader.hot)))
    }
}
