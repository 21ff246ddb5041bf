//! Findings for a topic or service with endpoints on one side only: where the missing node may be.

use super::alike::{are_siblings, closest, shared_words, Likeness};
use super::ended::Ended;
use super::lifecycle;
use super::Cause;
use crate::diagnosis::finding::{note, Finding, Verdict};
use crate::diagnosis::observe::{Domain, Endpoint, Host};
use crate::diagnosis::role::Role;
use crate::diagnosis::usual::is_usual;
use crate::format::{count, distinct, list, whose};
use shoal_registry::Kind;
use shoal_rmw::action_names::{action_of, is_of_action};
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

/// The name of an action in place of that of its part.
fn short(name: &str) -> &str {
    action_of(name).unwrap_or(name)
}

/// Older distributions cannot remap an action by its name.
fn how_to_rename(nodes: &str, from: &str, to: &str) -> String {
    if is_of_action(from) {
        format!("if they belong together, let {nodes} use the action {} in place of {}", short(to), short(from))
    } else {
        format!(
            "if they belong together, change the remap that gives this name. Without one, start {nodes} again with: \
             --ros-args -r {from}:={to}"
        )
    }
}

/// The endpoints on one side of a topic or service, and the kind of endpoint that is missing on the other side.
pub struct MissingPeer<'a> {
    pub host: &'a Host,
    pub home: &'a Domain,
    pub name: &'a str,
    pub ends: Vec<Endpoint<'a>>,
    pub missing: Kind,
}

