//! What a bridge records about each publisher and client for its successor, in a file of the domain.
//!
//! The file is a hash table of fixed size. An entry replaces an earlier one whose key has the same place. One `write`
//! stores an entry within one page, so a bridge that is killed leaves the old entry or the new one.

use shoal_bridge_core::time::Time;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

const SLOTS_PER_SECTION: u64 = 2048;

/// The hash of the key, and the values, in little-endian byte order.
type Slot = [[u8; 8]; 8];

pub(crate) type Values = [u64; 7];

/// Short-lived publishers of one section do not displace the entries of the others.
#[derive(Clone, Copy)]
pub(crate) enum Section {
    LatchedWriters,
    VolatileWriters,
    LocalPublishers,
    Bridge,
    LocalClients,
}

#[derive(Clone)]
pub(crate) struct Ledger(Arc<File>);

impl Ledger {
    pub(crate) fn new(file: File) -> Self {
        Self(Arc::new(file))
    }

    /// Records that a bridge runs.
    pub(crate) fn note_running(&self, now: Time) {
        self.entry(Section::Bridge, &[0; 16]).store([now.0, 0, 0, 0, 0, 0, 0]);
    }

    /// How long ago a bridge has last run. `None`: it has not recorded that.
    pub(crate) fn downtime(&self, now: Time) -> Option<Duration> {
        let [last, ..] = self.entry(Section::Bridge, &[0; 16]).load();
        (last > 0).then(|| now - Time(last))
    }

    /// `key` is a GUID or a GID.
    pub(crate) fn entry(&self, section: Section, key: &[u8; 16]) -> Entry {
        let hash = xxh3_64(key);
        let index = section as u64 * SLOTS_PER_SECTION + hash % SLOTS_PER_SECTION;
        Entry { file: self.0.clone(), hash, offset: index * size_of::<Slot>() as u64 }
    }
}

pub(crate) struct Entry {
    file: Arc<File>,
    hash: u64,
    offset: u64,
}

impl Entry {
    /// All values are zero if nothing is recorded.
    pub(crate) fn load(&self) -> Values {
        let mut slot = Slot::default();
        let is_read = self.file.read_exact_at(slot.as_flattened_mut(), self.offset).is_ok();
        let [hash, values @ ..] = slot.map(u64::from_le_bytes);
        if is_read && hash == self.hash {
            values
        } else {
            Values::default()
        }
    }

    /// If the file system is full, the successor finds nothing.
    pub(crate) fn store(&self, values: Values) {
        let mut slot: Slot = [self.hash.to_le_bytes(); 8];
        slot[1..].copy_from_slice(&values.map(u64::to_le_bytes));
        let _ = self.file.write_all_at(slot.as_flattened(), self.offset);
    }
}
