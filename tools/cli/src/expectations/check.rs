//! Compares a window with the expectations. This is a pure function of the two: what the window does not show does not
//! hold. All times are in ns.

use super::file::{Entries, Entry, Expectations, Id, Interface, Limits, Part};
use super::reading::{Fault, Node, Reader, Sender};
use super::window::{Flow, Headers, Series, Window, transforms};
use crate::diagnosis::cause::clock::BadStamp;
use crate::diagnosis::finding::{Cause, Finding, wrong};
use crate::diagnosis::observe::TF_LISTENER;
use crate::diagnosis::role::Role;
use crate::diagnosis::stages::MAX_MISSED_SHARE;
use crate::diagnosis::tf_lookup::is_current;
use crate::format::{count, latency, number, rate};
use std::collections::{BTreeMap, BTreeSet};

/// Identifies a violation: its node or interface, and the violated key or the cause of the fault.
pub type Subject = (Id, String);

pub type Violations = BTreeMap<Subject, Finding>;

#[derive(Default)]
pub struct Report {
    pub violations: Violations,
    /// The violations that only repeat that a node does not run.
    implied: BTreeSet<Subject>,
    /// The longest gap that is allowed for a transform which has not been seen.
    pub unseen_gap: u64,
    pub figures: BTreeMap<Id, Figures>,
}

/// What was measured of an interface.
pub struct Figures {
    pub rate: f64,
    /// `None`: there has been no message.
    pub gap: Option<u64>,
    /// `None`: no message was taken or has waited.
    pub age: Option<u64>,
    pub lost: u64,
}

pub fn check(expectations: &Expectations, window: Window<'_>) -> Report {
    let mut report = Report::default();
    let absent = check_nodes(&expectations.nodes, window, &mut report);
    for (id, interface) in &expectations.interfaces {
        let (senders, readers) = (window.senders(id), window.readers(id));
        let mut check = InterfaceCheck { id, interface, window, absent: &absent, report: &mut report };
        check.wiring(&senders, &readers);
        check.traffic(&senders, &readers);
    }
    for fault in window.faults() {
        if let Some((id, finding)) = owner_of(expectations, fault) {
            report.violations.insert((id, finding.cause.word()), finding);
        }
    }
    report
}

impl Report {
    /// The violations that are worth a line of their own.
    pub fn shown(&self) -> impl Iterator<Item = (&Subject, &Finding)> {
        self.violations.iter().filter(|(subject, _)| !self.implied.contains(subject))
    }

    fn add(&mut self, id: &Id, key: &str, what: String) -> &mut Finding {
        let (part, name) = id;
        let finding = wrong(what, format!("shoal why {}", name.trim_suffix('*'))).cause(Cause::Expectation);
        let finding = if *part == Part::Node { finding.nodes([name.clone()]) } else { finding.topic(name) };
        self.violations.entry((id.clone(), key.to_owned())).or_insert(finding)
    }
}

/// Returns the entries of the nodes that do not run.
fn check_nodes<'a>(nodes: &'a Entries, window: Window<'_>, report: &mut Report) -> BTreeSet<&'a str> {
    let (running, mut absent) = (window.nodes(), BTreeSet::new());
    for (name, entry) in &nodes.0 {
        let own = Vec::from_iter(running.iter().filter(|(node, _)| nodes.is_entry_of(name, &node.name)));
        let id = (Part::Node, name.clone());
        if own.is_empty() {
            absent.insert(name.as_str());
            report.add(&id, "count", format!("the node {name} does not run"));
        } else if own.len() != entry.count {
            let what = format!("the node {name} runs {} (count: {})", count(own.len(), "time"), entry.count);
            report.add(&id, "count", what);
        }
        if entry.must_be_active && own.iter().any(|(_, was_inactive)| *was_inactive) {
            let finding = report.add(&id, "active", format!("the lifecycle node {name} is not active"));
            finding.advice = format!("activate it, or list it as {{ name = {name:?}, active = false }}");
        }
    }
    absent
}

