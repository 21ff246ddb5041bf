//! Hands the endpoints of another robot over between the Zenoh bridge and the DDS bridge of a domain.
//!
//! The DDS bridge shows only the endpoints that no Zenoh bridge shows. In a note it lists the endpoints that it can
//! reach, and a Zenoh bridge gives those up as soon as its link is lost.
//!
//! The two bridges number a publisher's messages differently. So each records the last message of each publisher in a
//! common file. If the other bridge begins with the same message, it publishes the message under the recorded number,
//! and the subscriptions that have the message skip it. If a record is missing, they get the message twice.
//!
//! A bridge writes the record before it publishes. If it dies in between, no subscription has the recorded number, so
//! each takes the other bridge's copy. If both bridges write at once, one record is lost, which costs a duplicate.

use crate::files::{self, Record};
use crate::local::graph::is_bridge_node;
use crate::member::{Site, ZENOH_NODE};
use crate::time::Time;
use crate::view::full_name;
use shoal_rmw::{read_note, remote_identity, Context, Detail, Kind, Relayed};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::fs::File;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

/// The registry stores only these bits of a site.
pub const SITE_BITS: Site = Site::MAX >> 2;

/// Both bridges may carry a publisher for this long.
pub const OVERLAP: Duration = Duration::from_secs(1);

const NOTE: &str = "reachable";
const FILE: &str = "last-messages";
const RECORDS: u64 = 2048;

/// Identifies a remote node or endpoint in both bridges.
pub type Key = u64;

/// `node` is the full name of the node, and `name` that of the topic or service. Both are names in the domain. An empty
/// name stands for any.
pub fn key(site: Site, kind: Kind, node: &str, name: &str) -> Key {
    xxh3_64(format!("{:x} {} {node} {name}", site & SITE_BITS, kind as u8).as_bytes())
}

/// Stands for any node of a site.
pub fn site_key(site: Site) -> Key {
    key(site, Kind::Node, "", "")
}

/// The keys of the proxies among these entries.
pub fn shown_keys<'a>(entries: impl Iterator<Item = &'a Detail> + Clone) -> HashSet<Key> {
    let nodes = entries.clone().filter(|entry| entry.kind == Kind::Node);
    let describe = |node: &Detail| Some((node.slot, (remote_identity(node)?, full_name(&node.type_name, &node.name))));
    let nodes: HashMap<_, _> = nodes.filter_map(describe).collect();
    let mut keys = HashSet::new();
    for entry in entries {
        let Some((site, node)) = nodes.get(&entry.node.unwrap_or(entry.slot)) else { continue };
        let name = if entry.kind == Kind::Node { "" } else { &entry.name };
        keys.extend([key(*site, entry.kind, node, name), key(*site, entry.kind, "", name)]);
    }
    keys
}

/// A kind of bridge.
#[derive(Clone, Copy, PartialEq)]
pub enum Carrier {
    /// `shoal bridge`.
    Zenoh = 0,
    /// `shoal bridge --dds`.
    Dds = 1,
}

/// One bridge's part in the handovers.
pub struct Handover {
    context: Arc<Context>,
    own: Carrier,
    /// `None`: there was no room for the file.
    file: Option<Arc<File>>,
    /// The contexts of the bridges of the other kind.
    others: Vec<u64>,
    has_others: Arc<AtomicBool>,
    announced: BTreeSet<Key>,
}

impl Handover {
    /// `context` is that of the bridge.
    pub fn new(context: &Arc<Context>, own: Carrier) -> Self {
        let file = match files::open_or_create(context, FILE) {
            Ok((file, _)) => Some(Arc::new(file)),
            Err(reason) => {
                log::warn!("a message may arrive twice when a topic moves between Zenoh and DDS: {FILE}: {reason}");
                None
            }
        };
        let context = context.clone();
        Self { context, own, file, others: Vec::new(), has_others: Arc::default(), announced: BTreeSet::new() }
    }

