//! [`Topic`] groups the endpoints of one name into senders (publishers or clients) and readers (subscriptions or
//! services). It reports a missing side, and each reader's problems. `is_asked` means that the user has asked about
//! this name, so findings that are normal in a healthy robot are included.
//!
//! A reader's `Role` is `Node` for a part of the robot. The others are *watchers*: a `Viewer` such as RViz, or a `Tool`
//! such as a recorder.

use super::absent::MissingPeer;
use super::mismatch::{ignores_its_own, is_match, obstacle};
use super::{Cause, delivery, network};
use crate::diagnosis::finding::{Finding, Level, Verdict, remark};
use crate::diagnosis::names::is_builtin;
use crate::diagnosis::observe::{Domain, Endpoint, Host};
use crate::diagnosis::role::Role;
use crate::diagnosis::stages::{LATE, Pairing, ReaderState};
use crate::diagnosis::timing::Work;
use crate::format::{distinct, list};
use shoal_registry::{Kind, Scope};
use shoal_rmw::TypeHash;
use shoal_rmw::action_names::{SEND_GOAL, is_of_action, is_part};
use shoal_rmw::tools::remote_identity;
use std::collections::BTreeSet;

/// Whether a name belongs to a topic or to a service. A topic and a service may have the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TopicKind {
    Topic,
    Service,
}

impl TopicKind {
    /// The kind of the endpoints that send, and the kind of the endpoints that read.
    pub fn kinds(self) -> [Kind; 2] {
        match self {
            TopicKind::Topic => [Kind::Publisher, Kind::Subscription],
            TopicKind::Service => [Kind::Client, Kind::Service],
        }
    }
}

pub struct Topic<'a> {
    pub host: &'a Host,
    pub domain: &'a Domain,
    pub name: &'a str,
    pub kind: TopicKind,
    pub senders: Vec<Endpoint<'a>>,
    pub readers: Vec<Endpoint<'a>>,
    /// Whether the user has asked about these readers. Then a tool counts as a node.
    is_about_readers: bool,
}

impl<'a> Topic<'a> {
    pub fn new(host: &'a Host, domain: &'a Domain, name: &'a str, kind: TopicKind) -> Topic<'a> {
        let [senders, readers] = kind.kinds().map(|kind| without_placeholders(domain.endpoints(kind, name).collect()));
        Topic { host, domain, name, kind, senders, readers, is_about_readers: false }
    }

    pub fn of(host: &'a Host, end: Endpoint<'a>) -> Topic<'a> {
        let is_service = TopicKind::Service.kinds().contains(&end.detail.kind);
        Topic::new(host, end.domain, &end.detail.name, if is_service { TopicKind::Service } else { TopicKind::Topic })
    }

