//! Helpers to find out what a reader has not read yet: from the unread mask in its [`HotCell`], or from its table of
//! acknowledgements, which has a sequence number for each publisher.

use std::time::Duration;

use shoal_registry::{HotCell, Registry, SlotId};
use shoal_shm::unread;

use crate::values::error::{Error, Result};

/// How often a sleeping thread wakes to check for killed processes, which send no wake-up.
pub(crate) const SWEEP_PERIOD: Duration = Duration::from_millis(500);

/// The bit of a data writer's class in a reader's unread mask.
pub(crate) fn class_bit(slot: SlotId) -> u64 {
    unread::class_of(slot.index)
}

/// The key of an additional entry for a publisher in the table of acknowledgements. For a relay, which represents a
/// subscription on another computer, the entry says how far the samples have arrived there. For a reader with a filter,
/// it says how far the reader has rejected or copied them.
pub(crate) fn arrived_key(publisher: SlotId) -> u64 {
    publisher.word() | 1 << 62
}

/// The key of the entry that says which samples a publisher no longer has to keep for a reliable KEEP_ALL reader.
pub(crate) fn released_key(publisher: SlotId, reader: &HotCell) -> u64 {
    if reader.qos().has_filter() && !reader.qos().is_remote() {
        return arrived_key(publisher);
    }
    publisher.word()
}

pub(crate) fn is_drained(hot: &HotCell, bit: u64) -> bool {
    unread::is_drained(hot.pending(), hot.draining(), bit)
}

/// The hot cell of one of this context's own slots.
pub(crate) fn hot_cell(registry: &Registry, slot: SlotId) -> Result<&HotCell> {
    registry.graph().hot(slot.index).ok_or_else(|| out_of_range(slot))
}

#[cold]
fn out_of_range(slot: SlotId) -> Error {
    Error::Other(format!("registry slot {} is out of range", slot.index))
}

/// Whether a reader has unread samples of this class, and can still take them.
#[inline]
pub(crate) fn wants_unread(registry: &Registry, reader: &HotCell, bit: u64) -> bool {
    !is_drained(reader, bit) && !registry.graph().has_shut_down(reader)
}
