//! Runs the checks of the sibling modules on one topic or service, or on a whole domain. Each check returns *findings*:
//! sentences for the user, each with a `Verdict` on whether the messages arrive. A worse verdict is greater.

use super::topic::{Topic, TopicKind};
use super::{Cause, calls, clock, delivery, duplicates, ended, logging, quiet, replay, tf};
use crate::diagnosis::finding::{Finding, Verdict, joined, sort_by_verdict};
use crate::diagnosis::observe::{CLOCK, Domain, Endpoint, Host};
use crate::diagnosis::role::Role;
use crate::diagnosis::stages::{Call, CallState, Published, SenderState};
use crate::format::distinct;

/// The findings for a topic, the most serious first. `is_asked`: the user has asked for this name, so states
/// that are normal in a healthy robot are included.
pub fn topic_findings(topic: &Topic<'_>, is_asked: bool) -> Vec<Finding> {
    let mut found: Vec<Finding> =
        topic.pairings().iter().flat_map(|pairing| topic.reader_findings(pairing, is_asked)).collect();
    if topic.name == CLOCK {
        found.extend(replay::missing_clock(topic.domain, |node| topic.readers.iter().any(|end| end.node() == node)));
    }
    // `absence` reports a side without endpoints, or with a dead node. Background topics include the built-in ones.
    let absence = topic.absence(is_asked);
    if is_asked || !topic.is_background() {
        // If only tools subscribe, the missing subscriber matters less than a silent publisher. Give the publisher's
        // findings at least the same verdict, so that they sort first.
        let is_only_watched = topic.readers_in(Role::Node).is_empty();
        let min_verdict = absence.as_ref().filter(|_| is_only_watched).map_or(Verdict::Yes, |absence| absence.verdict);
        for finding in sender_findings(topic, is_asked) {
            let verdict = finding.verdict.max(min_verdict);
            found.push(finding.verdict(verdict));
        }
    }
    found.extend(absence);
    found.extend(topic.senders.iter().filter_map(|sender| clock::finding(*sender)));
    if !found.iter().any(|finding| finding.cause == Cause::Lost) {
        found.extend(topic.endpoints().filter_map(delivery::losses));
    }
    if is_asked {
        let nodes = distinct(topic.endpoints().filter(|end| topic.role(*end) == Role::Node).map(Endpoint::node));
        let uses_topic = |node: &str| nodes.binary_search_by(|known| known.as_str().cmp(node)).is_ok();
        found.extend(duplicates::duplicate_names(topic.domain, uses_topic));
        found.extend(ended::restarts(topic.domain, uses_topic));
        found.extend(replay::idle_player(&topic.senders));
        if topic.senders.is_empty() {
            found.extend(topic.readers_in(Role::Node).into_iter().filter_map(delivery::stopped));
        }
    }
    found.extend(tf::findings(topic, is_asked));
    found.extend(duplicates::of_topic(topic));
    if topic.name == logging::ROSOUT {
        found.extend(logging::floods(topic.domain));
    }
    sort_by_verdict(&mut found);
    joined(found)
}

/// The findings for the senders (publishers or clients) that have at least one reader.
fn sender_findings(topic: &Topic<'_>, is_asked: bool) -> Vec<Finding> {
    let has_sent = topic.senders.iter().any(|sender| sender.sent().total > 0);
    let mut found = Vec::new();
    // Once any sender has sent, skip those that never have, unless they are stopped: unused senders are normal.
    for &sender in topic.senders.iter().filter(|sender| !has_sent || sender.sent().total > 0 || sender.is_stopped()) {
        // Ignore passive recorders: a lazy publisher does not count them, and stops when its last subscriber leaves.
        let mut readers = topic.readers_of(sender);
        readers.retain(|reader| !reader.detail.is_passive() && (is_asked || topic.role(*reader) != Role::Tool));
        if readers.is_empty() {
            continue;
        }
        let (finding, is_notable) = if topic.kind == TopicKind::Service {
            let call = Call::of(sender, &readers);
            (calls::finding(sender, &readers, &call), call.state().verdict() >= Verdict::Partly)
        } else {
            let published = Published::of(sender);
            let was_steady = sender.send_pattern().is_some_and(|pattern| pattern.has_always_streamed());
            let is_notable = published.state() == SenderState::Quiet && was_steady;
            (quiet::finding(topic, sender, &published), is_notable || published.state().verdict() == Verdict::No)
        };
        if is_asked || is_notable {
            found.extend(finding);
        }
    }
    found
}

/// Whether a node of the robot was seen to get the messages of a topic, or a client the responses of a service.
pub fn has_evidence(topic: &Topic<'_>) -> bool {
    if topic.kind == TopicKind::Topic {
        let role = if topic.readers_in(Role::Node).is_empty() { Role::Viewer } else { Role::Node };
        return topic.readers_in(role).into_iter().any(|reader| topic.pairing(reader).stages().has_evidence());
    }
    topic.senders.iter().any(|client| {
        let mut services = topic.readers_of(*client);
        services.retain(|service| topic.pairing(*service).stages().state().verdict() != Verdict::No);
        let state = Call::of(*client, &services).state();
        !services.is_empty() && matches!(state, CallState::Completes | CallState::Late)
    })
}

/// The findings between the nodes of a domain, on the topics and services that `is_wanted` accepts. `doctor`, `top` and
/// `graph` all report these.
pub fn domain_findings(host: &Host, domain: &Domain, is_wanted: impl Fn(&Topic<'_>) -> bool) -> Vec<Finding> {
    let all = [TopicKind::Topic, TopicKind::Service].into_iter().flat_map(|kind| Topic::all(host, domain, kind));
    let mut found: Vec<Finding> = all.filter(is_wanted).flat_map(|topic| topic_findings(&topic, false)).collect();
    found.sort_by_key(Finding::rank);
    joined(found)
}
