//! Formats the status that the bridges of a domain report.

use crate::format::{bytes, rate};
use shoal_bridge_core::status::{LinkStatus, Status};

/// One line with the byte rates of a bridge, and its links.
pub fn summary(status: &Status) -> String {
    let peers = match &status.dds {
        Some(dds) => dds.to_string(),
        None if status.links.is_empty() => return "bridge: not connected".into(),
        None => status.links.iter().map(link).collect::<Vec<_>>().join(", "),
    };
    let total = |direction: &str| {
        let topics = status.topics.iter().filter(|topic| topic.direction == direction);
        bytes(topics.map(|topic| topic.per_second.bytes).fold(0, u64::saturating_add))
    };
    format!("bridge: {}/s out, {}/s in, {peers}", total("out"), total("in"))
}

fn link(neighbour: &LinkStatus) -> String {
    let trip = neighbour.round_trip_seconds.map(|trip| format!(" ({:.1} ms)", trip * 1e3)).unwrap_or_default();
    format!("{}{trip}", neighbour.address.escape_debug())
}

/// A sentence for each topic of which the bridge drops messages now.
pub fn drops(status: &Status) -> impl Iterator<Item = String> + '_ {
    status.topics.iter().filter(|topic| topic.per_second.dropped > 0).map(|topic| {
        format!(
            "{} loses {} messages/s on its way {} through the bridge; {} cross",
            topic.name.escape_debug(),
            rate(topic.per_second.dropped as f64),
            topic.direction.escape_debug(),
            rate(topic.per_second.messages as f64)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_bridge_core::status::{DdsStatus, TopicStatus};
    use shoal_bridge_core::traffic::Traffic;

    #[test]
    fn links_rates_and_drops_are_told() {
        let topic = |dropped| {
            let traffic = Traffic { messages: 20, bytes: 300, dropped, unknown: 0 };
            TopicStatus { name: "/t".into(), direction: "out".into(), traffic: Traffic::default(), per_second: traffic }
        };
        let link = LinkStatus { address: "tcp/a:1".into(), round_trip_seconds: Some(0.0123), ..LinkStatus::default() };
        let status = Status { links: vec![link], topics: vec![topic(0), topic(25)], ..Status::default() };
        assert_eq!(summary(&status), "bridge: 600B/s out, 0B/s in, tcp/a:1 (12.3 ms)");
        let text =
            format!("/t loses {} messages/s on its way out through the bridge; {} cross", rate(25.0), rate(20.0));
        assert_eq!(drops(&status).collect::<Vec<_>>(), [text]);
        assert_eq!(summary(&Status::default()), "bridge: not connected");
        let dds =
            Status { dds: Some(DdsStatus { domain: 4, participants: 2, ..DdsStatus::default() }), ..Status::default() };
        assert_eq!(summary(&dds), "bridge: 0B/s out, 0B/s in, connected with DDS domain 4: 2 participants");
    }
}
