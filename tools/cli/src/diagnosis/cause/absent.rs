//! Findings for a topic or service with endpoints on one side only: where the missing node may be. In this order, it
//! may have died, run in another domain or as another user, use a similar name, or have ended cleanly.
//!
//! A node's [`Role`] is that of a robot's node, a viewer such as RViz, or a tool such as a recorder. A [`Verdict`]
//! answers whether messages arrive. A `remark` is a finding without advice, and a `note` is one with advice.

use super::Cause;
use super::ended::Ended;
use super::similar_names::{Similarity, are_siblings, closest};
use crate::diagnosis::finding::{Finding, Verdict, guess, note, remark};
use crate::diagnosis::observe::{Domain, Endpoint, Host, STREAM_MESSAGES};
use crate::diagnosis::role::Role;
use crate::format::{distinct, list, owner_name};
use shoal_registry::Kind;
use shoal_rmw::tools::neighbours::other_shm::HOW_TO_SHARE;
use std::collections::BTreeSet;

/// The noun for a kind of endpoint in a finding.
fn noun(kind: Kind) -> &'static str {
    match kind {
        Kind::Node => "node",
        Kind::Publisher => "publisher",
        Kind::Subscription => "subscriber",
        Kind::Service => "server",
        Kind::Client => "client",
    }
}

/// The verb for what one node, or several nodes, do with a name.
fn verb(kind: Kind, nodes: usize) -> &'static str {
    match (kind, nodes) {
        (Kind::Node, _) => "has",
        (Kind::Publisher, 1) => "publishes",
        (Kind::Publisher, _) => "publish",
        (Kind::Subscription, 1) => "subscribes to",
        (Kind::Subscription, _) => "subscribe to",
        (Kind::Service, 1) => "offers",
        (Kind::Service, _) => "offer",
        (Kind::Client, 1) => "calls",
        (Kind::Client, _) => "call",
    }
}

/// The endpoints on one side of a topic or service, and the kind of endpoint that is missing on the other side.
pub struct MissingPeer<'a> {
    pub host: &'a Host,
    pub domain: &'a Domain,
    pub name: &'a str,
    pub ends: Vec<Endpoint<'a>>,
    pub missing: Kind,
}

