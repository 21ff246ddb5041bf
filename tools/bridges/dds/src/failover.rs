//! Decides which topics fail over to DDS: the Zenoh bridge has a proxy for them, but its link has gone silent.
//!
//! The two robots need no protocol for that. The sending robot writes to DDS while its Zenoh bridge gets no answer. The
//! receiving robot publishes what DDS delivers and Zenoh does not.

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
    /// `in_both` are the publishers with a proxy from each bridge. Also drops the queued messages that Zenoh delivered.
    pub(crate) fn find(now: Time, handover: &Handover, in_both: &HashMap<Guid, Key>, inward: &Inward) -> Self {
        let Some(silent_sites) = handover.silent_sites() else {
            // Failover is impossible without knowing what Zenoh delivers, so all queued messages are dropped.
            inward.drop_delivered(now, |_, timestamps| timestamps.clear());
            return Self::default();
        };
        let mut writers = inward.drop_delivered(now, |key, timestamps| handover.keep_undelivered(key, timestamps));
        let shown = in_both.iter().filter(|(_, key)| handover.is_other_silent(now, **key));
        writers.extend(shown.map(|(writer, _)| *writer));
        Self { silent_sites, writers }
    }
}
