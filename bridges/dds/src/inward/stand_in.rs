//! The publisher that represents one DDS writer in the domain.
//!
//! DDS does not announce how many messages a latched writer keeps. So the stand-in has no history in the domain. The
//! writer sends its history to the reader of each late joiner, and the stand-in publishes that history again. The other
//! subscriptions recognize those messages by their numbers, and skip them. Where the newest message is all that a late
//! joiner would get, the stand-in can repeat that message without the writer.

use super::carriers::{is_latched, Carriers, Delivery};
use super::incarnation::Incarnation;
use crate::entity::SampleInfo;
use crate::error::Result;
use crate::losses::Losses;
use crate::payload::Payload;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::local::publisher::ProxyPublisher;
use shoal_bridge_core::memory::Account;
use shoal_bridge_core::time::{span, wall, Time};
use shoal_bridge_core::traffic::{Counter, Traffic};
use shoal_bridge_core::transit::Transit;
use shoal_rmw::{kept, qos_compatible, Gid, Node, Qos, Relayed, Reliability};
use std::sync::Arc;
use std::time::Duration;

const UNPUBLISHED: &str = "they exceeded a quota, or found no room in shared memory or in a KEEP_ALL subscription";

/// The settings and counters for the messages of one writer.
pub(super) struct Admission {
    pub(super) counter: Counter,
    pub(super) max_age: Option<Duration>,
    /// The stand-in counts as a local publisher, so that other bridges forward it. Subscriptions do not check the
    /// messages of a local publisher for duplicates, so such a stand-in keeps its last message and repeats none.
    pub(super) is_forwarded: bool,
}

pub(super) struct StandIn {
    pub(super) proxy: ProxyPublisher,
    admission: Admission,
    transit: Transit,
    incarnation: Incarnation,
    pub(super) carriers: Carriers,
    /// The newest message of a latched writer.
    newest: Option<(Relayed, Payload)>,
    has_received: bool,
    losses: Losses,
}

impl StandIn {
    pub(super) fn new(
        node: &Arc<Node>,
        writer: &Endpoint,
        incarnation: Incarnation,
        account: Account,
        admission: Admission,
    ) -> Result<Self> {
        let depth = if is_latched(&writer.qos) { admission.is_forwarded.into() } else { writer.qos.depth };
        let endpoint = Endpoint { qos: Qos { depth, ..writer.qos }, ..writer.clone() };
        Ok(Self {
            proxy: ProxyPublisher::new(node, endpoint, account, admission.max_age)?,
            admission,
            transit: Transit::default(),
            incarnation,
            carriers: Carriers::default(),
            newest: None,
            has_received: false,
            losses: Losses::default(),
        })
    }

    pub(super) fn qos(&self) -> &Qos {
        self.proxy.publisher().qos()
    }

    pub(super) fn matches(&self, reader: &Qos) -> bool {
        qos_compatible(self.qos(), reader).is_ok()
    }

    /// `readers` are all readers of the topic, sorted by age.
    pub(super) fn choose_carriers(&mut self, readers: &[(Gid, Qos)]) {
        let matching: Vec<_> = readers.iter().filter(|(_, qos)| self.matches(qos)).copied().collect();
        let had_carriers = !self.carriers.is_empty();
        self.carriers.choose(&matching);
        if had_carriers && self.carriers.is_empty() {
            self.incarnation.set_unwanted();
            // The stand-in will not learn of newer messages.
            self.newest = None;
        }
    }

    /// Whether the stand-in keeps a message for late joiners, but no longer learns of newer ones.
    pub(super) fn is_outdated(&self) -> bool {
        self.admission.is_forwarded && is_latched(self.qos()) && self.carriers.last > 0 && self.carriers.is_empty()
    }

    /// The bytes of the history that the writer would send to a late joiner. `None`: only the writer knows that history.
    pub(super) fn known_history(&self, joiner: &Qos) -> Option<usize> {
        let (_, message) = self.newest.as_ref().filter(|_| span(self.qos().lifespan).is_none())?;
        let wants_only_newest = kept(joiner.history, joiner.depth) == 1 && !self.proxy.is_keyed();
        (self.carriers.last == 1 || wants_only_newest).then_some(message.0.len())
    }

    /// Publishes the [known history](Self::known_history) for a late joiner.
    pub(super) fn repeat_history(&mut self, now: Time) {
        // A message that still waits for room is the newest one, and the late joiner will get it.
        let is_needed = !self.admission.is_forwarded && !self.proxy.has_waiting();
        if let Some((relayed, message)) = self.newest.as_ref().filter(|_| is_needed) {
            self.proxy.publish_or_keep(now, &message.outgoing(Some(Relayed { is_history: true, ..*relayed })));
        }
    }

    /// Publishes a message that the DDS reader of the subscription `reader` has received, unless it is a duplicate.
    pub(super) fn receive(&mut self, now: Time, reader: Gid, info: SampleInfo, message: Payload) {
        let SampleInfo { sequence, source_timestamp, .. } = info;
        if !self.has_received {
            self.has_received = true;
            let missed = self.incarnation.missed_before(sequence);
            self.count_lost(now, missed, "they were published while no bridge ran, or during a long outage");
        }
        if self.incarnation.observe(&info, self.carriers.has_gone_back(reader, sequence)) {
            self.carriers.restart();
            self.transit = Transit::default();
        }
        let delivery = self.carriers.receive(reader, sequence).filter(|it| it.is_new || !self.admission.is_forwarded);
        let Some(Delivery { is_new, is_live, lost }) = delivery else { return };
        // A reliable writer with keys leaves out the messages that newer ones of the same keys have replaced.
        let has_replaced = info.writer.has_key() && self.qos().reliability == Reliability::Reliable;
        let lost = if has_replaced { 0 } else { lost };
        self.count_lost(now, lost, "DDS has not delivered them. The link loses packets, or is too slow for the topic");
        let is_late = self.admission.max_age.is_some_and(|max_age| {
            if is_new {
                self.transit.may_be_too_late(now, wall(), source_timestamp, max_age)
            } else {
                self.transit.is_old(now, wall(), source_timestamp, max_age)
            }
        });
        let origin = self.incarnation.origin();
        let relayed = Relayed { origin, sequence: sequence as u32, is_history: !is_live, source_timestamp };
        let traffic = if is_late {
            Traffic::dropped(1)
        } else {
            self.proxy.publish_or_keep(now, &message.outgoing(Some(relayed)))
        };
        self.count(now, traffic, if is_late { "they were older than max-age" } else { UNPUBLISHED });
        if sequence == self.carriers.last && is_latched(self.qos()) {
            self.newest = (traffic.dropped == 0).then_some((relayed, message));
        }
    }

    /// Reports messages that will never be published: in the log, in the status, and to the subscriptions.
    pub(super) fn count_lost(&mut self, now: Time, count: u64, reason: &str) {
        if count > 0 {
            let traffic = self.proxy.count_lost(count);
            self.count(now, traffic, reason);
        }
    }

    fn count(&mut self, now: Time, traffic: Traffic, reason: &str) {
        self.admission.counter.add(traffic);
        self.losses.report(now, &self.proxy.endpoint().name, traffic.dropped, reason);
    }

    /// Publishes the messages that have waited for shared memory, or for a KEEP_ALL subscription.
    pub(super) fn retry(&mut self, now: Time) {
        let traffic = self.proxy.retry(now);
        self.count(now, traffic, UNPUBLISHED);
    }
}
