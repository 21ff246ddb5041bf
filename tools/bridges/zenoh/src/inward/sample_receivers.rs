//! Tracks the publishers on `rmw_zenoh_cpp`, and keeps a `SampleReceiver` for each topic with a local subscription.
//!
//! Such publishers send plain Zenoh samples instead of feeds. The receiver passes each sample to its publisher's
//! `Target`, which has the proxy. A watermark records how far a publisher's messages were published or counted as lost.

use super::sample_receiver::{SampleReceiver, Target, stream_of};
use super::watermarks::StreamId;
use crate::domain::RemovalCause;
use crate::link::outbox::Outbox;
use crate::routes::exports::Exports;
use crate::routes::inbox::Inbox;
use shoal_bridge_core::time::Time;
use shoal_bridge_feed::interface::Sink;
use shoal_rmw::{Durability, Gid};
use std::collections::{HashMap, HashSet};
use std::time::Duration;
use zenoh::Session;

/// How often the bridge retries publishing a message for which shared memory had no room.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Default)]
struct Topic {
    publishers: HashMap<Gid, Target>,
    /// Exists only while the topic has a local subscription.
    receiver: Option<SampleReceiver>,
}

#[derive(Default)]
pub(crate) struct SampleReceivers {
    /// By Zenoh key.
    topics: HashMap<String, Topic>,
    /// When to try again to publish the messages that wait for room.
    retry_at: Option<Time>,
    /// The keys of the topics that have a subscription but no receiver, because only bridges send them.
    only_from_feeds: HashSet<String>,
}

impl SampleReceivers {
    pub(crate) fn add(&mut self, outbox: &Outbox, key: &str, gid: Gid, target: Target) {
        if self.only_from_feeds.contains(key) {
            outbox.links.warn_once(format!(
                "a publisher on rmw_zenoh_cpp has joined {:?}, which only bridges have sent so far. So its first \
                 volatile messages may be lost. If they matter, publish them two seconds later",
                target.proxy.lock().local.endpoint().name
            ));
        }
        let topic = self.topics.entry(key.to_owned()).or_default();
        if let Some(receiver) = &mut topic.receiver {
            receiver.add(&outbox.session, gid, &target);
        }
        topic.publishers.insert(gid, target);
    }

    pub(crate) fn remove(&mut self, key: &str, gid: &Gid, cause: RemovalCause) {
        let Some(topic) = self.topics.get_mut(key) else { return };
        if let Some(receiver) = &topic.receiver {
            receiver.remove(gid);
        }
        if let (Some(target), RemovalCause::CutOff) = (topic.publishers.remove(gid), cause) {
            target.proxy.lock().mark_broken();
        }
    }

    /// Renews the liveliness of a publisher whose Zenoh liveliness token is still present.
    pub(crate) fn on_token_present(&mut self, key: &str, gid: &Gid) {
        if let Some(target) = self.topics.get_mut(key).and_then(|topic| topic.publishers.get_mut(gid)) {
            target.proxy.lock().assert_liveliness(Duration::ZERO);
        }
    }

    /// Starts and stops receiving topics according to the local subscriptions. A publisher sends as soon as it sees a
    /// subscription, so receiving starts before any publisher is known. But a topic in `fed`, which other bridges send,
    /// is received only once an `rmw_zenoh_cpp` publisher is known: otherwise only those bridges' copies for
    /// `rmw_zenoh_cpp` would arrive, as duplicates.
    pub(crate) fn update(&mut self, session: &Session, exports: &Exports, fed: &HashSet<String>, inbox: &Inbox) {
        self.only_from_feeds.clear();
        for key in exports.read.keys() {
            if self.topics.entry(key.clone()).or_default().publishers.is_empty() && fed.contains(key) {
                self.only_from_feeds.insert(key.clone());
            }
        }
        self.topics.retain(|key, topic| {
            let is_wanted = exports.read.contains_key(key) && !self.only_from_feeds.contains(key);
            match (is_wanted, topic.receiver.is_some()) {
                (true, false) => topic.open(session, key, inbox),
                (false, true) => topic.close(),
                _ => {}
            }
            match &topic.receiver {
                Some(receiver) => receiver.record_watermarks(),
                None => topic.forget_watermarks(key),
            }
            topic.receiver.is_some() || !topic.publishers.is_empty()
        });
    }

    pub(crate) fn streams(&self) -> impl Iterator<Item = StreamId> + '_ {
        self.topics.iter().flat_map(|(key, topic)| topic.publishers.keys().map(move |gid| stream_of(key, gid)))
    }

    /// Makes the next call of `retry` try at once: the default `Time` is in the past.
    pub(crate) fn retry_soon(&mut self) {
        self.retry_at.get_or_insert_default();
    }

    /// Publishes the messages that wait for room, and returns the time at which to call again.
    pub(crate) fn retry(&mut self, now: Time) -> Option<Time> {
        if self.retry_at.take_if(|at| *at <= now).is_some() {
            for target in self.topics.values().flat_map(|topic| topic.publishers.values()) {
                let local = &mut target.proxy.lock().local;
                target.counter.add(local.retry(now));
                if local.has_waiting() {
                    self.retry_at = Some(now + RETRY_INTERVAL);
                }
            }
            for receiver in self.topics.values().filter_map(|topic| topic.receiver.as_ref()) {
                receiver.record_watermarks();
            }
        }
        self.retry_at
    }

    /// Requests the history of a topic under the key `history_key`.
    pub(crate) fn fetch(&self, session: &Session, key: &str, history_key: &str) {
        if let Some(receiver) = self.topics.get(key).and_then(|topic| topic.receiver.as_ref()) {
            receiver.fetch(session, history_key);
        }
    }
}

impl Topic {
    fn open(&mut self, session: &Session, key: &str, inbox: &Inbox) {
        match SampleReceiver::open(session, key, inbox) {
            Ok(receiver) => {
                let receiver = self.receiver.insert(receiver);
                for (gid, target) in &self.publishers {
                    receiver.add(session, *gid, target);
                }
            }
            Err(reason) => log::warn!("cannot receive {key:?}: {reason}"),
        }
    }

    /// Messages that are published while the topic has no subscription do not count as lost.
    fn forget_watermarks(&self, key: &str) {
        for (gid, target) in &self.publishers {
            target.watermarks.lock().forget(stream_of(key, gid));
        }
    }

    /// Stops receiving. Also drops the latched messages, because the bridge would not learn of newer ones.
    fn close(&mut self) {
        self.receiver = None;
        for target in self.publishers.values() {
            let mut proxy = target.proxy.lock();
            if proxy.local.endpoint().qos.durability == Durability::TransientLocal {
                proxy.renew();
            }
        }
    }
}