impl MissingPeer<'_> {
    /// A finding on where the missing node seems to be. `None`: there is no evidence. Weak evidence counts only if
    /// the user has asked about this name.
    pub fn explained(&self, is_asked: bool) -> Option<Finding> {
        let found = self.ended(true).or_else(|| self.elsewhere()).or_else(|| self.misnamed(is_asked));
        let found = found.or_else(|| self.ended(false)).or_else(|| self.unmatched_partner().filter(|_| is_asked));
        found.map(|it| if it.verdict == Verdict::CannotTell { it } else { it.means(Verdict::No) }.on(self.name))
    }

    /// A finding that the other side is missing, with a guess at where the missing node may be.
    pub fn unexplained(&self) -> Finding {
        let (nodes, name) = (self.nodes(), self.name);
        let does = match self.missing {
            Kind::Publisher if nodes.len() == 1 => "waits for",
            Kind::Publisher => "wait for",
            _ => verb(self.here(), nodes.len()),
        };
        let mut what = format!("{} {does} {name}, but no node {} it", list(&nodes), verb(self.missing, 1));
        let watchers = distinct(self.home.endpoints(self.missing, name).map(Endpoint::node));
        if !watchers.is_empty() {
            what += &format!(". It is only watched, by {}", list(&watchers));
        }
        let advice = self.suspicion().or_else(|| self.inactive()).unwrap_or_else(|| {
            format!(
                "start its {0}. If that node runs, check that it uses this name, and keeps its {0} in a member \
                 variable; `shoal ls` lists what there is",
                noun(self.missing)
            )
        });
        let cause = if self.missing == Kind::Service { Cause::NoServer } else { Cause::Nobody };
        note(what, advice).cause(cause).means(Verdict::No).on(name).of(self.nodes())
    }

    /// Advice if the missing node may be among the programs that this process cannot inspect.
    pub fn suspicion(&self) -> Option<String> {
        self.hidden().or_else(|| self.foreign())
    }

    /// A remark on a node that has used the name beside others, and has died.
    pub fn beside_others(&self) -> Option<Finding> {
        let start = format!("a {} of {} is gone: ", noun(self.missing), self.name);
        Some(self.last_ended(true)?.finding(&start).on(self.name).means(Verdict::YesBut))
    }

    fn nodes(&self) -> Vec<String> {
        distinct(self.ends.iter().map(|end| end.started_node()))
    }

    /// The kind of the endpoints that exist.
    fn here(&self) -> Kind {
        self.ends.first().map_or(Kind::Node, |end| end.detail.kind)
    }

    /// A finding that the missing node has ended. `died` selects nodes that ended without a shutdown.
    pub fn ended(&self, died: bool) -> Option<Finding> {
        let ended = self.last_ended(died)?;
        let start = format!("no node {} {} any more: ", verb(self.missing, 1), self.name);
        if !ended.runs {
            return Some(ended.finding(&start));
        }
        let what = format!("{start}{} closed its {} {}", ended.node, noun(self.missing), ended.when());
        // A node may subscribe for one message at a time.
        let verdict = if ended.has_taken { Verdict::CannotTell } else { Verdict::No };
        let advice = format!("unless that is intended, keep the {} in a member variable", noun(self.missing));
        Some(note(what, advice).cause(Cause::Ended).means(verdict).of([ended.node]))
    }

    fn last_ended(&self, died: bool) -> Option<Ended> {
        let all = Ended::all(self.host, self.home, |end| end.kind == self.missing && end.name == self.name);
        all.into_iter().find(|ended| ended.died == died)
    }

    /// A finding that the missing node is in another domain, or belongs to another user.
    fn elsewhere(&self) -> Option<Finding> {
        let others = self.host.domains.iter().filter(|domain| !std::ptr::eq(*domain, self.home));
        let ends = others.flat_map(|domain| domain.endpoints(self.missing, self.name));
        let found: Vec<Endpoint<'_>> = ends.filter(|end| Role::of(*end) != Role::Tool).collect();
        let is_near = |end: &&Endpoint<'_>| end.domain.number() == self.home.number();
        let there = found.iter().find(is_near).or(found.first())?;
        let here = list(&self.nodes());
        let start = format!("{here} and the {} {} do not meet on {}:", noun(self.missing), there.node(), self.name);
        let (home, other) = (self.home, there.domain);
        let alone = |node: &str| {
            let what = format!("{start} {node} was started with ROS_AUTOMATIC_DISCOVERY_RANGE=OFF");
            note(what, format!("unset ROS_AUTOMATIC_DISCOVERY_RANGE, and start {node} again"))
                .cause(Cause::DiscoveryOff)
        };
        let finding = if other.is_private() {
            alone(&there.node())
        } else if home.is_private() {
            alone(&here)
        } else if home.number() != other.number() {
            let (a, b) = (home.number(), other.number());
            let what = format!("{start} {here} is in domain {a}, and {} in domain {b}", there.node());
            let advice =
                format!("if they belong to one robot, start {} again after: export ROS_DOMAIN_ID={a}", there.node());
            note(what, advice).cause(Cause::Domain)
        } else {
            let what = format!(
                "{start} {here} belongs to {}, and {} to {}",
                whose(home.owner),
                there.node(),
                whose(other.owner)
            );
            note(what, SHARE).cause(Cause::User)
        };
        Some(finding.of([there.node()]))
    }

    /// The endpoints of other nodes that could be the missing one. A node's input and output differ on purpose.
    fn candidates(&self) -> Vec<Endpoint<'_>> {
        let here = self.nodes();
        let types: BTreeSet<&str> = self.ends.iter().map(|end| end.detail.type_name.as_str()).collect();
        let fitting = self.home.all(self.missing).filter(|end| types.contains(end.detail.type_name.as_str()));
        fitting.filter(|end| Role::of(*end) != Role::Tool && !here.contains(&end.started_node())).collect()
    }

    /// Whether a node of the robot is on the other side of a candidate.
    fn is_connected(&self, other: &str) -> bool {
        self.home.endpoints(self.here(), other).any(|end| Role::of(end) == Role::Node)
    }

    /// A hint that the missing endpoint has a similar name. Unless the user has asked, the name must be unused too.
    fn misnamed(&self, is_asked: bool) -> Option<Finding> {
        let (here, name) = (self.nodes(), self.name);
        let mut others = self.candidates();
        others.retain(|end| is_asked || !self.is_connected(&end.detail.name) && !are_siblings(name, &end.detail.name));
        let (other, how) = closest(self.name, others.iter().map(|end| end.detail.name.as_str()))?;
        let there = distinct(others.iter().filter(|end| end.detail.name == other).map(|end| end.started_node()));
        let (is, does) = (verb(self.here(), here.len()), verb(self.missing, there.len()));
        let why = match how {
            Likeness::Case => "upper and lower case differ",
            Likeness::Namespace => "the namespaces differ",
            Likeness::Letters => "is one of them misspelt?",
        };
        let what = format!("{} {is} {name}, but {} {does} {other}: {why}", list(&here), list(&there));
        // A remap into a topic that works could bypass a node, or close a loop.
        if self.is_connected(other) {
            let advice = format!("{other} is in use, so the names may differ on purpose: shoal why {other}");
            return Some(note(what, advice).cause(Cause::Name).of(here));
        }
        // The name with fewer endpoints is taken for the mistake. In a tie, the subscribers or clients are renamed.
        let provides = matches!(self.here(), Kind::Publisher | Kind::Service);
        let is_used_more_here = here.len() + usize::from(provides) > there.len();
        let (nodes, from, to) = if is_used_more_here { (there, other, name) } else { (here, name, other) };
        Some(note(what, how_to_rename(&list(&nodes), from, to)).cause(Cause::Name).of(nodes))
    }

    /// A finding that the missing endpoint may be one of the same type that has no other side either. The names have to
    /// share a word, because a robot has many unused inputs and outputs.
    fn unmatched_partner(&self) -> Option<Finding> {
        let here = self.nodes();
        let is_unused = |end: &Endpoint<'_>| !self.is_connected(&end.detail.name) && !is_usual(&end.detail.name);
        let shared = |end: &Endpoint<'_>| shared_words(short(self.name), short(&end.detail.name));
        let there = self.candidates().into_iter().filter(is_unused).max_by_key(shared).filter(|end| shared(end) > 0)?;
        let (node, name, other) = (there.started_node(), short(self.name), short(&there.detail.name));
        let what = format!(
            "{} {} {name}, but no node {does} it. {node} {does} {other}, which has the same type and no {}",
            list(&here),
            verb(self.here(), here.len()),
            noun(self.here()),
            does = verb(self.missing, 1)
        );
        let advice = how_to_rename(&node, &there.detail.name, self.name);
        Some(note(what, advice).cause(Cause::Name).of([node]))
    }

    /// Advice if a lifecycle node may not have created the missing endpoint yet.
    fn inactive(&self) -> Option<String> {
        let here = self.nodes();
        let inactive = lifecycle::inactive(self.home, |node| !here.iter().any(|own| own == node))?;
        Some(format!("the {} may not exist yet, because {}: {}", noun(self.missing), inactive.what, inactive.advice))
    }

    /// Advice if another user has nodes with this domain ID, whose topics this process cannot read.
    fn hidden(&self) -> Option<String> {
        let number: u64 = self.home.number().parse().ok()?;
        let hidden = self.host.hidden.iter().find(|neighbour| neighbour.domains.contains(&number))?;
        let (noun, whose, name) = (noun(self.missing), whose(hidden.whose), self.name);
        Some(format!(
            "the {noun} may be a node of {whose}: see `sudo shoal -d {number} why {name}`. To let them meet, {SHARE}"
        ))
    }

    /// Advice if ROS processes with this domain ID use another middleware.
    fn foreign(&self) -> Option<String> {
        let foreign: Vec<_> = self.host.foreign(self.home.number()).collect();
        let first = foreign.first()?;
        let has_dds_bridge = self.home.bridges().iter().any(|status| status.dds.is_some());
        let (noun, other) = (noun(self.missing), first.others.join(", "));
        Some(format!(
            "the {noun} may be one of {} on another middleware (process {}, {}: {other}): start it again after: export \
             RMW_IMPLEMENTATION=rmw_shoal{}",
            count(foreign.len(), "ROS program"),
            first.pid,
            first.name,
            if first.uses_dds() && !has_dds_bridge { ". Or connect it with: shoal bridge --dds" } else { "" }
        ))
    }
}

/// A finding that nodes with this domain ID have another `/dev/shm`. Their topics are not visible from here.
pub fn other_shm(domain: u64) -> Finding {
    let what = format!(
        "nodes of domain {domain} on this network have another /dev/shm than this shell, as in a container, so they \
         and the nodes here do not see each other"
    );
    note(what, HOW_TO_SHARE).cause(Cause::OtherShm)
}

/// The advice on how nodes of two users can communicate.
pub const SHARE: &str =
    "start both as one user, or both with SHOAL_GROUP set to a group that both users are in (export SHOAL_GROUP=…)";
