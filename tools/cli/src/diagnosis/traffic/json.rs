//! The JSON that `top` and `graph` share.

use super::table::{ReceiverTraffic, SenderTraffic, TopicTraffic, Traffic};
use crate::diagnosis::finding::Finding;
use crate::diagnosis::timing::{Durations, Load};
use serde_json::{Value, json};
use shoal_client::peek::Lag;

/// The topics, services and findings of a domain.
pub fn traffic(traffic: &Traffic) -> Value {
    json!({
        "domain": traffic.domain, "seconds": traffic.seconds,
        "topics": traffic.topics.iter().map(topic).collect::<Vec<_>>(),
        "services": traffic.services.iter().map(topic).collect::<Vec<_>>(),
        "troubles": traffic.findings.iter().map(Finding::summary).collect::<Vec<_>>(),
        "findings": traffic.findings.iter().map(Finding::json).collect::<Vec<_>>(),
    })
}

fn topic(t: &TopicTraffic) -> Value {
    let behind = t.receivers.iter().filter(|receiver| receiver.lag.is_some_and(|lag| lag != Lag::None)).count();
    json!({
        "name": t.name, "type": t.type_name, "outlets": t.senders.len(), "inlets": t.receivers.len(),
        "per_second": t.per_second(), "bytes": t.size(), "readers_behind": behind, "lag": lag(t.lag()),
        "senders": t.senders.iter().map(sender).collect::<Vec<_>>(),
        "readers": t.receivers.iter().map(receiver).collect::<Vec<_>>(),
    })
}

fn sender(s: &SenderTraffic) -> Value {
    json!({
        "node": s.node, "context": format!("{:016x}", s.context), "per_second": s.per_second, "total": s.total,
        "bytes": s.size, "dropped_per_second": s.dropped_per_second, "jitter_ns": s.jitter,
        "stamp_age_ns": s.stamp_age,
    })
}

fn receiver(r: &ReceiverTraffic) -> Value {
    json!({
        "node": r.node, "context": format!("{:016x}", r.context), "sent_per_second": r.sent_per_second,
        "taken_per_second": r.taken_per_second, "missed_per_second": r.missed_per_second, "lag": lag(r.lag),
        "age_ns": r.age, "callback": r.callback.map(durations), "trouble": r.problem.as_ref().map(Finding::summary),
    })
}

pub fn durations(durations: Durations) -> Value {
    json!({"median_ns": durations.median, "longest_ns": durations.longest, "exact": durations.has_exact_time})
}

pub fn threads(loads: &[Load]) -> Value {
    let thread = |load: &Load| json!({"id": load.thread, "busy_percent": load.busy, "unattributed_percent": load.unattributed, "exact": load.has_exact_time, "waits_for_cpu": load.waits_for_cpu});
    loads.iter().map(thread).collect()
}

fn lag(lag: Option<Lag>) -> Value {
    match lag {
        None => Value::Null,
        Some(Lag::None) => json!(0),
        Some(Lag::Some) => json!("some"),
        Some(Lag::Samples(n)) => json!(n),
    }
}
