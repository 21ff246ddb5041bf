//! The faults that `doctor` and `why` find, as far as they concern the expected nodes and topics.

use super::check::{Part, Violations};
use super::file::Expectations;
use crate::diagnosis::cause::survey::troubles;
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::cause::{lifecycle, process};
use crate::diagnosis::finding::{Finding, Level};
use crate::diagnosis::observe::{Domain, Endpoint, Host};
use crate::diagnosis::role::Role;
use shoal_registry::Kind;

pub fn faults(expectations: &Expectations, host: &Host, domain: &Domain) -> Violations {
    let mut found = Violations::new();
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
        let mut finding = lifecycle::inactive(node.domain, |other| other == name)?.level(Level::Wrong);
        finding.advice = format!("activate it. If {name} may be inactive, remove it from the file");
        Some(finding)
    };
    process::halted_node(node, name).or_else(inactive)
}

/// A fault belongs to its topic if that is expected, and otherwise to the first expected node that it is about.
fn add_faults_of_topic(expectations: &Expectations, mut topic: Topic<'_>, found: &mut Violations) {
    // Viewers, tools and remote nodes come and go. Their faults count only if the file lists them.
    let is_part = |end: &Endpoint<'_>| {
        let is_watcher = Role::of(*end) != Role::Node || Role::of_name(&end.node()) != Role::Node;
        !(is_watcher || end.is_remote()) || expectations.nodes.contains(&end.node())
    };
    let outsiders = Vec::from_iter(topic.endpoints().filter(|end| !is_part(end)).map(Endpoint::node));
    let is_expected = topic.kind == TopicKind::Topic && expectations.topics.contains_key(topic.name);
    if topic.readers.iter().any(is_part) {
        topic.readers.retain(is_part);
    }
    for fault in troubles(&topic, false) {
        if fault.level != Level::Wrong || fault.nodes.iter().any(|node| outsiders.contains(node)) {
            continue;
        }
        let started = topic.endpoints().filter(|end| fault.nodes.contains(&end.node())).map(Endpoint::started_node);
        let node = fault.nodes.iter().cloned().chain(started).find(|node| expectations.nodes.contains(node));
        if is_expected {
            found.insert((Part::Topic, topic.name.to_owned(), fault.cause.word()), fault);
        } else if let Some(node) = node {
            found.entry((Part::Node, node, fault.cause.word())).or_insert(fault);
        }
    }
}
