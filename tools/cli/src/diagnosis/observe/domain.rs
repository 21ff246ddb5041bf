//! [`Domain`] is one measurement of a domain: its graph, processes and counters, with the counters of the previous
//! measurement for rates. [`Endpoint`] is a handle with which the checks query all that for one endpoint or node. A
//! timeline is a context's log of thread events (waits, takes and sends).

use super::counters::{ContextActivity, Counters, Received, Sent};
use super::domains::OpenDomain;
use super::send_pattern::SendPattern;
use super::snapshot::{Snapshot, full_name, owner};
use super::threads::Threads;
use super::transforms::{SeenTransforms, Transforms};
use crate::diagnosis::names::is_generated;
use crate::diagnosis::timing::{Durations, Load, Timing, Work};
use crate::machine::process::Process;
use shoal_bags::PlayerState;
use shoal_bridge_core::status::Status;
use shoal_client::peek::{Lag, Peek, Responses, SamplePreview, SendTimes};
use shoal_message::devices::{self, SubscriptionNote};
use shoal_registry::{ContextLife, Departed, Detail, Kind, LossCause, Observer, RunView, SlotId};
use shoal_rmw::Deadline;
use shoal_rmw::tools::neighbours::NodeOwner;
use shoal_rmw::tools::{DomainName, read_note, remote_identity};
use shoal_shm::ring;
use shoal_shm::segment::DomainDir;
use std::cell::OnceCell;
use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;

pub const CLOCK: &str = "/clock";

/// The name prefix of the node that a tf2 listener creates. An address follows, which changes with each start.
pub const TF_LISTENER: &str = "/transform_listener_impl_";

/// The longest time in ns that rclcpp needs to discard a message that it has already delivered intra-process.
const MAX_DROP_TIME: u64 = 200_000;

/// Fewer messages than this in one measurement give no reliable rate, unless they are evenly spaced.
const FEW_MESSAGES: f64 = 10.0;

/// The state that is carried from one measurement to the next, and the data that is polled in between.
pub(super) struct Collector {
    counters: Rc<Counters>,
    observer: Rc<Observer>,
    peek: Rc<Peek>,
    threads: Threads,
    transforms: Transforms,
}

impl Collector {
    /// Reads thread events and transforms before the nodes overwrite them.
    pub(super) fn poll(&mut self) {
        self.threads.poll();
        self.transforms.poll(&self.observer, &self.peek);
    }
}

pub struct Domain {
    pub name: String,
    pub owner: NodeOwner,
    /// Whether nodes that are started from this shell would join the domain, if they had its ID.
    pub is_ours: bool,
    pub snapshot: Snapshot,
    /// Nodes and endpoints that have left the graph, and whose slots are not reused yet.
    pub departed: Vec<Departed>,
    /// The lock-step run, if there is one.
    pub run: Option<RunView>,
    node_names: HashMap<SlotId, String>,
    /// For each name, the indices of its endpoints in `snapshot.live`.
    by_name: HashMap<String, Vec<usize>>,
    /// The process of each live context, as far as `/proc` shows that process to this user.
    processes: HashMap<u64, Process>,
    /// The status of each Zenoh bridge, by its context ID.
    zenoh_bridges: OnceCell<HashMap<u64, Status>>,
    observer: Rc<Observer>,
    peek: Rc<Peek>,
    /// The threads of each context that has a timeline.
    timings: HashMap<u64, Timing>,
    transforms: HashMap<SlotId, SeenTransforms>,
    /// In the first measurement this is the same as `now`, so all counts are zero.
    before: Rc<Counters>,
    now: Rc<Counters>,
}

