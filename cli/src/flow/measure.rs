//! What can be counted at one moment.

use crate::sight::traffic::Counters;
use crate::snapshot::Snapshot;
use shoal_registry::{qos_compatible, Detail, Kind, Observer, SlotId};
use shoal_rmw::observe::{Lag, Peek};
use shoal_rmw::{read_note, remote_identity, Newest};
use std::collections::{BTreeSet, HashMap};
use std::time::Instant;

/// A domain at one moment.
pub struct Measurement {
    pub(super) at: Instant,
    pub(super) snapshot: Snapshot,
    pub(super) counters: Counters,
    /// The newest message of each publisher or client.
    pub(super) newest: HashMap<SlotId, Newest>,
    /// The lag of each reader behind the publisher that it is furthest behind.
    pub(super) lags: HashMap<SlotId, Lag>,
    pub(super) bridges: Vec<serde_json::Value>,
}

impl Measurement {
    pub fn take(observer: &Observer, domain: &str) -> Measurement {
        let snapshot = Snapshot::take(observer, domain);
        let counters = Counters::take(observer, &snapshot.live);
        let peek = Peek::new(observer.dir());
        let senders = snapshot.live.iter().filter(|d| is_sender(d.kind));
        let newest = senders.filter_map(|sender| Some((sender.slot, peek.newest(observer, sender)?))).collect();
        let lags = lags(observer, &peek, &snapshot);
        let at = Instant::now();
        Measurement { at, bridges: bridges(observer, &snapshot), snapshot, counters, newest, lags }
    }
}

/// The status of each bridge that lives, as `shoal bridge --status --json` prints it.
fn bridges(observer: &Observer, snapshot: &Snapshot) -> Vec<serde_json::Value> {
    let remote = snapshot.nodes().filter(|node| remote_identity(node).is_some());
    let contexts: BTreeSet<_> = remote.map(|node| node.ctx_id).collect();
    let notes = contexts.into_iter().filter_map(|context| read_note(observer.dir(), context, "bridge"));
    notes.filter_map(|note| serde_json::from_slice(&note).ok()).collect()
}

pub fn is_sender(kind: Kind) -> bool {
    matches!(kind, Kind::Publisher | Kind::Client)
}

/// Whether messages of this publisher go to this subscription, or requests of this client to this service. Both have
/// the same name and type.
pub fn is_match(sender: &Detail, reader: &Detail) -> bool {
    sender.type_hash == reader.type_hash && qos_compatible(&sender.qos, &reader.qos).is_ok()
}

fn lags(observer: &Observer, peek: &Peek, snapshot: &Snapshot) -> HashMap<SlotId, Lag> {
    let mut lags = HashMap::new();
    for endpoints in snapshot.by_name([Kind::Publisher, Kind::Subscription]).values() {
        let of = |kind| endpoints.iter().filter(move |e| e.kind == kind);
        for reader in of(Kind::Subscription) {
            let matched = of(Kind::Publisher).filter(|sender| is_match(sender, reader));
            let worst = matched.filter_map(|sender| peek.lag(observer, reader, sender)).max_by_key(rank);
            lags.extend(worst.map(|worst| (reader.slot, worst)));
        }
    }
    lags
}

pub fn rank(lag: &Lag) -> u64 {
    match lag {
        Lag::None => 0,
        Lag::Some => 1,
        Lag::Samples(n) => n.saturating_add(1),
    }
}
