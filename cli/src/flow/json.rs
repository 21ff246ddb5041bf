//! Topics and services for programs.

use super::traffic::{Flow, Reader, Sender, Traffic};
use super::words;
use serde_json::{json, Value};
use shoal_rmw::observe::Lag;

/// A topic or service, with everybody who uses it.
pub fn flow(f: &Flow) -> Value {
    json!({
        "name": f.name, "type": f.type_name, "outlets": f.senders.len(), "inlets": f.readers.len(),
        "per_second": f.per_second(), "bytes": f.size(), "readers_behind": f.behind(), "lag": lag(f.lag()),
        "senders": f.senders.iter().map(sender).collect::<Vec<_>>(),
        "readers": f.readers.iter().map(|reader| self::reader(f, reader)).collect::<Vec<_>>(),
    })
}

fn sender(s: &Sender) -> Value {
    json!({
        "node": s.node, "context": format!("{:016x}", s.context), "per_second": s.per_second, "total": s.total,
        "bytes": s.size, "dropped_per_second": s.dropped_per_second,
    })
}

fn reader(f: &Flow, r: &Reader) -> Value {
    json!({
        "node": r.node, "context": format!("{:016x}", r.context), "sent_per_second": r.sent_per_second,
        "taken_per_second": r.taken_per_second, "missed_per_second": r.missed_per_second, "lag": lag(r.lag),
        "trouble": r.trouble.map(|_| words::trouble(f, r, usize::MAX)),
    })
}

fn lag(lag: Option<Lag>) -> Value {
    match lag {
        None => Value::Null,
        Some(Lag::None) => json!(0),
        Some(Lag::Some) => json!("some"),
        Some(Lag::Samples(n)) => json!(n),
    }
}

/// What is wrong, one sentence for each slow reader.
pub fn troubles(traffic: &Traffic) -> Vec<String> {
    let of = |flow| move |reader| words::trouble(flow, reader, usize::MAX);
    traffic.troubled().flat_map(|flow: &Flow| flow.slow().map(of(flow))).collect()
}
