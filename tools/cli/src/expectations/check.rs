//! Compares a reading (one poll of the domain by the `Meter`) with the expectations, and returns the violations.

use super::file::{Expectations, Limits};
use super::meter::{Meter, Reading, TopicReading, WINDOW};
use crate::diagnosis::finding::{Cause, Finding, wrong};
use crate::format::{latency, rate};
use crate::place;
use crate::problem::Problem;
use std::collections::BTreeMap;
use std::time::Duration;

/// The window for a rate is long enough for this many messages at the `min-rate`.
const MESSAGES_PER_RATE: f64 = 10.0;

/// The bounds of the time between two readings.
const MIN_PERIOD: Duration = Duration::from_millis(10);
pub const MAX_PERIOD: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Node,
    Topic,
}

/// Identifies a violation: node or topic, its name, and either the violated TOML key or the cause of the fault.
pub type Subject = (Part, String, String);

pub type Violations = BTreeMap<Subject, Finding>;

pub fn meter(place: &place::Options, expectations: &Expectations) -> Result<Meter, Problem> {
    let window =
        |limits: &Limits| limits.min_rate.map_or(WINDOW, |rate| Duration::from_secs_f64(MESSAGES_PER_RATE / rate));
    Meter::new(place, expectations.topics.iter().map(|(name, limits)| (name.clone(), window(limits).max(WINDOW))))
}

/// The time between two readings: half of the smallest gap limit, so a gap is noticed within 1.5 times its limit.
pub fn period(expectations: &Expectations) -> Duration {
    let gaps = expectations.topics.values().flat_map(|limits| limits.max_gap.iter().chain(limits.transforms.values()));
    gaps.min().map_or(MAX_PERIOD, |gap| (*gap / 2).clamp(MIN_PERIOD, MAX_PERIOD))
}

/// Whether an expected transform has not been seen yet, and may still come within its gap. The meter has run for
/// `elapsed` ns.
pub fn awaits_transform(expectations: &Expectations, reading: &Reading, elapsed: u64) -> bool {
    reading.topics.iter().any(|(name, topic)| {
        let mut expected = expectations.topics[name].transforms.iter();
        expected.any(|(name, gap)| !topic.transforms.contains_key(name) && Duration::from_nanos(elapsed) <= *gap)
    })
}

/// Whether a rate that has a limit is not known yet.
pub fn awaits_rate(expectations: &Expectations, reading: &Reading) -> bool {
    let is_limited = |name: &String| expectations.topics[name].min_rate.is_some();
    reading.topics.iter().any(|(name, topic)| is_limited(name) && topic.flow.best_rate.is_infinite())
}

pub fn violations(expectations: &Expectations, reading: &Reading, elapsed: u64) -> Violations {
    let finding = |what: String, name: &str| wrong(what, format!("shoal why {name}")).cause(Cause::Expectation);
    let mut found = Violations::new();
    for node in expectations.nodes.difference(&reading.nodes) {
        let missing = finding(format!("the node {node} does not run"), node).nodes([node.clone()]);
        found.insert((Part::Node, node.clone(), "nodes".into()), missing);
    }
    for (name, limits) in &expectations.topics {
        let texts = match reading.topics.get(name) {
            Some(topic) => [of_topic(name, limits, topic), of_transforms(name, limits, topic, elapsed)].concat(),
            None => vec![("topics", format!("no node publishes {name}"))],
        };
        for (key, what) in texts {
            found.insert((Part::Topic, name.clone(), key.into()), finding(what, name).topic(name));
        }
    }
    found
}

fn of_transforms<'a>(name: &str, limits: &'a Limits, topic: &TopicReading, elapsed: u64) -> Vec<(&'a str, String)> {
    let mut found = Vec::new();
    for (transform, limit) in &limits.transforms {
        let gap = topic.transforms.get(transform).copied().unwrap_or(elapsed);
        let limit = limit.as_nanos() as u64;
        if gap > limit {
            let (gap, limit) = (latency(gap), latency(limit));
            found.push((transform.as_str(), format!("{name} had no transform {transform} for {gap} (limit: {limit})")));
        }
    }
    found
}

fn of_topic(name: &str, limits: &Limits, topic: &TopicReading) -> Vec<(&'static str, String)> {
    let TopicReading { flow, age, has_reader, may_be_intra_process, .. } = topic;
    let nanos = |limit: Option<Duration>| limit.map_or(u64::MAX, |limit| limit.as_nanos() as u64);
    let (max_gap, max_age) = (nanos(limits.max_gap), nanos(limits.max_age));
    let mut found = Vec::new();
    let gap = flow.silence.max(flow.gap);
    if gap > max_gap {
        let has = if flow.silence > flow.gap { "has had" } else { "had" };
        found
            .push(("max-gap", format!("{name} {has} no message for {} (max-gap: {})", latency(gap), latency(max_gap))));
    } else if let Some(min_rate) = limits.min_rate.filter(|min_rate| flow.best_rate < *min_rate) {
        found.push(("min-rate", format!("{name} has {} messages per second (min-rate: {min_rate})", rate(flow.rate))));
    }
    if let (Some((_, what)), true) = (found.first_mut(), *may_be_intra_process) {
        *what += ", not counting intra-process messages: all its subscriptions are in the process of its publisher";
    }
    if let Some((node, age)) = age.as_ref().filter(|(_, age)| *age > max_age) {
        let what = format!("a message of {name} was {} old at {node} (max-age: {})", latency(*age), latency(max_age));
        found.push(("max-age", what));
    } else if limits.max_age.is_some() && !has_reader {
        found.push(("max-age", format!("no node of the robot gets {name} (max-age: {})", latency(max_age))));
    }
    found
}
