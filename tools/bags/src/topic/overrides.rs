//! The file of `--qos-profile-overrides-path`: a YAML map from topics to QoS policies.

use super::yaml::{self, Node};
use super::{full_topic, offer};
use crate::error::{Error, Result, at};
use shoal_rmw::{History, Qos};
use std::collections::BTreeMap;
use std::path::Path;

/// The policies whose values are times.
const DURATIONS: [&str; 3] = ["deadline", "lifespan", "liveliness_lease_duration"];

/// What a user sets for one topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Override {
    /// Policies that the file does not set have their defaults.
    pub(crate) qos: Qos,
    pub(crate) is_volatile: bool,
    pub(crate) has_durability: bool,
    /// Whether the file sets a depth other than 0.
    pub(crate) has_depth: bool,
    pub(crate) policy_count: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Overrides {
    topics: BTreeMap<String, Override>,
    /// A sentence for each part of the file that has no effect, or another effect than it seems to have.
    remarks: Vec<String>,
}

/// The overrides by full topic name.
impl std::ops::Deref for Overrides {
    type Target = BTreeMap<String, Override>;

    fn deref(&self) -> &Self::Target {
        &self.topics
    }
}

pub(crate) fn read(path: Option<&Path>) -> Result<Overrides> {
    let Some(path) = path else { return Ok(Overrides::default()) };
    // An example that was pasted from a web page may be indented with no-break spaces.
    let text = yaml::read_text(path).map_err(at("read", path))?.replace('\u{a0}', " ");
    parse(&text).map_err(|reason| Error::Profiles { path: path.to_owned(), reason })
}

/// A warning for each part of the overrides file that has no effect, whatever the topics are.
pub(crate) fn without_effect(path: Option<&Path>, overrides: &Overrides) -> Vec<String> {
    let Some(path) = path.map(Path::display) else { return Vec::new() };
    if overrides.is_empty() {
        return vec![format!("{path} has no effect: it sets no policy")];
    }
    overrides.remarks.iter().map(|remark| format!("{path}: {remark}")).collect()
}

fn parse(text: &str) -> std::result::Result<Overrides, String> {
    const EXAMPLE: &str = "write /topic: {reliability: best_effort}";
    let documents = yaml::parse_all(text)?;
    if documents.iter().any(|document| !matches!(document.root, Node::Map(_))) {
        return Err(format!("it names no topic; {EXAMPLE}"));
    }
    let mut overrides = Overrides::default();
    for key in documents.iter().flat_map(|document| &document.repeated_keys) {
        overrides.remarks.push(format!("{key} is set twice, and the first value has no effect"));
    }
    for (topic, policies) in documents.iter().flat_map(|document| document.root.entries()) {
        if *policies == Node::map([]) {
            overrides.remarks.push(format!("the entry of {topic} has no effect: it sets no policy"));
            continue;
        }
        if policies.entries().is_empty() {
            return Err(format!("'{topic}' has no policies; {EXAMPLE}"));
        }
        let name = full_topic(topic);
        if overrides.contains_key(&name) {
            overrides.remarks.push(format!("{name} has two entries, and only the last one written as {name} counts"));
            if !topic.starts_with('/') {
                continue;
            }
        }
        let wanted = of(topic, policies)?;
        overrides.remarks.extend(remarks(&name, policies, &wanted));
        overrides.topics.insert(name, wanted);
    }
    Ok(overrides)
}

fn of(topic: &str, policies: &Node) -> std::result::Result<Override, String> {
    let mut qos = Qos::DEFAULT;
    for (policy, value) in policies.entries() {
        if offer::set(&mut qos, policy, value).is_none() {
            let value = value.document().trim_end().replace('\n', ", ");
            return Err(format!("{topic} cannot have {policy}: {value}; {}", advice(policy)));
        }
    }
    let durability = policies.at("durability").text();
    Ok(Override {
        qos,
        is_volatile: durability == "2" || durability.eq_ignore_ascii_case("volatile"),
        has_durability: !durability.is_empty(),
        has_depth: !matches!(policies.at("depth").text(), "" | "0"),
        policy_count: policies.entries().len(),
    })
}

/// What a user may write for a policy.
fn advice(policy: &str) -> &'static str {
    match policy {
        "history" => "write keep_last or keep_all",
        "depth" => "write a whole number, such as 10",
        "reliability" => "write reliable or best_effort",
        "durability" => "write volatile or transient_local",
        "liveliness" => "write automatic or manual_by_topic",
        _ if DURATIONS.contains(&policy) => "write whole numbers, as in {sec: 1, nsec: 500000000}",
        _ => {
            "the policies are history, depth, reliability, durability, deadline, lifespan, liveliness and \
             liveliness_lease_duration"
        }
    }
}

/// A sentence for each policy that is valid, but does not do what it says.
fn remarks(topic: &str, policies: &Node, wanted: &Override) -> Vec<String> {
    let mut remarks = Vec::new();
    let conventions = policies.at("avoid_ros_namespace_conventions").text();
    if !["", "false", "no", "off", "0"].contains(&&*conventions.to_ascii_lowercase()) {
        remarks.push(format!("avoid_ros_namespace_conventions of {topic} has no effect: all topics have ROS names"));
    }
    if policies.at("depth").text() == "0" && wanted.qos.history == History::KeepLast {
        remarks.push(format!("depth 0 of {topic} has no effect: it stands for the default, {}", wanted.qos.depth));
    }
    for policy in DURATIONS {
        if let Ok(number @ 1..) = policies.at(policy).text().parse::<u64>() {
            remarks
                .push(format!("the {policy} of {topic} is {number} nanoseconds; for seconds write {{sec: {number}}}"));
        }
    }
    remarks
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_rmw::{Durability, Reliability};

    #[test]
    fn a_user_sets_profiles_by_topic_and_hears_what_is_wrong() {
        let text = "/a: {reliability: best_effort, depth: 3}\n/b:\n  deadline: {sec: 1, nsec: 5}\n";
        let found = parse(text).expect("YAML");
        assert_eq!(found["/a"].qos, Qos { reliability: Reliability::BestEffort, depth: 3, ..Qos::default() });
        assert_eq!(found["/b"].qos, Qos { deadline: 1_000_000_005, ..Qos::default() });
        for (text, says) in [
            ("/a: {reliability: best}", "/a cannot have reliability: best"),
            ("/a: {deadline: {seconds: 1}}", "/a cannot have deadline: seconds: 1"),
            ("/a: 5", "'/a' has no"),
            ("some words", "it names no topic"),
        ] {
            assert!(parse(text).is_err_and(|error| error.contains(says)), "{text}: {:?}", parse(text));
        }
    }

    #[test]
    fn every_way_to_write_an_override_takes_effect() {
        for text in [
            "a: {durability: transient_local, depth: 5}",
            "a: {depth: 1}\n/a: {durability: transient_local, depth: 5}",
            "/a: {durability: transient_local, depth: 5}\na: {depth: 1}",
            "/b: {depth: 1}\n---\n/a: {durability: transient_local, depth: 5}",
            "/a: {durability: TRANSIENT_LOCAL, history: unknown, depth: 5}",
            "/b: &latched {durability: transient_local, depth: 5}\n/a: *latched",
            "/b: &latched {durability: transient_local, depth: 1}\n/a:\n  depth: 5\n  <<: *latched",
        ] {
            let latched = Qos { durability: Durability::TransientLocal, depth: 5, ..Qos::default() };
            assert_eq!(parse(text).map(|found| found["/a"].qos), Ok(latched), "{text}");
        }
    }
}
