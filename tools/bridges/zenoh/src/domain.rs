//! Publishes messages from the network in the domain. `Arrived` presents a Zenoh payload as a message to publish, and
//! `Proxy` is the publisher to which a feed delivers.

use shoal_bridge_core::endpoint::HEADER;
use shoal_bridge_core::handover::MessageNames;
use shoal_bridge_core::local::outbound::{BACKLOG_WARNING, NOTABLE_WAIT};
use shoal_bridge_core::local::publisher::{ProxyPublisher, Unpublished};
use shoal_bridge_core::time::{Time, now, span};
use shoal_bridge_feed::interface::Sink;
use shoal_rmw::tools::Relayed;
use shoal_rmw::{Encapsulation, Error, Gid, Outgoing, Qos};
use std::io::{Read, Seek, SeekFrom};
use std::ops::Range;
use std::time::Duration;
use zenoh::bytes::ZBytes;

/// How many unacknowledged items a proxy's work queue may have. The sending bridge sends only one unacknowledged
/// item per consumer, so this is rarely reached.
const MAX_OPEN_ITEMS: usize = 4096;

/// A serialized message with its header. It is copied once, into shared memory.
pub(crate) struct Arrived<'a> {
    payload: &'a ZBytes,
    /// The offset of the message in the payload.
    at: usize,
    length: usize,
    header: Encapsulation,
    relayed: Option<Relayed>,
    age: Duration,
}

impl<'a> Arrived<'a> {
    /// Wraps a whole payload. `None`: the payload is shorter than an encapsulation header.
    pub(crate) fn new(payload: &'a ZBytes, relayed: Option<Relayed>) -> Option<Self> {
        Self::part(payload, 0, payload.len(), relayed)
    }

    /// As [`new`](Self::new), for one of several messages in a payload.
    pub(crate) fn part(payload: &'a ZBytes, at: usize, length: usize, relayed: Option<Relayed>) -> Option<Self> {
        let mut header = [0; HEADER];
        let fits = length >= HEADER && at.checked_add(length)? <= payload.len();
        let age = Duration::ZERO;
        (fits && read(payload, at, &mut header).is_ok()).then_some(Self { payload, at, length, header, relayed, age })
    }

    /// Sets the origin and number by which subscriptions recognize a duplicate, and the time since the message was
    /// sent.
    pub(crate) fn with_origin(self, relayed: Relayed, age: Duration) -> Self {
        Self { relayed: Some(relayed), age, ..self }
    }
}

fn read(payload: &ZBytes, at: usize, out: &mut [u8]) -> std::io::Result<()> {
    let mut reader = payload.reader();
    reader.seek(SeekFrom::Start(at as u64))?;
    reader.read_exact(out)
}

impl Outgoing for Arrived<'_> {
    fn size(&self) -> shoal_rmw::Result<usize> {
        Ok(self.length - HEADER)
    }

    fn encapsulation(&self) -> Encapsulation {
        self.header
    }

    fn write(&self, out: &mut [u8]) -> shoal_rmw::Result<usize> {
        let read = read(self.payload, self.at + HEADER, out);
        read.map_err(|reason| Error::Other(reason.to_string())).map(|()| out.len())
    }

    fn relayed(&self) -> Option<Relayed> {
        self.relayed
    }

    fn age(&self) -> Duration {
        self.age
    }
}

/// Why the proxy of a remote entity is removed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RemovalCause {
    /// The remote entity was deleted, as far as the bridge knows.
    Left,
    /// The entity's link or computer is gone, or this bridge is stopping.
    CutOff,
    /// Another proxy is going to represent the entity.
    Replaced,
}

/// A proxy publisher at the end of a feed.
pub(crate) struct Proxy {
    pub(crate) local: ProxyPublisher,
    /// When a volatile subscription last joined while others already existed.
    newest_join: Option<Time>,
    /// Identifies messages that a DDS bridge delivers too. `None`: no DDS bridge could carry this publisher.
    pub(crate) names: Option<MessageNames>,
}

impl Proxy {
    pub(crate) fn new(local: ProxyPublisher) -> Self {
        Self { local, newest_join: None, names: None }
    }