    /// Finds the bridges of the other kind in the graph.
    pub fn follow(&mut self, entries: &[Detail]) {
        let is_other =
            |node: &&Detail| is_bridge_node(node) && (node.name == ZENOH_NODE) != (self.own == Carrier::Zenoh);
        self.others = entries.iter().filter(is_other).map(|node| node.ctx_id).collect();
        self.has_others.store(self.has_others(), Ordering::Relaxed);
    }

    /// Whether the domain has a bridge of the other kind.
    pub fn has_others(&self) -> bool {
        !self.others.is_empty()
    }

    /// Tells the other bridges which endpoints this one can reach.
    pub fn announce(&mut self, keys: BTreeSet<Key>) {
        let bytes = || Vec::from_iter(keys.iter().flat_map(|key| key.to_le_bytes()));
        if keys != self.announced && self.context.write_note(NOTE, &bytes()).is_ok() {
            self.announced = keys;
        }
    }

    /// What the other bridges have [announced](Self::announce).
    pub fn reachable_by_others(&self) -> HashSet<Key> {
        let notes = self.others.iter().filter_map(|other| read_note(self.context.dir(), *other, NOTE));
        notes.flat_map(|note| files::words(&note).collect::<Vec<_>>()).collect()
    }

    /// The record of a publisher whose proxy is being created.
    pub fn last_message(&self, now: Time, publisher: Key, is_latched: bool) -> Option<LastMessage> {
        let record = Record::new(self.file.clone()?, publisher, publisher % RECORDS);
        let (own, has_others) = (self.own, self.has_others.clone());
        let last = Last::from_words(record.load());
        Some(LastMessage { record, own, has_others, is_latched, created: now, is_first: true, last })
    }
}

/// The origin and the number of a message.
type Id = u64;

fn id(relayed: Relayed) -> Id {
    u64::from(relayed.origin) << 32 | u64::from(relayed.sequence)
}

/// What the file holds for one publisher.
#[derive(Clone, Copy, Default)]
struct Last {
    hash: u64,
    /// Under which both bridges publish the message.
    id: Id,
    /// Under which each [`Carrier`] has received the message.
    received_as: [Id; 2],
    carrier: u64,
    published: Time,
    /// When the carrier has removed its proxy, or zero.
    removed: u64,
}

impl Last {
    fn from_words([hash, id, zenoh, dds, carrier, published, removed]: [u64; 7]) -> Self {
        Self { hash, id, received_as: [zenoh, dds], carrier, published: Time(published), removed }
    }

    fn words(self) -> [u64; 7] {
        [self.hash, self.id, self.received_as[0], self.received_as[1], self.carrier, self.published.0, self.removed]
    }
}

/// The last message that either bridge has published for one remote publisher.
pub struct LastMessage {
    record: Record,
    own: Carrier,
    has_others: Arc<AtomicBool>,
    is_latched: bool,
    created: Time,
    is_first: bool,
    /// The record, as this bridge has last written or read it.
    last: Last,
}

impl LastMessage {
    /// Records a new message, and returns how to publish it. `hash` returns the hash of its bytes.
    pub fn note(&mut self, now: Time, relayed: Relayed, hash: impl FnOnce() -> u64) -> Relayed {
        let is_first = std::mem::take(&mut self.is_first);
        // A history is needed even if the other bridge starts later.
        if !self.is_latched && !self.has_others.load(Ordering::Relaxed) {
            return relayed;
        }
        let mut last = Last { hash: hash(), id: id(relayed), ..Last::default() };
        if is_first {
            let before = Last::from_words(self.record.load());
            // Otherwise this is a new message with the same bytes.
            let is_continued = before.removed == 0 || now - Time(before.removed) < 10 * OVERLAP;
            let is_repeated = now - before.published < OVERLAP || relayed.is_history && is_continued;
            let is_known = before.received_as[self.own as usize] == last.id;
            if last.hash == before.hash && (is_known || before.carrier != self.own as u64 && is_repeated) {
                last = before;
            }
        }
        last.received_as[self.own as usize] = id(relayed);
        self.last = Last { carrier: self.own as u64, published: now, removed: 0, ..last };
        self.record.store(self.last.words());
        self.repeat(relayed)
    }

