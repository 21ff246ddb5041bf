//! Findings for a bridge that hides a topic or service from other computers, by a rule or by its namespace, that drops
//! messages because of a quota, or that reports a loss or another problem.

use super::Cause;
use super::topic::Topic;
use crate::diagnosis::finding::{Finding, Verdict, note, remark, wrong};
use crate::diagnosis::observe::Domain;
use crate::format::{bytes, distinct, list};
use shoal_bridge_core::rejections::Rejection;
use shoal_bridge_core::rules::Refusal;
use shoal_bridge_core::status::Status;
use shoal_registry::{Kind, LossCause};
use shoal_rmw::action_names::action_of;

/// A finding for each bridge of the domain that blocks or renames `name`.
pub fn obstacles(domain: &Domain, name: &str) -> Vec<Finding> {
    let kinds = [Kind::Publisher, Kind::Subscription, Kind::Service, Kind::Client];
    let nodes: Vec<_> = kinds.into_iter().flat_map(|kind| domain.endpoints(kind, name)).map(|end| end.node()).collect();
    let findings = domain
        .bridges()
        .into_iter()
        .filter_map(|status| by_rule(&status, name, &nodes).or_else(|| by_namespace(&status, name)));
    findings.map(|finding| finding.cause(Cause::Bridge).topic(name)).collect()
}

/// A finding for each quota that messages of the topic `name` have exceeded at a bridge of the domain.
pub fn quotas(domain: &Domain, name: &str) -> Vec<Finding> {
    domain.bridges().iter().flat_map(|status| by_quota(status, name)).collect()
}

fn by_quota(status: &Status, name: &str) -> Vec<Finding> {
    let describe = |rejection: &Rejection| {
        let size = bytes(*rejection.topics.get(name)? as u64);
        let bridge = status.name.escape_debug();
        let peer = rejection.peer.escape_debug();
        let quota = rejection.reason.escape_debug();
        let what = format!(
            "messages of {name} with up to {size} have exceeded the quota '{quota}' between the bridge {bridge} \
             and {peer}"
        );
        let advice = format!("start the receiving bridge with a larger --quota {quota}=..., or send smaller messages");
        Some(wrong(what, advice).cause(Cause::Quota).topic(name))
    };
    status.rejections.iter().filter_map(describe).collect()
}

/// A finding if an `--allow` or `--deny` rule blocks the name. `nodes` are the local nodes that use the name.
fn by_rule(status: &Status, name: &str, nodes: &[String]) -> Option<Finding> {
    let action = action_of(name).unwrap_or(name);
    let applies = |refusal: &&Refusal| match refusal.name.split_once(':') {
        Some(("node", node)) => nodes.iter().any(|known| known == node),
        Some(("action", refused)) => refused == action,
        Some((_, refused)) => refused == name,
        None => false,
    };
    let refusals: Vec<_> = status.refused.iter().filter(applies).collect();
    // Prefer a rule for all links over a rule for one peer.
    let refusal = refusals.iter().min_by_key(|refusal| refusal.peer.is_some())?;
    let bridge = status.name.escape_debug();
    let what = refusal.as_rule().escape_debug().to_string();
    let crossing = if refusal.peer.is_some() {
        let alike = refusals.iter().filter(|other| other.denied_by == refusal.denied_by);
        let peers = alike.filter_map(|other| Some(other.peer.as_ref()?.escape_debug().to_string()));
        format!("crossing its link with {}", list(&distinct(peers)))
    } else {
        "crossing".to_owned()
    };
    Some(match &refusal.denied_by {
        None => note(
            format!("the bridge {bridge} keeps {what} from {crossing}, because no --allow names it"),
            format!("if the other end is on another computer, start the bridge with --allow {what}"),
        ),
        Some(rule) => note(
            format!("the bridge {bridge} keeps {what} from {crossing}, by --deny {}", rule.escape_debug()),
            "if the other end is on another computer, start the bridge without that rule",
        ),
    })
}

fn by_namespace(status: &Status, name: &str) -> Option<Finding> {
    if status.not_namespaced.contains(name) {
        return None;
    }
    let bridge = status.name.escape_debug();
    let namespace = status.namespace.as_ref()?.escape_debug();
    Some(note(
        format!("the bridge {bridge} has --namespace {namespace}, so other computers know {name} as {namespace}{name}"),
        format!("use that name there, or start the bridge with --no-namespace {name}"),
    ))
}

/// The problems and drops that bridges report for a topic. A report stays in a bridge's status for minutes, so the
/// verdict is at worst "Partly" if any message has arrived, even if the sender has since stopped. The link of a
/// viewer is not the robot's problem.
pub fn reported_problems(topic: &Topic<'_>) -> Vec<Finding> {
    let has_taken = || topic.pairings().iter().any(|pairing| pairing.stages().total.taken > 0);
    let remote = Vec::from_iter(topic.endpoints().filter(|end| end.is_remote()));
    let is_only_watched = !remote.is_empty() && remote.iter().all(|end| topic.only_watches(*end));
    let soften = |finding: Finding| {
        if is_only_watched {
            return finding.verdict(Verdict::YesBut);
        }
        let verdict = if has_taken() { finding.verdict.min(Verdict::Partly) } else { finding.verdict };
        finding.verdict(verdict)
    };
    let of_bridge = |status: &Status| reported_problem(status, topic.name).map(soften).or_else(|| drops(status, topic));
    topic.domain.bridges().iter().filter_map(of_bridge).collect()
}

