//! Builds the two tables of `top`, for topics and for nodes: filtered, sorted and fitted to the width.

use super::meter::Growth;
use super::screen::Tone;
use super::view::{Sort, Table, View};
use crate::diagnosis::names::is_builtin;
use crate::diagnosis::timing::Durations;
use crate::diagnosis::traffic::{ContextTraffic, TopicTraffic, Traffic};
use crate::format::Side::{Left, Right};
use crate::format::{bytes, fit, latency, natural_order, number, rate};
use std::collections::HashMap;

/// The minimum width of the name column. Other columns are dropped to keep it.
const NAME_WIDTH: usize = 24;

/// The columns that are dropped, in this order, if the terminal is too narrow.
const DISPENSABLE: [&str; 15] = [
    "JITTER", "WAKE-UPS", "DATA", "SIZE", "PID", "MEMORY", "OTHER", "FROM", "CPU", "STAMP", "MISSES", "BUSY",
    "CALLBACK", "TO", "AGE",
];

pub struct Rows {
    pub heading: String,
    pub lines: Vec<(String, Tone)>,
    /// The headings of the columns that do not fit.
    pub hidden: Vec<&'static str>,
}

pub fn rows(traffic: &Traffic, view: &View, growing: &HashMap<u64, Growth>, width: usize) -> Rows {
    let (mut table, tones) = match view.table {
        Table::Topics => topics(traffic, view, width),
        Table::Nodes => nodes(traffic, view, growing),
    };
    let hidden = table.drop_columns(width, NAME_WIDTH, &DISPENSABLE);
    let mut lines = table.lines(width).into_iter();
    let heading = lines.next().unwrap_or_default();
    Rows { heading, lines: lines.zip(tones).collect(), hidden }
}

fn topics(traffic: &Traffic, view: &View, width: usize) -> (crate::format::Table, Vec<Tone>) {
    let columns = [("TOPIC", Left), ("SENT", Right), ("FROM", Left), ("TO", Left), ("SIZE", Right), ("DATA", Right)];
    let times = [("AGE", Right), ("CALLBACK", Right), ("STAMP", Right), ("JITTER", Right)];
    let mut table = crate::format::Table::new(&[&columns[..], &times].concat(), 0);
    let mut topics: Vec<(&TopicTraffic, bool)> = traffic.topics.iter().map(|topic| (topic, false)).collect();
    topics.extend(traffic.services.iter().map(|topic| (topic, true)));
    topics.retain(|(topic, is_service)| is_shown(topic, *is_service, view));
    match view.sort {
        Sort::Busy => topics
            .sort_by(|a, b| b.0.per_second().total_cmp(&a.0.per_second()).then(natural_order(&a.0.name, &b.0.name))),
        Sort::Size => topics.sort_by(|a, b| b.0.bytes_per_second().total_cmp(&a.0.bytes_per_second())),
        Sort::Cpu | Sort::Name => topics.sort_by(|a, b| natural_order(&a.0.name, &b.0.name)),
    }
    let has_stamps = topics.iter().any(|(topic, _)| topic.stamp_age().is_some());
    let mut tones = Vec::new();
    let max_width = (width / 5).max(8);
    for (topic, is_service) in topics {
        let name = if is_service { format!("{} (srv)", topic.name) } else { topic.name.clone() };
        let data = topic.bytes_per_second();
        let row = vec![
            name,
            format!("{}/s", rate(topic.per_second())),
            name_nodes(&topic.name, topic.senders.iter().map(|sender| &sender.node), max_width),
            readers(topic, max_width),
            topic.size().map_or_else(String::new, |size| bytes(size.into())),
            if data > 0.0 { format!("{}/s", bytes(data as u64)) } else { String::new() },
            topic.receivers.iter().filter_map(|receiver| receiver.age).max().map(latency).unwrap_or_default(),
            slowest(topic.receivers.iter().filter_map(|receiver| receiver.callback)),
            topic.stamp_age().map(signed_latency).unwrap_or_default(),
            topic.senders.iter().filter_map(|sender| sender.jitter).max().map(latency).unwrap_or_default(),
        ];
        table.row(row);
        let has_problem = topic.problems().next().is_some();
        tones.push(if has_problem {
            Tone::Bad
        } else if topic.per_second() > 0.0 {
            Tone::Plain
        } else {
            Tone::Faint
        });
    }
    if !has_stamps {
        table.drop_column("STAMP");
    }
    (table, tones)
}