/// A fault belongs to its interface if the file lists that, and otherwise to the first listed node that it is about.
fn owner_of(expectations: &Expectations, fault: &Fault) -> Option<(Id, Finding)> {
    let mut finding = fault.finding.clone();
    let interface = expectations.interfaces.get(&fault.id);
    let is_listed = |node: &str| expectations.nodes.has(node) || interface.is_some_and(|it| it.readers.has(node));
    if fault.visitor.as_ref().is_some_and(|visitor| !is_listed(visitor) || visitor.contains(TF_LISTENER)) {
        return None;
    }
    if fault.is_about_header {
        // With a `frame`, the file says what the header has to be, and which transforms have to exist.
        interface.filter(|it| it.limits.max_age.is_some() && it.all_limits().all(|limits| limits.frame.is_none()))?;
        finding.advice += &format!(". If no node transforms {}, remove its max-age from the file", fault.id.1);
    }
    let reads_on_demand = |node: &String| interface.is_some_and(|it| it.is_read_on_demand_by(node));
    if finding.cause == Cause::Stuck && finding.nodes.first().is_some_and(reads_on_demand) {
        return None;
    }
    if interface.is_some() {
        return Some((fault.id.clone(), finding));
    }
    let (name, _) = finding.nodes.iter().find_map(|node| expectations.nodes.find(node))?;
    Some(((Part::Node, name.clone()), finding))
}

impl Interface {
    fn sender_entries(&self) -> impl Iterator<Item = (&String, &Entry)> {
        self.senders.iter().flat_map(|senders| &senders.0)
    }

    /// The limits for all senders together, and those of each.
    fn all_limits(&self) -> impl Iterator<Item = &Limits> {
        std::iter::once(&self.limits).chain(self.sender_entries().map(|(_, entry)| &entry.limits))
    }

    fn is_read_on_demand_by(&self, node: &str) -> bool {
        self.readers.find(node).is_some_and(|(_, entry)| entry.limits.min_rate == Some(0.0))
    }
}

/// The endpoints that belong to an entry of a list.
fn of_entry<'a, 'b, T>(all: &'b [Series<'a, T>], entries: &Entries, name: &str) -> Vec<&'b Series<'a, T>> {
    all.iter().filter(|series| entries.is_entry_of(name, &series.node().name)).collect()
}

struct InterfaceCheck<'a> {
    id: &'a Id,
    interface: &'a Interface,
    window: Window<'a>,
    absent: &'a BTreeSet<&'a str>,
    report: &'a mut Report,
}

