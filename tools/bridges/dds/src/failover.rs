//! Decides which topics fail over to DDS: the Zenoh bridge has a proxy for them, but its link has gone silent.
//!
//! Two robots may be connected by both a Zenoh bridge and a DDS bridge. They need no protocol for a failover. The
//! sending robot writes to DDS while its Zenoh bridge gets no answer. The receiving robot queues what DDS delivers in
//! [`Inward`], and publishes what Zenoh does not deliver. [`Handover`] knows what the local Zenoh bridge has delivered.

use crate::entity::Guid;
use crate::inward::Inward;
use shoal_bridge_core::handover::{Handover, Key};
use shoal_bridge_core::member::Site;
use shoal_bridge_core::time::Time;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

/// How often the decision is repeated while both bridges reach a robot.
pub(crate) const INTERVAL: Duration = Duration::from_millis(100);

#[derive(Default, PartialEq)]
pub(crate) struct Failover {
    /// The robots that do not answer the Zenoh bridge.
    pub(crate) silent_sites: HashSet<Site>,
    /// The writers whose messages Zenoh does not deliver.
    pub(crate) writers: HashSet<Guid>,
}

impl Failover {
    /// Finds the DDS writers to fail over, and drops the queued messages that Zenoh has delivered. `in_both` are the
    /// writers with a proxy from each bridge, each with the key by which both bridges know it.
    pub(crate) fn find(now: Time, handover: &Handover, in_both: &HashMap<Guid, Key>, inward: &Inward) -> Self {
        let Some(silent_sites) = handover.silent_sites() else {
            // Failover is impossible without knowing what Zenoh delivers, so all queued messages are dropped.
            inward.drop_delivered(now, |_, timestamps| timestamps.clear());
            return Self::default();
        };
        // The closure gets the source timestamps of one writer's queued messages, and removes the delivered ones. The
        // result is the writers with a message that has waited too long for Zenoh.
        let mut writers = inward.drop_delivered(now, |key, timestamps| handover.keep_undelivered(key, timestamps));
        let only_on_dds = in_both.iter().filter(|(_, key)| handover.is_other_silent(now, **key));
        writers.extend(only_on_dds.map(|(writer, _)| *writer));
        Self { silent_sites, writers }
    }
}
