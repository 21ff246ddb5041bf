//! The figures of a *window*, which is a series of at least two readings. Nothing that has ended before its first
//! reading counts against the robot. All times are in ns.

use super::file::Id;
use super::reading::{End, Fault, Node, Reader, Reading, Sender, Side, Transform};
use super::sends::RATE_MESSAGES;
use crate::diagnosis::cause::clock::BadStamp;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy)]
pub struct Window<'a>(pub &'a [Reading]);

/// The readings of one endpoint, whose side is `T`.
pub struct Series<'a, T> {
    /// As it was last read.
    pub end: &'a End,
    all: Vec<&'a T>,
    is_at_start: bool,
    /// It has existed during the whole window.
    pub is_lasting: bool,
}

impl<'a, T> Series<'a, T> {
    pub fn node(&self) -> &'a Node {
        &self.end.node
    }

    pub fn last(&self) -> &'a T {
        self.all[self.all.len() - 1]
    }

    /// The readings whose counts and times lie in the window. The first reading only marks its start.
    pub fn within(&self) -> impl Iterator<Item = &'a T> + '_ {
        self.all.iter().skip(self.is_at_start.into()).copied()
    }
}

impl<'a> Window<'a> {
    pub fn start(self) -> u64 {
        self.0[0].at
    }

    pub fn end(self) -> u64 {
        self.0[self.0.len() - 1].at
    }

    pub fn seconds(self) -> f64 {
        seconds(self.end() - self.start())
    }

    /// The nodes that have run during the whole window, each with whether it was ever not active. The nodes of one process
    /// that have the same name count once, because a launch file's `name` renames all of them.
    pub fn nodes(self) -> Vec<(&'a Node, bool)> {
        let mut lasting = BTreeMap::new();
        for (key @ (context, slot, _), node) in &self.0[0].nodes {
            if let Some(all) = self.0.iter().map(|reading| reading.nodes.get(key)).collect::<Option<Vec<_>>>() {
                // All remote nodes have the context of their bridge.
                let instance = (&node.name, context, node.is_remote.then_some(slot));
                lasting.insert(instance, (&**node, all.iter().any(|node| node.is_inactive)));
            }
        }
        lasting.into_values().collect()
    }

    pub fn interfaces(self) -> impl Iterator<Item = &'a Id> {
        self.0[0].ends.keys()
    }

    pub fn senders(self, id: &Id) -> Vec<Series<'a, Sender>> {
        self.series(id, |side| if let Side::Sender(sender) = side { Some(sender) } else { None })
    }

    pub fn readers(self, id: &Id) -> Vec<Series<'a, Reader>> {
        self.series(id, |side| if let Side::Reader(reader) = side { Some(reader) } else { None })
    }

    fn series<T>(self, id: &Id, select: fn(&Side) -> Option<&T>) -> Vec<Series<'a, T>> {
        let mut by_gid = BTreeMap::new();
        for (index, reading) in self.0.iter().enumerate() {
            for end in reading.ends.get(id).into_iter().flatten() {
                let Some(side) = select(&end.side) else { continue };
                let new = || Series { end, all: Vec::new(), is_at_start: index == 0, is_lasting: false };
                let series = by_gid.entry(end.gid.0).or_insert_with(new);
                series.end = end;
                series.all.push(side);
                series.is_lasting = series.all.len() == self.0.len();
            }
        }
        by_gid.into_values().collect()
    }

    /// The faults that two consecutive readings have, oldest first. So the state of a single instant does not count.
    pub fn faults(self) -> impl Iterator<Item = &'a Fault> {
        self.0.array_windows().flat_map(|[before, after]| {
            let is_same = |one: &Fault, other: &Fault| {
                one.id == other.id && one.finding.cause == other.finding.cause && one.visitor == other.visitor
            };
            after.faults.iter().filter(move |fault| before.faults.iter().any(|earlier| is_same(earlier, fault)))
        })
    }
}

fn seconds(ns: u64) -> f64 {
    ns.max(1) as f64 / 1e9
}

/// What some senders have sent together.
#[derive(Debug, Default)]
pub struct Flow {
    /// The messages in the window, and whether there has ever been one.
    pub count: u64,
    pub has_sent: bool,
    /// Messages per second. A pause at the end of the window does not raise it, so it is compared with `max-rate`.
    pub rate: f64,
    /// The rate up to the newest message, and the highest rate that the silence since then allows. These are compared
    /// with `min-rate`.
    pub rate_until_newest: f64,
    pub rate_until_now: f64,
    /// The time since the newest message, and the longest time between two messages.
    pub silence: u64,
    pub gap: u64,
}