fn reported_problem(status: &Status, name: &str) -> Option<Finding> {
    let (kind, text) = (status.kind(), status.troubles().get(name)?.replace(char::is_control, "?"));
    let what = format!("the {kind} bridge reports for {name}: {text}{}", measurements(status, name));
    let advice = "see `shoal bridge --status`, and search docs/reference/log-messages.md for the reason";
    let finding = wrong(what, advice).topic(name);
    let Some(dds) = &status.dds else { return Some(finding.cause(Cause::Lost)) };
    let is_over = dds.loss_causes.get(name).is_some_and(|cause| cause == LossCause::Interruption.word());
    Some(finding.cause(Cause::DdsBridge).verdict(if is_over { Verdict::YesBut } else { Verdict::No }))
}

/// A remark if a bridge has dropped outgoing messages, for example because of a limit. The subscription's counters
/// cannot show that, because they count those messages as taken.
fn drops(status: &Status, topic: &Topic<'_>) -> Option<Finding> {
    let name = topic.name;
    let has_dropped = status.topics.iter().any(|it| it.name == name && it.direction == "out" && it.traffic.dropped > 0);
    let what = format!("the {} bridge has not passed on all of {name}{}", status.kind(), measurements(status, name));
    let affects_remote_reader = has_dropped && topic.readers.iter().any(|reader| reader.is_remote());
    affects_remote_reader.then(|| remark(what).cause(Cause::Unconfirmed).topic(name))
}

/// Further sentences with the traffic of a topic and the round trips. Empty if no message has reached the bridge.
fn measurements(status: &Status, name: &str) -> String {
    let Some(topic) = status.topics.iter().filter(|it| it.name == name).max_by_key(|it| it.traffic.dropped) else {
        return String::new();
    };
    format!(". The bridge's status has: {topic}; {}", status.connections().join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn parsed(status: serde_json::Value) -> Status {
        serde_json::from_value(status).expect("a status")
    }

    #[test]
    fn a_quota_is_named_for_the_topics_that_have_exceeded_it() {
        let rejections = json!([
            {"peer": "r2", "reason": "entities", "count": 1},
            {"peer": "r2", "reason": "message", "count": 1, "topics": {"/map": 500}},
        ]);
        let status = parsed(json!({"name": "r1", "rejections": rejections}));
        let text = |name| Vec::from_iter(by_quota(&status, name).into_iter().map(|finding| finding.what));
        let expected =
            "messages of /map with up to 500B have exceeded the quota 'message' between the bridge r1 and r2";
        assert_eq!(text("/map"), [expected]);
        assert!(text("/scan").is_empty());
    }

    #[test]
    fn the_rule_is_named_for_a_topic_a_part_of_an_action_and_a_node() {
        let refused = json!([
            {"name": "topic:/scan", "denied_by": "/s*"},
            {"name": "action:/dock", "denied_by": null},
            {"name": "node:/arm", "denied_by": "node:/arm"},
        ]);
        let status = parsed(json!({"name": "r1", "refused": refused}));
        let text = |name, node: &str| by_rule(&status, name, &[node.into()]).map(|it| it.what);
        assert_eq!(
            text("/scan", "/a").as_deref(),
            Some("the bridge r1 keeps topic:/scan from crossing, by --deny /s*")
        );
        assert!(text("/dock/_action/status", "/a").is_some_and(|text| text.contains("no --allow names it")));
        assert!(text("/joints", "/arm").is_some_and(|text| text.contains("--deny node:/arm")));
        assert_eq!(text("/joints", "/a"), None);
    }

    #[test]
    fn a_rule_for_some_peers_or_one_direction_is_named_as_such() {
        let refused = json!([
            {"name": "topic:/scan", "denied_by": "/scan,peer=desk-*", "peer": "desk-1"},
            {"name": "topic:/scan", "denied_by": "/scan,peer=desk-*", "peer": "desk-2"},
            {"name": "topic:/map", "denied_by": null, "peer": "desk-1"},
            {"name": "topic:/map", "denied_by": "/map,direction=in"},
        ]);
        let status = parsed(json!({"name": "r1", "refused": refused}));
        assert_eq!(
            ["/scan", "/map"].map(|name| by_rule(&status, name, &[]).expect("a finding").what),
            [
                "the bridge r1 keeps topic:/scan from crossing its link with desk-1 and desk-2, by --deny /scan,peer=desk-*",
                "the bridge r1 keeps topic:/map from crossing, by --deny /map,direction=in"
            ]
        );
    }

    #[test]
    fn the_namespace_is_named_unless_the_name_is_exempt() {
        let status = parsed(json!({"name": "r1", "namespace": "/r1", "not_namespaced": ["/clock"]}));
        assert!(by_namespace(&status, "/scan").is_some_and(|text| text.what.ends_with("know /scan as /r1/scan")));
        assert!(by_namespace(&status, "/clock").is_none() && by_namespace(&Status::default(), "/scan").is_none());
    }

    #[test]
    fn the_trouble_of_this_topic_is_named() {
        let status = json!({"dds": {"troubles": {"/scan": "its type has a key\n"}}});
        let status: Status = serde_json::from_value(status).expect("a status");
        let text = |name| reported_problem(&status, name).map(|finding| finding.what);
        assert_eq!(text("/scan").as_deref(), Some("the DDS bridge reports for /scan: its type has a key?"));
        assert_eq!(text("/map"), None);
        let zenoh: Status = serde_json::from_value(json!({"troubles": {"/scan": "lost"}})).expect("a status");
        assert_eq!(
            reported_problem(&zenoh, "/scan").expect("a finding").what,
            "the Zenoh bridge reports for /scan: lost"
        );
    }
}