    /// How to publish a message that was [noted](Self::note) before, also by an earlier proxy.
    pub fn repeat(&self, relayed: Relayed) -> Relayed {
        if self.last.received_as[self.own as usize] != id(relayed) {
            return relayed;
        }
        Relayed { origin: (self.last.id >> 32) as u32, sequence: self.last.id as u32, ..relayed }
    }

    /// Whether the other bridge has just published a message of this publisher, and so carries the next ones.
    pub fn is_taken_over(&self, now: Time) -> bool {
        if !self.has_others.load(Ordering::Relaxed) {
            return false;
        }
        let Last { carrier, published, removed, .. } = Last::from_words(self.record.load());
        carrier != self.own as u64 && published > self.created.max(now - 2 * OVERLAP) && removed == 0
    }
}

impl Drop for LastMessage {
    fn drop(&mut self) {
        let last = Last::from_words(self.record.load());
        if last.carrier == self.own as u64 {
            self.record.store(Last { removed: crate::time::now().0, ..last }.words());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::now;
    use shoal_test_fixtures::{context, domain};

    /// The origin under which a bridge publishes its first message, `later` after the other one has published hash 7.
    fn first_origin(carrier: Carrier, later: Duration, is_history: bool, hash: u64) -> u32 {
        let (context, start) = (context(domain()), now());
        let proxy = |carrier| Handover::new(&context, carrier).last_message(start, 5, true).expect("a file");
        let message = |origin| Relayed { origin, sequence: 3, is_history, source_timestamp: 0 };
        proxy(Carrier::Zenoh).note(start, message(1), || 7);
        let mut next = proxy(carrier);
        let first = next.note(start + later, message(2), || hash);
        assert_eq!(next.repeat(message(2)), first);
        assert_eq!(next.note(start + later, Relayed { sequence: 4, ..message(2) }, || 7).origin, 2);
        first.origin
    }

    #[test]
    fn only_a_repetition_by_the_other_bridge_keeps_the_number_of_the_last_message() {
        assert_eq!(first_origin(Carrier::Dds, Duration::ZERO, false, 7), 1);
        assert_eq!(first_origin(Carrier::Dds, 2 * OVERLAP, true, 7), 1);
        assert_eq!(first_origin(Carrier::Dds, Duration::ZERO, true, 8), 2, "the message has other bytes");
        assert_eq!(first_origin(Carrier::Dds, 2 * OVERLAP, false, 7), 2, "the same command was given again");
        assert_eq!(first_origin(Carrier::Dds, 600 * OVERLAP, true, 7), 2, "the publisher was started again");
        assert_eq!(first_origin(Carrier::Zenoh, Duration::ZERO, true, 7), 2, "the publisher was respawned");
    }

    #[test]
    fn a_message_keeps_its_number_through_many_handovers() {
        let (context, start) = (context(domain()), now());
        let proxy = |carrier| Handover::new(&context, carrier).last_message(start, 5, true).expect("a file");
        let message = |origin| Relayed { origin, sequence: 3, is_history: true, source_timestamp: 0 };
        assert_eq!(proxy(Carrier::Dds).note(start, message(1), || 7), message(1));
        assert_eq!(proxy(Carrier::Zenoh).note(start, message(2), || 7), message(1));
        assert_eq!(proxy(Carrier::Zenoh).repeat(message(2)), message(1));
        assert_eq!(proxy(Carrier::Zenoh).note(start + 600 * OVERLAP, message(2), || 7), message(1));
    }
}
