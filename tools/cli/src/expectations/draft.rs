//! The wiring of a healthy robot, and the worst figures of all its windows.
//!
//! The draft has only what was there all the time, and nothing of viewers and tools. All times are in ns.

use super::file::{Id, Part};
use super::reading::{Node, Reader, Sender};
use super::window::{Flow, Headers, Series, Window, transforms};
use crate::diagnosis::observe::TF_LISTENER;
use crate::diagnosis::role::Role;
use crate::format::list;
use std::collections::{BTreeMap, BTreeSet};

/// A reader that takes less than this share of the messages in some window gets its own rate.
const FULL_SHARE: f64 = 0.9;

#[derive(Default)]
pub struct Draft {
    pub nodes: BTreeMap<String, NodeDraft>,
    /// The nodes that did not run all the time.
    pub passing: BTreeSet<String>,
    pub interfaces: BTreeMap<Id, InterfaceDraft>,
    /// The interfaces that are left out because the next start changes their names.
    generated: BTreeSet<String>,
    viewers: BTreeSet<String>,
}

#[derive(Default)]
pub struct NodeDraft {
    pub count: usize,
    pub was_inactive: bool,
    pub is_remote: bool,
}

pub struct InterfaceDraft {
    pub senders: BTreeMap<String, (usize, Sent)>,
    pub readers: BTreeMap<String, Taken>,
    /// All senders of the robot together, also those without a name.
    pub sent: Sent,
    /// The longest gap of each transform.
    pub transforms: BTreeMap<String, u64>,
    /// Whether its messages should pass the middleware without a viewer, too.
    pub is_needed: bool,
}

pub struct Sent {
    pub lowest_rate: f64,
    pub highest_rate: f64,
    pub gap: u64,
    pub frames: BTreeSet<String>,
    pub has_bad_stamp: bool,
    pub stamp_offset: Option<u64>,
    pub is_latched: bool,
}

pub struct Taken {
    pub count: usize,
    pub lowest_rate: f64,
    pub skips: bool,
    /// The longest time from publish to take, without and with the age of the data at the publish.
    pub wait: Option<u64>,
    pub age: Option<u64>,
    pub gets_latched: bool,
}

/// The name under which the file lists a node.
fn listed_name(node: &Node) -> Option<&String> {
    node.lasting_name.as_ref().filter(|_| node.role == Role::Node)
}

/// The endpoints that have lasted for the whole window, by the names under which the file lists their nodes.
fn by_node<'a, 'b, T>(all: &'b [Series<'a, T>]) -> BTreeMap<String, Vec<&'b Series<'a, T>>> {
    let mut groups: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for series in all.iter().filter(|series| series.is_lasting) {
        if let Some(name) = listed_name(series.node()) {
            groups.entry(name.clone()).or_default().push(series);
        }
    }
    groups
}

/// Keeps the entries that `other` has too, and combines each pair.
fn intersect<K: Ord, T>(map: &mut BTreeMap<K, T>, mut other: BTreeMap<K, T>, combine: impl Fn(&mut T, T)) {
    map.retain(|key, value| other.remove(key).map(|other| combine(value, other)).is_some());
}

impl Draft {
    pub fn of(window: Window<'_>) -> Draft {
        let mut draft = Draft::default();
        for (node, was_inactive) in window.nodes() {
            if Role::of_name(&node.name) == Role::Viewer {
                draft.viewers.insert(node.name.clone());
            }
            // A tf2 listener is a part of the node that has created it.
            if let Some(name) = listed_name(node).filter(|name| !name.contains(TF_LISTENER)) {
                let entry = draft.nodes.entry(name.clone()).or_default();
                entry.count += 1;
                entry.was_inactive |= was_inactive;
                entry.is_remote |= node.is_remote;
            }
        }
        let interfaces = window.interfaces().filter_map(|id| Some((id.clone(), InterfaceDraft::of(window, id)?)));
        let generated = Vec::from_iter(
            window
                .nodes()
                .into_iter()
                .map(|(node, _)| node)
                .filter(|node| node.lasting_name.as_ref().is_some_and(|name| name.ends_with('*'))),
        );
        for (id, interface) in interfaces {
            if generated.iter().any(|node| id.1.starts_with(&format!("{}/", node.name))) {
                draft.generated.insert(id.1);
            } else {
                draft.interfaces.insert(id, interface);
            }
        }
        draft
    }

    /// Adds the draft of a window that ends `elapsed` after the start of the first.
    pub fn add(&mut self, other: Draft, elapsed: u64) {
        let (known, new) = (BTreeSet::from_iter(self.nodes.keys()), BTreeSet::from_iter(other.nodes.keys()));
        self.passing.extend(known.symmetric_difference(&new).map(|name| (*name).clone()));
        intersect(&mut self.nodes, other.nodes, |node, other| {
            node.count = node.count.min(other.count);
            node.was_inactive |= other.was_inactive;
        });
        intersect(&mut self.interfaces, other.interfaces, |interface, other| interface.add(other, elapsed));
    }

    pub fn warn(&self) {
        if !self.viewers.is_empty() {
            let viewers = list(&Vec::from_iter(self.viewers.iter().cloned()));
            log::warn!("some nodes subscribe or publish only for a viewer; close {viewers}, and write the file again");
        }
        if !self.passing.is_empty() {
            let nodes = list(&Vec::from_iter(self.passing.iter().cloned()));
            log::warn!(
                "{nodes} did not run all the time, and the file lacks their topics; repeat this when the robot is up"
            );
        }
        if !self.generated.is_empty() {
            let names = list(&Vec::from_iter(self.generated.iter().cloned()));
            log::warn!(
                "the file lacks {names}, whose nodes seem to have generated names; add those that stay the same"
            );
        }
        let inactive =
            Vec::from_iter(self.nodes.iter().filter(|(_, it)| it.was_inactive).map(|(name, _)| name.clone()));
        if !inactive.is_empty() {
            log::warn!("the file allows these lifecycle nodes to be not active: {}", list(&inactive));
        }
    }
}

