//! Who still wants a sample of any endpoint in the domain. A process asks this before it evicts the sample.

use std::collections::HashMap;

use shoal_registry::{
    retention, Detail, Durability, Found, History, HotCell, Kind, Rank, ReaderFacts, Registry, Reliability, Retention,
    SampleKind, SlotId, SlotState, TopicHash, WriterFacts,
};
use shoal_shm::credit::read_by;
use shoal_shm::offer::{Route, Sample};
use shoal_shm::ring;

use crate::domain::extensions::work_queue;
use crate::domain::matching::{self, is_lossless};
use crate::domain::memory::peer_mappings::Peers;
use crate::domain::wakeup::unread_marks::{class_bit, is_drained, released_key, wants_unread};
use crate::values::clock::{mono_ns, FOLLOWER_TIMEOUT};

/// What the readers of one route want.
#[derive(Clone, Copy)]
struct Wanted {
    /// How many samples are kept, counted backwards from sample `head`. No count has to grow later: history only moves
    /// on, and a subscription that joins starts at the history or at the head.
    kept: Retention,
    head: u64,
    /// The age in ns from which no reader gets a sample.
    lifespan: u64,
    /// A follower may still subscribe, and would read the recent samples.
    awaits_follower: bool,
    has_readers: bool,
    has_ended: bool,
}

impl Wanted {
    /// All samples at this rank, or none.
    fn all(rank: Option<Rank>) -> Self {
        let kept = rank.map(|rank| Retention::default().with(rank, u64::MAX)).unwrap_or_default();
        Self { kept, head: 0, lifespan: u64::MAX, awaits_follower: false, has_readers: true, has_ended: false }
    }
}

/// Answers for samples whose offers were read before this value was created. Their writers had marked all readers by
/// then.
pub(super) struct SampleRanker<'a> {
    registry: &'a Registry,
    peers: &'a Peers,
    /// The size of the file system.
    total_bytes: u64,
    known: HashMap<Route, Wanted>,
}

impl<'a> SampleRanker<'a> {
    pub(super) fn new(registry: &'a Registry, peers: &'a Peers) -> Self {
        let total_bytes = registry.dir().space().map_or(u64::MAX, |space| space.total);
        Self { registry, peers, total_bytes, known: HashMap::new() }
    }

    /// The rank of a sample. `None`: no reader would get it. `len` is the size of the sample's block. The first block
    /// of a route stands for all its blocks.
    pub(super) fn of(&mut self, sample: &Sample, sent_at: u64, len: u64) -> Option<Rank> {
        let wanted = self.wanted(sample.route, len);
        let age = mono_ns().saturating_sub(sent_at);
        if age >= wanted.lifespan {
            return None;
        }
        let of_follower = (wanted.awaits_follower && age < FOLLOWER_TIMEOUT).then_some(Rank::Expendable);
        wanted.kept.rank_of(wanted.head.saturating_sub(sample.sequence)).or(of_follower)
    }

    /// Whether the sender of a route has ended. `len` is the size of one of its blocks.
    pub(super) fn has_ended(&mut self, route: Route, len: u64) -> bool {
        self.wanted(route, len).has_ended
    }

    /// Whether a route has no reader at all. `len` is the size of one of its blocks.
    pub(super) fn has_no_reader(&mut self, route: Route, len: u64) -> bool {
        !self.wanted(route, len).has_readers
    }

    fn wanted(&mut self, route: Route, len: u64) -> Wanted {
        let wanted = self.known.get(&route).copied().unwrap_or_else(|| self.find(route, len));
        self.known.insert(route, wanted);
        wanted
    }

    fn find(&self, route: Route, len: u64) -> Wanted {
        let Some(sender) =
            SlotId::of_word(route.sender).filter(|slot| self.registry.graph().slot_state(*slot).is_some())
        else {
            return Wanted::all(None);
        };
        match SlotId::of_word(route.addressee) {
            Some(addressee) if addressee == sender => self.by_key_table(sender, len),
            Some(client) => self.by_client(sender, client),
            // A sender that cannot be read keeps everything.
            None => self.by_all_readers(sender, len).unwrap_or(Wanted::all(Some(Rank::Promised))),
        }
    }

    /// A reader would take an evicted copy in a key table for a replaced one, and count no loss. So all copies stay
    /// while the publisher has a history or a reader has unread samples, until their lifespan ends.
    fn by_key_table(&self, publisher: SlotId, len: u64) -> Wanted {
        let Some(ring) = self.by_all_readers(publisher, len) else { return Wanted::all(Some(Rank::Promised)) };
        let is_needed = ring.kept.wanted() > 0;
        Wanted { lifespan: ring.lifespan, ..Wanted::all(is_needed.then_some(Rank::Promised)) }
    }

