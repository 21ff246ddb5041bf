//! Polls the rate, gaps and message age of the expected topics several times a second, without joining the domain. The
//! result of one poll is a [`Reading`], which costs much less than the full measurement that `why` makes.

use super::file::{parse_transform_name, transform_name};
use super::stream::{Flow, MIN_SPAN, Sender, Stream};
use crate::diagnosis::cause::mismatch::is_match;
use crate::diagnosis::observe::{
    CLOCK, Host, Monitor, SeenTransforms, Snapshot, TF_LISTENER, full_name, owner, stamp_age,
};
use crate::diagnosis::role::Role;
use crate::place;
use crate::problem::Problem;
use shoal_client::peek::{Lag, Peek};
use shoal_registry::{Detail, EntityStats, Kind, ObserveError, Observer, SlotId};
use shoal_rmw::Deadline;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;
use std::time::Duration;

/// The minimum time over which a rate is measured.
pub const WINDOW: Duration = Duration::from_nanos(MIN_SPAN);

/// The node of `doctor`. What it publishes on `/diagnostics` does not count for an expectation.
pub const OWN_NODE: &str = "shoal_doctor";

#[derive(Default)]
pub struct Reading {
    /// The directory of the domain that was read.
    pub directory: Option<PathBuf>,
    /// The full names of the nodes that run.
    pub nodes: BTreeSet<String>,
    /// The measured topics that have a publisher.
    pub topics: BTreeMap<String, TopicReading>,
}

pub struct TopicReading {
    pub flow: Flow,
    /// The node of the robot that gets the oldest messages, and their age in ns.
    pub age: Option<(String, u64)>,
    /// A subscription of the robot matches a publisher.
    pub has_reader: bool,
    pub transforms: Gaps,
    /// All subscriptions are in the process of a publisher, so intra-process communication may hide the messages.
    pub may_be_intra_process: bool,
}

/// For each transform, the longer of its recent gaps and its present silence, in ns.
pub type Gaps = BTreeMap<String, u64>;

pub struct Meter {
    monitor: Monitor,
    /// When the meter was created, in ns of CLOCK_MONOTONIC.
    start: u64,
    /// How old the last stamp of each topic was. While a large message is written, no stamp can be read.
    stamp_ages: HashMap<String, u64>,
    streams: BTreeMap<String, Stream>,
    transforms: HashMap<String, Transforms>,
    queues: HashMap<SlotId, Queue>,
}

/// A subscription's queue at the previous reading: when its newest taken and its oldest unread message were sent.
#[derive(Clone, Copy, Default)]
struct Queue {
    newest_taken: u64,
    oldest_unread: Option<u64>,
}

impl Queue {
    /// The larger of two ages: that of the oldest unread message, and that of the last take, if it was after `since`.
    fn age(&mut self, stats: &EntityStats, oldest_unread: Option<u64>, since: u64, now: u64) -> Option<u64> {
        let has_taken = stats.newest_taken > self.newest_taken;
        // Until the next take, keep the first unread message's time, even if newer messages have replaced it.
        if has_taken || oldest_unread.is_none() || self.oldest_unread.is_none() {
            self.oldest_unread = oldest_unread;
        }
        self.newest_taken = stats.newest_taken;
        // Ignore old takes, and latched messages that were sent before the subscription was created (`stats.since`).
        // The send time plus the age is the time of the take.
        let is_recent = stats.newest_taken.saturating_add(stats.last_age) >= since;
        let taken = (is_recent && stats.newest_taken > stats.since).then_some(stats.last_age);
        taken.max(self.oldest_unread.map(|time| now.saturating_sub(time)))
    }
}

/// The transforms that a topic has had. Times are in ns of CLOCK_MONOTONIC.
#[derive(Default)]
struct Transforms {
    /// When each transform last had a new stamp, even if its publisher has since gone.
    updated_at: BTreeMap<String, u64>,
}

