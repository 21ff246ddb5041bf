//! Forwards topics from the domain to DDS.
//!
//! Each local publisher has a DDS writer as its mirror, and each DDS reader has a relay as its proxy. The bridge reads
//! a message through one of the matching relays and writes it once, and DDS delivers it to all readers. A volatile
//! topic without DDS readers has no relay, and costs nothing. A hidden *prefetch* relay fills a writer before any
//! reader has a proxy: always for a latched publisher, and otherwise briefly after a reader has matched.
//!
//! [`Outward`] is the main loop's side. Each [`Topic`] runs in one of the [`threads`], and has a [`publication`] for each
//! publisher. Start at `Publication::send` to follow a message.

mod backlog;
mod lingering;
mod mirror;
mod overload;
mod publication;
mod relays;
#[cfg(test)]
mod tests;
mod threads;
mod topic;

use crate::checkpoint::Checkpoint;
use crate::entity::{ANNOUNCEMENT_DELAY, Guid};
use crate::error::Result;
use crate::keys;
use crate::writer::WriterFactory;
use mirror::{Lookup, Mirror, Mirrors};
use relays::{PrefetchRelays, RELAY_DEPTH, RelayId, is_latched};
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::policy::{Policy, TopicSetting};
use shoal_bridge_core::rules::Rules;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::Counters;
use shoal_rmw::tools::Relay;
use shoal_rmw::{Gid, Node, Qos};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};
use threads::Threads;
use topic::{Change, Fallback, Topic, TopicHandle};

/// The fields are dropped in this order: the topics end before their threads are awaited.
pub(crate) struct Outward {
    /// The topics that have relays, by their names in the domain.
    topics: HashMap<String, TopicHandle>,
    threads: Threads,
    mirrors: Arc<Mirrors>,
    prefetch_relays: PrefetchRelays,
    /// The bridge's own node in the domain, and the writers of its own node on DDS.
    own_node: Arc<Node>,
    own_writers: WriterFactory,
    rules: Rules,
    settings: Vec<TopicSetting>,
    checkpoint: Checkpoint,
    pub(crate) counters: Counters,
}

impl Outward {
    pub(crate) fn new(
        own_node: &Arc<Node>,
        own_writers: WriterFactory,
        rules: Rules,
        settings: Vec<TopicSetting>,
        checkpoint: Checkpoint,
    ) -> Result<Self> {
        Ok(Self {
            topics: HashMap::new(),
            threads: Threads::start(own_node.context())?,
            mirrors: Arc::new(Mirrors::new(own_node.context().id())),
            prefetch_relays: PrefetchRelays::default(),
            own_node: own_node.clone(),
            own_writers,
            rules,
            settings,
            checkpoint,
            counters: Counters::default(),
        })
    }

    /// `topic` is the name in the domain, and `endpoint` has the name on DDS.
    pub(crate) fn add_writer(
        &mut self,
        now: Time,
        gid: Gid,
        topic: &str,
        factory: &WriterFactory,
        endpoint: &Endpoint,
    ) -> Result<()> {
        let mut mirror = Mirror::new(factory, endpoint.clone(), &Policy::of(&self.settings, topic, None), now);
        if mirror.is_ok() && is_latched(endpoint) {
            mirror = self.start_prefetch(gid, &in_domain(endpoint, topic), None).and(mirror);
        }
        self.mirrors.insert(gid, mirror.as_ref().ok().cloned());
        self.wake(topic);
        mirror.map(drop)
    }

    /// The writer stays until its topic has sent the publisher's last messages.
    pub(crate) fn remove_writer(&mut self, gid: &Gid, topic: &str) {
        if let Some(mirror) = self.mirrors.remove(gid) {
            self.stop_prefetch(gid, &in_domain(&mirror.endpoint, topic));
        }
        self.wake(topic);
    }

    /// Makes the topic drop a writer that was [removed](Self::remove_writer), because its publisher will get another.
    pub(crate) fn withdraw_writer(&mut self, gid: Gid, topic: &str) {
        if let Some(handle) = self.topics.get(topic) {
            handle.send(Change::Withdraw(gid));
        }
    }

    /// Lets no publisher continue a journal with an earlier writer, which may belong to a replaced participant.
    pub(crate) fn forget_journals(&self) {
        for topic in self.topics.values() {
            topic.send(Change::ForgetJournals);
        }
    }

