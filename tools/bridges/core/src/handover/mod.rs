//! Hands the endpoints of another robot over between the Zenoh bridge and the DDS bridge of a domain.
//!
//! The DDS bridge creates proxies only for the endpoints that have none from a Zenoh bridge. In a *note*, a file in the
//! domain's folder, it lists the endpoints that it can reach. A Zenoh bridge gives those up when it loses its link.
//!
//! For a while both bridges may carry a publisher: during a handover, and while the Zenoh link is silent.
//!
//! [`MessageNames`] then gives both copies of a message the same origin and sequence number, and counts each loss once.
//! `log` has that logic, and `logs` the file that the two bridges share.
//!
//! Two other designs would make a handover safer, but cost too much. Carrying each topic on both bridges all the time
//! would double the traffic, and show each endpoint twice. Keeping the messages ready for DDS, without sending them,
//! would make each publisher keep its whole depth in memory at all times. So a handover has these limits:
//!
//! - When a Zenoh bridge ends, no bridge reads the publishers for a moment, and each volatile publisher keeps only its
//!   newest message in that time. Undelivered messages that DDS does not repeat count as lost only if Zenoh returns.
//! - A subscription that joins while the Zenoh link is silent first gets the history that Zenoh has delivered, and then
//!   the newer messages from DDS. Its lost event may lack the messages in between, and that of a best-effort
//!   subscription may lack other losses of that time.
//! - The sending Zenoh bridge counts each message that it has not carried as lost, even if DDS has delivered it.

mod log;
mod logs;

pub use self::log::{BridgeKind, ZENOH_DELAY_TIMEOUT};

use self::log::{CAPACITY, Verdict};
use crate::files;
use crate::local::graph::is_bridge_node;
use crate::member::{Site, ZENOH_NODE};
use crate::time::{Time, now};
use logs::Logs;
use shoal_rmw::tools::{Relayed, read_note, remote_identity};
use shoal_rmw::{Context, Detail, Kind};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

/// After Zenoh has taken over a topic, DDS carries it for this long too. The other robot may notice the link later.
pub const OVERLAP: Duration = Duration::from_secs(1);

/// After a bridge has ended, the other one may repeat its last messages for this long. The other robot may notice the end
/// only when the link times out.
const SHARED_AFTER_END: Duration = Duration::from_mins(1);

const FILE: &str = "message-names";

/// Identifies a remote node or endpoint in both bridges.
pub type Key = u64;

/// `node` is the full name of the node, and `name` that of the topic or service. Both are names in the domain. An empty
/// name stands for any.
pub fn key(site: Site, kind: Kind, node: &str, name: &str) -> Key {
    xxh3_64(format!("{site:x} {} {node} {name}", kind as u8).as_bytes())
}

/// Stands for any node of a site.
pub fn site_key(site: Site) -> Key {
    key(site, Kind::Node, "", "")
}

/// The keys of the proxies among these entries.
pub fn proxy_keys<'a>(entries: impl Iterator<Item = &'a Detail> + Clone) -> HashSet<Key> {
    let nodes = entries.clone().filter(|entry| entry.kind == Kind::Node);
    let describe = |node: &Detail| Some((node.slot, (remote_identity(node)?, node.full_name())));
    let nodes: HashMap<_, _> = nodes.filter_map(describe).collect();
    let mut keys = HashSet::new();
    for entry in entries {
        let Some((site, node)) = nodes.get(&entry.node.unwrap_or(entry.slot)) else { continue };
        let name = if entry.kind == Kind::Node { "" } else { &entry.name };
        keys.extend([key(*site, entry.kind, node, name), key(*site, entry.kind, "", name)]);
    }
    keys
}

/// One bridge's part in the handovers.
pub struct Handover {
    context: Arc<Context>,
    own: BridgeKind,
    /// `None`: there was no room for the file.
    logs: Option<Arc<Logs>>,
    /// The index and the ID of the context of each bridge of the other kind.
    others: Vec<(u16, u64)>,
    /// Until when messages may have duplicates from a bridge of the other kind. `u64::MAX` while such a bridge runs.
    shared_until: Arc<AtomicU64>,
    announced: Option<BTreeSet<u64>>,
}

