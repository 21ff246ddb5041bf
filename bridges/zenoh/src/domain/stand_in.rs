//! The stand-in publisher, which publishes the messages of a remote publisher in the domain.

use super::message::Arrived;
use crate::feed::ends::{Sink, Unpublished};
use crate::format::attachment::Gid;
use crate::format::token::EndpointToken;
use shoal_bridge_core::memory::Account;
use shoal_rmw::{Error, History, Liveliness, Node, Publisher, Qos, Relayed, Reliability, Result};
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zenoh::bytes::ZBytes;

/// How many unacknowledged items a stand-in's work queue may have. The sending bridge sends only one unacknowledged
/// item per consumer, so this is rarely reached.
const ITEMS: usize = 4096;

/// After a publish has timed out, the stand-in refuses messages without waiting until a subscription takes one, or for
/// these times: the first if no subscription reports its progress, and the second otherwise.
const BETWEEN_WAITS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(30)];

/// Why the stand-in of a remote publisher is removed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RemovalCause {
    /// The remote publisher was deleted, as far as the bridge knows.
    Left,
    /// The publisher's link or computer is gone, or this bridge is stopping.
    CutOff,
    /// Another stand-in is going to represent the publisher.
    Replaced,
}

pub(crate) struct StandIn {
    node: Arc<Node>,
    /// The remote publisher, with the topic name that it has in the domain.
    pub(crate) endpoint: EndpointToken,
    publisher: Arc<Publisher>,
    account: Account,
    /// The user's age limit. The publisher has it as its lifespan, so that it also holds for late joiners and for slow
    /// subscriptions.
    max_age: Option<Duration>,
    /// A failure to publish was logged, and no message has been published since.
    has_warned: bool,
    /// When a publish last waited in vain for a KEEP_ALL subscription, and how far the subscriptions had read then.
    stall: Option<(Instant, Vec<(Gid, u64)>)>,
}

impl StandIn {
    pub(crate) fn new(
        node: &Arc<Node>,
        endpoint: &EndpointToken,
        account: Account,
        max_age: Option<Duration>,
    ) -> Result<Self> {
        let longest = max_age.and_then(|max_age| max_age.as_nanos().try_into().ok()).unwrap_or(Qos::INFINITE);
        let qos = Qos { lifespan: endpoint.qos.lifespan.min(longest), ..endpoint.qos };
        let publisher = Publisher::new(node, &endpoint.name, endpoint.type_info(), qos)?;
        if endpoint.qos.liveliness == Liveliness::Automatic {
            publisher.assert_liveliness()?;
        }
        Ok(Self {
            node: node.clone(),
            endpoint: endpoint.clone(),
            publisher,
            account,
            max_age,
            has_warned: false,
            stall: None,
        })
    }

    /// Whether a publish has just timed out, and would probably block and time out again. Such waits are avoided,
    /// because the waiting thread also receives all other topics of its link.
    fn is_stalled(&self) -> bool {
        self.stall.as_ref().is_some_and(|(since, behind)| {
            since.elapsed() < BETWEEN_WAITS[usize::from(!behind.is_empty())] && *behind == self.behind()
        })
    }

    /// Counts a message against the memory quota. With KEEP_LAST, the history is dropped if that makes room for the new
    /// message.
    fn make_room(&mut self, length: usize) -> bool {
        if self.account.add(length) {
            return true;
        }
        let gives_up_history = self.endpoint.qos.history == History::KeepLast && self.account.fits_alone(length);
        if gives_up_history {
            self.renew();
            self.prepare(None);
        }
        gives_up_history && self.account.add(length)
    }
}

/// The errors that these methods ignore occur only after the bridge has left the domain, or after the stream has ended.
impl Sink for StandIn {
    type Payload = ZBytes;

    fn renew(&mut self) {
        match Self::new(&self.node, &self.endpoint, self.account.renewed(), self.max_age) {
            Ok(renewed) => *self = renewed,
            Err(reason) => log::warn!("{:?}: old latched messages stay: {reason}", self.endpoint.name),
        }
    }

    fn prepare(&mut self, lease: Option<Duration>) -> bool {
        if lease.is_some() && self.max_age.take().is_some() {
            // A work queue cannot have a lifespan.
            self.renew();
        }
        // This call makes subscriptions report their progress from the first message on.
        self.behind();
        let made = lease.map_or(Ok(()), |lease| self.publisher.stream().make_queue(ITEMS, lease));
        made.inspect_err(|reason| log::warn!("cannot share the work of {:?}: {reason}", self.endpoint.name)).is_ok()
    }

    fn identity(&self) -> u32 {
        xxhash_rust::xxh3::xxh3_64(&self.publisher.gid()) as u32
    }

    fn publish(
        &mut self,
        payload: &ZBytes,
        at: Range<usize>,
        relayed: Relayed,
    ) -> std::result::Result<u64, Unpublished> {
        if self.is_stalled() {
            return Err(Unpublished::NoRoom);
        }
        let message = Arrived::part(payload, at.start, at.len(), Some(relayed));
        let message = message.filter(|_| self.make_room(at.len())).ok_or(Unpublished::Refused)?;
        let published = self.publisher.publish(&message);
        self.stall = matches!(published, Err(Error::Timeout(_))).then(|| (Instant::now(), self.behind()));
        if let (Err(reason), false) = (&published, std::mem::replace(&mut self.has_warned, published.is_err())) {
            log::warn!("cannot publish a message of {:?} from the network: {reason}", self.endpoint.name);
        }
        published.map_err(|reason| match reason {
            Error::Timeout(_) | Error::Alloc { .. } => Unpublished::NoRoom,
            _ => Unpublished::Refused,
        })
    }

    fn end_day(&mut self) {
        let _ = self.publisher.stream().end_of_day();
    }

    fn finish(&mut self) {
        let _ = self.publisher.stream().finish();
    }

    fn break_off(&mut self) {
        let _ = self.publisher.stand_in().break_off();
    }

    fn was_alive(&mut self, age: Duration) {
        let _ = self.publisher.stand_in().was_alive(age);
    }

    fn behind(&self) -> Vec<(Gid, u64)> {
        let is_reliable = self.endpoint.qos.reliability == Reliability::Reliable;
        is_reliable.then(|| self.publisher.stand_in().behind().ok()).flatten().unwrap_or_default()
    }

    fn is_acknowledged(&self, item: u64) -> bool {
        self.publisher.stand_in().is_acknowledged(item)
    }
}
