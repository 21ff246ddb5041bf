//! The traffic of a domain between two measurements, with the same findings that `doctor` reports.

use crate::diagnosis::cause::replay;
use crate::diagnosis::cause::survey::domain_findings;
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::finding::{Cause, Finding, Level};
use crate::diagnosis::observe::{Domain, Endpoint, Host, SimTime, Stamp, full_name};
use crate::diagnosis::tf_tree::Tree;
use crate::diagnosis::timing::{Durations, Load};
use crate::selection::Selected;
use shoal_bridge_core::status::Status;
use shoal_client::peek::Lag;
use shoal_registry::{Kind, TakeCounts};
use std::collections::{BTreeSet, HashMap};

#[derive(Clone, Debug, Default)]
pub struct Traffic {
    pub domain: String,
    /// The time between the two measurements.
    pub seconds: f64,
    /// The bytes of shared memory of the whole domain.
    pub memory: u64,
    pub nodes: usize,
    /// The topic with the highest rate comes first.
    pub topics: Vec<TopicTraffic>,
    pub services: Vec<TopicTraffic>,
    pub contexts: Vec<ContextTraffic>,
    /// The status of each bridge, without the long list of its refusals.
    pub bridges: Vec<Status>,
    /// What `doctor` reports as wrong between the nodes of the domain.
    pub findings: Vec<Finding>,
    /// `None`: nothing is published on `/clock`.
    pub sim_time: Option<SimTime>,
    /// The lock-step run, and the players that send nothing now.
    pub replay: Vec<Finding>,
}

/// A topic or service.
#[derive(Clone, Debug, Default)]
pub struct TopicTraffic {
    pub name: String,
    pub type_name: String,
    pub senders: Vec<SenderTraffic>,
    pub receivers: Vec<ReceiverTraffic>,
}

/// A publisher or client.
#[derive(Clone, Debug, Default)]
pub struct SenderTraffic {
    pub node: String,
    pub context: u64,
    pub per_second: f64,
    /// The standard deviation of the time between its messages, in ns.
    pub jitter: Option<u64>,
    /// Messages per second that are dropped because shared memory is short.
    pub dropped_per_second: f64,
    /// Messages since the endpoint was created.
    pub total: u64,
    /// The time since its newest message, in ns.
    pub silence: Option<u64>,
    /// The bytes of its newest message.
    pub size: Option<u32>,
    /// How old the `header.stamp` of its newest message was when the message was sent, in ns.
    pub stamp_age: Option<i64>,
}

/// A subscription or service.
#[derive(Clone, Debug, Default)]
pub struct ReceiverTraffic {
    pub node: String,
    pub context: u64,
    /// The total rate of all matching senders.
    pub sent_per_second: f64,
    pub taken_per_second: f64,
    pub missed_per_second: f64,
    /// Since the endpoint was created.
    pub totals: TakeCounts,
    pub lost: u64,
    /// The mean time from publish to take, in ns. `None` while nothing is sent or taken.
    pub age: Option<u64>,
    pub callback: Option<Durations>,
    /// The largest lag behind a matching publisher. `None` for a service, and without a matching publisher.
    pub lag: Option<Lag>,
    /// Why this receiver does not get every message.
    pub problem: Option<Finding>,
}

#[derive(Clone, Debug, Default)]
pub struct ContextTraffic {
    pub id: u64,
    pub pid: u32,
    pub nodes: Vec<String>,
    /// The `nodes` that are remote, if this process is a bridge.
    pub remote_nodes: BTreeSet<String>,
    /// The bytes of shared memory.
    pub memory: u64,
    /// The bytes that were added between the two measurements.
    pub grown: u64,
    /// How often per second other processes have woken the context.
    pub wake_ups: f64,
    /// The CPU time of the whole process, in percent of one core.
    pub cpu_percent: Option<f64>,
    pub is_asleep: bool,
    pub endpoints: usize,
    /// The threads of its executors, the busiest first.
    pub threads: Vec<Load>,
    /// For each node, the busiest thread that runs its callbacks.
    pub busiest: HashMap<String, Load>,
}

impl Traffic {
    /// The traffic of the selected nodes and endpoints of a domain.
    pub fn of(host: &Host, domain: &Domain, selected: &Selected) -> Traffic {
        let sim_time = SimTime::of(domain);
        let [topics, services] = [TopicKind::Topic, TopicKind::Service].map(|kind| {
            let all = Topic::all(host, domain, kind).map(|topic| TopicTraffic::of(&topic, selected));
            let mut shown: Vec<_> = all.filter(|row| !row.senders.is_empty() || !row.receivers.is_empty()).collect();
            shown.sort_by(|a, b| b.per_second().total_cmp(&a.per_second()));
            shown
        });
        let mut findings = domain_findings(host, domain, |topic| topic.endpoints().any(|end| selected.has(end.detail)));
        // Wrong stamps and sensor data that have stopped are worth a line, even if they may be intended.
        findings.retain(|it| it.level == Level::Wrong || matches!(it.cause, Cause::Stamp | Cause::Overdue));
        Traffic {
            domain: domain.name.clone(),
            seconds: domain.seconds(),
            memory: domain.snapshot.memory,
            nodes: domain.snapshot.nodes().count(),
            topics,
            services,
            contexts: contexts(domain, selected),
            bridges: domain.bridges().into_iter().map(|status| Status { refused: BTreeSet::new(), ..status }).collect(),
            findings,
            sim_time,
            replay: replay::notes(domain),
        }
    }
}

