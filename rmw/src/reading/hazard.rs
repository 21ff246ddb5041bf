//! The hazard word that protects a sample's memory while this process reads it. A reader stores in this shared word
//! which memory it is reading, and the publisher does not reuse that memory meanwhile.

use std::cell::OnceCell;

use shoal_registry::Registry;
use shoal_shm::hazard::{Hazard, HazardSlot};
use shoal_shm::sync::Backoff;

use crate::values::error::{Error, Result};

/// How often a read tries to get a hazard word while all are in use. With the pauses, that takes a second or more.
const HAZARD_TRIES: usize = 20_000;

/// A hazard word of this context, for one read. Loaned messages, which hold a word for long, leave the last few words
/// free for such reads.
pub(crate) fn hazard(registry: &Registry) -> Result<HazardSlot<'_>> {
    acquire(registry).ok_or_else(all_in_use)
}

/// Acquires its [`hazard`] word only when a read needs one. A short sample is copied out of its slot, and needs none.
pub(crate) struct LazyHazard<'a> {
    registry: &'a Registry,
    slot: OnceCell<Option<HazardSlot<'a>>>,
}

impl<'a> LazyHazard<'a> {
    pub(crate) fn new(registry: &'a Registry) -> Self {
        Self { registry, slot: OnceCell::new() }
    }

    /// Call this after a read found nothing. Returns an error if no word was free, in which case the sample may exist.
    pub(crate) fn check_acquired(&self) -> Result<()> {
        match self.slot.get() {
            Some(None) => Err(all_in_use()),
            _ => Ok(()),
        }
    }
}

impl Hazard for LazyHazard<'_> {
    #[inline]
    fn slot(&self) -> Option<&HazardSlot<'_>> {
        self.slot.get_or_init(|| acquire(self.registry)).as_ref()
    }
}

fn acquire(registry: &Registry) -> Option<HazardSlot<'_>> {
    let mut backoff = Backoff::default();
    for _ in 0..HAZARD_TRIES {
        if let Some(slot) = registry.hazards().acquire() {
            return Some(slot);
        }
        backoff.pause();
    }
    None
}

#[cold]
fn all_in_use() -> Error {
    Error::Other("all hazard words of this context are in use: too many threads take at the same time".into())
}
