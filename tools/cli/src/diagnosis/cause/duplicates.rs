//! Findings for duplicates: several nodes have one name, offer one service, or publish the simulated time.

use super::Cause;
use super::topic::{Topic, TopicKind};
use crate::diagnosis::finding::{Finding, Verdict, note, wrong};
use crate::diagnosis::observe::{CLOCK, Domain, full_name};
use crate::format::{distinct, list};
use shoal_registry::Kind;
use std::collections::BTreeMap;

/// A finding for each name that `is_wanted` accepts, and that nodes of several processes have.
pub fn duplicate_names(domain: &Domain, is_wanted: impl Fn(&str) -> bool) -> Vec<Finding> {
    let mut processes: BTreeMap<String, BTreeMap<u64, String>> = BTreeMap::new();
    for node in domain.all(Kind::Node).filter(|node| !node.is_remote()) {
        let name = full_name(node.detail);
        if is_wanted(&name) {
            let pid = node.process().map(|process| process.pid).or(node.pid()).unwrap_or_default();
            processes.entry(name).or_default().insert(node.detail.ctx_id, pid.to_string());
        }
    }
    let several = processes.into_iter().filter(|(_, contexts)| contexts.len() > 1);
    let findings = several.map(|(name, contexts)| {
        let pids: Vec<String> = contexts.into_values().collect();
        let what = format!("{} nodes have the name {name}, in the processes {}", pids.len(), list(&pids));
        let advice =
            "end the one that an earlier launch has left, or give each its own name: --ros-args -r __node:=NAME";
        note(what, advice).cause(Cause::SameName).nodes([name])
    });
    findings.collect()
}

/// A finding if several nodes offer one service, or send the simulated time.
pub fn of_topic(topic: &Topic<'_>) -> Option<Finding> {
    let (nodes, effect, advice) = if topic.kind == TopicKind::Service && !topic.is_background() {
        let servers = distinct(topic.senders.iter().flat_map(|client| topic.readers_of(*client)).map(|end| end.node()));
        let effect = format!("offer {}, so each of them gets and answers every call", topic.name);
        (servers, effect, "give each server a name or namespace of its own")
    } else if topic.name == CLOCK && !topic.readers.is_empty() {
        let clocks = distinct(topic.senders.iter().filter(|end| end.sent().per_second > 1.0).map(|end| end.node()));
        let effect = format!("publish on {CLOCK} at the same time, so simulated time jumps");
        (clocks, effect, "stop all simulators and players but one")
    } else {
        return None;
    };
    let finding = wrong(format!("{} {effect}", list(&nodes)), advice).cause(Cause::Rivals).verdict(Verdict::YesBut);
    (nodes.len() > 1).then(|| finding.topic(topic.name).nodes(nodes))
}