impl Transforms {
    /// Of several publishers of one transform, the one with the shortest gap counts. A gap that has ended before
    /// `start` does not count.
    fn read<'a>(&mut self, publishers: impl Iterator<Item = &'a SeenTransforms>, start: u64, now: u64) -> Gaps {
        let mut gaps = Gaps::new();
        for publisher in publishers {
            for ((child, parent), seen) in &publisher.frames {
                let Ok(name) = parse_transform_name(&transform_name(parent, child)) else { continue };
                let ended_gap = if seen.gap_end >= start { seen.gap } else { 0 };
                let gap = publisher.read_at.saturating_sub(seen.updated_at).max(ended_gap);
                let shortest = gaps.entry(name.clone()).or_insert(gap);
                *shortest = gap.min(*shortest);
                let newest = self.updated_at.entry(name).or_default();
                *newest = seen.updated_at.max(*newest);
            }
        }
        for (name, updated_at) in &self.updated_at {
            gaps.entry(name.clone()).or_insert(now.saturating_sub(*updated_at));
        }
        gaps
    }
}

/// The domain as one reading sees it. `names` has the full name of each node.
struct View {
    observer: Observer,
    snapshot: Snapshot,
    peek: Peek,
    names: HashMap<SlotId, String>,
}

impl Meter {
    /// Each topic comes with the time over which its rate is measured.
    pub fn new(place: &place::Options, topics: impl Iterator<Item = (String, Duration)>) -> Result<Meter, Problem> {
        let streams = topics.map(|(name, window)| (name, Stream::new(window.as_nanos() as u64))).collect();
        let mut monitor = Monitor::new(&place.location()?);
        monitor.measure();
        let start = Deadline::now().nanos();
        Ok(Meter {
            monitor,
            start,
            stamp_ages: HashMap::new(),
            streams,
            transforms: HashMap::new(),
            queues: HashMap::new(),
        })
    }

    /// The time in ns since the meter was created.
    pub fn elapsed(&self) -> u64 {
        Deadline::now().nanos() - self.start
    }

    /// Sleeps, and meanwhile polls thread events and transforms before the nodes overwrite them.
    pub fn wait(&mut self, time: Duration) {
        self.monitor.poll_for(time);
    }

    /// The facts of `doctor` and `why`, with the traffic since the previous call.
    pub fn measure_host(&mut self) -> Host {
        self.monitor.measure()
    }

    /// Takes one reading. Opens the domain again each time, because nodes may have removed it and created a new one.
    pub fn read(&mut self, place: &place::Options) -> Result<Reading, Problem> {
        let observer = match place.observe() {
            Err(Problem::Observe(ObserveError::Nobody { .. })) => return Ok(Reading::default()),
            other => other?,
        };
        let snapshot = Snapshot::take(&observer, place.domain());
        let view = View { peek: Peek::new(observer.dir()), names: snapshot.node_names(), observer, snapshot };
        let mut reading = Reading { nodes: view.snapshot.nodes().map(full_name).collect(), ..Reading::default() };
        reading.directory = Some(view.snapshot.path.clone());
        let seen = self.monitor.transforms(&view.snapshot);
        let mut queues = HashMap::new();
        for (name, stream) in &mut self.streams {
            let mut publishers = Vec::from_iter(view.endpoints(Kind::Publisher, name));
            publishers.retain(|publisher| owner(&view.names, publisher).strip_prefix('/') != Some(OWN_NODE));
            if publishers.is_empty() {
                stream.reset();
                continue;
            }
            // Read the clock first, so that the time spent on reading the rings does not count as silence.
            let now = Deadline::now().nanos();
            let senders = Vec::from_iter(publishers.iter().map(|publisher| view.sender(publisher)));
            // Find the subscription with the oldest messages. Takes before the last `MIN_SPAN` do not count.
            let since = self.start.max(now.saturating_sub(MIN_SPAN));
            let mut ages = Vec::new();
            let mut has_reader = false;
            for reader in
                view.endpoints(Kind::Subscription, name).filter(|it| is_local_part_of_robot(&view.snapshot, it))
            {
                has_reader |= publishers.iter().any(|publisher| is_match(publisher, reader));
                let Some(stats) = view.observer.stats(reader) else { continue };
                let unread = view.oldest_unread(reader, &publishers, &senders, stats.newest_taken.max(stats.since));
                let mut queue = self.queues.get(&reader.slot).copied().unwrap_or_default();
                ages.extend(queue.age(&stats, unread, since, now).map(|age| (owner(&view.names, reader), age)));
                queues.insert(reader.slot, queue);
            }
            let age = ages.into_iter().max_by_key(|(_, age)| *age);
            // Add how old the data already was when it was sent, according to its `header.stamp`.
            let stamp_age = self.stamp_ages.entry(name.clone()).or_default();
            *stamp_age = view.stamp_age(&publishers).unwrap_or(*stamp_age);
            let age = age.map(|(node, age)| (node, age.saturating_add(*stamp_age)));
            let may_be_intra_process = publishers.iter().any(|publisher| view.snapshot.has_only_own_readers(publisher));
            let seen = publishers.iter().filter_map(|publisher| seen.get(&publisher.slot));
            let transforms = self.transforms.entry(name.clone()).or_default().read(seen, self.start, now);
            let flow = stream.read(&senders, now);
            let topic = TopicReading { flow, age, has_reader, transforms, may_be_intra_process };
            reading.topics.insert(name.clone(), topic);
        }
        self.queues = queues;
        Ok(reading)
    }
}

