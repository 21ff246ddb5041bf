//! Adds heartbeats for the readers that answer quickly: after a long message, and after its first repairs.
//!
//! Fast DDS sends heartbeats either periodically, or with nearly every fragment. A reader ignores a heartbeat unless its
//! count is higher than the last one. So once a heartbeat was added, all heartbeats of that writer get their counts here.

use super::path_key::PathKey;
use super::rtps;
use crate::entity::Guid;
use shoal_bridge_core::time::Time;
use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::time::Duration;

/// The counts of Fast DDS would need more than a year to reach this.
const FIRST_COUNT: u32 = 1 << 30;

/// Each heartbeat causes another retransmission of all that is missing, so more would flood a router.
const REPAIRS_PER_MESSAGE: u8 = 3;

/// A repair is complete when Fast DDS has sent no fragment for this long.
const REPAIR_PAUSE: Duration = Duration::from_millis(1);

/// A writer for which heartbeats are added.
#[derive(Default)]
struct Writer {
    /// How many heartbeats have got their counts here.
    counted: u32,
    readers: Vec<Guid>,
    last_message: u64,
    repairs_left: u8,
}

impl Writer {
    fn next_count(&mut self) -> u32 {
        self.counted = self.counted.wrapping_add(1);
        self.counted.wrapping_add(FIRST_COUNT)
    }
}

/// A writer, and the port of a host.
pub(super) type Target = (Guid, PathKey, u16);

#[derive(Default)]
pub(crate) struct Heartbeats {
    writers: HashMap<Guid, Writer>,
    /// The repairs that a heartbeat will follow, each with the time of its last fragment.
    repairs: HashMap<Target, Time>,
}

impl Heartbeats {
    /// Records a new message, and the readers that get heartbeats for it.
    pub(super) fn note_message(&mut self, writer: Guid, readers: Vec<Guid>, sequence: u64) {
        let known = self.writers.entry(writer).or_default();
        *known = Writer { counted: known.counted, readers, last_message: sequence, repairs_left: REPAIRS_PER_MESSAGE };
    }

    /// A datagram that makes those readers report what they lack.
    pub(super) fn next(&mut self, writer: &Guid) -> Option<Vec<u8>> {
        let known = self.writers.get_mut(writer)?;
        let count = known.next_count();
        Some(rtps::heartbeats(writer, &known.readers, &(1..=known.last_message), count))
    }

    /// A datagram that makes all readers at a port stop waiting for the messages before these. A GAP could do that too,
    /// but Fast DDS can hang on a GAP for a message of which another link has brought a part.
    pub(super) fn offer_only(&mut self, writer: &Guid, messages: &RangeInclusive<u64>) -> Vec<u8> {
        let count = self.writers.entry(*writer).or_default().next_count();
        rtps::heartbeats(writer, &[Guid([0; 16])], messages, count)
    }

    /// Call this with each datagram that is not the first transmission of a message.
    pub(super) fn note_repair(&mut self, target: Target, datagram: &[u8], now: Time) {
        let has_repairs_left = self.writers.get(&target.0).is_some_and(|writer| writer.repairs_left > 0);
        if has_repairs_left && rtps::split_preamble(datagram).is_some() {
            self.repairs.insert(target, now);
        }
    }

    pub(super) fn has_repairs(&self) -> bool {
        !self.repairs.is_empty()
    }

    /// The repairs that are complete, and need their heartbeat now.
    pub(super) fn take_repaired(&mut self, now: Time) -> Vec<Target> {
        let is_complete = |(_, last_fragment): &(&Target, &Time)| now - **last_fragment >= REPAIR_PAUSE;
        let complete: Vec<Target> = self.repairs.iter().filter(is_complete).map(|(target, _)| *target).collect();
        for target in &complete {
            self.repairs.remove(target);
            if let Some(writer) = self.writers.get_mut(&target.0) {
                writer.repairs_left = writer.repairs_left.saturating_sub(1);
            }
        }
        complete
    }

    /// The datagram to send in place of one from Fast DDS. `None`: it needs no change.
    pub(super) fn renumber(&mut self, writer: &Guid, datagram: &[u8]) -> Option<Vec<u8>> {
        let known = self.writers.get_mut(writer)?;
        rtps::with_heartbeat_counts(datagram, || known.next_count())
    }

    pub(crate) fn remove(&mut self, writer: &Guid) {
        self.writers.remove(writer);
    }
}
