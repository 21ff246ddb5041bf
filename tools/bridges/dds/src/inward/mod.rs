//! Forwards topics from DDS to the domain. A *writer* or *reader* here is always one of DDS.
//!
//! Each local subscription has a DDS reader as its mirror, and each DDS writer has a publisher as its proxy. The
//! threads of Fast DDS publish into the domain themselves. They hold the lock of a reader while they lock a topic, so
//! the main loop never calls into DDS while it has locked a topic.
//!
//! DDS sends a latched history to each latched reader. So that a large history crosses only once, a subscription that
//! joins later gets a [`PassiveMirror`], which asks for no history. That subscription gets its messages through an
//! earlier mirror.
//!
//! A writer is *forwarded* if another bridge passes its messages on. If it is latched, its proxy keeps the history
//! itself. Volatile mirrors receive no history, so a topic with such a mirror gets an extra latched DDS reader to fetch
//! it, the *history reader*.
//!
//! Messages of a writer without a proxy are queued as *early*. That includes writers whose messages normally arrive
//! through the Zenoh bridge: each copy from DDS stays queued until Zenoh has delivered it, so a failover leaves no gap.
//!
//! [`Inward`] is the main loop's side. To follow a message, start at [`Topic::receive`], which passes it to the
//! [`Proxy`] of its writer. The other modules are parts of a proxy.

mod forwarded;
mod incarnation;
mod loss_attribution;
mod pause;
mod primary_readers;
mod proxy;
#[cfg(test)]
mod tests;
mod topic;

use crate::checkpoint::Checkpoint;
use crate::entity::{Guid, Ignored, peer_name};
use crate::error::Result;
use crate::events::{Event, Inbox};
use crate::fast_dds::{DdsNode, DdsReader};
use crate::warnings::Warning;
use forwarded::MAX_DEPTH;
use incarnation::Incarnation;
use parking_lot::Mutex;
use primary_readers::is_latched;
use proxy::{Proxy, ProxySettings};
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::handover::{Key, MessageNames};
use shoal_bridge_core::local::leases::Leases;
use shoal_bridge_core::memory::MemoryQuotas;
use shoal_bridge_core::policy::{Policy, TopicSetting};
use shoal_bridge_core::time::{Time, now, span};
use shoal_bridge_core::traffic::Counters;
use shoal_rmw::tools::kept;
use shoal_rmw::{Durability, Gid, History, KEEP_ALL_DEPTH, Kind, Liveliness, Node, Qos, Reliability, qos_compatible};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use topic::Topic;

/// How often a paused topic checks whether its subscriptions have made room.
const PAUSE_POLL: Duration = Duration::from_millis(5);

struct SubscriptionMirror {
    reader: DdsReader,
    /// Has the topic's name in the domain.
    local: Endpoint,
    node: Arc<DdsNode>,
    dds_name: String,
}

struct PassiveMirror {
    /// Discards its messages. It exists only so that DDS peers see the subscription.
    _reader: DdsReader,
    node: Arc<DdsNode>,
    /// The name in the domain.
    topic: String,
    /// Has the topic's name on DDS.
    on_dds: Endpoint,
}

pub(crate) struct Inward {
    /// By the GIDs of the local subscriptions.
    mirrors: HashMap<Gid, SubscriptionMirror>,
    passive_mirrors: HashMap<Gid, PassiveMirror>,
    /// By their names in the domain.
    topics: HashMap<String, Arc<Mutex<Topic>>>,
    /// By the writers and the names of their topics.
    leases: Leases<(Guid, String)>,
    checkpoint: Checkpoint,
    memory: Arc<MemoryQuotas>,
    settings: Vec<TopicSetting>,
    pub(crate) counters: Counters,
    /// The names of the topics whose readers wait for a KEEP_ALL subscription.
    pub(crate) paused: HashSet<String>,
    inbox: Inbox,
}

impl Inward {
    pub(crate) fn new(
        settings: Vec<TopicSetting>,
        memory: Arc<MemoryQuotas>,
        checkpoint: Checkpoint,
        inbox: Inbox,
    ) -> Self {
        Self {
            mirrors: HashMap::new(),
            passive_mirrors: HashMap::new(),
            topics: HashMap::new(),
            leases: Leases::default(),
            checkpoint,
            memory,
            settings,
            counters: Counters::default(),
            paused: HashSet::new(),
            inbox,
        }
    }

    fn topic(&mut self, name: &str) -> Arc<Mutex<Topic>> {
        // A quarter of a peer's quota is less than the share of memory that a proxy gets.
        let max_lag_bytes = (self.memory.of_each / 4).try_into().unwrap_or(usize::MAX);
        let new = || Arc::new(Mutex::new(Topic::new(name, self.counters.of(name), max_lag_bytes)));
        self.topics.entry(name.to_owned()).or_insert_with(new).clone()
    }

