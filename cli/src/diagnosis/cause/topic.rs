//! The endpoints of one topic or service, and the findings for them.

use super::absent::MissingPeer;
use super::delivery::{earlier_losses, ReaderAndSenders};
use super::pair::{ignores_its_own, is_match, obstacle};
use super::{clock, logging, replay};
use crate::diagnosis::finding::{joined, Finding};
use crate::diagnosis::observe::{Domain, Endpoint, Host, CLOCK};
use crate::diagnosis::usual::is_usual;
use shoal_registry::Kind;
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

/// The endpoints of one name in one domain.
pub struct Topic<'a> {
    pub host: &'a Host,
    pub home: &'a Domain,
    pub name: &'a str,
    pub kind: TopicKind,
    pub senders: Vec<Endpoint<'a>>,
    pub readers: Vec<Endpoint<'a>>,
}

impl<'a> Topic<'a> {
    pub fn new(host: &'a Host, home: &'a Domain, name: &'a str, kind: TopicKind) -> Topic<'a> {
        let [senders, readers] = kind.kinds().map(|kind| home.endpoints(kind, name).collect());
        Topic { host, home, name, kind, senders, readers }
    }

    /// All topics or all services of a domain, sorted by name.
    pub fn all(host: &'a Host, home: &'a Domain, kind: TopicKind) -> impl Iterator<Item = Topic<'a>> {
        let endpoints = kind.kinds().into_iter().flat_map(|kind| home.all(kind));
        let names: BTreeSet<&str> = endpoints.map(|end| end.detail.name.as_str()).collect();
        names.into_iter().map(move |name| Topic::new(host, home, name, kind))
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
        } else {
            self.senders.retain(is_its);
        }
        (sends || reads).then_some(self)
    }

    /// Whether findings are reported only to a user who asks for this name. That applies to the names that every node
    /// has. Of an action's three services and two topics, the service that takes the goals represents all.
    fn is_background(&self) -> bool {
        is_usual(self.name) || self.name.contains("/_action/") && !self.name.ends_with("/_action/send_goal")
    }

    pub fn is_empty(&self) -> bool {
        self.senders.is_empty() && self.readers.is_empty()
    }

    /// Returns this topic, or `None` if nobody uses the name.
    pub fn filled(self) -> Option<Topic<'a>> {
        (!self.is_empty()).then_some(self)
    }

    /// The findings for this topic, the most serious first. `is_asked`: the user has asked for this name, so states
    /// that are normal in a healthy robot are included.
    pub fn troubles(&self, is_asked: bool) -> Vec<Finding> {
        let mut found: Vec<Finding> =
            self.pairings().iter().flat_map(|pairing| self.reader_findings(pairing, is_asked)).collect();
        if self.name == CLOCK {
            found.extend(replay::missing_clock(self.home, |node| self.readers.iter().any(|end| end.node() == node)));
        }
        found.extend(self.absence(is_asked));
        found.extend(self.senders.iter().filter_map(|sender| clock::trouble(*sender)));
        if is_asked {
            found.extend(self.losses());
            found.extend(replay::idle_player(&self.senders));
        }
        if self.name == logging::ROSOUT {
            found.extend(logging::floods(self.home));
        }
        found.sort_by_key(|finding| finding.level);
        joined(found)
    }

    /// A finding for each endpoint that has ever lost a message.
    pub fn losses(&self) -> Vec<Finding> {
        let of_senders = self.senders.iter().filter_map(|end| earlier_losses(*end, &self.readers));
        of_senders.chain(self.readers.iter().filter_map(|end| earlier_losses(*end, &self.senders))).collect()
    }

    /// A finding if one side is missing. A topic without subscribers is normal, so it is reported only on request.
    fn absence(&self, is_asked: bool) -> Option<Finding> {
        let missing = self.missing_peer().filter(|_| is_asked || !self.is_background())?;
        let is_missed = is_asked || self.kind == TopicKind::Service || self.senders.is_empty();
        let explained = missing.explained(is_asked).filter(|_| is_missed);
        explained.or_else(|| (is_asked || self.kind == TopicKind::Service).then(|| missing.unexplained()))
    }

    /// The senders if there is no reader, or the readers if there is no sender. A service needs no client.
    fn missing_peer(&self) -> Option<MissingPeer<'a>> {
        let [sender, reader] = self.kind.kinds();
        let (ends, missing) = match (self.senders.is_empty(), self.readers.is_empty()) {
            (true, false) if self.kind == TopicKind::Topic => (&self.readers, sender),
            (false, true) => (&self.senders, reader),
            _ => return None,
        };
        Some(MissingPeer { host: self.host, home: self.home, name: self.name, ends: ends.clone(), missing })
    }

    /// Each reader with its matching senders. Empty if the topic has no sender.
    pub fn pairings(&self) -> Vec<ReaderAndSenders<'a>> {
        self.readers.iter().filter(|_| !self.senders.is_empty()).map(|reader| self.pairing(*reader)).collect()
    }

    pub fn pairing(&self, reader: Endpoint<'a>) -> ReaderAndSenders<'a> {
        let fits = |sender: &Endpoint<'a>| {
            is_match(sender.detail, reader.detail) && ignores_its_own(*sender, reader).is_none()
        };
        ReaderAndSenders { reader, senders: self.senders.iter().copied().filter(fits).collect() }
    }

    /// Why one reader does not get every message.
    pub fn reader_findings(&self, pairing: &ReaderAndSenders<'a>, is_asked: bool) -> Vec<Finding> {
        // The goal service shows every other problem of an action, but not that its feedback is lost.
        let is_feedback = self.name.ends_with("/_action/feedback");
        if self.is_background() && !is_asked && !is_feedback {
            return Vec::new();
        }
        let mut found: Vec<_> = self.senders.iter().filter_map(|sender| obstacle(*sender, pairing.reader)).collect();
        if pairing.senders.is_empty() {
            found.extend(self.senders.iter().filter_map(|sender| ignores_its_own(*sender, pairing.reader)));
        } else {
            found.extend(pairing.trouble());
        }
        found.retain(|finding| is_asked || !is_feedback || matches!(finding.cause, "qos" | "slow-reader"));
        found
    }
}

/// The findings between the nodes of a domain, on the topics and services that `is_wanted` accepts. `doctor`, `top` and
/// `graph` all report these.
pub fn domain_findings(host: &Host, domain: &Domain, is_wanted: impl Fn(&Topic<'_>) -> bool) -> Vec<Finding> {
    let all = [TopicKind::Topic, TopicKind::Service].into_iter().flat_map(|kind| Topic::all(host, domain, kind));
    joined(all.filter(is_wanted).flat_map(|topic| topic.troubles(false)).collect())
}