impl Flow {
    pub fn of(window: Window<'_>, senders: &[&Series<'_, Sender>]) -> Flow {
        let mut flow = Flow::default();
        for sender in senders.iter().filter(|sender| sender.last().sends.count > 0) {
            // The time counts from the last message before the window, so that the rate does not depend on its phase.
            let (first, last) = (&sender.all[0].sends, &sender.last().sends);
            let count = last.count - first.count;
            let rate_until = |it: &&Sender| {
                (it.sends.count - first.count) as f64 / seconds(it.sends.newest.saturating_sub(first.newest))
            };
            // The better of two readings counts, because one in the middle of a burst has only a part of that burst.
            let until_newest = sender.all.iter().rev().take(2).map(rate_until).fold(0.0, f64::max);
            // A few messages may be unevenly spaced, so earlier ones can show that the rate is high enough.
            let is_rare = (1..RATE_MESSAGES as u64).contains(&count);
            let until_newest = until_newest.max(if is_rare { last.recent_rate() } else { 0.0 });
            let until_now = (count + 1) as f64 / seconds(window.end().saturating_sub(first.newest));
            flow.count += count;
            flow.has_sent = true;
            flow.rate += count as f64 / seconds(last.newest.saturating_sub(first.newest)).max(window.seconds());
            flow.rate_until_newest += until_newest;
            flow.rate_until_now += if count > 0 { until_now.min(until_newest) } else { until_now };
        }
        let before = senders.iter().filter(|sender| sender.is_at_start).map(|sender| &sender.all[0].sends);
        // The creation of a sender counts only if there has been no message.
        let newest = before.map(|sends| (sends.count > 0, sends.newest)).max();
        let mut last_send = newest.map_or(window.start(), |(_, time)| time);
        let mut periods = Vec::from_iter(senders.iter().flat_map(|it| it.within()).flat_map(|it| &it.sends.periods));
        periods.sort_unstable();
        for &(first, last) in periods {
            flow.gap = flow.gap.max(first.saturating_sub(last_send));
            last_send = last_send.max(last);
        }
        flow.silence = window.end().saturating_sub(last_send);
        flow
    }

    pub fn longest_gap(&self) -> u64 {
        self.gap.max(self.silence)
    }
}

/// The headers of the messages that some senders have sent in the window.
pub struct Headers<'a> {
    pub frames: BTreeSet<&'a str>,
    pub bad_stamp: Option<&'a BadStamp>,
    /// The age of the stamp that was furthest from the clock.
    pub offset: Option<i64>,
}

impl<'a> Headers<'a> {
    pub fn of(senders: &[&Series<'a, Sender>]) -> Headers<'a> {
        let all = || senders.iter().flat_map(|sender| sender.within());
        Headers {
            frames: all().filter_map(|it| it.frame.as_deref()).collect(),
            bad_stamp: all().find_map(|it| it.bad_stamp.as_ref()),
            offset: all().filter_map(|it| it.stamp?.known_age()).max_by_key(|age| age.unsigned_abs()),
        }
    }
}

/// The transforms of the lasting senders, each with its longest gap and its newest stamp. Of several publishers of one
/// transform, the one with the shortest gap counts.
pub fn transforms<'a>(senders: &[&Series<'a, Sender>]) -> BTreeMap<&'a str, Transform> {
    let mut all: BTreeMap<&str, Transform> = BTreeMap::new();
    for sender in senders.iter().filter(|sender| sender.is_lasting) {
        for (name, newest) in &sender.last().transforms {
            let gap = sender.within().filter_map(|it| Some(it.transforms.get(name)?.gap)).max().unwrap_or(0);
            if all.get(name.as_str()).is_none_or(|other| gap < other.gap) {
                all.insert(name, Transform { gap, ..*newest });
            }
        }
    }
    all
}

impl Series<'_, Reader> {
    pub fn taken(&self) -> u64 {
        self.within().map(|reader| reader.taken).sum()
    }

    pub fn lost(&self) -> u64 {
        self.within().map(|reader| reader.lost).sum()
    }

    /// The age of its oldest message, including how old the data of these senders were when they were sent.
    pub fn age(&self, senders: &[&Series<'_, Sender>]) -> Option<u64> {
        let data_age = senders.iter().flat_map(|sender| sender.within()).map(|sender| sender.data_age).max();
        Some(self.within().filter_map(|reader| reader.age).max()?.saturating_add(data_age.unwrap_or(0)))
    }
}