    /// Creates the mirror of the subscription `gid`: a passive one if it is latched and can share another mirror and a
    /// large history. `topic` is the name in the domain, and `endpoint` has the name on DDS.
    pub(crate) fn add_reader(
        &mut self,
        now: Time,
        gid: Gid,
        topic: &str,
        node: &Arc<DdsNode>,
        endpoint: &Endpoint,
    ) -> Result<()> {
        let forwarded = self.topics.get(topic).and_then(|shared| shared.lock().forwarded_qos());
        if let Some(writer) = forwarded.filter(|_| !is_latched(&endpoint.qos)) {
            self.add_history_reader(topic, node, endpoint, &writer);
        }
        if !is_latched(&endpoint.qos) || !self.can_share_mirror(topic, endpoint) {
            return self.add_mirror(gid, topic, node, endpoint);
        }
        // Try to publish the history again from the proxies. That succeeds if it is large, and they have all of it.
        let shared = self.topics.get(topic);
        let has_republished = shared.is_some_and(|shared| shared.lock().repeat_large_history(now, &endpoint.qos));
        if !has_republished {
            return self.add_mirror(gid, topic, node, endpoint);
        }
        // Best effort, because Cyclone DDS sends its history to each reliable reader of Fast DDS, even a volatile one.
        let qos = Qos { durability: Durability::Volatile, reliability: Reliability::BestEffort, ..endpoint.qos };
        let _reader = DdsReader::new(node, &Endpoint { qos, ..endpoint.clone() }, |_, _| {})?;
        let passive = PassiveMirror { _reader, node: node.clone(), topic: topic.to_owned(), on_dds: endpoint.clone() };
        self.passive_mirrors.insert(gid, passive);
        Ok(())
    }

    /// Whether a mirror exists that receives all that a mirror of this subscription would.
    fn can_share_mirror(&self, topic: &str, subscription: &Endpoint) -> bool {
        let wanted = Endpoint { name: topic.to_owned(), qos: reader_qos(subscription.qos), ..subscription.clone() };
        self.mirrors.values().any(|mirror| mirror.local == wanted)
    }

    fn add_mirror(&mut self, gid: Gid, topic: &str, node: &Arc<DdsNode>, endpoint: &Endpoint) -> Result<()> {
        let depth = kept(endpoint.qos.history, endpoint.qos.depth);
        let endpoint = Endpoint { qos: reader_qos(endpoint.qos), ..endpoint.clone() };
        let shared = self.topic(topic);
        shared.lock().add_reader(gid, Qos { depth, ..endpoint.qos });
        let (pausable, inbox, name) = (shared.clone(), self.inbox.clone(), topic.to_owned());
        let must_wait = move |unread| {
            let Some(mut topic) = (depth >= KEEP_ALL_DEPTH).then(|| pausable.lock()) else { return false };
            let is_full = topic.is_full(unread);
            if is_full && topic.pause.begin() {
                inbox.send(Event::Paused(name.clone()));
            }
            is_full
        };
        let on_message = move |info, message| shared.lock().receive(now(), gid, info, message);
        let reader = DdsReader::pausing(node, &endpoint, on_message, must_wait);
        let reader = reader.inspect_err(|_| self.change(topic, |topic| topic.remove_reader(&gid)))?;
        let dds_name = endpoint.name.clone();
        let local = Endpoint { name: topic.to_owned(), ..endpoint };
        self.mirrors.insert(gid, SubscriptionMirror { reader, local, node: node.clone(), dds_name });
        Ok(())
    }

    /// Adds a latched reader that fetches the history of a [`forwarded`] writer. `subscription` has the name on DDS.
    fn add_history_reader(&mut self, topic: &str, node: &Arc<DdsNode>, subscription: &Endpoint, writer: &Qos) {
        if self.mirrors.contains_key(&history_reader_id(topic)) {
            return;
        }
        let qos =
            Qos { durability: writer.durability, reliability: writer.reliability, depth: MAX_DEPTH, ..Qos::DEFAULT };
        if let Err(reason) =
            self.add_mirror(history_reader_id(topic), topic, node, &Endpoint { qos, ..subscription.clone() })
        {
            log::warn!("{topic:?}: late joiners may miss a part of the history: {reason}");
        }
    }

    /// Adds the history reader on the node of a volatile subscription, if the topic has such a subscription.
    fn add_history_reader_if_needed(&mut self, topic: &str, writer: &Qos) {
        let is_volatile = |mirror: &&SubscriptionMirror| mirror.local.name == topic && !is_latched(&mirror.local.qos);
        let Some(SubscriptionMirror { local, node, dds_name, .. }) = self.mirrors.values().find(is_volatile) else {
            return;
        };
        let (node, subscription) = (node.clone(), Endpoint { name: dds_name.clone(), ..local.clone() });
        self.add_history_reader(topic, &node, &subscription, writer);
    }