impl InterfaceCheck<'_> {
    fn add(&mut self, key: &str, what: String) -> &mut Finding {
        self.report.add(self.id, key, what)
    }

    /// Checks that the listed endpoints exist, and that no other one competes with them.
    fn wiring(&mut self, senders: &[Series<'_, Sender>], readers: &[Series<'_, Reader>]) {
        let ((part, name), interface) = (self.id, self.interface);
        let needs_messages = interface.all_limits().any(Limits::needs_messages);
        if *part == Part::Topic
            && senders.iter().all(|it| !it.is_lasting)
            && (interface.senders.is_none() || needs_messages)
        {
            self.add("publishers", format!("no node publishes {name}"));
        } else if let Some(listed) = &interface.senders {
            // A node may create more clients as it needs them. The same holds for tf2 listeners below.
            self.counts(listed, senders, part.sender(), |_| *part != Part::Topic);
            let has_sent = |it: &&Series<'_, Sender>| {
                it.within().any(|sender| !sender.sends.periods.is_empty())
                    || (it.end.is_latched && it.last().sends.count > 0)
            };
            if *part == Part::Topic && needs_messages {
                self.others(listed, senders.iter().filter(has_sent), part.sender());
            }
        }
        self.counts(&interface.readers, readers, part.reader(), |reader| reader.is_tf_listener);
        if *part != Part::Topic {
            self.others(&interface.readers, readers.iter(), part.reader());
            if interface.readers.0.is_empty() && readers.iter().all(|server| !server.is_lasting) {
                self.add("servers", format!("no node offers the {} {name}", part.word()));
            }
        }
    }

    fn counts<T>(&mut self, listed: &Entries, all: &[Series<'_, T>], role: &str, may_be_more: impl Fn(&T) -> bool) {
        let name = &self.id.1;
        for (node, entry) in &listed.0 {
            let mut own = of_entry(all, listed, node);
            own.retain(|series| series.is_lasting);
            let may_be_more = own.iter().any(|series| may_be_more(series.last()));
            let what = match own.len() {
                0 => format!("{node} is no {role} of {name}"),
                found if found == entry.count || (found > entry.count && may_be_more) => continue,
                found => format!("{node} has {} of {name} (count: {})", count(found, role), entry.count),
            };
            let key = format!("{role} {node}");
            let finding = self.add(&key, what);
            finding.advice = format!("shoal why {}", if node.ends_with('*') { name } else { node });
            finding.nodes = vec![node.clone()];
            if self.absent.contains(node.as_str()) {
                self.report.implied.insert((self.id.clone(), key));
            }
        }
    }

    /// Reports the nodes of the robot that a list with at least one entry lacks.
    fn others<'a, 'b: 'a, T: 'b>(
        &mut self,
        listed: &Entries,
        all: impl Iterator<Item = &'a Series<'b, T>>,
        role: &str,
    ) {
        for node in all.filter(|series| series.is_lasting && !listed.0.is_empty()).map(Series::node) {
            if node.role == Role::Node && node.lasting_name.is_some() && !listed.has(&node.name) {
                let what = format!("{} is a {role} of {}, which the file does not list", node.name, self.id.1);
                self.add(&format!("{role} {}", node.name), what).nodes = vec![node.name.clone()];
            }
        }
    }

    fn traffic(&mut self, all: &[Series<'_, Sender>], readers: &[Series<'_, Reader>]) {
        let interface = self.interface;
        let listed = interface.senders.as_ref().filter(|listed| !listed.0.is_empty());
        // No list can have a node whose name is unknown, such as one of micro-ROS.
        let counts = |node: &Node| {
            listed.is_none_or(|listed| listed.has(&node.name))
                || (node.role == Role::Node && node.lasting_name.is_none())
        };
        let senders = Vec::from_iter(all.iter().filter(|sender| counts(sender.node())));
        let flow = Flow::of(self.window, &senders);
        let is_listed = |it: &&Series<'_, Reader>| interface.readers.has(&it.node().name);
        let is_of_robot = |it: &&Series<'_, Reader>| it.node().role == Role::Node || is_listed(it);
        // The counters of a remote reader are those of the bridge.
        let readers = Vec::from_iter(readers.iter().filter(is_of_robot).filter(|it| !it.node().is_remote));
        let figures = Figures {
            rate: flow.rate,
            gap: flow.has_sent.then(|| flow.longest_gap()),
            age: readers.iter().filter_map(|reader| reader.age(&senders)).max(),
            lost: readers.iter().map(|reader| reader.lost()).sum(),
        };
        self.report.figures.insert(self.id.clone(), figures);
        if self.id.0 == Part::Topic && !senders.iter().any(|sender| sender.is_lasting) {
            // `wiring` has reported that, unless the topic needs no publisher.
            return;
        }
        self.senders("", &interface.limits, &senders);
        for (node, entry) in interface.sender_entries() {
            let own = listed.map(|listed| of_entry(all, listed, node)).unwrap_or_default();
            if own.iter().any(|sender| sender.is_lasting) {
                self.senders(&format!(" from {node}"), &entry.limits, &own);
            }
        }
        self.transforms(&senders);
        for reader in &readers {
            self.reader(reader, &senders, &flow);
        }
        let has_reader = readers.iter().any(|reader| reader.last().is_matched);
        if let Some(limit) = interface.limits.max_age.filter(|_| !has_reader && self.id.0 == Part::Topic) {
            self.add("max-age", format!("no node of the robot gets {} (max-age: {})", self.id.1, latency(limit)));
        }
    }

    /// Checks the limits of some senders. `from` names them, unless they are all.
    fn senders(&mut self, from: &str, limits: &Limits, senders: &[&Series<'_, Sender>]) {
        let name = &self.id.1;
        let noun = if self.id.0 == Part::Topic { "message" } else { "request" };
        if let Some((key, mut what)) = wrong_flow(limits, &Flow::of(self.window, senders), noun, from) {
            if key != "max-rate" && senders.iter().any(|sender| sender.last().may_be_intra_process) {
                what +=
                    ", not counting intra-process messages: all its subscriptions are in the process of its publisher";
            }
            self.add(&format!("{key}{from}"), format!("{name} {what}"));
        }
        if limits.is_latched && !senders.iter().any(|it| it.end.is_latched && it.last().sends.count > 0) {
            self.add(&format!("latched{from}"), format!("{name} has no latched message{from}"));
        }
        let waited = senders.iter().flat_map(|sender| sender.within()).filter_map(|it| it.unanswered_for).max();
        if let Some((waited, limit)) = waited.zip(limits.max_gap).filter(|(waited, limit)| waited > limit) {
            let servers = crate::format::list(&Vec::from_iter(self.interface.readers.0.keys().cloned()));
            let by = if servers.is_empty() { "its server" } else { &servers };
            let (waited, limit) = (latency(waited), latency(limit));
            self.add("response", format!("{by} has not answered on {name} for {waited} (max-gap: {limit})"));
        }
        let needs_header = limits.frame.is_some() || limits.max_stamp_offset.is_some();
        if needs_header && senders.iter().any(|sender| sender.last().lacks_header) {
            let what = format!("shoal knows no header in the type of {name}{from}");
            self.add(&format!("header{from}"), what).advice = "remove frame and max-stamp-offset from the file".into();
        }
        for sender in senders {
            self.headers(from, limits, sender);
        }
    }

    fn headers(&mut self, from: &str, limits: &Limits, sender: &Series<'_, Sender>) {
        let (name, node, headers) = (&self.id.1, &sender.node().name, Headers::of(&[sender]));
        if let Some(expected) = &limits.frame
            && let Some(frame) = headers.frames.iter().find(|frame| frame.trim() != expected)
        {
            let what = format!("the messages of {name} from {node} have the frame \"{frame}\" (frame: \"{expected}\")");
            self.add(&format!("frame{from}"), what);
        }
        if let Some(limit) = limits.max_stamp_offset {
            let offset = headers.offset.filter(|offset| offset.unsigned_abs() > limit).map(off_the_clock);
            if let Some(words) = headers.bad_stamp.map(BadStamp::words).or(offset) {
                let what = format!("a stamp of {name} from {node} is {words} (max-stamp-offset: {})", latency(limit));
                self.add(&format!("max-stamp-offset{from}"), what);
            }
        }
    }

    fn transforms(&mut self, senders: &[&Series<'_, Sender>]) {
        let (name, seen) = (&self.id.1, transforms(senders));
        for (transform, limit) in &self.interface.transforms {
            let what = match (seen.get(transform.as_str()), *limit) {
                (None, _) => {
                    self.report.unseen_gap = self.report.unseen_gap.max(limit.unwrap_or(0));
                    format!("{name} had no transform {transform}")
                }
                (Some(seen), Some(limit)) if seen.gap > limit => {
                    format!("{name} had no transform {transform} for {} (limit: {})", latency(seen.gap), latency(limit))
                }
                (Some(seen), Some(_)) if !is_current(seen.stamp.age) => {
                    format!("the stamp of the transform {transform} is {}", off_the_clock(seen.stamp.age))
                }
                _ => continue,
            };
            self.add(transform, what);
        }
    }

    fn reader(&mut self, reader: &Series<'_, Reader>, senders: &[&Series<'_, Sender>], flow: &Flow) {
        let (name, node, interface) = (&self.id.1, &reader.node().name, self.interface);
        if interface.is_read_on_demand_by(node) {
            return;
        }
        let own = interface.readers.find(node).map(|(_, entry)| &entry.limits);
        let max_age = own.and_then(|own| own.max_age).or(interface.limits.max_age);
        if let Some((age, limit)) = reader.age(senders).zip(max_age).filter(|(age, limit)| age > limit) {
            let what = format!("a message of {name} was {} old at {node} (max-age: {})", latency(age), latency(limit));
            self.add(&format!("max-age at {node}"), what).nodes = vec![node.clone()];
        }
        let (taken, lost) = (reader.taken(), reader.lost());
        if lost as f64 > MAX_MISSED_SHARE * (taken + lost) as f64 {
            let what =
                format!("{node} has lost {} of {name} that its QoS would have kept", count(lost as usize, "message"));
            self.add(&format!("lost at {node}"), what).nodes = vec![node.clone()];
        }
        let Some(own) = own.filter(|_| reader.is_lasting) else { return };
        let of_entries = || interface.sender_entries().filter_map(|(_, it)| it.limits.min_rate).reduce(|a, b| a + b);
        // Each sender may have a message on its way at the end of the window.
        let is_too_few = |limit: &f64| {
            ((taken + senders.len() as u64) as f64) < (limit * self.window.seconds()).min(flow.count as f64)
        };
        if let Some(limit) = own.min_rate.or(interface.limits.min_rate).or_else(of_entries).filter(is_too_few) {
            let (taken, limit) = (rate(taken as f64 / self.window.seconds()), number(limit));
            let what = format!("{node} takes {taken} messages of {name} per second (min-rate: {limit})");
            self.add(&format!("min-rate at {node}"), what).nodes = vec![node.clone()];
        }
        if flow.has_sent && interface.all_limits().any(|limits| limits.is_latched) && !reader.last().has_ever_taken {
            let what = format!("{node} has not got the latched message of {name}");
            self.add(&format!("latched at {node}"), what).nodes = vec![node.clone()];
        }
    }
}

/// The violated key, and the words after the name of the interface.
fn wrong_flow(limits: &Limits, flow: &Flow, noun: &str, from: &str) -> Option<(&'static str, String)> {
    let per_second = |value| format!("has {} {noun}s per second{from}", rate(value));
    // With a limit for gaps, the present silence does not count against the rate. It may be the pause after a burst.
    let best_rate = match limits.max_gap {
        Some(_) if flow.count == 0 => f64::INFINITY,
        Some(_) => flow.rate_until_newest,
        None => flow.rate_until_now,
    };
    if let Some(limit) = limits.max_gap.filter(|limit| flow.longest_gap() > *limit) {
        let has = if flow.silence > flow.gap { "has had" } else { "had" };
        let (gap, limit) = (latency(flow.longest_gap()), latency(limit));
        Some(("max-gap", format!("{has} no {noun}{from} for {gap} (max-gap: {limit})")))
    } else if !flow.has_sent && (limits.max_gap.is_some() || limits.min_rate.is_some()) {
        Some(("max-gap", format!("has had no {noun}{from} yet")))
    } else if let Some(limit) = limits.min_rate.filter(|limit| best_rate < *limit) {
        Some(("min-rate", format!("{} (min-rate: {limit})", per_second(if flow.count > 0 { best_rate } else { 0.0 }))))
    } else {
        let limit = limits.max_rate.filter(|limit| flow.rate > *limit)?;
        Some(("max-rate", format!("{} (max-rate: {limit})", per_second(flow.rate))))
    }
}

fn off_the_clock(age: i64) -> String {
    format!("{} {} the clock", latency(age.unsigned_abs()), if age < 0 { "ahead of" } else { "behind" })
}