    /// Sends a publisher's messages from now on, because its writer has matched a reader that may have no proxy yet.
    pub(crate) fn expect_reader(&mut self, now: Time, gid: Gid, topic: &str) {
        let Lookup::Mirrored(mirror) = self.mirrors.find(&gid) else { return };
        if !is_latched(&mirror.endpoint) {
            // If this fails, the messages still cross as soon as the reader has its proxy.
            let _ = self.start_prefetch(gid, &in_domain(&mirror.endpoint, topic), Some(now + 2 * ANNOUNCEMENT_DELAY));
        }
    }

    /// Stops prefetching from the publishers whose readers have had enough time to get their proxies.
    pub(crate) fn expire(&mut self, now: Time) {
        for (gid, publisher) in self.prefetch_relays.expired(now) {
            self.stop_prefetch(&gid, &publisher);
        }
    }

    /// Returns a token that is dropped once all messages published so far were written to their DDS writers.
    pub(crate) fn catch_up(&self) -> Weak<()> {
        let token = Arc::new(());
        for topic in self.topics.values() {
            topic.send(Change::CatchUp(token.clone()));
        }
        Arc::downgrade(&token)
    }

    /// Sets the publishers of the domain that must not cross.
    pub(crate) fn hide(&mut self, publishers: HashSet<Gid>) {
        self.mirrors.hide(publishers);
    }

    /// `endpoint` has the name in the domain, and `dds_name` is the name on DDS. A reader whose `node` is not known yet
    /// gets a hidden relay, which the next call replaces. `since`: the reader also needs the messages since that time.
    pub(crate) fn add_reader(
        &mut self,
        guid: Guid,
        node: Option<&Arc<Node>>,
        endpoint: &Endpoint,
        dds_name: String,
        since: Option<Time>,
    ) -> Result<()> {
        let name = &endpoint.name;
        let qos = Qos { depth: RELAY_DEPTH, ..endpoint.qos };
        let relay = Relay::with_unknown_history(node.unwrap_or(&self.own_node), name, &endpoint.type_info(), qos)?;
        if node.is_some() {
            relay.show();
        }
        let reader = Endpoint { name: dds_name, ..endpoint.clone() };
        let fallback = Box::new(Fallback { factory: self.fallback_writers(name), reader });
        let fallback = (!self.rules.depend_on_node(name)).then_some(fallback);
        self.topic(name).add(RelayId::Dds(guid), relay, fallback, since);
        Ok(())
    }

    /// The writers for publishers that have left before the bridge saw them. `topic` is the name in the domain.
    fn fallback_writers(&self, topic: &str) -> WriterFactory {
        let (context, writers, topic) = (self.own_node.context().clone(), self.own_writers.clone(), topic.to_owned());
        Arc::new(move |endpoint: &Endpoint| {
            keys::learn_of_departed(&context, &topic, endpoint);
            writers(endpoint)
        })
    }

    pub(crate) fn remove_reader(&mut self, guid: Guid, topic: &str) {
        self.remove_relay(RelayId::Dds(guid), topic);
    }

    fn start_prefetch(&mut self, gid: Gid, publisher: &Endpoint, until: Option<Time>) -> Result<()> {
        let Some(number) = self.prefetch_relays.start_prefetch(gid, publisher, until) else { return Ok(()) };
        let relay = Relay::hidden(&self.own_node, &publisher.name, &publisher.type_info(), relays::qos_for(publisher));
        let relay = relay.inspect_err(|_| self.stop_prefetch(&gid, publisher))?;
        self.topic(&publisher.name).add(RelayId::Prefetch(number), relay, None, None);
        Ok(())
    }

    fn stop_prefetch(&mut self, gid: &Gid, publisher: &Endpoint) {
        if let Some(number) = self.prefetch_relays.stop_prefetch(gid, publisher) {
            self.remove_relay(RelayId::Prefetch(number), &publisher.name);
        }
    }

    fn topic(&mut self, name: &str) -> &mut TopicHandle {
        self.topics.entry(name.to_owned()).or_insert_with(|| {
            let (policy, counter) = (Policy::of(&self.settings, name, None), self.counters.of(name));
            let (mirrors, checkpoint) = (self.mirrors.clone(), self.checkpoint.clone());
            let (handle, topic) = Topic::new(name, self.own_node.context(), mirrors, policy, counter, checkpoint);
            self.threads.add(topic);
            handle
        })
    }

    fn remove_relay(&mut self, id: RelayId, topic: &str) {
        if self.topics.get_mut(topic).is_some_and(|handle| !handle.remove(id)) {
            self.topics.remove(topic);
        }
    }

    fn wake(&self, topic: &str) {
        if let Some(handle) = self.topics.get(topic) {
            handle.wake();
        }
    }
}

fn in_domain(endpoint: &Endpoint, topic: &str) -> Endpoint {
    Endpoint { name: topic.to_owned(), ..endpoint.clone() }
}