    /// Removes the history reader if no writer is forwarded any more, or if its node has no volatile subscription of
    /// the topic left. In the second case, the node of another volatile subscription gets the history reader.
    fn review_history_reader(&mut self, topic: &str) {
        let Some(history_reader) = self.mirrors.get(&history_reader_id(topic)) else { return };
        let writer = self.topics.get(topic).and_then(|shared| shared.lock().forwarded_qos());
        let needs_it = |mirror: &SubscriptionMirror| {
            mirror.local.name == topic
                && !is_latched(&mirror.local.qos)
                && Arc::ptr_eq(&mirror.node, &history_reader.node)
        };
        if writer.is_none() || !self.mirrors.values().any(needs_it) {
            self.remove_reader(&history_reader_id(topic), topic);
            if let Some(writer) = writer {
                self.add_history_reader_if_needed(topic, &writer);
            }
        }
    }

    pub(crate) fn remove_reader(&mut self, gid: &Gid, topic: &str) {
        self.passive_mirrors.remove(gid);
        // Destroy the reader only at the end, after other readers have taken over, so that no message is lost.
        let _removed = self.mirrors.remove(gid);
        // A passive mirror that depended on the removed one becomes a real mirror.
        let is_orphan = |it: &PassiveMirror| it.topic == topic && !self.can_share_mirror(topic, &it.on_dds);
        let orphan = self.passive_mirrors.iter().find(|(_, passive)| is_orphan(passive)).map(|(gid, _)| *gid);
        if let Some((successor, PassiveMirror { node, on_dds, .. })) =
            orphan.and_then(|gid| self.passive_mirrors.remove_entry(&gid))
            && let Err(reason) = self.add_mirror(successor, topic, &node, &on_dds)
        {
            log::warn!("a subscription of {topic:?} gets no more messages from DDS: {reason}");
        }
        self.change(topic, |topic| topic.remove_reader(gid));
        self.review_history_reader(topic);
    }

    /// Creates the proxy of a writer. `endpoint` has the name in the domain. `deduplicator` recognizes the messages
    /// that the Zenoh bridge also carries, if it could carry this writer.
    pub(crate) fn add_writer(
        &mut self,
        now: Time,
        guid: Guid,
        node: &Arc<Node>,
        endpoint: &Endpoint,
        is_forwarded: bool,
        deduplicator: Option<MessageNames>,
    ) -> Result<()> {
        let Endpoint { name, qos, .. } = endpoint;
        let max_age = Policy::of(&self.settings, name, None).max_age;
        let settings = ProxySettings {
            counter: self.counters.of(name),
            memory: self.memory.clone(),
            peer: peer_name(guid.participant()),
            max_age,
            is_forwarded,
            names: deduplicator,
        };
        let incarnation = Incarnation::new(guid, is_latched(qos), &self.checkpoint, now.0);
        let proxy = Proxy::new(node, endpoint, incarnation, settings)?;
        self.leases.add((guid, name.clone()), qos);
        if proxy.keeps_history() {
            self.add_history_reader_if_needed(name, qos);
        }
        self.topic(name).lock().add_proxy(now, guid, proxy);
        Ok(())
    }

    pub(crate) fn remove_writer(&mut self, guid: Guid, topic: &str) {
        self.leases.remove(&(guid, topic.to_owned()));
        self.change(topic, |topic| topic.remove_proxy(guid));
        self.review_history_reader(topic);
    }

    /// Resumes the readers of the [paused](Self::paused) topics that have room again. Returns when to check again.
    pub(crate) fn resume(&mut self, now: Time) -> Option<Time> {
        for name in std::mem::take(&mut self.paused) {
            let Some(shared) = self.topics.get(&name).cloned() else { continue };
            let mut topic = shared.lock();
            topic.expire(now);
            if topic.is_full(0) {
                self.paused.insert(name);
                continue;
            }
            topic.pause.begin_resuming();
            let readers = topic.readers();
            drop(topic);
            for mirror in readers.iter().filter_map(|reader| self.mirrors.get(reader)) {
                mirror.reader.resume();
            }
            let departed = shared.lock().pause.end_resuming();
            for writer in departed {
                self.remove_writer(writer, &name);
            }
        }
        (!self.paused.is_empty()).then(|| now + PAUSE_POLL)
    }

    fn change(&mut self, name: &str, change: impl FnOnce(&mut Topic)) {
        let Some(mut topic) = self.topics.get(name).map(|topic| topic.lock()) else { return };
        change(&mut topic);
        let is_unused = topic.is_unused();
        drop(topic);
        if is_unused {
            self.topics.remove(name);
        }
    }

