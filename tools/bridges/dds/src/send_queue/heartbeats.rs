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

struct Writer {
    count: u32,
    /// The readers need not wait for the messages before this one.
    first_wanted: u64,
}

/// The writers whose heartbeats are changed.
#[derive(Default)]
pub(crate) struct Heartbeats(HashMap<Guid, Writer>);

impl Heartbeats {
    fn writer(&mut self, guid: &Guid) -> &mut Writer {
        self.0.entry(*guid).or_insert(Writer { count: FIRST_COUNT, first_wanted: 1 })
    }

    /// A datagram that makes these readers report which of the messages they lack, and stop waiting for earlier ones.
    pub(super) fn add(&mut self, writer: &Guid, readers: &[Guid], messages: &RangeInclusive<u64>) -> Vec<u8> {
        let known = self.writer(writer);
        known.count = known.count.wrapping_add(1);
        rtps::heartbeats(writer, readers, messages, known.count)
    }

    /// Makes the writer's own heartbeats end the wait for the messages before this one.
    pub(crate) fn give_up_before(&mut self, writer: &Guid, message: u64) {
        self.writer(writer).first_wanted = message;
    }

    /// The datagram to send in place of one from Fast DDS. `None`: it needs no change.
    pub(super) fn rewrite(&mut self, writer: &Guid, datagram: &[u8]) -> Option<Vec<u8>> {
        let known = self.0.get_mut(writer)?;
        rtps::with_heartbeats(datagram, known.first_wanted, || {
            known.count = known.count.wrapping_add(1);
            known.count
        })
    }

    pub(crate) fn remove(&mut self, writer: &Guid) {
        self.0.remove(writer);
    }
}