impl View {
    fn endpoints<'a>(&'a self, kind: Kind, name: &'a str) -> impl Iterator<Item = &'a Detail> {
        self.snapshot.live.iter().filter(move |detail| detail.kind == kind && detail.name == name)
    }

    fn sender(&self, publisher: &Detail) -> Sender {
        let created = self.observer.stats(publisher).map_or(0, |stats| stats.since);
        Sender { slot: publisher.slot, created, sent: self.peek.send_times(&self.observer, publisher) }
    }

    /// When the oldest message was sent that waits for a reader, and that is newer than `after`.
    fn oldest_unread(&self, reader: &Detail, publishers: &[&Detail], senders: &[Sender], after: u64) -> Option<u64> {
        let is_behind =
            |publisher| self.peek.lag(&self.observer, reader, publisher).is_some_and(|lag| lag != Lag::None);
        let behind = publishers.iter().zip(senders).filter(|(publisher, _)| is_behind(publisher));
        let depth = reader.qos.depth.max(1) as usize;
        behind.flat_map(|(_, sender)| sender.sent.times.iter().take(depth).copied()).filter(|time| *time > after).min()
    }

    /// How old the newest message was by its header when it was sent. Stamps in simulated time do not count.
    fn stamp_age(&self, publishers: &[&Detail]) -> Option<u64> {
        if self.endpoints(Kind::Publisher, CLOCK).next().is_some() {
            return Some(0);
        }
        let newest = publishers.iter().filter_map(|it| Some((self.peek.newest(&self.observer, it)?, &it.type_name)));
        let age = newest.max_by_key(|(message, _)| message.sent_at).and_then(|(message, ty)| stamp_age(ty, &message));
        age.map(|age| age.max(0).unsigned_abs())
    }
}

/// Whether a node or endpoint is a part of the robot on this computer, and of no viewer or tool. Unlike
/// `role::is_watcher`, this has only a snapshot, so it recognizes tools by their node names and not by their processes.
fn is_local_part_of_robot(snapshot: &Snapshot, end: &Detail) -> bool {
    let is_watcher = |node: &Detail| Role::of_name(&node.name) != Role::Node;
    let Some(node) = snapshot.nodes().find(|node| node.slot == end.node.unwrap_or(end.slot)) else { return false };
    let serves_watcher =
        node.full_name().contains(TF_LISTENER) && snapshot.nodes().any(|it| it.ctx_id == node.ctx_id && is_watcher(it));
    !is_watcher(node) && !serves_watcher && !end.is_passive() && !snapshot.is_remote(end)
}
