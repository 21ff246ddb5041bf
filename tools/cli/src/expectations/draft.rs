//! `doctor --write-expectations`: measures a healthy robot, and generates a file with limits that it meets.
//!
//! The file expects only what should run after every start of the robot. That excludes *watchers*: viewers such as
//! RViz, and tools such as a recorder.

use super::check::MAX_PERIOD;
use super::faults::faults;
use super::file::Expectations;
use super::meter::{Gaps, Meter, Reading, TopicReading, WINDOW};
use crate::diagnosis::cause::node_state::is_inactive;
use crate::diagnosis::names::{is_builtin, is_generated};
use crate::diagnosis::observe::{Domain, Endpoint, Host};
use crate::diagnosis::role::is_watcher;
use crate::format::{latency, list, rate, span};
use crate::place;
use crate::problem::Problem;
use shoal_registry::Kind;
use shoal_rmw::action_names::is_of_action;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Margins for a busier computer: `min-rate` is this fraction of the lowest rate, and time limits are this multiple of
/// the longest time, but at least `MIN_SECONDS`.
const RATE_SHARE: f64 = 0.7;
const TIME_FACTOR: f64 = 3.0;
const MIN_SECONDS: f64 = 0.5;

const ON_DEMAND: &str = "Delete the nodes that run on demand, and keep only the max-age of such topics.";
const INACTIVE: &str = "it is not active";
const GENERATED: &str = "its name looks as if each start changes it";

/// The worst figures of a topic. Times are in ns.
struct Worst {
    rate: f64,
    gap: u64,
    age: Option<u64>,
    /// The rate that is left without the slowest publisher, at the last reading.
    rate_without_one: f64,
    transforms: Gaps,
}

impl Worst {
    fn new() -> Worst {
        Worst { rate: f64::INFINITY, gap: 0, age: None, rate_without_one: 0.0, transforms: Gaps::new() }
    }

    /// Adds a reading. A transform that appears for the first time counts as missing for all `elapsed` ns so far.
    fn add(&mut self, topic: &TopicReading, elapsed: u64) {
        self.rate = self.rate.min(topic.flow.best_rate);
        self.gap = self.gap.max(topic.flow.gap).max(topic.flow.silence);
        self.age = self.age.max(topic.age.as_ref().map(|(_, age)| *age));
        self.rate_without_one = topic.flow.slowest.map_or(0.0, |slowest| topic.flow.rate - slowest);
        for (name, gap) in &topic.transforms {
            let worst = self.transforms.entry(name.clone()).or_insert(elapsed);
            *worst = (*gap).max(*worst);
        }
    }
}

/// What runs in a domain at one moment.
#[derive(Default)]
struct Inventory {
    nodes: BTreeSet<String>,
    /// The other nodes of the robot, each with the reason why the file does not expect it.
    left_out: BTreeMap<String, &'static str>,
    /// The topics that the nodes of this computer get from a node.
    topics: BTreeSet<String>,
    /// The topics that might be absent after a restart, each with the reason.
    left_out_topics: BTreeMap<String, &'static str>,
}

impl Inventory {
    fn of(place: &place::Options) -> Result<Inventory, Problem> {
        // Fails with the reason if the domain cannot be read.
        place.observe()?;
        let host = Host::measure(&place.location()?, Duration::ZERO);
        Ok(host.preferred_domain(place.domain()).map(Inventory::of_domain).unwrap_or_default())
    }

    fn of_domain(domain: &Domain) -> Inventory {
        let mut inventory = Inventory::default();
        for node in domain.all(Kind::Node).filter(|node| !is_watcher(*node) && !node.detail.name.starts_with('_')) {
            let name = node.detail.full_name();
            if node.is_remote() {
                inventory.left_out.insert(name, "it is remote");
            } else if is_generated(&name, node.pid()) {
                inventory.left_out.insert(name, GENERATED);
            } else if is_inactive(domain, &name) {
                inventory.left_out.insert(name, INACTIVE);
            } else {
                inventory.nodes.insert(name);
            }
        }
        for publisher in domain.all(Kind::Publisher).filter(|end| !is_watcher(*end)) {
            inventory.add_topic(publisher);
        }
        inventory.left_out_topics.retain(|name, _| !inventory.topics.contains(name));
        inventory
    }

    /// Adds a publisher's topic if a node of this computer reads it.
    fn add_topic(&mut self, publisher: Endpoint<'_>) {
        let name = publisher.detail.name.clone();
        let subscriptions = publisher.domain.endpoints(Kind::Subscription, &name);
        let (others, readers): (Vec<_>, Vec<_>) = subscriptions.partition(|end| is_watcher(*end) || end.is_remote());
        if readers.is_empty() || is_builtin(&name) || is_of_action(&name) {
            return;
        }
        // With intra-process communication, rclcpp uses the middleware only while it sees a subscription elsewhere. If
        // that is just a watcher's or a remote one, the topic may look silent without it. Passive subscriptions do not
        // count, because they are hidden from the graph.
        let may_be_intra_process = others.iter().any(|other| !other.detail.is_passive())
            && readers.iter().all(|reader| reader.detail.ctx_id == publisher.detail.ctx_id);
        if may_be_intra_process {
            self.left_out_topics.insert(name, "it may pass the middleware only while a viewer or recorder runs");
        } else if publisher.has_generated_name() && name.starts_with(&publisher.node()) {
            self.left_out_topics.insert(name, GENERATED);
        } else {
            self.topics.insert(name);
        }
    }
}