    /// All topics or all services of a domain, sorted by name.
    pub fn all(host: &'a Host, domain: &'a Domain, kind: TopicKind) -> impl Iterator<Item = Topic<'a>> {
        let endpoints = kind.kinds().into_iter().flat_map(|kind| domain.all(kind));
        let names: BTreeSet<&str> = endpoints.map(|end| end.detail.name.as_str()).collect();
        names.into_iter().map(move |name| Topic::new(host, domain, name, kind))
    }

    pub fn endpoints(&self) -> impl Iterator<Item = Endpoint<'a>> + '_ {
        self.senders.iter().chain(&self.readers).copied()
    }

    /// The part of the topic that concerns one node. `None` if the node does not use the topic.
    pub fn narrowed_to(mut self, node: &str) -> Option<Topic<'a>> {
        let is_its = |end: &Endpoint<'_>| end.node() == node;
        let (sends, reads) = (self.senders.iter().any(is_its), self.readers.iter().any(is_its));
        if reads {
            self.readers.retain(is_its);
            self.is_about_readers = true;
        } else {
            self.senders.retain(is_its);
        }
        (sends || reads).then_some(self)
    }

    /// Whether findings are reported only on request. That applies to built-in names, and to all parts of an action
    /// except `send_goal`, which stands for the whole action.
    pub fn is_background(&self) -> bool {
        is_builtin(self.name) || (is_of_action(self.name) && !is_part(self.name, SEND_GOAL))
    }

    pub fn role(&self, reader: Endpoint<'_>) -> Role {
        if self.is_about_readers { Role::Node } else { Role::of(reader) }
    }

    /// Whether the problems of a reader are not the robot's. A viewer counts if no node reads the topic.
    pub fn only_watches(&self, reader: Endpoint<'_>) -> bool {
        let role = self.role(reader);
        role == Role::Tool || (role == Role::Viewer && !self.readers_in(Role::Node).is_empty())
    }

    pub fn readers_in(&self, role: Role) -> Vec<Endpoint<'a>> {
        self.readers.iter().copied().filter(|reader| self.role(*reader) == role).collect()
    }

    /// The senders whose messages to this reader would pass through this computer.
    pub fn senders_for(&self, reader: Endpoint<'a>) -> impl Iterator<Item = Endpoint<'a>> + '_ {
        self.senders.iter().copied().filter(move |sender| may_meet(*sender, reader))
    }

    /// Returns this topic, or `None` if nobody uses the name.
    pub fn filled(self) -> Option<Topic<'a>> {
        (!self.senders.is_empty() || !self.readers.is_empty()).then_some(self)
    }

    /// A finding if the topic has no senders or no readers, or if one of several nodes on a side has died.
    pub fn absence(&self, is_asked: bool) -> Option<Finding> {
        if self.is_background() && !is_asked {
            return None;
        }
        if let Some(finding) = self.kept_apart(is_asked) {
            return Some(finding);
        }
        let [sender, reader] = self.kind.kinds();
        let nodes = self.readers_in(Role::Node);
        if self.senders.is_empty() {
            // There are no senders. For a service that is normal. A sender that has ended is reported only on request,
            // or if a reader is not a tool.
            let ends = if nodes.is_empty() { self.readers.clone() } else { nodes };
            if self.kind == TopicKind::Service || ends.is_empty() {
                return None;
            }
            let missing = self.missing(sender, ends);
            let is_needed = is_asked || self.readers_in(Role::Tool).len() < self.readers.len();
            let explained = missing.explained(is_asked).filter(|finding| is_needed || finding.cause != Cause::Ended);
            return explained.or_else(|| is_asked.then(|| missing.unexplained()));
        }
        let missing = self.missing(reader, self.senders.clone());
        if !nodes.is_empty() {
            // Both sides exist, so only the death of one of several nodes is left to report.
            if !is_asked || self.kind == TopicKind::Service {
                return None;
            }
            let of_readers = if self.is_about_readers { None } else { missing.one_of_several_died() };
            return of_readers.or_else(|| self.missing(sender, nodes).one_of_several_died());
        }
        // There are senders, but no node of the robot reads.
        if is_asked || self.kind == TopicKind::Service {
            return missing.explained(is_asked).or_else(|| self.only_viewed()).or(Some(missing.unexplained()));
        }
        // A topic without subscribers is normal, unless its last subscriber has died while messages still come.
        let crash = missing.ended(true)?;
        let is_active = self.senders.iter().any(|end| end.sent().per_second > 0.0);
        is_active.then(|| crash.topic(self.name))
    }

    /// A finding if a limit of discovery keeps a reader from a sender. Unless the user has asked, only a reader without
    /// another sender counts.
    fn kept_apart(&self, is_asked: bool) -> Option<Finding> {
        let mut readers = self.readers.iter().filter(|reader| is_asked || self.senders_for(**reader).next().is_none());
        readers.find_map(|reader| self.senders.iter().find_map(|sender| network::kept_apart(*sender, *reader)))
    }

    fn missing(&self, missing: Kind, ends: Vec<Endpoint<'a>>) -> MissingPeer<'a> {
        MissingPeer { host: self.host, domain: self.domain, name: self.name, ends, missing }
    }

    /// A remark if only viewers read the topic.
    fn only_viewed(&self) -> Option<Finding> {
        let viewers = distinct(self.readers_in(Role::Viewer).into_iter().map(Endpoint::node));
        if viewers.is_empty() {
            return None;
        }
        let what = format!("no node of the robot subscribes to {}. It is only shown, by {}", self.name, list(&viewers));
        Some(remark(what).cause(Cause::OnlyViewed).topic(self.name).nodes(viewers))
    }

    /// Each reader with its matching senders, unless it has no [senders](Self::senders_for) at all.
    pub fn pairings(&self) -> Vec<Pairing<'a>> {
        let readers = self.readers.iter().filter(|reader| self.senders_for(**reader).next().is_some());
        readers.map(|reader| self.pairing(*reader)).collect()
    }

    pub fn pairing(&self, reader: Endpoint<'a>) -> Pairing<'a> {
        let fits = |sender: &Endpoint<'a>| {
            is_match(sender.detail, reader.detail) && ignores_its_own(*sender, reader).is_none()
        };
        let (senders, unmatched): (Vec<_>, Vec<_>) = self.senders_for(reader).partition(fits);
        Pairing { reader, unmatched: unmatched.len(), senders }
    }

    /// The readers that match a sender.
    pub fn readers_of(&self, sender: Endpoint<'_>) -> Vec<Endpoint<'a>> {
        let fits = |reader: &Endpoint<'a>| is_match(sender.detail, reader.detail) && may_meet(sender, *reader);
        self.readers.iter().copied().filter(fits).collect()
    }

    /// Why one reader does not get every message.
    pub fn reader_findings(&self, pairing: &Pairing<'a>, is_asked: bool) -> Vec<Finding> {
        // A tf2 listener never spins the other subscriptions of its node.
        if is_builtin(self.name) && (!is_asked || pairing.reader.is_tf_listener()) {
            return Vec::new();
        }
        // First the senders that do not match, and then how the reader keeps up with those that do.
        let mut found: Vec<_> =
            self.senders_for(pairing.reader).filter_map(|sender| obstacle(sender, pairing.reader)).collect();
        if pairing.senders.is_empty() {
            found.extend(self.senders.iter().filter_map(|sender| ignores_its_own(*sender, pairing.reader)));
        }
        let stages = pairing.stages();
        let is_notable = match stages.state() {
            // Action clients read status and feedback only during a goal, and a server may run it in a callback.
            ReaderState::Stuck if self.is_background() => {
                self.kind == TopicKind::Service
                    && (stages.dominant_work.is_none() || !self.name.ends_with("/get_result"))
            }
            ReaderState::Slow if self.is_background() => self.name.ends_with("/feedback"),
            _ if self.is_background() => false,
            // A long wait is notable only if work other than the reader's callback is known to keep its thread busy.
            ReaderState::Late | ReaderState::TakesNewest => {
                stages
                    .dominant_work
                    .is_some_and(|it| it.has_exact_time && it.work != Work::Callback(pairing.reader.timeline_id()))
                    && stages.age.max(stages.waited) >= Some(LATE)
            }
            state => state.verdict() >= Verdict::Partly,
        };
        if is_asked || is_notable {
            found.extend(delivery::finding(pairing, &stages));
        }
        if self.only_watches(pairing.reader) {
            // A watcher's problem is not the robot's: keep only the serious ones, and weaken their verdict.
            found.retain(|finding| finding.verdict >= Verdict::Partly);
            for finding in &mut found {
                finding.verdict = Verdict::YesBut;
                if finding.cause == Cause::SlowReader {
                    finding.level = Level::Remark;
                }
            }
        }
        found
    }
}

