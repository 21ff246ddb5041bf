//! Findings for what a bridge reports about a topic or service: that it cannot cross, or has lost messages.

use super::topic::Topic;
use super::Cause;
use crate::diagnosis::finding::{remark, wrong, Finding, Verdict};
use shoal_bridge_core::status::Status;
use shoal_registry::LossCause;

/// A bridge reports a loss for minutes. So it means "Partly" if messages have arrived, also after the sender has stopped.
pub fn reported_problems(topic: &Topic<'_>) -> Vec<Finding> {
    let has_taken = || topic.pairings().iter().any(|pairing| pairing.stages().total.taken > 0);
    let soften = |finding: Finding| {
        let verdict = if has_taken() { finding.verdict.min(Verdict::Partly) } else { finding.verdict };
        finding.means(verdict)
    };
    let of_bridge = |status: &Status| reported_problem(status, topic.name).map(soften).or_else(|| drops(status, topic));
    topic.domain.bridges().iter().filter_map(of_bridge).collect()
}

fn reported_problem(status: &Status, name: &str) -> Option<Finding> {
    let (kind, text) = (status.kind(), status.troubles().get(name)?.replace(char::is_control, "?"));
    let what = format!("the {kind} bridge reports for {name}: {text}{}", measurements(status, name));
    let advice =
        format!("see `shoal bridge --status`, and \"Limits\" in docs/deploy/{}-bridge.md", kind.to_lowercase());
    let finding = wrong(what, advice).on(name);
    let Some(dds) = &status.dds else { return Some(finding.cause(Cause::Lost)) };
    let is_over = dds.loss_causes.get(name).is_some_and(|cause| cause == LossCause::Interruption.word());
    Some(finding.cause(Cause::DdsBridge).means(if is_over { Verdict::YesBut } else { Verdict::No }))
}

/// A remote subscription counts as having taken the messages that the bridge drops, for example because of a limit.
fn drops(status: &Status, topic: &Topic<'_>) -> Option<Finding> {
    let name = topic.name;
    let has_dropped = status.topics.iter().any(|it| it.name == name && it.direction == "out" && it.traffic.dropped > 0);
    let what = format!("the {} bridge has not passed on all of {name}{}", status.kind(), measurements(status, name));
    let is_concerned = has_dropped && topic.readers.iter().any(|reader| reader.is_remote());
    is_concerned.then(|| remark(what).cause(Cause::Unconfirmed).on(name))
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