    /// Sets the writers that get no proxy, by the names of their topics in the domain. Their messages are dropped.
    pub(crate) fn ignore(&mut self, mut writers: HashMap<String, HashMap<Guid, Ignored>>) {
        for (name, topic) in &self.topics {
            topic.lock().ignore(writers.remove(name).unwrap_or_default());
        }
    }

    /// Drops the early messages that Zenoh has delivered, and returns the writers for which Zenoh is overdue. See
    /// [`Topic::drop_delivered`].
    pub(crate) fn drop_delivered(&self, now: Time, remove_delivered: impl Fn(Key, &mut HashSet<i64>)) -> HashSet<Guid> {
        self.topics.values().flat_map(|topic| topic.lock().drop_delivered(now, &remove_delivered)).collect()
    }

    /// Drops the early messages of a writer.
    pub(crate) fn discard_waiting(&mut self, writer: Guid, topic: &str) {
        self.change(topic, |topic| drop(topic.take_early(|early| early.info.writer == writer)));
    }

    /// Publishes the messages that have waited for room, and drops those that have waited too long for a proxy.
    pub(crate) fn expire(&mut self, now: Time) {
        for topic in self.topics.values() {
            topic.lock().expire(now);
        }
    }

    /// The writers whose messages have been waiting for a proxy since before `time`. Each is described with the type
    /// and the QoS of the subscriptions that it has matched.
    pub(crate) fn waiting_writers(&self, time: Time) -> Vec<(Guid, Endpoint)> {
        let waiting = self.topics.values().flat_map(|topic| topic.lock().waiting_writers(time));
        let describe =
            |reader: &SubscriptionMirror, qos: Qos| Endpoint { kind: Kind::Publisher, qos, ..reader.local.clone() };
        waiting
            .filter_map(|(writer, (reader, qos))| Some((writer, describe(self.mirrors.get(&reader)?, qos))))
            .collect()
    }

    /// The writers whose proxies have to be replaced, because they keep a latched message that may be outdated.
    pub(crate) fn outdated_writers(&self) -> Vec<Guid> {
        self.topics.values().flat_map(|topic| topic.lock().outdated_writers()).collect()
    }

    /// Renews the leases of the proxies whose writers are alive, and returns when the next renewal is due.
    pub(crate) fn renew_leases(&mut self, now: Time) -> Option<Time> {
        self.leases.poll(now, |(writer, name), lease| {
            let Some(topic) = self.topics.get(name) else { return };
            let Some(qos) = topic.lock().proxies.get(writer).map(|proxy| *proxy.qos()) else { return };
            let has_lease = |SubscriptionMirror { local, .. }: &&SubscriptionMirror| {
                local.name == *name && span(local.qos.lease).is_some() && qos_compatible(&qos, &local.qos).is_ok()
            };
            // Ask the matching reader with the shortest lease how many of its writers are alive. Without a reader that
            // has a lease, Fast DDS reports only whether the writer exists, which is enough for AUTOMATIC liveliness.
            let shortest_lease = self.mirrors.values().filter(has_lease).min_by_key(|mirror| mirror.local.qos.lease);
            let counts = shortest_lease.map(|mirror| mirror.reader.writer_liveliness());
            let mut topic = topic.lock();
            let Some(proxy) = topic.proxies.get_mut(writer) else { return };
            let is_automatic = qos.liveliness == Liveliness::Automatic;
            let is_alive = counts.map_or(is_automatic, |counts| counts.alive > 0 && counts.not_alive == 0);
            if is_alive {
                // DDS has already waited for one lease when it reports a loss, so the proxy gets only half a lease
                // more.
                proxy.local.assert_liveliness(lease / 2);
            } else if counts.is_some_and(|counts| counts.alive > 0) {
                // Only some writers are alive, and Fast DDS does not report which.
                proxy.report(now, Warning::SharedLiveliness);
            } else if counts.is_none() && !proxy.primary_readers.is_empty() {
                // Some reader supplies this proxy with messages, but none has a lease.
                proxy.report(now, Warning::UnseenAssertions);
            }
        })
    }
}

/// The ID of a topic's history reader, which has no subscription and so no GID.
fn history_reader_id(topic: &str) -> Gid {
    Gid(xxhash_rust::xxh3::xxh3_128(topic.as_bytes()).to_le_bytes())
}

/// The QoS of a subscription's mirror. The bridge takes each message at once, so the history holds only the messages
/// that wait for a retransmission of an earlier one. A reliable mirror keeps them all, because subscriptions with a
/// greater depth may get their messages through it.
fn reader_qos(subscription: Qos) -> Qos {
    match subscription.reliability {
        Reliability::Reliable => Qos { history: History::KeepAll, depth: 0, ..subscription },
        _ => subscription,
    }
}
