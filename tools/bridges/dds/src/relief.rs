//! Decides what DDS carries although a Zenoh bridge shows it, because the Zenoh link is silent.
//!
//! The two robots need no protocol for that. The sending one writes to DDS while its Zenoh bridge gets no answer. The
//! receiving one publishes what DDS delivers and Zenoh does not.

use crate::imports::{Imports, Relief};
use crate::inward::Inward;
use shoal_bridge_core::handover::Handover;
use shoal_bridge_core::time::Time;
use std::time::Duration;

/// How often the bridge decides, while both bridges reach a robot.
pub(crate) const INTERVAL: Duration = Duration::from_millis(100);

impl Relief {
    /// Also drops the waiting messages that Zenoh has delivered.
    pub(crate) fn find(now: Time, handover: &Handover, imports: &Imports, inward: &Inward) -> Self {
        let Some(silent_sites) = handover.silent_sites() else {
            inward.drop_delivered(now, |_, timestamps| timestamps.clear());
            return Self::default();
        };
        let mut writers = inward.drop_delivered(now, |key, timestamps| handover.keep_undelivered(key, timestamps));
        let shown = imports.in_both.iter().filter(|(_, key)| handover.is_other_silent(now, **key));
        writers.extend(shown.map(|(writer, _)| *writer));
        Self { silent_sites, writers }
    }
}