/// Formats the median time of the slowest callback. A time that is only an upper bound is used if no exact one exists.
fn slowest(callbacks: impl Iterator<Item = Durations>) -> String {
    let slowest = callbacks.max_by_key(|callback| (callback.has_exact_time, callback.median));
    slowest.map(|callback| bounded(latency(callback.median), callback.has_exact_time)).unwrap_or_default()
}

fn bounded(value: String, has_exact_time: bool) -> String {
    format!("{}{value}", if has_exact_time { "" } else { "<" })
}

fn signed_latency(ns: i64) -> String {
    format!("{}{}", if ns < 0 { "-" } else { "" }, latency(ns.unsigned_abs()))
}

fn is_shown(topic: &TopicTraffic, is_service: bool, view: &View) -> bool {
    let is_quiet = topic.per_second() <= 0.0;
    let nodes =
        topic.senders.iter().map(|sender| &sender.node).chain(topic.receivers.iter().map(|reader| &reader.node));
    let names = std::iter::once(&topic.name).chain(nodes);
    let is_hidden_by_default = is_quiet && (is_service || is_builtin(&topic.name));
    (view.all || !is_hidden_by_default) && view.matches_filter(names.map(String::as_str))
}

/// The name of the node if there is only one, or else the number of nodes. The namespace of the topic is left out of
/// the name.
fn name_nodes<'a>(topic: &str, nodes: impl Iterator<Item = &'a String>, max_width: usize) -> String {
    let mut nodes: Vec<&String> = nodes.collect();
    nodes.sort_unstable();
    nodes.dedup();
    let namespace = topic.rsplit_once('/').map_or("", |(namespace, _)| namespace);
    let relative = |name: &str| Some(name.strip_prefix(namespace)?.strip_prefix('/')?.to_owned());
    match &nodes[..] {
        [] => "nobody".to_owned(),
        [one] if namespace.is_empty() => fit(one, max_width),
        [one] => fit(&relative(one).unwrap_or_else(|| one.to_string()), max_width),
        many => format!("{} nodes", many.len()),
    }
}

fn readers(topic: &TopicTraffic, max_width: usize) -> String {
    let label = |max_width| name_nodes(&topic.name, topic.receivers.iter().map(|reader| &reader.node), max_width);
    let Some(keyword) = topic.problems().next().map(|finding| finding.cause.label()) else { return label(max_width) };
    match (topic.problems().filter(|finding| finding.cause.label() == keyword).count(), topic.receivers.len()) {
        (1, 1) => format!("{}, {keyword}", label(max_width.saturating_sub(6).max(8))),
        (count, _) => format!("{}, {count} {keyword}", label(max_width)),
    }
}

/// What a node sends and takes.
#[derive(Default)]
struct NodeActivity {
    sends: f64,
    takes: f64,
    misses: f64,
    /// The mean age at the take, for the subscription whose messages are oldest.
    age: Option<u64>,
    callbacks: Vec<Durations>,
    has_problem: bool,
}

