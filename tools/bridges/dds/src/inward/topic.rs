//! Passes each message of one DDS topic to the proxy of its writer: the local publisher that stands in for that writer.
//! The main loop shares this state with Fast DDS's threads.
//!
//! A message can arrive while its writer has no proxy. It is then queued as *early*. There are two causes:
//!
//! - The bridge has not discovered the writer or its node yet. [`Topic::add_proxy`] publishes it later.
//! - The same publisher also reaches this computer through the Zenoh bridge, which has priority. The copy from DDS
//!   stays queued until Zenoh has delivered the message. So if Zenoh fails, DDS can take over without a gap. If the
//!   bridge cannot tell what Zenoh has delivered, it keeps only the newest message.
//!
//! Each local subscription has its own DDS reader, so one message may arrive once for each reader. A proxy publishes a
//! new message only from its *primary readers*: those that skip no message which another reader will still get.
//!
//! All subscriptions share the proxies, so a topic [pauses](super::pause) only if each of them is reliable and KEEP_ALL.

use super::pause::{MAX_LAG, Pause};
use super::primary_readers::is_latched;
use super::proxy::Proxy;
use crate::entity::{Guid, Ignored, SampleInfo};
use crate::payload::Payload;
use shoal_bridge_core::handover::{Key, OVERLAP, ZENOH_DELAY_TIMEOUT};
use shoal_bridge_core::losses::Losses;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::{Counter, Traffic};
use shoal_rmw::{Gid, KEEP_ALL_DEPTH, Qos};
use std::collections::{HashMap, HashSet, VecDeque};
use std::time::Duration;

/// Limits for the messages that arrive before their writer has a proxy: their number, their bytes and their age. A
/// single message may be larger.
pub(super) const MAX_EARLY: usize = 2 * MAX_LAG;
const MAX_EARLY_BYTES: usize = 256 << 20;
const MAX_EARLY_AGE: Duration = Duration::from_secs(30);

/// A history of this many bytes is large: it is not fetched again for a late joiner, if the proxies can repeat it.
const LARGE_HISTORY: usize = 1 << 20;

const TOO_EARLY: &str = "they have arrived long before the bridge could show their DDS publisher";

pub(super) struct EarlyMessage {
    arrived: Time,
    reader: Gid,
    pub(super) info: SampleInfo,
    message: Payload,
}

pub(super) struct Topic {
    name: String,
    /// The traffic that the bridge's status shows for this topic.
    counter: Counter,
    pub(super) proxies: HashMap<Guid, Proxy>,
    /// The DDS readers, oldest first. The reader for a local subscription goes by that subscription's GID.
    readers: Vec<(Gid, Qos)>,
    /// The writers that get no proxy.
    ignored: HashMap<Guid, Ignored>,
    /// For a writer that Zenoh carries, but whose deliveries the bridge cannot track: the newest message of each
    /// reader. It is published if DDS takes over, because Zenoh may have failed before delivering it.
    newest_for_zenoh: HashMap<(Guid, Gid), EarlyMessage>,
    early: VecDeque<EarlyMessage>,
    early_bytes: usize,
    /// How many messages of each writer had no room in `early`, counted for each reader.
    overflow: HashMap<(Guid, Gid), u64>,
    losses: Losses,
    pub(super) pause: Pause,
}

impl Topic {
    pub(super) fn new(name: &str, counter: Counter, max_lag_bytes: usize) -> Self {
        Self {
            name: name.to_owned(),
            counter,
            proxies: HashMap::new(),
            readers: Vec::new(),
            ignored: HashMap::new(),
            newest_for_zenoh: HashMap::new(),
            early: VecDeque::new(),
            early_bytes: 0,
            overflow: HashMap::new(),
            losses: Losses::default(),
            pause: Pause::new(max_lag_bytes.min(MAX_EARLY_BYTES / 2)),
        }
    }

    /// Whether a reader with this many `unread` messages has to pause.
    pub(super) fn is_full(&self, unread: usize) -> bool {
        // The copies that are kept in case Zenoh fails wait for no subscription.
        let awaits_proxy = self.early.back().is_some_and(|early| !self.ignored.contains_key(&early.info.writer));
        let early = if awaits_proxy { self.early.len() } else { 0 };
        let lag = || self.proxies.values().map(Proxy::lossless_lag).fold(early, usize::max);
        self.readers.iter().all(|(_, qos)| qos.depth >= KEEP_ALL_DEPTH)
            && self.pause.is_needed(lag(), unread * self.readers.len())
    }

    /// The readers, oldest first. The primary reader is among the first, so that no other one overtakes it.
    pub(super) fn readers(&self) -> Vec<Gid> {
        self.readers.iter().map(|(gid, _)| *gid).collect()
    }

