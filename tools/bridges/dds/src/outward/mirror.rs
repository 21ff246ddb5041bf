//! The DDS writers of local publishers, and the state that the writers of one topic share. The main loop creates the
//! writers and registers them in [`Mirrors`]. The threads of the topics look them up there, and write to them.

use crate::checkpoint::Checkpoint;
use crate::deliveries::SuspectedLoss;
use crate::entity::{Guid, peer_name};
use crate::error::Result;
use crate::payload::Payload;
use crate::writer::{Writer, WriterFactory};
use parking_lot::Mutex;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::losses::Losses;
use shoal_bridge_core::policy::{Budget, Congestion, Policy};
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::{Counter, Traffic};
use shoal_rmw::{Gid, History};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

pub(super) struct Mirror {
    factory: WriterFactory,
    /// With the name on DDS.
    pub(super) endpoint: Endpoint,
    pub(super) writer: Mutex<Box<dyn Writer>>,
    pub(super) created: Time,
    /// The publisher's number of the last message that was written.
    pub(super) last_written: AtomicU64,
}

impl Mirror {
    /// The user's settings for the topic become QoS policies of the writer, so that they also hold for retransmissions.
    pub(super) fn new(
        factory: &WriterFactory,
        mut endpoint: Endpoint,
        policy: &Policy,
        now: Time,
    ) -> Result<Arc<Self>> {
        let qos = &mut endpoint.qos;
        let max_age = policy.max_age.and_then(|age| i64::try_from(age.as_nanos()).ok());
        qos.lifespan = qos.lifespan.min(max_age.unwrap_or(i64::MAX));
        if policy.congestion == Some(Congestion::Block) {
            qos.history = History::KeepAll;
        }
        if policy.drops() && !policy.is_limited() {
            log::warn!("{:?}: congestion=drop has no effect on DDS without rate= or bytes=", endpoint.name);
        }
        let writer = Mutex::new(factory(&endpoint)?);
        Ok(Arc::new(Self { factory: factory.clone(), endpoint, writer, created: now, last_written: AtomicU64::new(0) }))
    }

    /// Replaces the writer with an empty one. The bridge does not read a forwarded publisher that has no DDS readers,
    /// so the old writer's history would be outdated by the time the next reader comes.
    pub(super) fn clear_history(&self) {
        match (self.factory)(&self.endpoint) {
            Ok(empty) => *self.writer.lock() = empty,
            Err(reason) => log::warn!("{:?}: old latched messages stay on DDS: {reason}", self.endpoint.name),
        }
    }
}

/// What the bridge knows about a local publisher.
pub(super) enum Lookup {
    Mirrored(Arc<Mirror>),
    /// The publisher must not cross.
    Hidden,
    /// The writer could not be created. The main loop will try again.
    Failed,
    /// The main loop has not handled the publisher yet, or the publisher has left.
    Unknown,
}

pub(super) struct Mirrors {
    /// `None`: the writer could not be created.
    writers: Mutex<HashMap<Gid, Option<Arc<Mirror>>>>,
    hidden: Mutex<HashSet<Gid>>,
    /// The context of this bridge, whose ID is the first half of each proxy's GID.
    own_context: u64,
}

impl Mirrors {
    pub(super) fn new(own_context: u64) -> Self {
        Self { writers: Mutex::default(), hidden: Mutex::default(), own_context }
    }

    pub(super) fn insert(&self, gid: Gid, mirror: Option<Arc<Mirror>>) {
        self.writers.lock().insert(gid, mirror);
    }

    /// Destroying the writer takes a while, so the caller does that after the lock is released.
    pub(super) fn remove(&self, gid: &Gid) -> Option<Arc<Mirror>> {
        self.writers.lock().remove(gid).flatten()
    }

    pub(super) fn hide(&self, publishers: HashSet<Gid>) {
        *self.hidden.lock() = publishers;
    }

    pub(super) fn find(&self, gid: &Gid) -> Lookup {
        match self.writers.lock().get(gid) {
            Some(mirror) => mirror.clone().map_or(Lookup::Failed, Lookup::Mirrored),
            // With `--forward`, relays match the proxies of DDS writers, whose messages are on DDS already.
            None if gid.0.starts_with(&self.own_context.to_le_bytes()) => Lookup::Hidden,
            None if self.hidden.lock().contains(gid) => Lookup::Hidden,
            None => Lookup::Unknown,
        }
    }
}

/// The state that the writers of one topic share.
pub(super) struct TopicState {
    /// The name in the domain.
    pub(super) topic: String,
    pub(super) budget: Budget,
    pub(super) counter: Counter,
    pub(super) buffer: Payload,
    pub(super) checkpoint: Checkpoint,
}

impl TopicState {
    /// Reads the acknowledgements of these reliable readers, and reports the messages that they may have lost.
    pub(super) fn review_deliveries(&self, now: Time, writer: &mut dyn Writer, readers: &[Guid], losses: &mut Losses) {
        let review = writer.review_deliveries(now, readers);
        self.counter.add(Traffic { unknown: review.unknown, ..Traffic::default() });
        for SuspectedLoss { reader, is_silent } in review.suspected_losses {
            let address = writer.host(&reader).map_or_else(|| peer_name(reader.participant()), |host| host.to_string());
            let sign = if is_silent { "does not answer" } else { "has asked for some of them again" };
            let reason = format!(
                "newer ones have replaced them before a reliable DDS reader at {address} acknowledged them. The reader \
                 {sign}"
            );
            losses.report_doubt(reader.0, now, &self.topic, reason);
        }
    }
}
