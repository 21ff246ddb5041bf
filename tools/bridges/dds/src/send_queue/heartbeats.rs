//! Adds heartbeats to those of Fast DDS, which sends them either periodically, or with nearly every fragment.
//!
//! A reader ignores a heartbeat unless its count is higher than the last one. So once a heartbeat was added, all heartbeats
//! of that writer get their counts here.

use super::rtps;
use crate::entity::Guid;
use std::collections::HashMap;
use std::ops::RangeInclusive;

/// The counts of Fast DDS would need more than a year to reach this.
const FIRST_COUNT: u32 = 1 << 30;

/// The last count of each writer for which heartbeats are added.
#[derive(Default)]
pub(crate) struct Heartbeats(HashMap<Guid, u32>);

impl Heartbeats {
    /// A datagram that makes these readers report which of the messages they lack, and stop waiting for earlier ones.
    pub(super) fn add(&mut self, writer: &Guid, readers: &[Guid], messages: &RangeInclusive<u64>) -> Vec<u8> {
        let count = self.0.entry(*writer).or_insert(FIRST_COUNT);
        *count = count.wrapping_add(1);
        rtps::heartbeats(writer, readers, messages, *count)
    }

    /// The datagram to send in place of one from Fast DDS. `None`: it needs no change.
    pub(super) fn renumber(&mut self, writer: &Guid, datagram: &[u8]) -> Option<Vec<u8>> {
        let count = self.0.get_mut(writer)?;
        rtps::with_heartbeat_counts(datagram, || {
            *count = count.wrapping_add(1);
            *count
        })
    }

    pub(crate) fn remove(&mut self, writer: &Guid) {
        self.0.remove(writer);
    }
}
