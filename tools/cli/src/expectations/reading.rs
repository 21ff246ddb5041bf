//! One measurement of a domain as plain data: its nodes, its endpoints with their counters, and its faults. All times
//! are in ns.

use super::file::{Id, Part, transform_name};
use super::sends::Sends;
use super::syntax::parse_transform_name;
use crate::diagnosis::cause::clock::BadStamp;
use crate::diagnosis::cause::mismatch::obstacle;
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::cause::{calls, duplicates, node_state, tf};
use crate::diagnosis::finding::{Cause, Finding, Level};
use crate::diagnosis::names::{is_builtin, is_generated};
use crate::diagnosis::observe::{
    CLOCK, Domain, Endpoint, Host, SimTime, Stamp, TF_LISTENER, TF_TYPE, begins_with_header, frame_id,
};
use crate::diagnosis::role::{Role, is_watcher};
use crate::diagnosis::stages::{Call, CallState};
use crate::diagnosis::timing::Work;
use shoal_registry::{Detail, Durability, Kind, SlotId};
use shoal_rmw::Gid;
use shoal_rmw::action_names::{SEND_GOAL, action_of, is_part};
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

/// The node of `doctor`. What it publishes on `/diagnostics` does not count for an expectation.
pub const OWN_NODE: &str = "shoal_doctor";

#[derive(Default)]
pub struct Reading {
    /// In ns of CLOCK_MONOTONIC.
    pub at: u64,
    /// By their contexts and slots, which differ after a restart.
    pub nodes: BTreeMap<(u64, u32, u32), Rc<Node>>,
    pub ends: BTreeMap<Id, Vec<End>>,
    pub faults: Vec<Fault>,
}

#[derive(Debug)]
pub struct Node {
    pub name: String,
    /// The name for a file, with `*` for a generated part. `None`: the node is hidden, or its name is unknown.
    pub lasting_name: Option<String>,
    pub role: Role,
    pub is_remote: bool,
    /// It is a lifecycle node that is not active.
    pub is_inactive: bool,
}

/// An endpoint.
pub struct End {
    pub gid: Gid,
    pub context: u64,
    /// For a tf2 listener, the node that has created the listener, if that is known.
    pub node: Rc<Node>,
    pub is_latched: bool,
    pub side: Side,
}

pub enum Side {
    Sender(Sender),
    Reader(Reader),
}

#[derive(Default)]
pub struct Sender {
    pub sends: Sends,
    /// The header of its newest message, if that was sent since the previous reading. A latched one keeps its frame.
    pub stamp: Option<Stamp>,
    pub frame: Option<String>,
    /// That stamp is 0, or a node of the robot reads it with the other clock.
    pub bad_stamp: Option<BadStamp>,
    /// Its type has no header that `shoal` knows.
    pub lacks_header: bool,
    /// How old the data were when they were sent. Zero with simulated time.
    pub data_age: u64,
    pub transforms: BTreeMap<String, Transform>,
    /// All its subscriptions are in its process, so intra-process communication may hide the messages.
    pub may_be_intra_process: bool,
    /// For how long a client has waited for a response.
    pub unanswered_for: Option<u64>,
}

#[derive(Clone, Copy)]
pub struct Transform {
    /// The longest time without a new stamp that has lasted until after the previous reading.
    pub gap: u64,
    pub stamp: Stamp,
}

#[derive(Default)]
pub struct Reader {
    /// How many messages it has taken or filtered out, and lost, since the previous reading.
    pub taken: u64,
    pub lost: u64,
    pub has_ever_taken: bool,
    /// The highest of three ages: the mean since the previous reading, the last take, and a message that still waits.
    pub age: Option<u64>,
    pub is_matched: bool,
    pub is_passive: bool,
    pub is_tf_listener: bool,
}

/// What `doctor` finds wrong, whatever the limits are.
pub struct Fault {
    /// The node, or the interface.
    pub id: Id,
    pub finding: Finding,
    /// The fault is that of this viewer, tool or remote node alone.
    pub visitor: Option<String>,
    /// tf2 cannot use the frame or the stamp of the topic's messages.
    pub is_about_header: bool,
}

/// The interface of an endpoint. `None`: it is a part of an action other than the service for goals.
pub fn id_of(end: &Detail) -> Option<Id> {
    match action_of(&end.name) {
        Some(action) if is_part(&end.name, SEND_GOAL) => Some((Part::Action, action.to_owned())),
        Some(_) if !matches!(end.kind, Kind::Publisher | Kind::Subscription) => None,
        _ if matches!(end.kind, Kind::Client | Kind::Service) => Some((Part::Service, end.name.clone())),
        _ => Some((Part::Topic, end.name.clone())),
    }
}