impl TopicTraffic {
    fn of(topic: &Topic<'_>, selected: &Selected) -> TopicTraffic {
        let is_selected = |end: &&Endpoint<'_>| selected.has(end.detail);
        TopicTraffic {
            name: topic.name.to_owned(),
            // Nodes may use one name with several types.
            type_name: topic.endpoints().map(|end| &end.detail.type_name).min().cloned().unwrap_or_default(),
            senders: topic.senders.iter().filter(is_selected).map(|end| sender(*end)).collect(),
            receivers: topic.readers.iter().filter(is_selected).map(|end| receiver(topic, *end)).collect(),
        }
    }

    /// Messages or requests per second.
    pub fn per_second(&self) -> f64 {
        self.senders.iter().fold(0.0, |sum, sender| sum + sender.per_second)
    }

    /// The bytes of the newest message. With several senders: the largest of their newest messages.
    pub fn size(&self) -> Option<u32> {
        self.senders.iter().filter_map(|sender| sender.size).max()
    }

    /// The age of `header.stamp` that is furthest from zero, among the senders that send now.
    pub fn stamp_age(&self) -> Option<i64> {
        let sending = self.senders.iter().filter(|sender| sender.per_second > 0.0);
        sending.filter_map(|sender| sender.stamp_age).max_by_key(|age| age.unsigned_abs())
    }

    pub fn bytes_per_second(&self) -> f64 {
        let bytes = |sender: &SenderTraffic| sender.per_second * f64::from(sender.size.unwrap_or(0));
        self.senders.iter().fold(0.0, |sum, sender| sum + bytes(sender))
    }

    /// The lag of the receiver that is furthest behind.
    pub fn lag(&self) -> Option<Lag> {
        self.receivers.iter().filter_map(|receiver| receiver.lag).max()
    }

    /// Why receivers do not get every message: one finding for each such receiver.
    pub fn problems(&self) -> impl Iterator<Item = &Finding> {
        self.receivers.iter().filter_map(|receiver| receiver.problem.as_ref())
    }
}

fn sender(end: Endpoint<'_>) -> SenderTraffic {
    let sent = end.sent();
    SenderTraffic {
        node: end.node(),
        context: end.detail.ctx_id,
        per_second: sent.per_second,
        jitter: end.jitter(),
        dropped_per_second: sent.dropped_per_second,
        total: sent.total,
        silence: end.silence(),
        size: end.newest().map(|newest| newest.size),
        stamp_age: stamp_age(end),
    }
}

/// The age of a publisher's newest `header.stamp`, or of the oldest among its newest transforms.
fn stamp_age(end: Endpoint<'_>) -> Option<i64> {
    let of_tf = || {
        let edges = Tree::of(end.domain, &end.detail.name)?.edges.into_iter();
        let own = edges.filter(|edge| edge.publisher.detail.slot == end.detail.slot);
        own.filter_map(|edge| edge.stamp?.known_age()).max_by_key(|age| age.unsigned_abs())
    };
    Stamp::of(end).map_or_else(of_tf, Stamp::known_age)
}

fn receiver<'a>(topic: &Topic<'a>, end: Endpoint<'a>) -> ReceiverTraffic {
    let (pairing, received) = (topic.pairing(end), end.received());
    let sent_per_second = pairing.sent_per_second();
    let is_age_current = received.taken > 0 || (sent_per_second > 0.0 && !received.has_backlog);
    ReceiverTraffic {
        node: end.node(),
        context: end.detail.ctx_id,
        sent_per_second,
        taken_per_second: pairing.taken_per_second(),
        missed_per_second: f64::from(received.missed) / end.domain.seconds(),
        totals: received.since_start,
        lost: received.stats.lost,
        age: if is_age_current { received.age } else { None },
        callback: end.callback(),
        lag: if topic.kind == TopicKind::Topic { pairing.lag() } else { None },
        problem: topic.reader_findings(&pairing, false).into_iter().find(|finding| finding.level == Level::Wrong),
    }
}

/// The context that is woken most often comes first.
fn contexts(domain: &Domain, selected: &Selected) -> Vec<ContextTraffic> {
    let mut nodes: HashMap<u64, Vec<String>> = HashMap::new();
    for node in domain.snapshot.nodes().filter(|node| selected.has(node)) {
        nodes.entry(node.ctx_id).or_default().push(full_name(node));
    }
    let mut busiest: HashMap<u64, HashMap<String, Load>> = HashMap::new();
    for node in domain.all(Kind::Node) {
        if let Some(load) = node.loads().into_iter().next() {
            busiest.entry(node.detail.ctx_id).or_default().insert(full_name(node.detail), load);
        }
    }
    let contexts = domain.snapshot.contexts.iter().map(|context| {
        let (view, activity) = (&context.view, domain.activity(context.view.id));
        let mut nodes = nodes.remove(&view.id).unwrap_or_default();
        nodes.sort();
        let remote = domain.all(Kind::Node).filter(|node| node.detail.ctx_id == view.id && node.is_remote());
        ContextTraffic {
            id: view.id,
            pid: view.pid,
            nodes,
            remote_nodes: remote.map(|node| full_name(node.detail)).collect(),
            memory: context.memory,
            grown: activity.grown,
            wake_ups: activity.wake_ups,
            cpu_percent: activity.cpu_percent,
            is_asleep: view.parked,
            endpoints: context.own.endpoints,
            threads: domain.timing(view.id).map(|timing| timing.loads(|_| true)).unwrap_or_default(),
            busiest: busiest.remove(&view.id).unwrap_or_default(),
        }
    });
    let mut contexts: Vec<_> = contexts.collect();
    contexts.sort_by(|a, b| b.wake_ups.total_cmp(&a.wake_ups).then(b.memory.cmp(&a.memory)));
    contexts
}