/// Whether messages between two endpoints would pass through this computer. Two remote endpoints communicate directly.
/// The messages of a forwarded endpoint do pass this computer, but only to another bridge or a local node.
fn may_meet(sender: Endpoint<'_>, reader: Endpoint<'_>) -> bool {
    let are_both_remote = remote_identity(sender.detail).is_some() && remote_identity(reader.detail).is_some();
    let share_a_bridge =
        matches!(sender.detail.scope, Scope::Bridge(_)) && sender.detail.ctx_id == reader.detail.ctx_id;
    !are_both_remote && !share_a_bridge && sender.detail.scope.sees(reader.detail.scope)
}

/// Drops outdated proxies. DDS announces a service without a type hash, and a bridge creates a second proxy once it
/// knows the hash. The first must not be reported as a type mismatch.
fn without_placeholders(mut ends: Vec<Endpoint<'_>>) -> Vec<Endpoint<'_>> {
    let has_hash = |end: &Endpoint<'_>| end.detail.type_hash != TypeHash::default();
    let known: BTreeSet<String> =
        ends.iter().filter(|end| end.is_remote() && has_hash(end)).map(|end| end.node()).collect();
    ends.retain(|end| has_hash(end) || !end.is_remote() || !known.contains(&end.node()));
    ends
}
