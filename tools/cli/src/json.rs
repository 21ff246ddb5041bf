//! The JSON of `shoal ls`. `shoal why` uses the same keys for endpoints.

use crate::diagnosis::names::is_builtin;
use crate::diagnosis::observe::{Snapshot, full_name, owner};
use crate::format::{self, life};
use serde_json::{Value, json};
use shoal_registry::{Detail, Kind, Qos, Release, SlotId};
use std::collections::HashMap;

/// Adds the present time to an object of a stream.
pub fn with_time(mut object: Value) -> Value {
    object["time_ns"] = (jiff::Timestamp::now().as_nanosecond() as i64).into();
    object
}

/// The JSON for a domain without contexts.
pub fn nobody(domain: &str) -> Value {
    json!({
        "domain": domain, "layout": Release::OWN.0, "contexts": [], "nodes": [], "endpoints": [],
        "left_by_the_dead": [], "copied": [],
    })
}

pub fn snapshot(s: &Snapshot) -> Value {
    let names = s.node_names();
    let endpoints: Vec<_> = s.live.iter().filter(|d| d.kind != Kind::Node).map(|d| endpoint(d, s, &names)).collect();
    let dead: Vec<_> = s.dead.iter().map(|d| endpoint(d, s, &names)).collect();
    let contexts = s.contexts.iter().map(|c| {
        json!({
            "id": format!("{:016x}", c.view.id), "pid": c.view.pid, "uid": c.view.uid, "state": life(c.view.life),
            "enclave": c.view.enclave, "nodes": c.own.nodes, "endpoints": c.own.endpoints, "closed": c.own.closed,
            "bytes": c.memory, "rings": c.view.rings, "parked": c.view.parked, "distribution": c.view.distribution,
        })
    });
    json!({
        "domain": s.domain,
        "path": s.path,
        "layout": Release::OWN.0,
        "generation": s.generation,
        "bytes": s.memory,
        "slots": {"used": s.usage.slots, "reserved": s.usage.slots_reserved},
        "contexts": contexts.collect::<Vec<_>>(),
        "nodes": s.nodes().map(|d| node(d, s)).collect::<Vec<_>>(),
        "endpoints": endpoints,
        "left_by_the_dead": dead,
    })
}

fn node(node: &Detail, s: &Snapshot) -> Value {
    let context = format!("{:016x}", node.ctx_id);
    json!({"name": full_name(node), "context": context, "pid": s.pid(node), "remote": s.is_remote(node)})
}

pub fn endpoint(d: &Detail, s: &Snapshot, names: &HashMap<SlotId, String>) -> Value {
    json!({
        "kind": kind(d.kind), "name": d.name, "type": d.type_name, "hash": d.type_hash.to_string(),
        "node": owner(names, d), "context": format!("{:016x}", d.ctx_id), "gid": d.gid.to_string(),
        "qos": qos(&d.qos, s.knows_history(d)), "usual": is_builtin(&d.name), "remote": s.is_remote(d),
    })
}

fn qos(q: &Qos, knows_history: bool) -> Value {
    let duration = |ns: i64| (ns != Qos::INFINITE).then_some(ns);
    json!({
        "reliability": format::reliability(q), "durability": format::durability(q),
        "history": knows_history.then(|| format::history(q)), "depth": knows_history.then_some(q.depth),
        "liveliness": format::liveliness(q), "deadline_ns": duration(q.deadline),
        "lifespan_ns": duration(q.lifespan), "lease_ns": duration(q.lease),
    })
}

/// The name of a kind in JSON: `publisher`, `service`, and so on.
pub fn kind(kind: Kind) -> String {
    format!("{kind:?}").to_lowercase()
}
