//! The publisher that represents one DDS writer in the domain.
//!
//! DDS does not announce how many messages a latched writer keeps. So the stand-in has no history in the domain. The
//! writer sends its history to the reader of each late joiner, and the stand-in publishes that history again. The other
//! subscriptions recognize those messages by their numbers, and skip them. Where the newest message is all that a late
//! joiner would get, the stand-in can repeat that message without the writer.

use super::carriers::{is_latched, Carriers, Delivery};
use crate::entity::{Endpoint, Gid, Guid};
use crate::error::Result;
use crate::fast_dds::SampleInfo;
use crate::payload::Payload;
use shoal_bridge_core::memory::Account;
use shoal_bridge_core::time::{now, span, wall};
use shoal_bridge_core::traffic::{Counter, Traffic};
use shoal_bridge_core::transit::Transit;
use shoal_rmw::{kept, qos_compatible, Liveliness, Node, Publisher, Qos, Relayed};
use std::sync::Arc;
use std::time::Duration;

/// The settings and counters for the messages of one writer.
pub(super) struct Admission {
    pub(super) account: Account,
    pub(super) counter: Counter,
    pub(super) max_age: Option<Duration>,
    /// The stand-in counts as a local publisher, so that other bridges forward it. Subscriptions do not check the
    /// messages of a local publisher for duplicates, so such a stand-in keeps its last message and repeats none.
    pub(super) is_forwarded: bool,
}

pub(super) struct StandIn {
    pub(super) publisher: Arc<Publisher>,
    admission: Admission,
    transit: Transit,
    /// Subscriptions recognize the writer by this number, also after a restart of the bridge.
    origin: u32,
    pub(super) carriers: Carriers,
    /// The newest message of a latched writer.
    newest: Option<(Relayed, Payload)>,
    has_warned: bool,
}

impl StandIn {
    pub(super) fn new(writer: Guid, node: &Arc<Node>, endpoint: &Endpoint, admission: Admission) -> Result<Self> {
        let depth = if is_latched(&endpoint.qos) { admission.is_forwarded.into() } else { endpoint.qos.depth };
        // As a lifespan, the age limit also holds while a message waits in the domain.
        let max_age = admission.max_age.and_then(|age| i64::try_from(age.as_nanos()).ok());
        let qos = Qos { depth, lifespan: endpoint.qos.lifespan.min(max_age.unwrap_or(Qos::INFINITE)), ..endpoint.qos };
        let publisher = Publisher::new(node, &endpoint.name, endpoint.type_info(), qos)?;
        if endpoint.qos.liveliness == Liveliness::Automatic {
            publisher.assert_liveliness()?;
        }
        let origin = xxhash_rust::xxh3::xxh3_64(&writer.0) as u32;
        let (transit, carriers, newest, has_warned) = Default::default();
        Ok(Self { publisher, admission, transit, origin, carriers, newest, has_warned })
    }

    pub(super) fn matches(&self, reader: &Qos) -> bool {
        qos_compatible(self.publisher.qos(), reader).is_ok()
    }

    /// `readers` are all readers of the topic, sorted by age.
    pub(super) fn choose_carriers(&mut self, readers: &[(Gid, Qos)]) {
        let matching: Vec<_> = readers.iter().filter(|(_, qos)| self.matches(qos)).copied().collect();
        self.carriers.choose(&matching);
        if self.carriers.is_empty() {
            // The stand-in will not learn of newer messages.
            self.newest = None;
        }
    }

    /// Whether the stand-in keeps a message for late joiners, but no longer learns of newer ones.
    pub(super) fn is_outdated(&self) -> bool {
        self.admission.is_forwarded
            && is_latched(self.publisher.qos())
            && self.carriers.last > 0
            && self.carriers.is_empty()
    }

    /// The bytes of the history that the writer would send to a late joiner. `None`: only the writer knows that history.
    pub(super) fn known_history(&self, joiner: &Qos) -> Option<usize> {
        let (_, message) = self.newest.as_ref().filter(|_| span(self.publisher.qos().lifespan).is_none())?;
        (self.carriers.last == 1 || kept(joiner.history, joiner.depth) == 1).then_some(message.0.len())
    }

    /// Publishes the [known history](Self::known_history) for a late joiner.
    pub(super) fn repeat_history(&mut self) {
        if let Some((relayed, message)) = self.newest.take() {
            if !self.admission.is_forwarded {
                self.publish(&message, Relayed { is_history: true, ..relayed });
            }
            self.newest = Some((relayed, message));
        }
    }

    /// Publishes a message that the DDS reader of the subscription `reader` has received, unless it is a duplicate.
    pub(super) fn receive(&mut self, reader: Gid, info: SampleInfo, message: Payload) {
        let SampleInfo { sequence, source_timestamp, .. } = info;
        let delivery = self.carriers.receive(reader, sequence).filter(|it| it.is_new || !self.admission.is_forwarded);
        let Some(Delivery { is_new, is_live, lost }) = delivery else { return };
        let is_late = |max_age| match is_new {
            true => self.transit.may_be_too_late(now(), wall(), source_timestamp, max_age),
            false => self.transit.is_old(now(), wall(), source_timestamp, max_age),
        };
        let relayed =
            Relayed { origin: self.origin, sequence: sequence as u32, is_history: !is_live, source_timestamp };
        let has_crossed = !self.admission.max_age.is_some_and(is_late) && self.publish(&message, relayed);
        let traffic = if has_crossed { Traffic::message(message.0.len()) } else { Traffic::dropped(1) };
        self.admission.counter.add(Traffic { dropped: traffic.dropped.saturating_add(lost), ..traffic });
        if sequence == self.carriers.last && is_latched(self.publisher.qos()) {
            self.newest = has_crossed.then_some((relayed, message));
        }
    }

    fn publish(&mut self, message: &Payload, relayed: Relayed) -> bool {
        if !self.admission.account.add(message.0.len()) {
            return false;
        }
        let published = self.publisher.publish(&message.outgoing(Some(relayed)));
        if let (Err(reason), false) = (&published, std::mem::replace(&mut self.has_warned, published.is_err())) {
            log::warn!("cannot publish a message from DDS: {reason}");
        }
        published.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_bridge_core::memory::Memory;
    use shoal_test_fixtures::{context, domain, latched, node};

    #[test]
    fn the_newest_message_is_known_only_while_a_reader_would_bring_a_newer_one() {
        let (writer, qos) = (Guid([9; 16]), latched(1));
        let account = Account::new(&Memory::new(1000, None, 1000, Arc::default()), "peer", &qos);
        let admission = Admission { account, counter: Counter::default(), max_age: None, is_forwarded: false };
        let (kind, name, type_name) = (shoal_rmw::Kind::Publisher, "/map".into(), "test/msg/Bytes".into());
        let endpoint = Endpoint { kind, name, type_name, type_hash: (1, [7; 32]), qos };
        let mut stand_in =
            StandIn::new(writer, &node(&context(domain()), "n"), &endpoint, admission).expect("a stand-in");
        for reader in [[1; 16], [2; 16]] {
            stand_in.carriers.add_reader(reader, &qos);
            stand_in.choose_carriers(&[(reader, qos)]);
            assert_eq!(stand_in.known_history(&qos), None);
            let info = SampleInfo { writer, sequence: 1, source_timestamp: 0 };
            stand_in.receive(reader, info, Payload(vec![0, 1, 0, 0, 5]));
            assert_eq!(stand_in.known_history(&qos), Some(5));
            stand_in.choose_carriers(&[]);
        }
    }
}
