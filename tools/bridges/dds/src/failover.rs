//! Decides what DDS carries although a Zenoh bridge shows it, because the Zenoh link is silent.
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

/// How often the bridge decides, while both bridges reach a robot.
pub(crate) const INTERVAL: Duration = Duration::from_millis(100);

/// What DDS has to carry although a Zenoh bridge shows it.
#[derive(Default, PartialEq)]
pub(crate) struct Failover {
    /// The robots that do not answer the Zenoh bridge.
    pub(crate) silent_sites: HashSet<Site>,
    /// The writers whose messages Zenoh does not deliver.
    pub(crate) writers: HashSet<Guid>,
}

impl Failover {
    /// `in_both` are the publishers that both bridges show. Also drops the waiting messages that Zenoh has delivered.
    pub(crate) fn find(now: Time, handover: &Handover, in_both: &HashMap<Guid, Key>, inward: &Inward) -> Self {
        let Some(silent_sites) = handover.silent_sites() else {
            inward.drop_delivered(now, |_, timestamps| timestamps.clear());
            return Self::default();
        };
        let mut writers = inward.drop_delivered(now, |key, timestamps| handover.keep_undelivered(key, timestamps));
        let shown = in_both.iter().filter(|(_, key)| handover.is_other_silent(now, **key));
        writers.extend(shown.map(|(writer, _)| *writer));
        Self { silent_sites, writers }
    }
}
