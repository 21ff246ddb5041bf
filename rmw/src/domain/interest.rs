//! Who still wants a sample of any endpoint in the domain. A process asks this before it evicts the sample.

use std::collections::HashMap;

use shoal_registry::{Durability, Found, History, Kind, Registry, Reliability, SlotId, SlotState, TopicHash};
use shoal_shm::credit::read_by;
use shoal_shm::offer::{Route, Sample};
use shoal_shm::ring;

use crate::domain::marks::{class_bit, is_drained};
use crate::domain::matching::{is_lossless, kept};
use crate::domain::peers::{PeerViews, Peers};
use crate::domain::queue;
use crate::values::clock::{mono_ns, RECORDER_PATIENCE};

/// How much a sample is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interest {
    /// Every reader has read the sample, or is gone.
    None,
    /// A reader may not have read the sample, and would count it as lost. That reader may still have to join.
    Unread,
    /// Like `Unread`, but the reader is reliable and KEEP_ALL, and the publisher has ended. A publisher that restarts
    /// leaves such samples each time, so they cannot be promised.
    Left,
    /// The sample is history or an unacknowledged item, or a reliable KEEP_ALL subscription has not read it.
    Promised,
}

/// What the readers of one route want.
#[derive(Clone, Copy)]
struct Wanted {
    /// The samples after this one are promised. The number never has to be lowered: history only moves on, and a
    /// subscription that joins later starts at the history or at the head.
    promised_after: u64,
    /// The samples after this one are [`Interest::Left`].
    left_after: u64,
    is_unread: bool,
    /// The age in ns from which no reader gets a sample.
    lifespan: u64,
    /// A recorder may still subscribe, and would read the recent samples.
    awaits_recorder: bool,
}

const UNWANTED: Wanted = Wanted {
    promised_after: u64::MAX,
    left_after: u64::MAX,
    is_unread: false,
    lifespan: u64::MAX,
    awaits_recorder: false,
};

/// Answers for samples whose offers were read before this value was created. Their writers had marked all readers by
/// then.
pub(super) struct Interests<'a> {
    registry: &'a Registry,
    peers: &'a Peers,
    known: HashMap<Route, Wanted>,
}

impl<'a> Interests<'a> {
    pub(super) fn new(registry: &'a Registry, peers: &'a Peers) -> Self {
        Self { registry, peers, known: HashMap::new() }
    }

    pub(super) fn of(&mut self, sample: &Sample, sent_at: u64) -> Interest {
        let wanted = self.known.get(&sample.route).copied().unwrap_or_else(|| self.find(sample.route));
        self.known.insert(sample.route, wanted);
        let age = mono_ns().saturating_sub(sent_at);
        if age >= wanted.lifespan {
            Interest::None
        } else if sample.sequence > wanted.promised_after {
            Interest::Promised
        } else if sample.sequence > wanted.left_after {
            Interest::Left
        } else if wanted.is_unread || (wanted.awaits_recorder && age < RECORDER_PATIENCE) {
            Interest::Unread
        } else {
            Interest::None
        }
    }

    fn find(&self, route: Route) -> Wanted {
        let Some(sender) = SlotId::of_word(route.sender).filter(|slot| self.registry.slot_state(*slot).is_some())
        else {
            return UNWANTED;
        };
        match SlotId::of_word(route.addressee) {
            Some(addressee) if addressee == sender => self.by_key_table(sender),
            Some(client) => self.by_client(sender, client),
            // A sender that cannot be read keeps everything.
            None => self.by_all_readers(sender).unwrap_or(Wanted { promised_after: 0, ..UNWANTED }),
        }
    }

    /// A reader would take an evicted copy in a key table for a replaced one, and count no loss. So all copies stay
    /// while the publisher has a history or a reader has unread samples, until their lifespan ends.
    fn by_key_table(&self, publisher: SlotId) -> Wanted {
        let Some(ring) = self.by_all_readers(publisher) else { return Wanted { promised_after: 0, ..UNWANTED } };
        let is_needed = ring.is_unread || ring.promised_after.min(ring.left_after) < u64::MAX;
        Wanted { promised_after: if is_needed { 0 } else { u64::MAX }, lifespan: ring.lifespan, ..UNWANTED }
    }

    fn by_client(&self, service: SlotId, client: SlotId) -> Wanted {
        let is_behind = self.registry.hot(client.index).is_some_and(|cell| !is_drained(cell, class_bit(service)));
        Wanted { is_unread: is_behind && self.registry.slot_state(client).is_some(), ..UNWANTED }
    }

    fn by_all_readers(&self, sender: SlotId) -> Option<Wanted> {
        let (detail, cell) = (self.registry.detail(sender)?, self.registry.hot(sender.index)?);
        let readers = if detail.kind == Kind::Client { Kind::Service } else { Kind::Subscription };
        let items = queue::open(self.registry.dir(), cell.ctx_id(), cell.owner().1).ok()?;
        // A journal has the promised samples on disk, and a work queue promises only its unacknowledged items.
        let makes_promises = readers == Kind::Subscription && !cell.qos().is_journaled() && items.is_none();
        let mut wanted = Wanted { awaits_recorder: cell.qos().has_first_samples(), ..UNWANTED };
        if readers == Kind::Subscription && cell.qos().has_lifespan() {
            wanted.lifespan = u64::try_from(detail.qos.lifespan).unwrap_or(u64::MAX);
        }
        if let Some(items) = items {
            wanted.promised_after = items.done_up_to(0, ring::newest(cell.head()));
        }
        // History ends with its publisher.
        let is_closed = self.registry.slot_state(sender) == Some(SlotState::Closed);
        if makes_promises && !is_closed && detail.qos.durability == Durability::TransientLocal {
            let history = kept(detail.qos.history, detail.qos.depth);
            wanted.promised_after = ring::newest(cell.head()).saturating_sub(history.into());
        }
        // As for the writer after a commit: a reader that this search does not find starts after the offered samples.
        let topic = TopicHash::of(&detail.name);
        self.registry.readers_after_commit(topic);
        let mut has_bridge = false;
        self.registry.for_each_matching(&[readers], topic, cell.match_key(), &mut |reader| {
            let requested = reader.hot.qos();
            let is_reliable = requested.reliability() == Reliability::Reliable;
            has_bridge |= is_reliable && requested.is_remote();
            if is_drained(reader.hot, class_bit(sender)) {
                return;
            }
            let keeps_all = is_reliable && requested.history() == History::KeepAll;
            if makes_promises && keeps_all && is_lossless(&detail.qos) {
                // A reader of streams is told that it has everything when a stream ends.
                let reads_streams = requested.interest().meets(shoal_registry::Interest::ENDINGS);
                let after =
                    if is_closed && !reads_streams { &mut wanted.left_after } else { &mut wanted.promised_after };
                *after = self.acknowledged(sender, &reader).min(*after);
            } else {
                wanted.is_unread = true;
            }
        });
        // The successor of a bridge that has ended reads the backlog, unless the publisher has ended too.
        wanted.is_unread |= cell.qos().has_backlog() && !has_bridge && !is_closed;
        Some(wanted)
    }

    fn acknowledged(&self, publisher: SlotId, reader: &Found<'_>) -> u64 {
        let mut views = PeerViews::new(reader.hot.ctx_id());
        read_by(&views.memory(self.peers), reader.hot.ack_table(), publisher.word()).unwrap_or(0)
    }
}
