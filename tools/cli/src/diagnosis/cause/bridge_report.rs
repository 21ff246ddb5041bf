//! Findings for what a bridge reports about a topic or service: that it cannot cross, or has lost messages.

use super::topic::Topic;
use super::Cause;
use crate::diagnosis::finding::{wrong, Finding, Verdict};
use shoal_bridge_core::status::Status;
use shoal_registry::LossCause;

/// A bridge reports a loss for minutes. So it means "Partly" if messages have arrived, also after the sender has stopped.
pub fn bridge_troubles(topic: &Topic<'_>) -> Vec<Finding> {
    let has_taken = || topic.pairings().iter().any(|pairing| pairing.stages().total.taken > 0);
    let soften = |finding: Finding| {
        let verdict = if has_taken() { finding.verdict.min(Verdict::Partly) } else { finding.verdict };
        finding.means(verdict)
    };
    topic.home.bridges().iter().filter_map(|status| trouble(status, topic.name)).map(soften).collect()
}

fn trouble(status: &Status, name: &str) -> Option<Finding> {
    let text = status.troubles().get(name)?.replace(char::is_control, "?");
    let Some(dds) = &status.dds else {
        let advice = "see `shoal bridge --status`, and \"Limits\" in docs/deploy/zenoh-bridge.md";
        return Some(wrong(format!("the Zenoh bridge reports for {name}: {text}"), advice).cause(Cause::Lost).on(name));
    };
    let advice = "see `shoal bridge --status`, and \"Lost messages\" and \"Limits\" in docs/deploy/dds-bridge.md";
    let finding = wrong(format!("the DDS bridge reports for {name}: {text}"), advice).cause(Cause::DdsBridge).on(name);
    let is_over = dds.loss_causes.get(name).is_some_and(|cause| cause == LossCause::Interruption.word());
    Some(if is_over { finding.means(Verdict::YesBut) } else { finding })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_trouble_of_this_topic_is_named() {
        let status = json!({"dds": {"troubles": {"/scan": "its type has a key\n"}}});
        let status: Status = serde_json::from_value(status).expect("a status");
        let said = |name| trouble(&status, name).map(|finding| finding.what);
        assert_eq!(said("/scan").as_deref(), Some("the DDS bridge reports for /scan: its type has a key?"));
        assert_eq!(said("/map"), None);
        let zenoh: Status = serde_json::from_value(json!({"troubles": {"/scan": "lost"}})).expect("a status");
        assert_eq!(trouble(&zenoh, "/scan").expect("a finding").what, "the Zenoh bridge reports for /scan: lost");
    }
}
