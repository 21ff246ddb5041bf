//! For `shoal doctor --expect FILE`: runs the checks of `doctor` and `why`, and keeps the faults that concern the nodes
//! and topics which the file lists (the *expected* ones).

use super::check::{Part, Violations};
use super::file::{Expectations, Limits, transform_name};
use super::meter::Reading;
use crate::diagnosis::cause::survey::topic_findings;
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::cause::{node_state, tf};
use crate::diagnosis::finding::{Cause, Finding, Level};
use crate::diagnosis::observe::{Endpoint, Host};
use crate::diagnosis::role::is_watcher;
use crate::diagnosis::timing::Work;
use shoal_registry::Kind;

pub fn faults(expectations: &Expectations, host: &Host, reading: &Reading) -> Violations {
    let mut found = Violations::new();
    let Some(domain) = host.domains.iter().find(|it| Some(&it.snapshot.path) == reading.directory.as_ref()) else {
        return found;
    };
    for node in domain.all(Kind::Node) {
        let name = node.detail.full_name();
        if expectations.nodes.contains(&name) {
            found.extend(of_node(node, &name).map(|fault| ((Part::Node, name, fault.cause.word()), fault)));
        }
    }
    for kind in [TopicKind::Topic, TopicKind::Service] {
        for topic in Topic::all(host, domain, kind) {
            add_faults_of_topic(expectations, topic, &mut found);
        }
    }
    found
}

fn of_node(node: Endpoint<'_>, name: &str) -> Option<Finding> {
    let inactive = || {
        let mut finding = node_state::inactive(node.domain, |other| other == name)?.level(Level::Wrong);
        finding.advice = format!("activate it. If {name} may be inactive, remove it from the file");
        Some(finding)
    };
    node_state::halted_node(node, name).or_else(inactive)
}

/// A fault belongs to its topic if that is expected, and otherwise to the first expected node that it is about.
fn add_faults_of_topic(expectations: &Expectations, mut topic: Topic<'_>, found: &mut Violations) {
    let is_listed = |end: &Endpoint<'_>| expectations.nodes.contains(&end.node());
    // `None`: the topic is not expected.
    let limits = if topic.kind == TopicKind::Topic { expectations.topics.get(topic.name) } else { None };
    // Viewers, tools and remote readers are visitors: they come and go, so their faults count only if they are listed.
    let mut visitors =
        remove_visitors(&mut topic.readers, |end| !is_listed(end) && (is_watcher(*end) || end.is_remote()));
    visitors.extend(remove_visitors(&mut topic.senders, |end| !is_listed(end) && is_watcher(*end)));
    // A remote sender matters only together with a node of this computer.
    let remote =
        Vec::from_iter(topic.senders.iter().filter(|end| end.is_remote() && !is_listed(end)).map(|end| end.node()));
    let mut faults = topic_findings(&topic, false);
    // `doctor` cannot distinguish a slow callback from one that hangs. In doubt, the expectation counts as violated.
    let may_hang = topic.senders.iter().any(is_listed) && topic.readers.iter().any(|server| is_in_callback(*server));
    faults.retain(|fault| is_present_fault(&topic, fault) || (fault.cause == Cause::Unanswered && may_hang));
    faults.extend(limits.into_iter().flat_map(|limits| unusable_by_tf(&topic, limits)));
    for fault in faults {
        let is_only_remote = !fault.nodes.is_empty() && fault.nodes.iter().all(|node| remote.contains(node));
        if is_only_remote || fault.nodes.iter().any(|node| visitors.contains(node)) {
            continue;
        }
        let fault = fault.level(Level::Wrong);
        // The fault of a tf2 listener's node also concerns the node that the user has started in that process.
        let started = topic.endpoints().filter(|end| fault.nodes.contains(&end.node())).map(Endpoint::started_node);
        let node = fault.nodes.iter().cloned().chain(started).find(|node| expectations.nodes.contains(node));
        if limits.is_some() {
            found.insert((Part::Topic, topic.name.to_owned(), fault.cause.word()), fault);
        } else if let Some(node) = node {
            found.entry((Part::Node, node, fault.cause.word())).or_insert(fault);
        }
    }
}

/// Outdated transforms and unusable frames. For `doctor` they are only notes, because it cannot see what nodes look up.
/// Here they are faults, because the file says that this data has to be current.
fn unusable_by_tf(topic: &Topic<'_>, limits: &Limits) -> Vec<Finding> {
    let mut found = Vec::new();
    if !limits.transforms.is_empty() {
        found = tf::outdated(topic, |parent, child| limits.transforms.contains_key(&transform_name(parent, child)));
    }
    if let Some(mut finding) = limits.max_age.and_then(|_| tf::of_spatial_data(topic)) {
        finding.advice += &format!(". If no node transforms {}, remove its max-age from the file", topic.name);
        found.push(finding);
    }
    found
}

fn is_in_callback(reader: Endpoint<'_>) -> bool {
    let dominant_work =
        reader.timing().and_then(|timing| timing.dominant_work(reader.timeline_id(), reader.domain.began()));
    dominant_work.is_some_and(|it| it.is_running && it.work == Work::Callback(reader.timeline_id()))
}

/// Removes the visitors, unless no other endpoint would remain. Returns the nodes of all visitors.
fn remove_visitors(ends: &mut Vec<Endpoint<'_>>, is_visitor: impl Fn(&Endpoint<'_>) -> bool) -> Vec<String> {
    let visitors = ends.iter().filter(|end| is_visitor(end)).map(|end| end.node()).collect();
    if !ends.iter().all(&is_visitor) {
        ends.retain(|end| !is_visitor(end));
    }
    visitors
}

fn is_present_fault(topic: &Topic<'_>, finding: &Finding) -> bool {
    // `doctor` reports a reader that skipped part of the last burst, however old. Here it must be behind now.
    let is_behind = |reader: &Endpoint<'_>| reader.received().missed > 0 || reader.received().has_unread;
    let is_past = finding.cause == Cause::SlowReader && !topic.readers.iter().any(is_behind);
    finding.level == Level::Wrong && !is_past
}