impl InterfaceDraft {
    /// `None`: the robot does not use the interface. A service needs a client, which may be that of a viewer.
    fn of(window: Window<'_>, id: &Id) -> Option<InterfaceDraft> {
        let (all_senders, all_readers) = (window.senders(id), window.readers(id));
        let (senders, readers) = (by_node(&all_senders), by_node(&all_readers));
        let is_used = match id.0 {
            Part::Topic => !senders.is_empty() || !readers.is_empty(),
            _ => !readers.is_empty() && !all_senders.is_empty(),
        };
        if !is_used {
            return None;
        }
        let own = Vec::from_iter(all_senders.iter().filter(|sender| sender.node().role == Role::Node));
        let flow = Flow::of(window, &own);
        Some(InterfaceDraft {
            senders: senders.into_iter().map(|(node, all)| (node, (all.len(), Sent::of(window, &all)))).collect(),
            readers: readers.into_iter().map(|(node, all)| (node, Taken::of(window, &all, &own, &flow))).collect(),
            sent: Sent::of(window, &own),
            transforms: transforms(&own).into_iter().map(|(name, seen)| (name.to_owned(), seen.gap)).collect(),
            is_needed: is_needed(&own, &all_readers),
        })
    }

    fn add(&mut self, other: InterfaceDraft, elapsed: u64) {
        intersect(&mut self.senders, other.senders, |(count, sent), (other_count, other)| {
            *count = other_count.min(*count);
            sent.add(other);
        });
        intersect(&mut self.readers, other.readers, Taken::add);
        self.sent.add(other.sent);
        for (name, gap) in other.transforms {
            // A transform that appears only now has been missing since the start.
            let longest = self.transforms.entry(name).or_insert(elapsed);
            *longest = gap.max(*longest);
        }
        self.is_needed &= other.is_needed;
    }
}

/// Many publishers send only while they have a subscriber, so a node or a recorder has to read the messages. And with
/// intra-process communication, rclcpp uses the middleware only while it sees a subscription in another process.
fn is_needed(senders: &[&Series<'_, Sender>], readers: &[Series<'_, Reader>]) -> bool {
    let is_inside = |reader: &Series<'_, Reader>| {
        !reader.node().is_remote && senders.iter().any(|sender| sender.end.context == reader.end.context)
    };
    let is_outside = |reader: &&Series<'_, Reader>| !is_inside(reader) && !reader.last().is_passive;
    let (viewers, others): (Vec<_>, Vec<_>) = readers.iter().partition(|reader| reader.node().role == Role::Viewer);
    let depends_on_viewer = !others.iter().any(is_outside) && viewers.iter().any(is_outside);
    !senders.is_empty() && !others.is_empty() && !depends_on_viewer
}

impl Sent {
    fn of(window: Window<'_>, senders: &[&Series<'_, Sender>]) -> Sent {
        let (flow, headers) = (Flow::of(window, senders), Headers::of(senders));
        Sent {
            lowest_rate: if flow.count > 0 { flow.rate_until_newest } else { f64::INFINITY },
            highest_rate: flow.rate,
            gap: if flow.has_sent { flow.longest_gap() } else { u64::MAX },
            frames: headers.frames.into_iter().take(2).map(str::to_owned).collect(),
            has_bad_stamp: headers.bad_stamp.is_some(),
            stamp_offset: headers.offset.map(i64::unsigned_abs),
            is_latched: senders.iter().any(|sender| sender.end.is_latched && sender.last().sends.count > 0),
        }
    }

    fn add(&mut self, other: Sent) {
        self.lowest_rate = self.lowest_rate.min(other.lowest_rate);
        self.highest_rate = self.highest_rate.max(other.highest_rate);
        self.gap = self.gap.max(other.gap);
        // Two frames are enough to show that the frame varies.
        if self.frames.len() < 2 {
            self.frames.extend(other.frames);
        }
        self.has_bad_stamp |= other.has_bad_stamp;
        self.stamp_offset = self.stamp_offset.max(other.stamp_offset);
        self.is_latched &= other.is_latched;
    }
}

impl Taken {
    fn of(window: Window<'_>, readers: &[&Series<'_, Reader>], senders: &[&Series<'_, Sender>], flow: &Flow) -> Taken {
        // The check does not judge the counters of a remote reader.
        let local = || readers.iter().filter(|reader| !reader.node().is_remote);
        let taken = local().map(|reader| reader.taken()).min().unwrap_or(flow.count);
        Taken {
            count: readers.len(),
            lowest_rate: taken as f64 / window.seconds(),
            skips: ((taken + senders.len() as u64) as f64) < FULL_SHARE * flow.count as f64,
            wait: local().filter_map(|reader| reader.age(&[])).max(),
            age: local().filter_map(|reader| reader.age(senders)).max(),
            gets_latched: local().all(|reader| reader.end.is_latched),
        }
    }

    fn add(&mut self, other: Taken) {
        self.count = self.count.min(other.count);
        self.lowest_rate = self.lowest_rate.min(other.lowest_rate);
        self.skips |= other.skips;
        self.wait = self.wait.max(other.wait);
        self.age = self.age.max(other.age);
    }
}