/// What runs at the start and at the end of a measurement, and what was there all the time.
struct Measurement {
    first: Inventory,
    last: Inventory,
    nodes: BTreeSet<String>,
    worst: BTreeMap<String, Worst>,
}

/// Watches the robot in the domain that `place` selects for this long, and returns the text of the file.
pub fn draft(place: &place::Options, time: Duration) -> Result<String, Problem> {
    let (measurement, mut meter) = measure(place, time)?;
    let text = render(measurement, time.as_nanos() as u64);
    validate(place, &mut meter, &text)?;
    Ok(text)
}

fn measure(place: &place::Options, time: Duration) -> Result<(Measurement, Meter), Problem> {
    let first = Inventory::of(place)?;
    let mut nodes = first.nodes.clone();
    let mut worst = BTreeMap::from_iter(first.topics.iter().map(|name| (name.clone(), Worst::new())));
    let mut meter = Meter::new(place, first.topics.iter().map(|name| (name.clone(), WINDOW)))?;
    let start = Instant::now();
    while start.elapsed() < time {
        let Reading { nodes: running, topics, .. } = meter.read(place)?;
        nodes.retain(|node| running.contains(node));
        worst.retain(|name, _| topics.contains_key(name));
        for (name, worst) in &mut worst {
            worst.add(&topics[name], meter.elapsed());
        }
        meter.wait(MAX_PERIOD);
    }
    let last = Inventory::of(place)?;
    nodes.retain(|node| last.nodes.contains(node));
    if nodes.is_empty() {
        return Err(Problem::Usage(format!("no node of a robot runs in domain {}; start it first", place.domain())));
    }
    Ok((Measurement { first, last, nodes, worst }, meter))
}

/// The text of the file for a measurement of `time` ns. What the file does not expect is listed in comments.
fn render(Measurement { first, last, nodes, mut worst }: Measurement, time: u64) -> String {
    let mut text = format!("# Measured for {}. {ON_DEMAND}\nnodes = [\n", span(time));
    text.extend(nodes.iter().map(|node| format!("    {node:?},\n")));
    let changing = Vec::from_iter(first.nodes.union(&last.nodes).filter(|node| !nodes.contains(*node)).cloned());
    text.extend(changing.iter().map(|node| format!("    # {node:?},\n")));
    text.extend(last.left_out.iter().map(|(node, reason)| format!("    # {node:?},  # {reason}\n")));
    text += "]\n";
    if !changing.is_empty() {
        log::warn!(
            "{} did not run all the time, and the file lacks their topics; repeat this when the robot is up",
            list(&changing)
        );
    }
    let inactive = last.left_out.iter().filter(|(_, reason)| **reason == INACTIVE);
    let inactive = Vec::from_iter(inactive.map(|(node, _)| node.clone()));
    if !inactive.is_empty() {
        log::warn!("the file leaves out the lifecycle nodes that are not active: {}", list(&inactive));
    }
    // Only steady topics get limits: no gap may exceed a third of the measurement.
    worst.retain(|_, worst| worst.gap <= time / 3);
    text.extend(worst.iter().map(|(name, worst)| table(name, worst, time / 3)));
    let others = Vec::from_iter(first.topics.union(&last.topics).filter(|name| !worst.contains_key(*name)));
    if !others.is_empty() {
        text += "\n# These topics had no steady stream of messages through the middleware:\n";
        text.extend(others.iter().map(|name| format!("# [topics.{name:?}]\n")));
    }
    for (name, reason) in &last.left_out_topics {
        text += &format!("\n# [topics.{name:?}]  # {reason}\n");
    }
    text
}

/// Parses the generated file, and warns of each fault for which the robot would fail the check now.
fn validate(place: &place::Options, meter: &mut Meter, text: &str) -> Result<(), Problem> {
    let reading = meter.read(place)?;
    let expectations = Expectations::parse(text).map_err(Problem::Usage)?;
    for fault in faults(&expectations, &meter.measure_host(), &reading).values() {
        log::warn!("this fault fails the check: {}; {}", fault.what, fault.advice);
    }
    Ok(())
}

/// The TOML table for one topic. A transform with a gap over `steady` ns is not periodic, and gets no limit. Neither
/// does an age over `steady`, which may grow without bound, as for a subscription that is read only on demand.
fn table(name: &str, worst: &Worst, steady: u64) -> String {
    let limit = |ns: u64| {
        // Add the margin, and round up to a tenth of a second (1e8 ns).
        let tenths = (ns as f64 / 1e8 * TIME_FACTOR).ceil();
        let seconds = (tenths / 10.0).max(MIN_SECONDS);
        format!("{seconds}  # measured: {}\n", latency(ns))
    };
    let mut text = format!("\n[topics.{name:?}]\n");
    if worst.rate.is_finite() {
        text += &format!("min-rate = {}  # measured: {}\n", rate(worst.rate * RATE_SHARE), rate(worst.rate));
    }
    text += &format!("max-gap = {}", limit(worst.gap));
    text.extend(worst.age.filter(|age| *age <= steady).map(|age| format!("max-age = {}", limit(age))));
    let transforms = Vec::from_iter(worst.transforms.iter().filter(|(_, gap)| **gap <= steady));
    if !transforms.is_empty() && !name.ends_with("/tf_static") {
        text += &format!("\n[topics.{name:?}.transforms]  # the longest gap of each\n");
        text.extend(transforms.iter().map(|(transform, gap)| format!("{transform:?} = {}", limit(**gap))));
    } else if worst.rate_without_one >= worst.rate * RATE_SHARE {
        log::warn!("{name} has several publishers, and its limits would also hold without one of them");
        text += "# These limits would also hold without one of the publishers.\n";
    }
    text
}