impl Reading {
    /// `sends` has the senders of the interfaces that `is_wanted` accepts.
    pub fn of(
        host: &Host,
        domain: &Domain,
        mut sends: HashMap<Gid, Sends>,
        is_wanted: &dyn Fn(&Id) -> bool,
    ) -> Reading {
        let mut reading = Reading::default();
        let mut by_slot = HashMap::new();
        let roles = roles(domain);
        for node in domain.all(Kind::Node) {
            let Detail { ctx_id, slot, .. } = *node.detail;
            let name = node.detail.full_name();
            let described = Rc::new(Node::of(node, name.clone(), roles.get(&slot).copied()));
            let halted = node_state::halted_node(node, &name);
            reading.faults.extend(halted.map(|finding| Fault::new((Part::Node, name), finding)));
            reading.nodes.insert((ctx_id, slot.index, slot.incarnation), described.clone());
            by_slot.insert(slot, described);
        }
        for topic in [TopicKind::Topic, TopicKind::Service].into_iter().flat_map(|it| Topic::all(host, domain, it)) {
            let Some(first) = topic.endpoints().next() else { continue };
            let id = id_of(first.detail);
            if !is_builtin(topic.name) || (topic.kind == TopicKind::Service && !topic.senders.is_empty()) {
                let id = id.clone().unwrap_or_else(|| (Part::Service, topic.name.to_owned()));
                reading.faults.extend(faults(&topic, &id));
            }
            if let Some(id) = id.filter(is_wanted) {
                let ends = topic.endpoints().map(|end| End::of(&topic, end, &by_slot, sends.remove(&end.detail.gid)));
                reading.ends.insert(id, ends.filter(|end| end.node.can_be_listed()).collect());
            }
        }
        reading
    }
}

/// The nodes whose subscriptions show that they only watch the robot, whatever their names are.
fn roles(domain: &Domain) -> HashMap<SlotId, Role> {
    let roles = domain.all(Kind::Subscription).filter_map(|end| Some((end.detail.node?, Role::of(end))));
    roles.filter(|(_, role)| *role != Role::Node).collect()
}

impl Node {
    fn of(node: Endpoint<'_>, name: String, role: Option<Role>) -> Node {
        let (is_remote, is_hidden) = (node.is_remote(), node.detail.name.starts_with('_'));
        let role = role.unwrap_or_else(|| Role::of_name(&name));
        // A bridge hides the remote nodes whose names it does not know. It cannot tell who owns a remote tf2 listener.
        let is_visitor =
            if is_hidden { !is_remote || role != Role::Node } else { is_remote && name.contains(TF_LISTENER) };
        // The PID of a remote node is unknown, so any long number may be that PID.
        let number = name.rsplit('_').next().and_then(|suffix| suffix.parse().ok()).filter(|number| *number >= 1000);
        let pid = if is_remote { number } else { node.pid() };
        let pattern = name.rsplit_once('_').filter(|_| is_generated(&name, pid)).map(|it| format!("{}_*", it.0));
        Node {
            lasting_name: (!is_hidden).then(|| pattern.unwrap_or_else(|| name.clone())),
            role: if is_visitor { Role::Viewer } else { role },
            is_remote,
            is_inactive: node_state::is_inactive(node.domain, &name),
            name,
        }
    }

    /// The tf2 listener of a viewer has a name like those of the robot, so the file would mistake it for one of them.
    fn can_be_listed(&self) -> bool {
        self.name.trim_prefix('/') != OWN_NODE && (self.role == Role::Node || !self.name.contains(TF_LISTENER))
    }
}

impl End {
    /// Only a sender has `sends`.
    fn of<'a>(topic: &Topic<'a>, end: Endpoint<'a>, nodes: &HashMap<SlotId, Rc<Node>>, sends: Option<Sends>) -> End {
        let mut node = end.detail.node.and_then(|slot| nodes.get(&slot));
        if node.is_some_and(|node| node.name.contains(TF_LISTENER) && node.role == Role::Node) {
            let started = end.started_node();
            node = nodes.values().find(|node| node.name == started).or(node);
        }
        let is_remote = end.is_remote();
        let unknown = || Node { name: end.node(), lasting_name: None, role: Role::Node, is_remote, is_inactive: false };
        End {
            gid: end.detail.gid,
            context: end.detail.ctx_id,
            node: node.cloned().unwrap_or_else(|| Rc::new(unknown())),
            is_latched: is_latched(end),
            side: match sends {
                Some(sends) => Side::Sender(Sender::of(topic, end, sends)),
                None => Side::Reader(Reader::of(topic, end)),
            },
        }
    }
}

impl Sender {
    fn of(topic: &Topic<'_>, end: Endpoint<'_>, sends: Sends) -> Sender {
        let has_new = !sends.periods.is_empty();
        let stamp = if has_new { Stamp::of(end) } else { None };
        let has_clock = end.domain.endpoints(Kind::Publisher, CLOCK).next().is_some();
        let age = stamp.and_then(Stamp::known_age).filter(|_| !has_clock).unwrap_or(0);
        let bad_stamp = stamp.and_then(|stamp| BadStamp::of(stamp, end)).filter(|bad| match bad {
            BadStamp::OtherClock(_, node) => Role::of_name(node) == Role::Node,
            _ => *bad == BadStamp::Zero,
        });
        Sender {
            stamp,
            bad_stamp,
            frame: if has_new || is_latched(end) { frame_id(end) } else { None },
            lacks_header: !begins_with_header(&end.detail.type_name),
            data_age: age.max(0).unsigned_abs(),
            transforms: transforms(end),
            may_be_intra_process: topic.readers.iter().any(|it| it.detail.ctx_id == end.detail.ctx_id)
                && end.domain.snapshot.has_only_own_readers(end.detail),
            unanswered_for: open_call(topic, end).and_then(|call| call.unanswered_for),
            sends,
        }
    }
}