impl Domain {
    /// `all` are the processes of this computer. `collector` is from the previous measurement, and the returned one is
    /// for the next.
    pub(super) fn measure(
        open: OpenDomain,
        mut snapshot: Snapshot,
        all: &[Process],
        collector: Option<Collector>,
    ) -> (Domain, Collector) {
        let OpenDomain { name, owner, is_ours, observer } = open;
        let alive =
            snapshot.contexts.iter().map(|context| &context.view).filter(|view| view.life == ContextLife::Alive);
        let process = |pid| all.iter().find(|process| process.is(pid, snapshot.registry));
        let processes = alive.filter_map(|view| Some((view.id, process(view.pid)?.clone()))).collect();
        let mut by_name: HashMap<String, Vec<usize>> = HashMap::new();
        for (index, detail) in snapshot.live.iter().enumerate() {
            by_name.entry(detail.name.clone()).or_default().push(index);
        }
        let peek = Rc::new(Peek::new(observer.dir()));
        if let Some(earlier) = &collector {
            let contexts = BTreeSet::from_iter(snapshot.contexts.iter().map(|context| context.view.id));
            peek.inherit(&earlier.peek, |context| contexts.contains(&context));
        }
        let observer = Rc::new(observer);
        let now = Rc::new(Counters::read(&observer, &peek, &snapshot, &processes));
        let (before, mut threads, mut transforms) = match collector {
            Some(collector) => (collector.counters, collector.threads, collector.transforms),
            None => (now.clone(), Threads::default(), Transforms::default()),
        };
        threads.open(observer.dir(), &snapshot);
        let (logs, read_at) = (threads.finish(&processes), Deadline::now().nanos());
        let timings = logs.iter().map(|(id, logs)| (*id, Timing::new(logs, before.at, read_at))).collect();
        transforms.open(&snapshot);
        transforms.poll(&observer, &peek);
        let seen = transforms.seen();
        let collector =
            Collector { counters: now.clone(), observer: observer.clone(), peek: peek.clone(), threads, transforms };
        let (departed, node_names) = (observer.departed(), snapshot.node_names());
        snapshot.record_bridges(departed.iter().map(|left| &left.detail));
        let views: Vec<_> = snapshot.contexts.iter().map(|context| context.view.clone()).collect();
        let run = observer.lock_step(&views);
        let domain = Domain {
            name,
            owner,
            is_ours,
            snapshot,
            departed,
            run,
            node_names,
            by_name,
            processes,
            zenoh_bridges: OnceCell::new(),
            observer,
            peek,
            timings,
            transforms: seen,
            before,
            now,
        };
        (domain, collector)
    }

    /// When the previous measurement was made, in ns of CLOCK_MONOTONIC.
    pub fn began(&self) -> u64 {
        self.before.at
    }

    /// When this measurement was made.
    pub fn now(&self) -> u64 {
        self.now.at
    }

    /// Where the threads of a context spend their time. `None` in a lock-step run, in which they wait for their turns.
    pub fn timing(&self, context: u64) -> Option<&Timing> {
        let is_in_lock_step = self.run.as_ref().is_some_and(|run| run.members.contains(&context));
        if is_in_lock_step { None } else { self.timings.get(&context) }
    }

