//! Formats the status that the bridges of a domain report.

use crate::format::{bytes, count, rate};
use serde_json::Value;

fn list<'a>(status: &'a Value, name: &str) -> &'a [Value] {
    status[name].as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or("?").escape_debug().to_string()
}

fn per_second(topic: &Value, what: &str) -> f64 {
    topic["per_second"][what].as_f64().unwrap_or(0.0)
}

/// One line with the byte rates of a bridge, and its links.
pub fn summary(status: &Value) -> String {
    let links = list(status, "links").iter().map(|link| match link["round_trip_seconds"].as_f64() {
        Some(trip) => format!("{} ({:.1} ms)", text(&link["address"]), trip * 1e3),
        None => text(&link["address"]),
    });
    let links = Some(links.collect::<Vec<_>>().join(", ")).filter(|links| !links.is_empty());
    let links = dds_peers(&status["dds"]).or(links);
    let [out, back] = ["out", "in"].map(|direction| {
        let topics = list(status, "topics").iter().filter(|topic| topic["direction"] == direction);
        bytes(topics.map(|topic| per_second(topic, "bytes")).sum::<f64>() as u64)
    });
    links.map_or("bridge: not connected".into(), |links| format!("bridge: {out}/s out, {back}/s in, {links}"))
}

/// Describes the peers of a DDS bridge. `None`: the bridge is a Zenoh bridge.
fn dds_peers(dds: &Value) -> Option<String> {
    let participants = count(dds["participants"].as_u64()? as usize, "participant");
    let peers = if dds["standby"] == true { "on standby".into() } else { participants };
    Some(format!("DDS domain {}: {peers}", dds["domain"]))
}

/// A sentence for each topic of which the bridge drops messages now.
pub fn drops(status: &Value) -> impl Iterator<Item = String> + '_ {
    list(status, "topics").iter().filter(|topic| per_second(topic, "dropped") > 0.0).map(|topic| {
        let [dropped, crossed] = ["dropped", "messages"].map(|what| rate(per_second(topic, what)));
        let (name, direction) = (text(&topic["name"]), text(&topic["direction"]));
        format!("{name} loses {dropped} messages/s on its way {direction} through the bridge; {crossed} cross")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn links_rates_and_drops_are_told() {
        let topic = |dropped| json!({"name": "/t", "direction": "out", "per_second": {"messages": 20, "bytes": 300, "dropped": dropped}});
        let link = json!({"address": "tcp/a:1", "round_trip_seconds": 0.0123});
        let status = json!({"links": [link], "topics": [topic(0), topic(25)]});
        assert_eq!(summary(&status), "bridge: 600B/s out, 0B/s in, tcp/a:1 (12.3 ms)");
        let said =
            format!("/t loses {} messages/s on its way out through the bridge; {} cross", rate(25.0), rate(20.0));
        assert_eq!(drops(&status).collect::<Vec<_>>(), [said]);
        assert_eq!(summary(&json!(7)), "bridge: not connected");
        let dds = json!({"dds": {"domain": 4, "participants": 2, "standby": false}});
        assert_eq!(summary(&dds), "bridge: 0B/s out, 0B/s in, DDS domain 4: 2 participants");
    }
}