fn is_latched(end: Endpoint<'_>) -> bool {
    end.detail.qos.durability == Durability::TransientLocal
}

fn transforms(publisher: Endpoint<'_>) -> BTreeMap<String, Transform> {
    let Some(all) = publisher.transforms() else { return BTreeMap::new() };
    let sim_time = SimTime::of(publisher.domain);
    let mut transforms = BTreeMap::new();
    for seen in all.current() {
        let ended_gap = if seen.gap_end > publisher.domain.began() { seen.gap } else { 0 };
        let gap = all.read_at.saturating_sub(seen.updated_at).max(ended_gap);
        let stamp = Stamp::new(seen.transform.stamp, seen.sent_at, seen.wall_time, sim_time);
        if let Ok(name) = parse_transform_name(&transform_name(&seen.transform.parent, &seen.transform.child)) {
            transforms.insert(name, Transform { gap, stamp });
        }
    }
    transforms
}

/// The state of a client that has taken fewer responses than it has sent requests.
fn open_call(topic: &Topic<'_>, client: Endpoint<'_>) -> Option<Call> {
    let is_open =
        client.detail.kind == Kind::Client && client.sent().total > client.received().since_start.taken.into();
    let services = if is_open { topic.readers_of(client) } else { Vec::new() };
    (!services.is_empty()).then(|| Call::of(client, &services))
}

impl Reader {
    fn of<'a>(topic: &Topic<'a>, end: Endpoint<'a>) -> Reader {
        let (received, pairing) = (end.received(), topic.pairing(end));
        // The age of a latched message that was sent before the reader existed is not the reader's delay.
        let has_new = received.taken > 0 && received.stats.newest_taken >= received.stats.since;
        let taken_age = received.age.max(Some(received.stats.last_age)).filter(|_| has_new);
        Reader {
            taken: u64::from(received.taken) + received.rejected,
            lost: received.lost,
            has_ever_taken: received.since_start.taken > 0,
            age: taken_age.max(pairing.waited(&received)),
            is_matched: !pairing.senders.is_empty(),
            is_passive: end.detail.is_passive(),
            is_tf_listener: end.is_tf_listener(),
        }
    }
}

impl Fault {
    fn new(id: Id, finding: Finding) -> Fault {
        Fault { id, finding: finding.level(Level::Wrong), visitor: None, is_about_header: false }
    }
}

/// Endpoints that do not match or that hang, and transforms that tf2 cannot use.
fn faults(topic: &Topic<'_>, id: &Id) -> Vec<Fault> {
    let is_wrong = |finding: &Finding| finding.level == Level::Wrong;
    let fault = |finding| Fault::new(id.clone(), finding);
    let of_end = |end: Endpoint<'_>, mut finding: Finding| {
        finding.nodes.push(end.started_node());
        Fault { visitor: (is_watcher(end) || end.is_remote()).then(|| end.node()), ..fault(finding) }
    };
    let mut found = Vec::new();
    for &reader in &topic.readers {
        let senders = topic.senders_for(reader).filter(|sender| !is_watcher(*sender));
        found.extend(senders.filter_map(|sender| obstacle(sender, reader)).map(|finding| of_end(reader, finding)));
        if reader.received().has_backlog && reader.received().taken == 0 {
            let findings = topic.reader_findings(&topic.pairing(reader), false).into_iter().filter(is_wrong);
            found.extend(findings.filter(|it| it.cause == Cause::Stuck).map(|finding| of_end(reader, finding)));
        }
    }
    for &client in topic.senders.iter().filter(|_| !topic.is_background() || is_builtin(topic.name)) {
        let Some(call) = open_call(topic, client) else { continue };
        let services = topic.readers_of(client);
        // A slow callback cannot be told from one that hangs. In doubt, it counts as a fault.
        let may_hang = call.state() == CallState::Unanswered && services.iter().any(|it| is_in_callback(*it));
        let finding = calls::finding(client, &services, &call);
        found.extend(
            finding.filter(|it| may_hang || (is_wrong(it) && it.cause == Cause::Stuck)).map(|it| of_end(client, it)),
        );
    }
    found.extend(duplicates::of_topic(topic).map(fault));
    if topic.senders.iter().any(|sender| sender.detail.type_name == TF_TYPE) {
        found.extend(tf::findings(topic, false).into_iter().filter(is_wrong).map(fault));
    } else {
        found.extend(tf::of_spatial_data(topic).map(|finding| Fault { is_about_header: true, ..fault(finding) }));
    }
    found
}

fn is_in_callback(reader: Endpoint<'_>) -> bool {
    let dominant_work =
        reader.timing().and_then(|timing| timing.dominant_work(reader.timeline_id(), reader.domain.began()));
    dominant_work.is_some_and(|it| it.is_running && it.work == Work::Callback(reader.timeline_id()))
}
