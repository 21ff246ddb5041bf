//! Findings for messages that arrive from more sources than the user intends.

use super::topic::Topic;
use super::Cause;
use crate::diagnosis::finding::{note, wrong, Finding, Verdict};
use crate::diagnosis::observe::{full_name, Domain, CLOCK};
use crate::format::{distinct, list};
use shoal_registry::Kind;
use shoal_rmw::tools::remote_identity;
use std::collections::BTreeMap;

/// A finding for each name that `is_wanted` accepts, and that nodes of several processes have.
pub fn namesakes(domain: &Domain, is_wanted: impl Fn(&str) -> bool) -> Vec<Finding> {
    let mut processes: BTreeMap<String, BTreeMap<u64, String>> = BTreeMap::new();
    for node in domain.all(Kind::Node).filter(|node| remote_identity(node.detail).is_none()) {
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
        note(what, advice).cause(Cause::SameName).of([name])
    });
    findings.collect()
}

/// A finding if several nodes send simulated time or velocities on one topic at the same time.
pub fn of_topic(topic: &Topic<'_>) -> Option<Finding> {
    let nodes = distinct(topic.senders.iter().filter(|end| end.sent().per_second > 1.0).map(|end| end.node()));
    let ty = &topic.senders.first().filter(|_| nodes.len() > 1 && !topic.readers.is_empty())?.detail.type_name;
    let start = format!("{} publish on {} at the same time", list(&nodes), topic.name);
    let finding = if topic.name == CLOCK {
        wrong(format!("{start}, so simulated time jumps"), "stop all simulators and players but one")
    } else if ty.ends_with("/Twist") || ty.ends_with("/TwistStamped") {
        note(format!("{start}, so their commands alternate"), "check whether that is intended")
    } else {
        return None;
    };
    Some(finding.cause(Cause::Rivals).means(Verdict::YesBut).on(topic.name).of(nodes))
}
