//! Topics from `rmw_zenoh_cpp`: which publishers there are, and which of their topics the domain reads.

use super::inlet::Inlet;
use super::stand_in::{Parting, StandIn};
use crate::format::attachment::Gid;
use crate::routes::exports::Exports;
use crate::routes::inbox::Inbox;
use crate::routes::traffic::Counter;
use shoal_rmw::Durability;
use std::collections::{HashMap, HashSet};
use zenoh::Session;

#[derive(Default)]
struct Topic {
    publishers: HashMap<Gid, (StandIn, Counter)>,
    /// `Some` while the domain reads it.
    inlet: Option<Inlet>,
}

/// By key.
#[derive(Default)]
pub(crate) struct Arrivals(HashMap<String, Topic>);

impl Arrivals {
    pub(crate) fn add(&mut self, session: &Session, key: &str, gid: Gid, stand_in: StandIn, counter: Counter) {
        let topic = self.0.entry(key.to_owned()).or_default();
        topic.inlet.iter_mut().for_each(|inlet| inlet.add(session, gid, &stand_in.publisher, &counter));
        topic.publishers.insert(gid, (stand_in, counter));
    }

    pub(crate) fn remove(&mut self, key: &str, gid: &Gid, parting: Parting) {
        let Some(topic) = self.0.get_mut(key) else { return };
        topic.inlet.iter().for_each(|inlet| inlet.remove(gid));
        if let (Some((stand_in, _)), Parting::CutOff) = (topic.publishers.remove(gid), parting) {
            stand_in.break_off();
        }
    }

    /// Receives the topics that the domain reads. A publisher sends as soon as it sees a subscription, so that begins
    /// before the first one comes. But not for the topics that other sites have, by `fed`: what these send to
    /// `rmw_zenoh_cpp` would come here a second time.
    pub(crate) fn follow(&mut self, session: &Session, exports: &Exports, fed: &HashSet<String>, inbox: &Inbox) {
        for key in exports.read.keys() {
            self.0.entry(key.clone()).or_default();
        }
        self.0.retain(|key, topic| {
            let is_wanted = exports.read.contains_key(key) && (!topic.publishers.is_empty() || !fed.contains(key));
            match (is_wanted, topic.inlet.is_some()) {
                (true, false) => topic.open(session, key, inbox),
                (false, true) => topic.close(),
                _ => {}
            }
            topic.inlet.is_some() || !topic.publishers.is_empty()
        });
    }

    /// Asks `place` for the latched messages of a topic.
    pub(crate) fn fetch(&self, session: &Session, key: &str, place: &str) {
        if let Some(inlet) = self.0.get(key).and_then(|topic| topic.inlet.as_ref()) {
            inlet.fetch(session, place);
        }
    }
}

impl Topic {
    fn open(&mut self, session: &Session, key: &str, inbox: &Inbox) {
        match Inlet::open(session, key, inbox) {
            Ok(inlet) => {
                let inlet = self.inlet.insert(inlet);
                for (gid, (stand_in, counter)) in &self.publishers {
                    inlet.add(session, *gid, &stand_in.publisher, counter);
                }
            }
            Err(reason) => log::warn!("cannot receive {key}: {reason}"),
        }
    }

    /// Forgets latched messages, too: the bridge does not hear of newer ones any more.
    fn close(&mut self) {
        self.inlet = None;
        let stand_ins = self.publishers.values_mut().map(|(stand_in, _)| stand_in);
        stand_ins
            .filter(|stand_in| stand_in.endpoint.qos.durability == Durability::TransientLocal)
            .for_each(StandIn::renew);
    }
}