    /// The age with which a message is published: its true age, or zero. The true age is needed for a lifespan, and so
    /// that a volatile subscription skips what was sent before it joined. But with a deadline the age is always zero,
    /// because a deadline also counts from the send time, and would be missed early.
    fn age_in_domain(&mut self, age: Duration, is_history: bool) -> Duration {
        let Qos { lifespan, deadline, .. } = *self.local.publisher().qos();
        let precedes_newcomer =
            !is_history && self.newest_join.is_some_and(|joined| now() - joined + NOTABLE_WAIT < age);
        let has_lifespan = span(lifespan).is_some()
            || self.local.publisher().as_proxy().any_subscription(|requested| requested.has_lifespan());
        if span(deadline).is_none() && (precedes_newcomer || has_lifespan) {
            return age;
        }
        if precedes_newcomer {
            self.newest_join = None;
            log::warn!("{:?}: {BACKLOG_WARNING}", self.local.endpoint().name);
        }
        Duration::ZERO
    }
}

/// The errors that these methods ignore occur only after the bridge has left the domain, or after the stream has ended.
impl Sink for Proxy {
    type Payload = ZBytes;

    fn length(payload: &ZBytes) -> usize {
        payload.len()
    }

    fn renew(&mut self) {
        self.local.renew();
    }

    fn on_new_subscription(&mut self) {
        self.newest_join = Some(now());
    }

    fn prepare(&mut self, lease: Option<Duration>) -> bool {
        if lease.is_some() {
            // A work queue cannot have a lifespan.
            self.local.remove_max_age();
            // Every item has to reach a consumer, so do not skip those that DDS has delivered.
            self.names = None;
        }
        // This call makes subscriptions report their progress from the first message on.
        self.behind();
        let made = lease.map_or(Ok(()), |lease| self.local.publisher().stream().make_queue(MAX_OPEN_ITEMS, lease));
        made.inspect_err(|reason| log::warn!("cannot share the work of {:?}: {reason}", self.local.endpoint().name))
            .is_ok()
    }

    fn identity(&self) -> u32 {
        xxhash_rust::xxh3::xxh3_64(&self.local.publisher().gid().0) as u32
    }

    fn publish(
        &mut self,
        payload: &ZBytes,
        at: Range<usize>,
        relayed: Relayed,
        age: Duration,
    ) -> Result<u64, Unpublished> {
        let Some(message) = Arrived::part(payload, at.start, at.len(), None) else {
            // The sender or a bridge on the way has stripped the bytes, because the message exceeds a quota.
            self.local.report_too_long(at.len());
            return Err(Unpublished::Refused);
        };
        let relayed = match &mut self.names {
            Some(names) => names.name(now(), &self.local.endpoint().name, relayed, age).ok_or(Unpublished::Refused)?,
            None => relayed,
        };
        let age = self.age_in_domain(age, relayed.is_history);
        self.local.publish(now(), &message.with_origin(relayed, age))
    }

    fn missing_on_both_bridges(&mut self, count: u64, before: i64) -> u64 {
        self.names.as_ref().map_or(count, |names| names.lost(now(), count, before))
    }

    fn count_lost(&mut self, count: u64) {
        self.local.count_lost(count);
    }

    fn count_lost_history(&mut self, count: u64, counted_at: Option<Time>) {
        self.local.count_lost_history(count, counted_at.map(|at| now() - at));
    }

    fn count_lost_for_joiner(&mut self, count: u64, counted_at: Option<Time>) {
        self.local.count_lost_for_joiner(count, counted_at.map(|at| now() - at));
    }

    fn end_day(&mut self) {
        let _ = self.local.publisher().stream().end_of_day();
    }

    fn finish(&mut self) {
        let _ = self.local.publisher().stream().finish();
    }

    fn mark_broken(&mut self) {
        let _ = self.local.publisher().as_proxy().mark_broken();
    }

    fn assert_liveliness(&mut self, age: Duration) {
        self.local.assert_liveliness(age);
    }

    fn behind(&self) -> Vec<(Gid, u64)> {
        self.local.behind()
    }

    fn is_acknowledged(&self, item: u64) -> bool {
        self.local.publisher().as_proxy().is_acknowledged(item)
    }
}