impl MissingPeer<'_> {
    /// A finding about where the missing node is, or about a likely mistake in the name. `None`: there is no evidence.
    /// `is_asked`: the user has asked about this name, so weaker guesses are reported too.
    pub fn explained(&self, is_asked: bool) -> Option<Finding> {
        let found = self.ended(true).or_else(|| self.elsewhere()).or_else(|| self.misnamed(is_asked));
        let found = found.or_else(|| self.ended(false));
        found.map(|it| if it.verdict == Verdict::CannotTell { it } else { it.verdict(Verdict::No) }.topic(self.name))
    }

    /// A remark that the other side is missing. Healthy robots have many unused inputs and outputs.
    pub fn unexplained(&self) -> Finding {
        let mut what = self.fact();
        let watchers = distinct(self.domain.endpoints(self.missing, self.name).map(Endpoint::node));
        if !watchers.is_empty() {
            what += &format!(". It is only watched, by {}", list(&watchers));
        }
        let has_taken = self.subscriptions().any(|end| end.received().taken > 0);
        if has_taken {
            what += " now. Messages of a publisher that is gone have arrived during the measurement";
        }
        let cause = if self.missing == Kind::Service { Cause::NoServer } else { Cause::Nobody };
        remark(what)
            .cause(cause)
            .verdict(if has_taken { Verdict::CannotTell } else { Verdict::No })
            .topic(self.name)
            .nodes(self.nodes())
    }

    fn fact(&self) -> String {
        let nodes = self.nodes();
        let does = verb(self.present(), nodes.len());
        format!("{} {does} {}, but no node {} it", list(&nodes), self.name, verb(self.missing, 1))
    }

    /// A remark if a node on the `missing` side has died, while others on that side remain.
    pub fn one_of_several_died(&self) -> Option<Finding> {
        let start = format!("a {} of {} is gone: ", noun(self.missing), self.name);
        Some(self.last_ended(true)?.finding(&start).topic(self.name).verdict(Verdict::YesBut))
    }

    fn nodes(&self) -> Vec<String> {
        distinct(self.ends.iter().map(|end| end.started_node()))
    }

    /// The subscriptions that exist, without those of tools, which do not count as receivers.
    fn subscriptions(&self) -> impl Iterator<Item = Endpoint<'_>> {
        self.ends.iter().copied().filter(|end| end.detail.kind == Kind::Subscription && Role::of(*end) != Role::Tool)
    }

    /// The kind of the endpoints that exist.
    fn present(&self) -> Kind {
        self.ends.first().map_or(Kind::Node, |end| end.detail.kind)
    }

    /// A finding that the missing node has ended, or still `runs` and has closed its endpoint. `died` selects the nodes
    /// that ended without a shutdown, and otherwise those are left out.
    pub fn ended(&self, died: bool) -> Option<Finding> {
        let ended = self.last_ended(died)?;
        let start = format!("no node {} {} any more: ", verb(self.missing, 1), self.name);
        // A clean exit after use may be intended, as when a script publishes or receives a single message.
        let was_used = (ended.has_taken && ended.runs) || self.subscriptions().any(has_taken_few);
        let verdict = if was_used && !died { Verdict::CannotTell } else { Verdict::No };
        if !ended.runs {
            return Some(ended.finding(&start).verdict(verdict));
        }
        let what = format!("{start}{} closed its {} {}", ended.node, noun(self.missing), ended.when());
        let advice = format!("unless that is intended, keep the {} in a member variable", noun(self.missing));
        let finding = if was_used { remark(what) } else { note(what, advice) };
        Some(finding.cause(Cause::Ended).verdict(verdict).nodes([ended.node]))
    }

    fn last_ended(&self, died: bool) -> Option<Ended> {
        let all = Ended::all(self.host, self.domain, |end| end.kind == self.missing && end.name == self.name);
        all.into_iter().find(|ended| ended.died == died)
    }

    /// A finding that the missing node is in another domain, or belongs to another user.
    fn elsewhere(&self) -> Option<Finding> {
        let others = self.host.domains.iter().filter(|domain| !std::ptr::eq(*domain, self.domain));
        let ends = others.flat_map(|domain| domain.endpoints(self.missing, self.name));
        let found: Vec<Endpoint<'_>> = ends.filter(|end| Role::of(*end) != Role::Tool).collect();
        let has_same_id = |end: &&Endpoint<'_>| end.domain.number() == self.domain.number();
        let there = found.iter().find(has_same_id).or(found.first())?;
        let present = list(&self.nodes());
        let start = format!("{present} and the {} {} do not meet on {}:", noun(self.missing), there.node(), self.name);
        let (domain, other) = (self.domain, there.domain);
        let discovery_off = |node: &str| {
            let what = format!("{start} {node} was started with ROS_AUTOMATIC_DISCOVERY_RANGE=OFF");
            note(what, format!("unset ROS_AUTOMATIC_DISCOVERY_RANGE, and start {node} again"))
                .cause(Cause::DiscoveryOff)
        };
        let finding = if other.is_private() {
            discovery_off(&there.node())
        } else if domain.is_private() {
            discovery_off(&present)
        } else if domain.number() != other.number() {
            let (a, b) = (domain.number(), other.number());
            let what = format!("{start} {present} is in domain {a}, and {} in domain {b}", there.node());
            let advice =
                format!("if they belong to one robot, start {} again after: export ROS_DOMAIN_ID={a}", there.node());
            note(what, advice).cause(Cause::Domain)
        } else if domain.network() != other.network() {
            let what = format!("{start} {present} and {} are in different network namespaces", there.node());
            note(what, HOW_TO_SHARE_NETWORK).cause(Cause::NetworkNamespace)
        } else {
            let what = format!(
                "{start} {present} belongs to {}, and {} to {}",
                owner_name(domain.owner),
                there.node(),
                owner_name(other.owner)
            );
            note(what, HOW_TO_SHARE_DOMAIN).cause(Cause::User)
        };
        Some(finding.nodes([there.node()]))
    }

    /// The endpoints that could be the missing one under another name. The present nodes' own endpoints are excluded,
    /// because a node's input and output have different names on purpose.
    fn candidates(&self) -> Vec<Endpoint<'_>> {
        let present = self.nodes();
        let types: BTreeSet<&str> = self.ends.iter().map(|end| end.detail.type_name.as_str()).collect();
        let mut candidates = Vec::from_iter(self.domain.all(self.missing));
        candidates.retain(|end| types.contains(end.detail.type_name.as_str()) && is_of_robot(*end));
        candidates.retain(|end| !present.contains(&end.started_node()) && !are_siblings(self.name, &end.detail.name));
        candidates
    }

    /// Whether the topic `other` already has a peer that is not a tool, which suggests that its name is correct.
    fn is_connected(&self, other: &str) -> bool {
        self.domain.endpoints(self.present(), other).any(|end| Role::of(end) != Role::Tool)
    }

    /// A guess that the missing endpoint has a similar name. Unless the user has asked, both names have to be unused.
    /// A viewer on the missing side suggests that this name is correct, so the other name must then be unused too.
    fn misnamed(&self, is_asked: bool) -> Option<Finding> {
        let is_viewed = self.domain.endpoints(self.missing, self.name).any(|end| Role::of(end) == Role::Viewer);
        if !is_asked && (is_viewed || !self.ends.iter().any(|end| is_of_robot(*end))) {
            return None;
        }
        let mut others = self.candidates();
        others.retain(|end| (is_asked && !is_viewed) || !self.is_connected(&end.detail.name));
        let (other, how) = closest(self.name, others.iter().map(|end| end.detail.name.as_str()))?;
        let there = distinct(others.iter().filter(|end| end.detail.name == other).map(|end| end.started_node()));
        let difference = match how {
            Similarity::Case => "upper and lower case",
            Similarity::Namespace => "its namespace",
            Similarity::Letters => "its spelling",
        };
        let does = verb(self.missing, there.len());
        let similar = format!("{} {does} {other}, which differs only in {difference}", list(&there));
        let advice = if self.is_connected(other) { "" } else { "if both should be the same, correct one of the names" };
        Some(guess(&self.fact(), &similar, advice).cause(Cause::Name).nodes(self.nodes()))
    }
}

