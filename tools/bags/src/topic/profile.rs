//! QoS profiles as rosbag2 writes them: a YAML list whose policies are the numbers of the RMW API. Every rosbag2 since
//! Foxy reads this form.

use super::yaml::{self, Node};
use shoal_rmw::Qos;
use std::fmt::Write;

const SECOND: i64 = 1_000_000_000;

/// The YAML list of these QoS profiles, without duplicates.
pub(crate) fn list(profiles: &[Qos]) -> String {
    let mut known: Vec<&Qos> = Vec::new();
    for profile in profiles {
        if !known.contains(&profile) {
            known.push(profile);
        }
    }
    known.into_iter().map(item).collect::<Vec<_>>().join("\n")
}

/// The names of each policy's values, in the order of their numbers.
const VALUE_NAMES: [(&str, &[&str]); 4] = [
    ("history", &["system_default", "keep_last", "keep_all", "unknown"]),
    ("reliability", &["system_default", "reliable", "best_effort", "unknown", "best_available"]),
    ("durability", &["system_default", "transient_local", "volatile", "unknown", "best_available"]),
    ("liveliness", &["system_default", "automatic", "manual_by_node", "manual_by_topic", "unknown", "best_available"]),
];

/// Converts another program's list of QoS profiles to numbers in place of names, with defaults for missing policies. No
/// value changes, not even `unknown`, because the Python package `rosbags` matches channels by their QoS profiles.
pub(crate) fn with_numbers(list: &Node) -> Vec<Node> {
    if let Node::Text(text) = list {
        return yaml::parse(text).map(|found| found.root.items().iter().map(numbered).collect()).unwrap_or_default();
    }
    list.items().iter().map(numbered).collect()
}

fn numbered(recorded: &Node) -> Node {
    let defaults = yaml::parse(&item(&Qos::DEFAULT)).ok().and_then(|found| found.root.items().first().cloned());
    let mut profile = defaults.unwrap_or(Node::map([]));
    for (policy, value) in recorded.entries() {
        let names = VALUE_NAMES.iter().find(|(known, _)| known == policy).map_or(&[][..], |(_, names)| names);
        let number = names.iter().position(|name| name.eq_ignore_ascii_case(value.text()));
        profile.set(policy, number.map_or_else(|| value.clone(), |number| Node::number(number as u64)));
    }
    profile
}

fn item(qos: &Qos) -> String {
    let [history, reliability, durability, liveliness] = qos.policy_numbers();
    let mut text = format!("- history: {history}\n  depth: {}\n  reliability: {reliability}\n", qos.depth);
    let _ = writeln!(text, "  durability: {durability}");
    duration(&mut text, "deadline", qos.deadline);
    duration(&mut text, "lifespan", qos.lifespan);
    let _ = writeln!(text, "  liveliness: {liveliness}");
    duration(&mut text, "liveliness_lease_duration", qos.lease);
    text.push_str("  avoid_ros_namespace_conventions: false");
    text
}

/// Writes a QoS duration. An infinite duration is written as the largest time, as rosbag2 does.
fn duration(text: &mut String, name: &str, ns: i64) {
    let _ = write!(text, "  {name}:\n    sec: {}\n    nsec: {}\n", ns / SECOND, ns % SECOND);
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_rmw::Durability;

    #[test]
    fn a_profile_is_written_as_rosbag2_writes_it() {
        let latched = Qos { depth: 1, durability: Durability::TransientLocal, ..Qos::default() };
        let text = "- history: 1\n  depth: 1\n  reliability: 1\n  durability: 1\n  deadline:\n    sec: 9223372036\n    \
                    nsec: 854775807\n  lifespan:\n    sec: 9223372036\n    nsec: 854775807\n  liveliness: 1\n  \
                    liveliness_lease_duration:\n    sec: 9223372036\n    nsec: 854775807\n  \
                    avoid_ros_namespace_conventions: false";
        assert_eq!(list(&[latched]), text);
        assert_eq!(list(&[latched, latched]), text, "a profile that two publishers have comes once");
        assert_eq!(list(&[latched, Qos::default()]).matches("history").count(), 2);
        assert_eq!(list(&[]), "");
    }
}