impl Handover {
    /// `context` is that of the bridge.
    pub fn new(context: &Arc<Context>, own: BridgeKind) -> Self {
        let logs = match files::open_or_create(context, FILE) {
            Ok((file, _)) => Some(Arc::new(Logs::new(file))),
            Err(reason) => {
                ::log::warn!("a message may arrive twice when a topic moves between Zenoh and DDS: {FILE}: {reason}");
                None
            }
        };
        Self { context: context.clone(), own, logs, others: Vec::new(), shared_until: Arc::default(), announced: None }
    }

    /// Finds the bridges of the other kind in the graph.
    pub fn follow(&mut self, entries: &[Detail]) {
        let is_zenoh = self.own == BridgeKind::Zenoh;
        let is_other = |node: &&Detail| is_bridge_node(node) && (node.name == ZENOH_NODE) != is_zenoh;
        self.others = entries.iter().filter(is_other).map(|node| (node.ctx, node.ctx_id)).collect();
        if self.has_others() {
            self.shared_until.store(u64::MAX, Ordering::Relaxed);
        } else {
            self.shared_until.fetch_min((now() + SHARED_AFTER_END).0, Ordering::Relaxed);
        }
    }

    /// Whether the domain has a bridge of the other kind.
    pub fn has_others(&self) -> bool {
        !self.others.is_empty()
    }

    /// A DDS bridge announces the keys of the endpoints that it can reach. A Zenoh bridge announces the sites that do
    /// not answer it.
    pub fn announce(&mut self, words: BTreeSet<u64>) {
        let bytes = || Vec::from_iter(words.iter().flat_map(|word| word.to_le_bytes()));
        if self.announced.as_ref() != Some(&words) && self.context.write_note(self.own.note(), &bytes()).is_ok() {
            self.announced = Some(words);
        }
    }

    /// What each bridge of the other kind has announced. `None`: it runs, but has no note. A bridge that has exited
    /// since the last [`follow`](Self::follow) yields an empty list.
    fn notes_of_others(&self) -> impl Iterator<Item = Option<Vec<u64>>> + '_ {
        self.others.iter().map(|&(index, id)| match read_note(self.context.dir(), id, self.own.other().note()) {
            Some(note) => Some(files::words(&note).collect()),
            None if self.context.registry().context_runs(index, id) => None,
            None => Some(Vec::new()),
        })
    }

    /// What the DDS bridges have [announced](Self::announce).
    pub fn reachable_by_others(&self) -> HashSet<Key> {
        self.notes_of_others().flatten().flatten().collect()
    }

    /// What the Zenoh bridges have [announced](Self::announce). `None`: it is unknown what they deliver, because one of
    /// them has not written its note yet, or the logs have no file.
    pub fn silent_sites(&self) -> Option<HashSet<Site>> {
        let notes: Vec<_> = self.notes_of_others().collect::<Option<_>>()?;
        self.logs.is_some().then(|| notes.into_iter().flatten().collect())
    }

    /// Keeps the source timestamps of those messages of a publisher that the other bridge has not reached yet.
    pub fn keep_undelivered(&self, publisher: Key, timestamps: &mut HashSet<i64>) {
        let Some(log) = self.logs.as_ref().map(|logs| logs.read(publisher)) else { return };
        timestamps.retain(|timestamp| !log.has_passed(self.own.other(), *timestamp));
    }

    /// Whether only this bridge gets the messages of a publisher.
    pub fn is_other_silent(&self, now: Time, publisher: Key) -> bool {
        self.logs.as_ref().is_some_and(|logs| logs.read(publisher).is_silent(now, self.own.other()))
    }

    /// The names for the messages of a publisher whose proxy is being created.
    pub fn message_names(&self, publisher: Key, is_latched: bool) -> Option<MessageNames> {
        let (logs, shared_until) = (self.logs.clone()?, self.shared_until.clone());
        Some(MessageNames { logs, publisher, own: self.own, shared_until, is_latched, has_warned: false })
    }
}