    pub(super) fn remove_proxy(&mut self, writer: Guid) {
        if !self.pause.keeps_proxy(writer) {
            self.proxies.remove(&writer);
        }
    }

    pub(super) fn is_unused(&self) -> bool {
        self.proxies.is_empty() && self.readers.is_empty()
    }

    pub(super) fn add_reader(&mut self, reader: Gid, qos: Qos) {
        self.readers.push((reader, qos));
        for proxy in self.proxies.values_mut() {
            proxy.add_reader(reader, &qos);
            proxy.choose_primary_readers(&self.readers);
        }
    }

    /// Publishes the history again for a latched subscription, if the history is large and the proxies know all of
    /// it. Returns whether they have.
    pub(super) fn repeat_large_history(&mut self, now: Time, joiner: &Qos) -> bool {
        let matching: Vec<_> = self.proxies.values_mut().filter(|proxy| proxy.matches(joiner)).collect();
        let bytes: Option<usize> = matching.iter().map(|proxy| proxy.known_history(joiner)).sum();
        if !self.early.is_empty() || bytes.is_none_or(|bytes| bytes < LARGE_HISTORY) {
            return false;
        }
        for proxy in matching {
            proxy.repeat_history(now);
        }
        true
    }

    pub(super) fn remove_reader(&mut self, reader: &Gid) {
        self.readers.retain(|(gid, _)| gid != reader);
        for proxy in self.proxies.values_mut() {
            proxy.choose_primary_readers(&self.readers);
        }
    }

    /// Adds a proxy, and publishes the messages that have waited for it.
    pub(super) fn add_proxy(&mut self, now: Time, writer: Guid, mut proxy: Proxy) {
        proxy.choose_primary_readers(&self.readers);
        let overflows = self.overflow.iter().filter(|((other, _), _)| *other == writer);
        proxy.count_lost(now, lost_messages(overflows.map(|(key, count)| (*key, *count))), TOO_EARLY);
        self.overflow.retain(|(other, _), _| *other != writer);
        for (reader, qos) in &self.readers {
            // After a takeover from Zenoh, a volatile subscription gets the newest message only if that is recent.
            let newest = self.newest_for_zenoh.remove(&(writer, *reader));
            if let Some(newest) = newest.filter(|newest| is_latched(qos) || now - newest.arrived < OVERLAP / 2) {
                proxy.receive(now, *reader, newest.info, newest.message);
            }
        }
        for EarlyMessage { reader, info, message, .. } in self.take_early(|early| early.info.writer == writer) {
            proxy.receive(now, reader, info, message);
        }
        self.pause.record_return(&writer);
        self.proxies.insert(writer, proxy);
    }

    /// The QoS of a writer whose proxy keeps a history.
    pub(super) fn forwarded_qos(&self) -> Option<Qos> {
        self.proxies.values().find(|proxy| proxy.keeps_history()).map(|proxy| *proxy.qos())
    }

    pub(super) fn outdated_writers(&self) -> Vec<Guid> {
        self.proxies.iter().filter(|(_, proxy)| proxy.is_outdated()).map(|(writer, _)| *writer).collect()
    }

    /// Publishes a message that a DDS reader has received, or queues it until its writer has a proxy.
    pub(super) fn receive(&mut self, now: Time, reader: Gid, info: SampleInfo, message: Payload) {
        self.pause.record_message(message.0.len());
        if let Some(proxy) = self.proxies.get_mut(&info.writer) {
            return proxy.receive(now, reader, info, message);
        }
        match self.ignored.get(&info.writer) {
            Some(Ignored::Refused) => return,
            Some(Ignored::LeftToZenoh(None)) => {
                self.newest_for_zenoh
                    .insert((info.writer, reader), EarlyMessage { arrived: now, reader, info, message });
                return;
            }
            Some(Ignored::LeftToZenoh(Some(_))) | None => {}
        }
        while self.early.len() >= MAX_EARLY || self.early_bytes > MAX_EARLY_BYTES {
            let Some(oldest) = self.early.pop_front() else { break };
            self.early_bytes -= oldest.message.0.len();
            *self.overflow.entry((oldest.info.writer, oldest.reader)).or_default() += 1;
        }
        self.early_bytes += message.0.len();
        self.early.push_back(EarlyMessage { arrived: now, reader, info, message });
    }