    /// The endpoint of a context that a timeline names.
    pub fn with_timeline_id(&self, context: u64, subject: u16) -> Option<Endpoint<'_>> {
        let detail =
            self.snapshot.live.iter().find(|it| it.slot.index == u32::from(subject) && it.ctx_id == context)?;
        Some(Endpoint { domain: self, detail })
    }

    /// Whether the previous measurement had this domain, too. Otherwise no rates are known.
    pub fn has_rates(&self) -> bool {
        !Rc::ptr_eq(&self.before, &self.now)
    }

    /// The time since the previous measurement. Never zero.
    pub fn seconds(&self) -> f64 {
        self.now.seconds_since(&self.before)
    }

    /// The endpoints of this kind and name in running processes.
    pub fn endpoints(&self, kind: Kind, name: &str) -> impl Iterator<Item = Endpoint<'_>> + use<'_> {
        let named = self.by_name.get(name).into_iter().flatten().map(|index| &self.snapshot.live[*index]);
        named.filter(move |detail| detail.kind == kind).map(|detail| Endpoint { domain: self, detail })
    }

    /// All endpoints of this kind in running processes.
    pub fn all(&self, kind: Kind) -> impl Iterator<Item = Endpoint<'_>> {
        let of_kind = self.snapshot.live.iter().filter(move |detail| detail.kind == kind);
        of_kind.map(|detail| Endpoint { domain: self, detail })
    }

    /// The CPU time, wake-ups and memory growth of a context since the previous measurement.
    pub fn activity(&self, context: u64) -> ContextActivity {
        self.now.activity(&self.before, context)
    }

    pub fn dir(&self) -> &DomainDir {
        self.observer.dir()
    }

    pub fn bridges(&self) -> Vec<Status> {
        self.bridges_by_context().map(|(_, status)| status).collect()
    }

    fn bridges_by_context(&self) -> impl Iterator<Item = (u64, Status)> + '_ {
        let remote = self.snapshot.nodes().filter(|node| remote_identity(node).is_some());
        let contexts = BTreeSet::from_iter(remote.map(|node| node.ctx_id)).into_iter();
        contexts.filter_map(|context| Some((context, Status::from_notes(|name| read_note(self.dir(), context, name))?)))
    }

    /// The full names of a context's nodes, sorted.
    pub fn nodes_of(&self, context: u64) -> Vec<String> {
        let mut nodes: Vec<_> = self.snapshot.nodes().filter(|node| node.ctx_id == context).map(full_name).collect();
        nodes.sort();
        nodes
    }

    /// The process of a context. `None` if `/proc` does not show that process to this user.
    pub fn process_of(&self, context: u64) -> Option<&Process> {
        self.processes.get(&context)
    }

    pub fn has_process(&self, process: &Process) -> bool {
        process.is_in(self.snapshot.registry)
    }

    /// `None`: the context is no player.
    pub fn player_state(&self, context: u64) -> Option<PlayerState> {
        PlayerState::of_note(&read_note(self.observer.dir(), context, PlayerState::NOTE)?)
    }

    /// The send times in a sender's ring now, if it has sent more than `count` messages.
    pub fn send_times_after(&self, sender: &Detail, count: u64) -> Option<SendTimes> {
        let has_more = ring::newest(self.observer.hot(sender.slot.index)?.head()) > count;
        has_more.then(|| self.peek.send_times(&self.observer, sender))
    }

    pub fn observer(&self) -> &Observer {
        &self.observer
    }

    /// Whether a running process is a member of the domain.
    pub fn is_in_use(&self) -> bool {
        self.snapshot.contexts.iter().any(|context| context.view.life == ContextLife::Alive)
    }

    /// Whether `ROS_AUTOMATIC_DISCOVERY_RANGE=OFF` created the domain for one process alone.
    pub fn is_private(&self) -> bool {
        matches!(DomainName::parse(&self.name), Some(DomainName::Private { .. }))
    }

    /// The inode number of the separate network namespace whose processes use this domain.
    pub fn network(&self) -> Option<u64> {
        match DomainName::parse(&self.name)? {
            DomainName::OfNetwork { namespace, .. } => Some(namespace),
            DomainName::Shared(_) | DomainName::Private { .. } => None,
        }
    }

    /// The value of `ROS_DOMAIN_ID`.
    pub fn number(&self) -> &str {
        self.name.split('.').next().unwrap_or(&self.name)
    }
}

/// A publisher, subscription, service or client, together with its domain.
#[derive(Clone, Copy)]
pub struct Endpoint<'a> {
    pub domain: &'a Domain,
    pub detail: &'a Detail,
}

impl<'a> Endpoint<'a> {
    pub fn node(self) -> String {
        owner(&self.domain.node_names, self.detail)
    }

    /// The note in which the endpoint describes its buffers on devices.
    pub fn device_note(self) -> Option<Vec<u8>> {
        shoal_rmw::read_endpoint_note(self.domain.observer().dir(), self.detail.gid)
    }

    /// Why a subscription has last lost a message with buffers on a device.
    pub fn device_loss(self) -> Option<String> {
        let has_lost = self.received().stats.loss_causes.iter().any(|cause| cause == LossCause::Device);
        has_lost.then(|| devices::decode::<SubscriptionNote>(&self.device_note()?)?.loss).flatten()
    }

    /// Whether the endpoint belongs to the node that a tf2 listener creates for itself.
    pub fn is_tf_listener(self) -> bool {
        self.node().contains(TF_LISTENER)
    }

    /// The node that the user has started: for a tf2 listener, the other node of its process, if there is only one.
    pub fn started_node(self) -> String {
        if self.is_tf_listener() {
            let mut others = self.domain.nodes_of(self.detail.ctx_id);
            others.retain(|node| !node.contains(TF_LISTENER));
            if let [only] = &others[..] {
                return only.clone();
            }
        }
        self.node()
    }

