//! Looks for the reason why a node is silent by checking its inputs, and recursively those of silent upstream nodes.

use super::survey::topic_findings;
use super::topic::Topic;
use super::{Cause, tf};
use crate::diagnosis::finding::{Finding, Level, Verdict, joined, remark};
use crate::diagnosis::names::is_builtin;
use crate::diagnosis::observe::{Domain, Host};
use crate::diagnosis::role::Role;
use crate::format::list;
use shoal_registry::Kind;
use std::collections::BTreeSet;

/// Whether a finding shows that an input has broken down. An input that was never used has not.
pub fn has_failed(input: &Finding) -> bool {
    input.verdict == Verdict::No && (input.level == Level::Wrong || input.cause == Cause::Overdue)
}

/// The findings on the inputs of the nodes that a finding calls silent, and on the inputs of their silent sources.
pub fn causes(host: &Host, domain: &Domain, silence: &Finding) -> Vec<Finding> {
    let mut found = Vec::new();
    let mut visited = BTreeSet::new();
    let mut silent = silence.nodes.clone();
    while let Some(node) = silent.pop() {
        if Role::of_name(&node) == Role::Node && visited.insert(node.clone()) {
            let inputs = of_inputs(host, domain, &node);
            silent.extend(inputs.iter().filter(|it| it.cause.is_silence()).flat_map(|it| it.nodes.clone()));
            found.extend(inputs);
        }
    }
    // In a control loop the search returns to the original topic, which is not its own cause.
    found.retain(|finding| finding.name != silence.name);
    found.sort_by_key(Finding::rank);
    joined(found)
}

/// Why the subscriptions and clients of a node get nothing, or nothing that it can use.
pub fn of_inputs(host: &Host, domain: &Domain, node: &str) -> Vec<Finding> {
    let ends = domain.all(Kind::Subscription).chain(domain.all(Kind::Client));
    let inputs = ends.filter(|end| !is_builtin(&end.detail.name) && end.started_node() == node);
    let mut found = Vec::new();
    let mut unused = Vec::new();
    for topic in inputs.filter_map(|end| Topic::of(host, end).narrowed_to(&end.node())) {
        for finding in topic_findings(&topic, !topic.is_background()) {
            let is_uncalled = finding.cause == Cause::Silent && finding.nodes == [node];
            let is_obstacle = matches!(finding.verdict, Verdict::No | Verdict::CannotTell) && !is_uncalled;
            if finding.cause.is_absence() {
                unused.push(topic.name.to_owned());
            } else if is_obstacle || matches!(finding.cause, Cause::Tf | Cause::Stamp) {
                found.push(finding);
            }
        }
        found.extend(tf::frames_for(&topic, node));
    }
    if let Some(first) = unused.first() {
        let what = format!("{node} waits for {}, which no node publishes or offers", list(&unused));
        found.push(remark(what).cause(Cause::Nobody).verdict(Verdict::No).topic(first).nodes([node.to_owned()]));
    }
    found
}