/// Makes each message of one remote publisher arrive once, or count as lost once, although two bridges may carry it.
pub struct MessageNames {
    logs: Arc<Logs>,
    publisher: Key,
    own: BridgeKind,
    shared_until: Arc<AtomicU64>,
    is_latched: bool,
    has_warned: bool,
}

impl MessageNames {
    /// Whether a bridge of the other kind may carry the publisher too, or has just ended.
    pub fn is_shared(&self) -> bool {
        now().0 < self.shared_until.load(Ordering::Relaxed)
    }

    /// Returns the origin and sequence number under which to publish a message that is at least `age` old. `None`: the
    /// message is lost, because the other bridge has published a newer one.
    pub fn name(&mut self, now: Time, topic: &str, message: Relayed, age: Duration) -> Option<Relayed> {
        // Latched messages are always logged, because the other bridge may start later and receive the same history.
        if !self.is_latched && !self.is_shared() {
            return Some(message);
        }
        match self.logs.change(now, self.publisher, |log| log.name(now, self.own, message, age)) {
            Verdict::Publish(named) => Some(named),
            Verdict::PublishAgain(named) => {
                if self.is_shared() && !self.has_warned {
                    self.has_warned = true;
                    let text = format!("the history before its newest {CAPACITY} messages may arrive a second time");
                    crate::losses::warn(now, topic, &format!("it has moved between Zenoh and DDS, and {text}"));
                }
                Some(named)
            }
            Verdict::Lost => None,
        }
    }

    /// This bridge has missed `count` messages before this source timestamp. Returns how many of them it has to count
    /// as lost, because the other bridge has neither published nor counted them.
    pub fn lost(&self, now: Time, count: u64, before: i64) -> u64 {
        if count == 0 || !self.is_shared() {
            return count;
        }
        count - self.logs.change(now, self.publisher, |log| log.discount_losses(self.own, count, before))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_rmw::{Node, graph};
    use shoal_test_fixtures::{context, domain};

    #[test]
    fn a_zenoh_bridge_that_has_just_ended_is_not_taken_for_an_old_one() {
        let domain = domain();
        let (own, other) = (context(domain), context(domain));
        let node = Node::new_remote(&other, ZENOH_NODE, "/", 1).expect("a node");
        let mut dds = Handover::new(&own, BridgeKind::Dds);
        dds.follow(&graph::entries(&own).expect("the graph"));
        assert_eq!(dds.silent_sites(), None);
        drop((node, other));
        assert_eq!(dds.silent_sites(), Some(HashSet::new()));
    }

    #[test]
    fn a_message_keeps_its_name_after_the_bridge_that_has_named_it_has_ended() {
        let context = context(domain());
        let nodes =
            [ZENOH_NODE, crate::member::DDS_NODE].map(|name| Node::new_remote(&context, name, "/", 1).expect("a node"));
        let [mut zenoh, mut dds] = [BridgeKind::Zenoh, BridgeKind::Dds].map(|own| Handover::new(&context, own));
        let entries = || graph::entries(&context).expect("the graph");
        zenoh.follow(&entries());
        dds.follow(&entries());
        let origin_of = |bridge: &Handover, origin| {
            let message = Relayed { origin, sequence: 1, is_history: false, is_early: false, source_timestamp: 77 };
            bridge.message_names(5, false)?.name(now(), "/t", message, Duration::ZERO).map(|named| named.origin)
        };
        assert_eq!(origin_of(&zenoh, 1), Some(1));
        drop(nodes);
        dds.follow(&entries());
        assert!(!dds.has_others());
        assert_eq!(origin_of(&dds, 2), Some(1));
    }
}