fn nodes(traffic: &Traffic, view: &View, growing: &HashMap<u64, Growth>) -> (crate::format::Table, Vec<Tone>) {
    let columns = [
        ("NODE", Left),
        ("SENDS", Right),
        ("TAKES", Right),
        ("MISSES", Right),
        ("MEMORY", Right),
        ("PID", Right),
        ("WAKE-UPS", Right),
        ("CPU", Right),
        ("AGE", Right),
        ("CALLBACK", Right),
        ("BUSY", Right),
        ("OTHER", Right),
    ];
    let mut table = crate::format::Table::new(&columns, 0);
    let activity = activity(traffic);
    let mut all: Vec<(String, &ContextTraffic, Option<&NodeActivity>)> = Vec::new();
    for process in &traffic.contexts {
        // A process without nodes gets a row too, because it has memory.
        let nameless = process.nodes.is_empty().then(|| format!("(process {})", process.pid));
        for name in process.nodes.iter().chain(&nameless).filter(|name| view.matches_filter([name.as_str()])) {
            let node = activity.get(&(process.id, name.clone()));
            all.push((name.clone(), process, node));
        }
    }
    let busy = |node: Option<&NodeActivity>| node.map_or(0.0, |node| node.sends + node.takes);
    match view.sort {
        Sort::Busy => all.sort_by(|a, b| busy(b.2).total_cmp(&busy(a.2)).then(natural_order(&a.0, &b.0))),
        Sort::Size => all.sort_by(|a, b| b.1.memory.cmp(&a.1.memory).then(natural_order(&a.0, &b.0))),
        Sort::Cpu => all.sort_by(|a, b| b.1.cpu_percent.unwrap_or(0.0).total_cmp(&a.1.cpu_percent.unwrap_or(0.0))),
        Sort::Name => all.sort_by(|a, b| natural_order(&a.0, &b.0)),
    }
    let mut tones = Vec::new();
    for (name, process, node) in all {
        let per_second = |of: fn(&NodeActivity) -> f64| format!("{}/s", rate(node.map_or(0.0, of)));
        let growth = growing.get(&process.id);
        let memory = bytes(process.memory);
        let load = process.busiest.get(&name);
        let is_remote = process.remote_nodes.contains(&name);
        let of_process = |cell: String| if is_remote { String::new() } else { cell };
        let row = vec![
            name,
            per_second(|node| node.sends),
            per_second(|node| node.takes),
            per_second(|node| node.misses),
            of_process(if growth.is_some() { format!("{memory}, grows") } else { memory }),
            if is_remote { "remote".to_owned() } else { process.pid.to_string() },
            of_process(format!("{}/s", rate(process.wake_ups))),
            of_process(process.cpu_percent.map(|cpu| format!("{}%", number(cpu))).unwrap_or_default()),
            node.and_then(|node| node.age).map(latency).unwrap_or_default(),
            slowest(node.iter().flat_map(|node| node.callbacks.iter().copied())),
            load.map(|load| bounded(format!("{}%", number(load.busy)), load.has_exact_time)).unwrap_or_default(),
            load.map(|load| bounded(format!("{}%", number(load.unattributed)), load.has_exact_time))
                .unwrap_or_default(),
        ];
        table.row(row);
        tones.push(if node.is_some_and(|node| node.has_problem) {
            Tone::Bad
        } else if growth.is_some() {
            Tone::Warning
        } else if busy(node) > 0.0 {
            Tone::Plain
        } else {
            Tone::Faint
        });
    }
    (table, tones)
}

/// What each node does, by its context and name.
fn activity(traffic: &Traffic) -> HashMap<(u64, String), NodeActivity> {
    let mut nodes: HashMap<(u64, String), NodeActivity> = HashMap::new();
    for topic in traffic.topics.iter().chain(&traffic.services) {
        for sender in &topic.senders {
            nodes.entry((sender.context, sender.node.clone())).or_default().sends += sender.per_second;
        }
        for reader in &topic.receivers {
            let node = nodes.entry((reader.context, reader.node.clone())).or_default();
            node.takes += reader.taken_per_second;
            node.misses += reader.missed_per_second;
            node.age = node.age.max(reader.age);
            if reader.sent_per_second > 0.0 {
                node.callbacks.extend(reader.callback);
            }
            node.has_problem |= reader.problem.is_some();
        }
    }
    nodes
}
