//! Findings for a bridge that hides a topic or service from other computers, by a rule or by its namespace, or that
//! drops messages because of a quota.

use crate::diagnosis::finding::{note, wrong, Finding};
use crate::diagnosis::observe::Domain;
use crate::format::{bytes, distinct, list};
use serde_json::Value;
use shoal_registry::Kind;

fn text(value: &Value) -> String {
    value.as_str().unwrap_or("?").escape_debug().to_string()
}

/// A finding for each bridge of the domain that blocks or renames `name`.
pub fn obstacles(domain: &Domain, name: &str) -> Vec<Finding> {
    let kinds = [Kind::Publisher, Kind::Subscription, Kind::Service, Kind::Client];
    let nodes: Vec<_> = kinds.into_iter().flat_map(|kind| domain.endpoints(kind, name)).map(|end| end.node()).collect();
    let of_each = domain.bridges().into_iter().filter_map(|(status, refused)| {
        by_rule(&status, &refused, name, &nodes).or_else(|| by_namespace(&status, name))
    });
    of_each.map(|finding| finding.cause("bridge").on(name)).collect()
}

/// A finding for each quota that messages of the topic `name` have exceeded at a bridge of the domain.
pub fn quotas(domain: &Domain, name: &str) -> Vec<Finding> {
    domain.bridges().iter().flat_map(|(status, _)| by_quota(status, name)).collect()
}

fn by_quota(status: &Value, name: &str) -> Vec<Finding> {
    let describe = |rejection: &Value| {
        let size = bytes(rejection["topics"][name].as_u64()?);
        let (bridge, peer, quota) = (text(&status["name"]), text(&rejection["peer"]), text(&rejection["reason"]));
        let what = format!(
            "messages of {name} with up to {size} have exceeded the quota '{quota}' between the bridge {bridge} \
             and {peer}"
        );
        let advice = format!("start the receiving bridge with a larger --quota {quota}=..., or send smaller messages");
        Some(wrong(what, advice).cause("quota").on(name))
    };
    status["rejections"].as_array().into_iter().flatten().filter_map(describe).collect()
}

/// A finding if an `--allow` or `--deny` rule blocks the name. `nodes` are the local nodes that use the name.
fn by_rule(status: &Value, refused: &Value, name: &str, nodes: &[String]) -> Option<Finding> {
    let action = name.split_once("/_action/").map_or(name, |(action, _)| action);
    let is_meant = |refusal: &&Value| match refusal["name"].as_str().and_then(|refused| refused.split_once(':')) {
        Some(("node", node)) => nodes.iter().any(|known| known == node),
        Some(("action", refused)) => refused == action,
        Some((_, refused)) => refused == name,
        None => false,
    };
    let meant: Vec<_> = refused.as_array()?.iter().filter(is_meant).collect();
    let refusal = meant.iter().min_by_key(|refusal| refusal["peer"].is_string())?;
    let (bridge, what) = (text(&status["name"]), text(&refusal["name"]));
    let alike = meant.iter().filter(|other| other["denied_by"] == refusal["denied_by"]);
    let crossing = match refusal["peer"] {
        Value::Null => blocked_way(status, refusal).to_owned(),
        _ => format!("crossing its link with {}", list(&distinct(alike.map(|other| text(&other["peer"]))))),
    };
    Some(match &refusal["denied_by"] {
        Value::Null => note(
            format!("the bridge {bridge} keeps {what} from {crossing}, because no --allow names it"),
            format!("if the other end is on another computer, start the bridge with --allow {what}"),
        ),
        rule => note(
            format!("the bridge {bridge} keeps {what} from {crossing}, by --deny {}", text(rule)),
            "if the other end is on another computer, start the bridge without that rule",
        ),
    })
}