    /// The endpoint's process. `None` for a remote endpoint, or if `/proc` does not show that process to this user.
    pub fn process(self) -> Option<&'a Process> {
        self.domain.process_of(self.detail.ctx_id).filter(|_| !self.is_remote())
    }

    /// Whether the endpoint is remote, and its Zenoh bridge no longer reaches it. The bridge keeps such endpoints
    /// for a while, because the link may come back.
    pub fn is_cut_off(self) -> bool {
        let bridges = self
            .domain
            .zenoh_bridges
            .get_or_init(|| self.domain.bridges_by_context().filter(|(_, bridge)| bridge.dds.is_none()).collect());
        let Some(bridge) = bridges.get(&self.detail.ctx_id) else { return false };
        bridge.links.is_empty() || remote_identity(self.detail).is_some_and(|site| bridge.lost_sites.contains(&site))
    }

    /// Whether a signal or a debugger has stopped the endpoint's process, or the bridge of a remote endpoint.
    pub fn is_stopped(self) -> bool {
        self.domain.process_of(self.detail.ctx_id).is_some_and(|process| process.is_stopped)
    }

    /// Whether the endpoint's context was shut down, as by `rclcpp::shutdown`.
    pub fn has_shut_down(self) -> bool {
        let mut contexts = self.domain.snapshot.contexts.iter();
        !self.is_remote() && contexts.any(|it| it.view.id == self.detail.ctx_id && it.view.has_shut_down)
    }

    /// Whether the next start changes the name of the endpoint's node.
    pub fn has_generated_name(self) -> bool {
        is_generated(&self.node(), self.pid())
    }

    /// When the endpoint was created, in ns of CLOCK_MONOTONIC.
    pub fn created(self) -> u64 {
        self.domain.observer.stats(self.detail).map_or(self.domain.now(), |stats| stats.since)
    }

    /// Whether the endpoint is behind a bridge: on another computer, or on another middleware.
    pub fn is_remote(self) -> bool {
        self.domain.snapshot.is_remote(self.detail)
    }

    /// The number by which a timeline names the endpoint.
    pub fn timeline_id(self) -> u16 {
        self.detail.slot.index as u16
    }

    /// Where the threads of the endpoint's process spend their time. `None` for a remote endpoint.
    pub fn timing(self) -> Option<&'a Timing> {
        self.domain.timing(self.detail.ctx_id).filter(|_| !self.is_remote())
    }

    /// Whether this subscription has a publisher in its own process. rclcpp's intra-process communication then bypasses
    /// the middleware, and drops what it takes from the middleware. No RMW can see whether that is turned on.
    pub fn may_be_intra_process(self) -> bool {
        let mut publishers = self.domain.endpoints(Kind::Publisher, &self.detail.name);
        let is_local = self.detail.kind == Kind::Subscription && !self.is_remote();
        is_local && publishers.any(|publisher| publisher.detail.ctx_id == self.detail.ctx_id)
    }

    /// How long the callback of this subscription, service or client takes.
    pub fn callback(self) -> Option<Durations> {
        // Require a take, because the timeline may have the callbacks of an earlier endpoint in the same slot.
        let time = self.timing()?.callback(self.timeline_id())?;
        let has_taken = self.received().since_start.taken > 0;
        (has_taken && (time.median > MAX_DROP_TIME || !self.may_be_intra_process())).then_some(time)
    }

    /// The threads that run the callbacks of this reader or node, the busiest first. If a context has only one node,
    /// all its threads count for that node.
    pub fn loads(self) -> Vec<Load> {
        let Some(timing) = self.timing() else { return Vec::new() };
        if self.detail.kind != Kind::Node {
            return timing.loads(|work| work == Work::Callback(self.timeline_id()));
        }
        let of_context = || self.domain.snapshot.live.iter().filter(|it| it.ctx_id == self.detail.ctx_id);
        let is_alone = of_context().filter(|it| it.kind == Kind::Node).count() == 1;
        let own = of_context().filter(|it| it.node == Some(self.detail.slot));
        let callbacks: BTreeSet<Work> = own.map(|it| Work::Callback(it.slot.index as u16)).collect();
        timing.loads(|work| is_alone || callbacks.contains(&work))
    }

    /// Whether a node of the endpoint's context subscribes to `/clock`.
    pub fn uses_sim_time(self) -> bool {
        self.domain.endpoints(Kind::Subscription, CLOCK).any(|end| end.detail.ctx_id == self.detail.ctx_id)
    }

    /// Whether the endpoint belongs to a node of rclcpp or rclpy, and not to a tool such as the recorder.
    pub fn has_client_library(self) -> bool {
        self.domain.endpoints(Kind::Publisher, "/rosout").any(|end| end.detail.ctx_id == self.detail.ctx_id)
    }

    pub fn pid(self) -> Option<u32> {
        self.domain.snapshot.pid(self.detail)
    }

    /// The ROS 2 distribution of the endpoint's process. `None` for tools and bridges.
    pub fn distribution(self) -> Option<&'a str> {
        let contexts = &self.domain.snapshot.contexts;
        contexts.iter().find(|c| c.view.id == self.detail.ctx_id)?.view.distribution.as_deref()
    }

    /// The CPU time that the endpoint's process uses, in percent of one core.
    pub fn cpu_percent(self) -> Option<f64> {
        self.domain.activity(self.detail.ctx_id).cpu_percent.filter(|_| !self.is_remote())
    }

    pub fn sent(self) -> Sent {
        self.domain.now.sent(&self.domain.before, self.detail.slot)
    }

    pub fn newest(self) -> Option<SamplePreview> {
        self.domain.now.newest(self.detail.slot)
    }

    /// The time in ns from the endpoint's newest message to the measurement.
    pub fn silence(self) -> Option<u64> {
        self.domain.now.silence(self.detail.slot)
    }

    /// The newest message of this publisher or client at the previous measurement.
    pub fn newest_before(self) -> Option<SamplePreview> {
        self.domain.before.newest(self.detail.slot)
    }

    /// The standard deviation of the time between the recent messages of this publisher or client, in ns. `None`
    /// for bursts, because the ring may hold only the short gaps of the last burst.
    pub fn jitter(self) -> Option<u64> {
        let is_stream = self.sent().per_second > 0.0 && !self.has_bursts();
        let logged = self.timing().map(|timing| timing.send_times(self.timeline_id())).unwrap_or_default();
        self.domain.now.jitter(&self.domain.before, self.detail.slot, &logged).filter(|_| is_stream)
    }

    /// How this publisher or client has spaced its messages. `None` before its second message.
    pub fn send_pattern(self) -> Option<SendPattern> {
        self.domain.now.send_pattern(self.detail.slot)
    }

    pub fn has_bursts(self) -> bool {
        self.send_pattern().is_some_and(|pattern| pattern.has_bursts(self.sent().per_second))
    }

    /// Whether one measurement says little about the rate of this publisher, because it sends rarely and unevenly, or
    /// in bursts.
    pub fn is_irregular(self) -> bool {
        let is_rare = self.sent().per_second * self.domain.seconds() < FEW_MESSAGES;
        self.has_bursts() || (is_rare && self.send_pattern().is_some_and(|pattern| !pattern.is_steady()))
    }

    /// When this publisher or client sent its first message after `time`, if that is known.
    pub fn first_sent_after(self, time: u64) -> Option<u64> {
        self.domain.now.first_sent_after(self.detail.slot, time)
    }

    /// The first `limit` bytes of this publisher's newest message.
    pub fn newest_body(self, limit: usize) -> Option<Vec<u8>> {
        let newest = self.sent().total;
        let bodies = self.domain.peek.bodies(&self.domain.observer, self.detail, newest..=newest + 1, limit);
        bodies.into_iter().next().map(|body| body.bytes)
    }

    pub fn transforms(self) -> Option<&'a SeenTransforms> {
        self.domain.transforms.get(&self.detail.slot)
    }

    pub fn responses(self, client: Endpoint<'_>) -> Responses {
        let taken = client.received().since_start.taken.into();
        self.domain.peek.responses(&self.domain.observer, self.detail, client.detail, taken)
    }

    /// How many messages this subscription, requests this service, or responses this client has lost, although its QoS
    /// would have kept them.
    pub fn lost(self) -> u64 {
        self.received().stats.lost
    }

    /// What this subscription, service or client has taken and missed.
    pub fn received(self) -> Received {
        self.domain.now.received(&self.domain.before, self.detail.slot)
    }

    /// How far this subscription or service is behind `sender` now.
    pub fn lag(self, sender: Endpoint<'_>) -> Lag {
        self.domain.peek.lag(&self.domain.observer, self.detail, sender.detail).unwrap_or(Lag::None)
    }
}
