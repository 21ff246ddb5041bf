//! Topics from `rmw_zenoh_cpp`: which publishers there are, and which of their topics the domain reads.

use super::sample_receiver::{SampleReceiver, Target};
use crate::domain::stand_in::RemovalCause;
use crate::feed::ends::Sink;
use crate::format::attachment::Gid;
use crate::routes::exports::Exports;
use crate::routes::inbox::Inbox;
use shoal_rmw::Durability;
use std::collections::{HashMap, HashSet};
use std::time::Duration;
use zenoh::Session;

#[derive(Default)]
struct Topic {
    publishers: HashMap<Gid, Target>,
    /// Exists only while the topic has a local subscription.
    receiver: Option<SampleReceiver>,
}

/// The topics, by Zenoh key.
#[derive(Default)]
pub(crate) struct SampleReceivers(HashMap<String, Topic>);

impl SampleReceivers {
    pub(crate) fn add(&mut self, session: &Session, key: &str, gid: Gid, target: Target) {
        let topic = self.0.entry(key.to_owned()).or_default();
        topic.receiver.iter_mut().for_each(|receiver| receiver.add(session, gid, &target));
        topic.publishers.insert(gid, target);
    }

    pub(crate) fn remove(&mut self, key: &str, gid: &Gid, cause: RemovalCause) {
        let Some(topic) = self.0.get_mut(key) else { return };
        topic.receiver.iter().for_each(|receiver| receiver.remove(gid));
        if let (Some(target), RemovalCause::CutOff) = (topic.publishers.remove(gid), cause) {
            target.stand_in.lock().break_off();
        }
    }

    /// Renews the liveliness of a publisher whose Zenoh liveliness token is still present.
    pub(crate) fn is_present(&mut self, key: &str, gid: &Gid) {
        if let Some(target) = self.0.get_mut(key).and_then(|topic| topic.publishers.get_mut(gid)) {
            target.stand_in.lock().was_alive(Duration::ZERO);
        }
    }

    /// Starts and stops receiving topics according to the local subscriptions. A publisher sends as soon as it sees a
    /// subscription, so receiving starts before any publisher is known. But a topic in `fed`, which other bridges send,
    /// is received only once an `rmw_zenoh_cpp` publisher is known: otherwise only those bridges' copies for
    /// `rmw_zenoh_cpp` would arrive, as duplicates.
    pub(crate) fn follow(&mut self, session: &Session, exports: &Exports, fed: &HashSet<String>, inbox: &Inbox) {
        for key in exports.read.keys() {
            self.0.entry(key.clone()).or_default();
        }
        self.0.retain(|key, topic| {
            let is_wanted = exports.read.contains_key(key) && (!topic.publishers.is_empty() || !fed.contains(key));
            match (is_wanted, topic.receiver.is_some()) {
                (true, false) => topic.open(session, key, inbox),
                (false, true) => topic.close(),
                _ => {}
            }
            topic.receiver.is_some() || !topic.publishers.is_empty()
        });
    }

    /// Requests the history of a topic under the key `place`.
    pub(crate) fn fetch(&self, session: &Session, key: &str, place: &str) {
        if let Some(receiver) = self.0.get(key).and_then(|topic| topic.receiver.as_ref()) {
            receiver.fetch(session, place);
        }
    }
}

impl Topic {
    fn open(&mut self, session: &Session, key: &str, inbox: &Inbox) {
        match SampleReceiver::open(session, key, inbox) {
            Ok(receiver) => {
                let receiver = self.receiver.insert(receiver);
                self.publishers.iter().for_each(|(gid, target)| receiver.add(session, *gid, target));
            }
            Err(reason) => log::warn!("cannot receive {key:?}: {reason}"),
        }
    }

    /// Stops receiving. Also drops the latched messages, because the bridge would not learn of newer ones.
    fn close(&mut self) {
        self.receiver = None;
        let stand_ins = self.publishers.values().map(|target| target.stand_in.lock());
        stand_ins
            .filter(|stand_in| stand_in.endpoint.qos.durability == Durability::TransientLocal)
            .for_each(|mut stand_in| stand_in.renew());
    }
}