/// The direction that a refusal is about. A rule may block one direction only, which shows if messages cross in the other.
fn blocked_way(status: &Value, refusal: &Value) -> &'static str {
    let topic = refusal["name"].as_str().and_then(|name| name.strip_prefix("topic:"));
    let mut topics = status["topics"].as_array().into_iter().flatten();
    let crossing = topics.find(|known| topic.is_some_and(|topic| known["name"] == topic));
    match crossing.and_then(|crossing| crossing["direction"].as_str()) {
        Some("out") => "coming in",
        Some("in") => "going out",
        _ => "crossing",
    }
}

fn by_namespace(status: &Value, name: &str) -> Option<Finding> {
    let is_exempt = status["not_namespaced"].as_array().is_some_and(|names| names.iter().any(|known| known == name));
    let (bridge, namespace) =
        (text(&status["name"]), status["namespace"].as_str().filter(|_| !is_exempt)?.escape_debug());
    Some(note(
        format!("the bridge {bridge} has --namespace {namespace}, so other computers know {name} as {namespace}{name}"),
        format!("use that name there, or start the bridge with --no-namespace {name}"),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_quota_is_named_for_the_topics_that_have_exceeded_it() {
        let rejections = json!([
            {"peer": "r2", "reason": "entities", "count": 1},
            {"peer": "r2", "reason": "message", "count": 1, "topics": {"/map": 500}},
        ]);
        let status = json!({"name": "r1", "rejections": rejections});
        let said = |name| Vec::from_iter(by_quota(&status, name).into_iter().map(|finding| finding.what));
        let expected =
            "messages of /map with up to 500B have exceeded the quota 'message' between the bridge r1 and r2";
        assert_eq!(said("/map"), [expected]);
        assert!(said("/scan").is_empty());
    }

    #[test]
    fn the_rule_is_named_for_a_topic_a_part_of_an_action_and_a_node() {
        let refused = json!([
            {"name": "topic:/scan", "denied_by": "/s*"},
            {"name": "action:/dock", "denied_by": null},
            {"name": "node:/arm", "denied_by": "node:/arm"},
        ]);
        let said = |name, node: &str| by_rule(&json!({"name": "r1"}), &refused, name, &[node.into()]).map(|it| it.what);
        assert_eq!(
            said("/scan", "/a").as_deref(),
            Some("the bridge r1 keeps topic:/scan from crossing, by --deny /s*")
        );
        assert!(said("/dock/_action/status", "/a").is_some_and(|said| said.contains("no --allow names it")));
        assert!(said("/joints", "/arm").is_some_and(|said| said.contains("--deny node:/arm")));
        assert_eq!(said("/joints", "/a"), None);
    }

    #[test]
    fn a_rule_for_some_peers_or_one_direction_is_named_as_such() {
        let refused = json!([
            {"name": "topic:/scan", "denied_by": "/scan,peer=desk-*", "peer": "desk-1"},
            {"name": "topic:/scan", "denied_by": "/scan,peer=desk-*", "peer": "desk-2"},
            {"name": "topic:/map", "denied_by": null, "peer": "desk-1"},
            {"name": "topic:/map", "denied_by": "/map,direction=in"},
        ]);
        let status = json!({"name": "r1", "topics": [{"name": "/map", "direction": "out"}]});
        assert_eq!(
            ["/scan", "/map"].map(|name| by_rule(&status, &refused, name, &[]).expect("a finding").what),
            [
                "the bridge r1 keeps topic:/scan from crossing its link with desk-1 and desk-2, by --deny /scan,peer=desk-*",
                "the bridge r1 keeps topic:/map from coming in, by --deny /map,direction=in"
            ]
        );
    }

    #[test]
    fn the_namespace_is_named_unless_the_name_is_exempt() {
        let status = json!({"name": "r1", "namespace": "/r1", "not_namespaced": ["/clock"]});
        assert!(by_namespace(&status, "/scan").is_some_and(|said| said.what.ends_with("know /scan as /r1/scan")));
        assert!(by_namespace(&status, "/clock").is_none() && by_namespace(&json!({}), "/scan").is_none());
    }
}