    /// The writers of the messages that have been waiting since before `time`. Each comes with a reader that got one,
    /// and with a QoS profile that matches all such readers.
    pub(super) fn waiting_writers(&self, time: Time) -> HashMap<Guid, (Gid, Qos)> {
        let mut writers: HashMap<Guid, (Gid, Qos)> = HashMap::new();
        for early in self.early.iter().filter(|early| early.arrived < time) {
            let Some(&(reader, requested)) = self.readers.iter().find(|(gid, _)| *gid == early.reader) else {
                continue;
            };
            let (_, offered) = writers.entry(early.info.writer).or_insert((reader, requested));
            offered.reliability = offered.reliability.max(requested.reliability);
            offered.durability = offered.durability.max(requested.durability);
            offered.liveliness = offered.liveliness.max(requested.liveliness);
            offered.deadline = offered.deadline.min(requested.deadline);
            offered.lease = offered.lease.min(requested.lease);
        }
        writers
    }

    /// Drops the queued messages that Zenoh has delivered, and returns the writers for which Zenoh is overdue.
    ///
    /// Both bridges identify a message by its publisher and its source timestamp. `remove_delivered` gets the
    /// timestamps of one publisher's queued messages, and removes those that Zenoh has delivered.
    pub(super) fn drop_delivered(
        &mut self,
        now: Time,
        remove_delivered: impl Fn(Key, &mut HashSet<i64>),
    ) -> HashSet<Guid> {
        let mut queued: HashMap<Guid, HashSet<i64>> = HashMap::new();
        for EarlyMessage { info, .. } in &self.early {
            queued.entry(info.writer).or_default().insert(info.source_timestamp);
        }
        let mut undelivered = HashMap::new();
        for (writer, mut timestamps) in queued {
            if let Some(Ignored::LeftToZenoh(Some(publisher))) = self.ignored.get(&writer) {
                remove_delivered(*publisher, &mut timestamps);
                undelivered.insert(writer, timestamps);
            }
        }
        let is_delivered = |EarlyMessage { info, .. }: &EarlyMessage| {
            undelivered.get(&info.writer).is_some_and(|timestamps| !timestamps.contains(&info.source_timestamp))
        };
        self.take_early(is_delivered);
        let overdue = self.early.iter().filter(|early| now - early.arrived > ZENOH_DELAY_TIMEOUT);
        overdue.map(|early| early.info.writer).filter(|writer| undelivered.contains_key(writer)).collect()
    }

    /// Sets the writers that get no proxy. Their queued messages are treated like new ones: those of a refused writer
    /// are dropped, and those that Zenoh carries too are kept for a takeover.
    pub(super) fn ignore(&mut self, writers: HashMap<Guid, Ignored>) {
        let early = self.take_early(|early| writers.contains_key(&early.info.writer));
        self.ignored = writers;
        self.overflow.retain(|(writer, _), _| !self.ignored.contains_key(writer));
        for (_, proxy) in self.proxies.iter_mut().filter(|(writer, _)| self.ignored.contains_key(writer)) {
            // The next proxy must not count the messages in between as lost.
            proxy.choose_primary_readers(&[]);
        }
        for EarlyMessage { arrived, reader, info, message } in early {
            self.receive(arrived, reader, info, message);
        }
    }

    /// Publishes the messages that have waited for room, and drops those that have waited too long for a proxy.
    pub(super) fn expire(&mut self, now: Time) {
        for proxy in self.proxies.values_mut() {
            proxy.retry(now);
        }
        let has_reader = |reader: &Gid| self.readers.iter().any(|(gid, _)| gid == reader);
        self.newest_for_zenoh.retain(|(writer, reader), _| self.ignored.contains_key(writer) && has_reader(reader));
        let mut dropped: HashMap<(Guid, Gid), u64> = HashMap::new();
        for expired in self.take_early(|early| now - early.arrived > MAX_EARLY_AGE) {
            *dropped.entry((expired.info.writer, expired.reader)).or_default() += 1;
        }
        let mut lost = lost_messages(dropped);
        if self.early.is_empty() {
            lost += lost_messages(self.overflow.drain());
        }
        self.counter.add(Traffic::dropped(lost));
        self.losses.report(now, &self.name, lost, TOO_EARLY);
    }

    /// Removes the wanted messages from the queue, and returns them.
    pub(super) fn take_early(&mut self, is_wanted: impl Fn(&EarlyMessage) -> bool) -> VecDeque<EarlyMessage> {
        let (wanted, others) = std::mem::take(&mut self.early).into_iter().partition(is_wanted);
        self.early = others;
        self.early_bytes = self.early.iter().map(|early| early.message.0.len()).sum();
        wanted
    }
}

/// Adds up counts of dropped messages by writer and reader. The readers of one writer get the same messages, so only
/// their largest count is a loss.
fn lost_messages(counts: impl IntoIterator<Item = ((Guid, Gid), u64)>) -> u64 {
    let mut by_writer: HashMap<Guid, u64> = HashMap::new();
    for ((writer, _), count) in counts {
        let largest = by_writer.entry(writer).or_default();
        *largest = count.max(*largest);
    }
    by_writer.values().sum()
}
