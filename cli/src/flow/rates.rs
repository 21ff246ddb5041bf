//! What has changed between two moments.

use super::measure::{is_match, is_sender, Measurement};
use super::traffic::{Flow, Process, Reader, Sender, Traffic, Trouble};
use crate::sight::traffic::{Got, Sent};
use crate::snapshot::{full_name, owner};
use shoal_registry::{Detail, Kind, SlotId};
use shoal_rmw::observe::Lag;
use std::collections::{BTreeMap, HashMap};

/// A reader that misses more than this share of the messages is too slow.
const MISSED: f64 = 0.05;

/// Up to this many messages may wait for a reader that has to take all of them, even if few are sent.
const WAITING: u64 = 10;

impl Traffic {
    pub fn between(before: &Measurement, now: &Measurement) -> Traffic {
        let change = Change { before, now, seconds: (now.at - before.at).as_secs_f64().max(1e-9) };
        Traffic {
            domain: now.snapshot.domain.clone(),
            seconds: change.seconds,
            memory: now.snapshot.memory,
            nodes: now.snapshot.nodes().count(),
            topics: change.flows([Kind::Publisher, Kind::Subscription]),
            services: change.flows([Kind::Client, Kind::Service]),
            processes: change.processes(),
            bridges: now.bridges.clone(),
        }
    }
}

struct Change<'a> {
    before: &'a Measurement,
    now: &'a Measurement,
    seconds: f64,
}

impl Change<'_> {
    fn flows(&self, kinds: [Kind; 2]) -> Vec<Flow> {
        let names = self.now.snapshot.node_names();
        let mut flows: BTreeMap<&str, Flow> = BTreeMap::new();
        // Nodes may use one name with several types.
        for ((name, type_name), endpoints) in self.now.snapshot.by_name(kinds) {
            let flow = flows.entry(name).or_insert_with(|| Flow {
                name: name.to_owned(),
                type_name: type_name.to_owned(),
                ..Flow::default()
            });
            let (senders, readers): (Vec<_>, Vec<_>) = endpoints.into_iter().partition(|d| is_sender(d.kind));
            flow.readers.extend(readers.iter().map(|reader| self.reader(&names, reader, &senders)));
            flow.senders.extend(senders.iter().map(|sender| self.sender(&names, sender)));
        }
        let mut flows: Vec<Flow> = flows.into_values().collect();
        flows.sort_by(|a, b| b.per_second().total_cmp(&a.per_second()));
        flows
    }

    fn sender(&self, names: &HashMap<SlotId, String>, sender: &Detail) -> Sender {
        let sent = self.sent(sender);
        Sender {
            node: owner(names, sender),
            context: sender.ctx_id,
            per_second: sent.per_second,
            dropped_per_second: sent.dropped_per_second,
            total: sent.total,
            size: self.now.newest.get(&sender.slot).map(|newest| newest.size),
        }
    }

    fn reader(&self, names: &HashMap<SlotId, String>, reader: &Detail, senders: &[&Detail]) -> Reader {
        let got = self.now.counters.got(&self.before.counters, reader);
        let matched = senders.iter().filter(|sender| is_match(sender, reader));
        let sent = matched.fold(0.0, |sum, sender| sum + self.sent(sender).per_second);
        let lag = self.now.lags.get(&reader.slot).copied();
        Reader {
            node: owner(names, reader),
            context: reader.ctx_id,
            sent_per_second: sent,
            taken_per_second: if self.keeps_up(&got, lag, sent) { sent } else { got.taken_per_second },
            missed_per_second: f64::from(got.missed) / self.seconds,
            lag,
            trouble: if reader.kind == Kind::Service { None } else { self.trouble(&got, lag, sent) },
        }
    }

    fn sent(&self, sender: &Detail) -> Sent {
        self.now.counters.sent(&self.before.counters, sender, self.now.newest.get(&sender.slot))
    }

    /// Whether a reader takes everything. Then the two numbers of messages differ by at most one, because the last one
    /// may have been sent before a look and taken after it.
    fn keeps_up(&self, got: &Got, lag: Option<Lag>, sent: f64) -> bool {
        let took_as_many = (f64::from(got.taken) - sent * self.seconds).abs() <= 1.0;
        lag == Some(Lag::None) && took_as_many && got.missed == 0 && got.story.rejected == 0
    }

    fn trouble(&self, got: &Got, lag: Option<Lag>, sent: f64) -> Option<Trouble> {
        let used = f64::from(got.taken) + got.rejected as f64;
        let missed = f64::from(got.missed);
        match lag {
            _ if missed > MISSED * (used + missed) => Some(Trouble::Misses),
            // More messages wait than are sent in a second, or in the measured time if that was longer.
            Some(Lag::Samples(n)) if n > WAITING && n as f64 > sent * self.seconds.max(1.0) => Some(Trouble::Behind(n)),
            Some(Lag::Some | Lag::Samples(_)) if got.is_idle && sent > 0.0 => Some(Trouble::Idle),
            _ => None,
        }
    }

    fn processes(&self) -> Vec<Process> {
        let old: HashMap<u64, _> = self.before.snapshot.contexts.iter().map(|c| (c.view.id, c)).collect();
        let mut nodes: HashMap<u64, Vec<String>> = HashMap::new();
        for node in self.now.snapshot.nodes() {
            nodes.entry(node.ctx_id).or_default().push(full_name(node));
        }
        let process = |c: &crate::snapshot::ContextEntry| {
            let old = old.get(&c.view.id);
            let rings = c.view.rings.wrapping_sub(old.map_or(0, |old| old.view.rings)) & (u32::MAX >> 2);
            let mut nodes = nodes.get(&c.view.id).cloned().unwrap_or_default();
            nodes.sort();
            Process {
                id: c.view.id,
                pid: c.view.pid,
                nodes,
                memory: c.memory,
                grown: old.map_or(0, |old| c.memory.saturating_sub(old.memory)),
                rings: f64::from(rings) / self.seconds,
                parked: c.view.parked,
                endpoints: c.own.endpoints,
            }
        };
        let mut processes: Vec<Process> = self.now.snapshot.contexts.iter().map(process).collect();
        processes.sort_by(|a, b| b.rings.total_cmp(&a.rings).then(b.memory.cmp(&a.memory)));
        processes
    }
}