fn is_of_robot(end: Endpoint<'_>) -> bool {
    Role::of(end) == Role::Node && Role::of_name(&end.node()) != Role::Viewer
}

/// Whether a subscription has taken at least one message, but too few to count as a periodic stream.
fn has_taken_few(end: Endpoint<'_>) -> bool {
    let mut taken = u64::from(end.received().since_start.taken);
    if end.is_remote() {
        // A bridge reports no takes after the publisher has exited, so use its count of sent messages too.
        let topics = end.domain.bridges().into_iter().flat_map(|bridge| bridge.topics);
        let sent = topics.filter(|topic| topic.name == end.detail.name && topic.direction == "out");
        taken = sent.map(|topic| topic.traffic.messages).fold(taken, u64::max);
    }
    (1..STREAM_MESSAGES).contains(&taken)
}

/// A finding that nodes with this domain ID have another `/dev/shm`. Their topics are not visible from here.
pub fn other_shm(domain: u64) -> Finding {
    let what = format!(
        "nodes of domain {domain} on this network have another /dev/shm than this shell, as in a container, so they \
         and the nodes here do not see each other without a bridge"
    );
    note(what, HOW_TO_SHARE).cause(Cause::OtherShm)
}

pub const HOW_TO_SHARE_NETWORK: &str =
    "if they belong to one robot, start all of them again after: export SHOAL_DIR=/dev/shm";

pub const HOW_TO_SHARE_DOMAIN: &str =
    "start both as one user, or both with SHOAL_GROUP set to a group that both users are in (export SHOAL_GROUP=…)";