    fn by_client(&self, service: SlotId, client: SlotId) -> Wanted {
        let graph = self.registry.graph();
        let is_behind =
            graph.hot(client.index).is_some_and(|cell| wants_unread(self.registry, cell, class_bit(service)));
        let is_unread = is_behind && graph.slot_state(client).is_some();
        Wanted::all(is_unread.then_some(Rank::Queued))
    }

    fn by_all_readers(&self, sender: SlotId, len: u64) -> Option<Wanted> {
        let (detail, cell) = (self.registry.graph().detail(sender)?, self.registry.graph().hot(sender.index)?);
        let readers = if detail.kind == Kind::Client { Kind::Service } else { Kind::Subscription };
        let head = ring::newest(cell.head());
        let writer = self.facts_of(&detail, cell, head)?;
        let mut kept = retention(&writer, &ReaderFacts::default());
        // As for the writer after a commit: a reader that this search does not find starts after the offered samples.
        let topic = TopicHash::of(&detail.name);
        self.registry.graph().readers_after_commit(topic);
        let (mut has_remote, mut is_remote_behind) = (false, false);
        let mut has_readers = false;
        self.registry.graph().for_each_matching(readers, topic, cell.match_key(), &mut |reader| {
            if self.registry.graph().has_shut_down(reader.hot) {
                return;
            }
            has_readers = true;
            let requested = reader.hot.qos();
            let is_reliable = requested.reliability() == Reliability::Reliable;
            let is_remote = is_reliable && requested.is_remote();
            has_remote |= is_remote;
            if is_drained(reader.hot, class_bit(sender)) {
                return;
            }
            is_remote_behind |= is_remote;
            let unread = self.released(sender, &reader).map_or(u64::MAX, |last| head.saturating_sub(last));
            let facts = ReaderFacts::of(requested, unread);
            // What a filter has yet to see is expendable beyond the depth.
            kept = kept.with(Rank::Expendable, unread.min(facts.depth.into()));
            let depth = matching::kept(requested.history(), requested.depth());
            kept = kept.and(retention(&writer, &facts.in_shortage(depth, len, self.total_bytes)));
        });
        // A remote reader whose process has ended is expected back, unless the publisher has ended too.
        if is_remote_behind || (cell.qos().has_backlog() && !has_remote && !writer.has_ended) {
            kept = kept.with(Rank::Expendable, u64::MAX);
        }
        let has_lifespan = readers == Kind::Subscription && cell.qos().has_lifespan();
        let lifespan = u64::try_from(detail.qos.lifespan).ok().filter(|_| has_lifespan).unwrap_or(u64::MAX);
        Some(Wanted {
            kept,
            head,
            lifespan,
            awaits_follower: cell.qos().has_first_samples(),
            has_readers,
            has_ended: writer.has_ended,
        })
    }

    /// `None`: the table of the sender's work queue cannot be read.
    fn facts_of(&self, sender: &Detail, cell: &HotCell, head: u64) -> Option<WriterFacts> {
        let kind = match work_queue::open(self.registry.dir(), cell.ctx_id(), cell.owner().1).ok()? {
            Some(items) => SampleKind::Items(head.saturating_sub(items.done_up_to(0, head))),
            None if sender.kind == Kind::Client => SampleKind::Calls,
            None if cell.qos().is_journaled() => SampleKind::Journaled,
            None => SampleKind::Messages,
        };
        // Late joiners find the history of a journal on disk.
        let is_latched = kind == SampleKind::Messages && sender.qos.durability == Durability::TransientLocal;
        let history = self
            .registry
            .shortage()
            .history_limit(sender.slot)
            .unwrap_or(matching::kept(sender.qos.history, sender.qos.depth));
        Some(WriterFacts {
            kind,
            history: if is_latched { history } else { 0 },
            backlog: 0,
            keeps_all: sender.qos.history == History::KeepAll,
            is_lossless: is_lossless(&sender.qos),
            has_ended: sender.state == SlotState::Closed,
        })
    }

    /// The last sample that a reader no longer needs, if it reports that.
    fn released(&self, publisher: SlotId, reader: &Found<'_>) -> Option<u64> {
        let table = (reader.kind == Kind::Subscription).then(|| reader.hot.ack_table())?;
        self.peers.read(reader.hot.ctx_id(), |memory| read_by(memory, table, released_key(publisher, reader.hot)))
    }
}
