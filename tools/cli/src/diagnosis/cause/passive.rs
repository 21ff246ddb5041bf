//! Topics that a passive recorder, such as the black box, may not see.

use super::topic::{Topic, TopicKind};
use super::Cause;
use crate::diagnosis::finding::{note, Finding};
use crate::diagnosis::observe::{Domain, Endpoint, Host};
use crate::diagnosis::usual::is_usual;
use shoal_registry::Durability;
use std::collections::BTreeMap;

/// A note for each passive recorder that gets nothing from publishers to which no other process subscribes.
pub fn unseen_topics(host: &Host, home: &Domain) -> Vec<Finding> {
    let mut unseen = BTreeMap::<String, Vec<&str>>::new();
    for topic in Topic::all(host, home, TopicKind::Topic) {
        let is_event = is_usual(topic.name) || topic.name == "/events/write_split" || topic.name.contains("/_");
        if is_event || !topic.senders.iter().any(|sender| may_hold_back(&topic, *sender)) {
            continue;
        }
        for recorder in topic.readers.iter().filter(|reader| reader.detail.is_passive()) {
            unseen.entry(recorder.node()).or_default().push(topic.name);
        }
    }
    let finding = |(recorder, topics): (String, Vec<&str>)| {
        let what = format!(
            "{recorder} is passive, and may not see {}: no other process subscribes, and a publisher sends nothing",
            topics.join(", ")
        );
        let advice = "lazy drivers and nodes with intra-process communication send only to a subscriber that they \
                      count. To record such topics, add `--active TOPIC...` to the recorder's options";
        note(what, advice).cause(Cause::Passive).of([recorder])
    };
    unseen.into_iter().map(finding).collect()
}

/// Whether a publisher may be silent only because it counts no subscription of another process.
fn may_hold_back(topic: &Topic<'_>, sender: Endpoint<'_>) -> bool {
    let is_counted =
        |reader: &Endpoint<'_>| reader.detail.ctx_id != sender.detail.ctx_id && !reader.detail.is_passive();
    let is_volatile = sender.detail.qos.durability == Durability::Volatile;
    let has_stopped = is_volatile && sender.rhythm().is_some_and(|rhythm| rhythm.has_stopped());
    !topic.readers.iter().any(is_counted) && (sender.sent().total == 0 || has_stopped)
}
