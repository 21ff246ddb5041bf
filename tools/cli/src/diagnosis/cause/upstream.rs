//! Follows a silent node's inputs to what may keep the node from publishing.

use super::survey::troubles;
use super::topic::Topic;
use super::{tf, Cause};
use crate::diagnosis::finding::{joined, note, Finding, Level, Verdict};
use crate::diagnosis::observe::{Domain, Endpoint, Host, Stamp};
use crate::diagnosis::usual::is_usual;
use crate::format::latency;
use shoal_registry::Kind;
use std::collections::BTreeSet;

/// At most this many findings are returned.
const SHOWN: usize = 3;

/// The fault among the findings on a node's inputs, if there is one.
pub fn fault(causes: &[Finding]) -> Option<&Finding> {
    causes.first().filter(|it| it.verdict == Verdict::No && (it.level == Level::Wrong || it.cause == Cause::Overdue))
}

/// The advice for a silent node, if one of its inputs has a fault.
pub fn advice(causes: &[Finding]) -> Option<String> {
    fault(causes).map(|cause| format!("first correct its input: {}", cause.summary()))
}

/// The findings on the inputs of the nodes that a finding calls silent, and on the inputs of their silent sources.
pub fn causes(host: &Host, home: &Domain, silence: &Finding) -> Vec<Finding> {
    let mut found = Vec::new();
    let mut visited = BTreeSet::new();
    let mut silent = vec![silence.clone()];
    while let Some(output) = silent.pop() {
        for node in output.nodes.iter().filter(|node| visited.insert((*node).clone())) {
            let mut inputs = of_inputs(host, home, node, output.cause == Cause::Silent);
            // What the node has done without, and what has stopped after its output, is no cause.
            inputs.retain(|input| match input.cause {
                Cause::Quiet | Cause::Overdue => input.age >= output.age,
                _ => output.cause == Cause::Silent || input.level == Level::Wrong || input.cause == Cause::Ended,
            });
            silent.extend(inputs.iter().filter(|input| input.cause.is_silence()).cloned());
            found.extend(inputs);
        }
    }
    // In a control loop, the search comes back to the silent node.
    found.retain(|finding| finding.name != silence.name);
    found.sort_by_key(|finding| {
        (finding.level, finding.verdict != Verdict::No, finding.cause != Cause::Tf, finding.rank())
    });
    joined(found).into_iter().take(SHOWN).collect()
}

/// Why the subscriptions and clients of a node get nothing, or nothing that it can use. `is_silent`: the node has
/// published nothing, so weaker hints count too.
pub fn of_inputs(host: &Host, home: &Domain, node: &str, is_silent: bool) -> Vec<Finding> {
    let ends = home.all(Kind::Subscription).chain(home.all(Kind::Client));
    let inputs = ends.filter(|end| !is_usual(&end.detail.name) && end.started_node() == node);
    let mut found = Vec::new();
    let mut streams = Vec::new();
    for topic in inputs.filter_map(|end| Topic::of(host, end).narrowed_to(&end.node())) {
        // A robot need not have static transforms.
        let is_needed = |it: &Finding| !it.cause.is_absence() || !topic.name.ends_with("/tf_static");
        let is_uncalled = |it: &Finding| it.cause == Cause::Silent && it.nodes == [node];
        let is_obstacle = |it: &Finding| matches!(it.verdict, Verdict::No | Verdict::CannotTell) && !is_uncalled(it);
        let mut findings = troubles(&topic, !topic.is_background());
        findings.retain(|it| is_obstacle(it) && is_needed(it) || matches!(it.cause, Cause::Tf | Cause::Stamp));
        if is_silent && !findings.iter().any(|finding| finding.cause == Cause::Tf) {
            findings.extend(tf::frames_for(&topic, node));
        }
        found.extend(findings);
        let mut matched = topic.pairings().into_iter().flat_map(|pairing| pairing.senders);
        streams.extend(matched.find(|sender| sender.sent().per_second > 0.0));
    }
    found.extend(unequal_stamps(&streams, node).filter(|_| is_silent));
    found
}

/// A hint if two inputs of a silent node arrive, and never had the same stamp.
fn unequal_stamps(streams: &[Endpoint<'_>], node: &str) -> Option<Finding> {
    let mut pairs = streams.windows(2).filter_map(|pair| Some((pair, Stamp::distance(pair[0], pair[1])?)));
    let (pair, distance) = pairs.find(|(_, distance)| *distance > 0)?;
    let lag = Stamp::of(pair[0])?.age.saturating_sub(Stamp::of(pair[1])?.age);
    let (a, b, by) = (&pair[0].detail.name, &pair[1].detail.name, latency(lag.unsigned_abs().max(distance)));
    let older = if lag > 0 { a } else { b };
    let what = format!("{node} gets {a} and {b}, whose stamps differ by {by}; those of {older} are older when sent");
    let advice = "if it synchronizes them, give them equal stamps, or use an approximate policy with enough tolerance";
    Some(note(what, advice).cause(Cause::Stamp).on(a))
}
