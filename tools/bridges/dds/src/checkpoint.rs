//! A file of the domain with the progress of each publisher and client, from which a restarted bridge continues. The
//! file is a hash table of records with seven words each. On a collision, the newer record displaces the older one.

use shoal_bridge_core::files::Record;
use shoal_bridge_core::time::{Time, timestamp};
use shoal_rmw::{Gid, ServiceInfo};
use std::fs::File;
use std::sync::Arc;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

const SLOTS_PER_SECTION: u64 = 2048;

/// Each section has its own slots, so that many short-lived publishers do not displace the other kinds of entries.
#[derive(Clone, Copy)]
pub(crate) enum Section {
    LatchedWriters,
    VolatileWriters,
    LocalPublishers,
    Bridge,
    LocalClients,
}

#[derive(Clone)]
pub(crate) struct Checkpoint(Arc<File>);

impl Checkpoint {
    pub(crate) fn new(file: File) -> Self {
        Self(Arc::new(file))
    }

    /// Records that a bridge runs.
    pub(crate) fn record_running(&self, now: Time) {
        self.entry(Section::Bridge, &[0; 16]).store([now.0, 0, 0, 0, 0, 0, 0]);
    }

    /// The time since the last [`record_running`](Self::record_running) of any bridge. `None`: there was none.
    pub(crate) fn downtime(&self, now: Time) -> Option<Duration> {
        let [last, ..] = self.entry(Section::Bridge, &[0; 16]).load();
        (last > 0).then(|| now - Time(last))
    }

    /// `key` is a GUID or a GID.
    pub(crate) fn entry(&self, section: Section, key: &[u8; 16]) -> Record {
        let hash = xxh3_64(key);
        Record::new(self.0.clone(), hash, section as u64 * SLOTS_PER_SECTION + hash % SLOTS_PER_SECTION)
    }
}

/// Which requests of a local client any bridge has written to DDS, so that the next bridge writes none of them again.
pub(crate) struct SentRequests {
    entry: Record,
    /// When the entry was created, as a [`timestamp`]. Earlier requests may have been in an entry that was displaced.
    since: i64,
    highest: i64,
}

impl SentRequests {
    pub(crate) fn load(checkpoint: &Checkpoint, client: Gid) -> Self {
        let entry = checkpoint.entry(Section::LocalClients, &client.0);
        let [since, highest, ..] = entry.load().map(|value| value as i64);
        let mut sent = Self { entry, since: if since == 0 { timestamp() } else { since }, highest };
        sent.record(highest);
        sent
    }

    /// Call this before the request is written. If the bridge dies in between, the request counts as sent.
    pub(crate) fn record(&mut self, sequence: i64) {
        self.highest = self.highest.max(sequence);
        self.entry.store([self.since as u64, self.highest as u64, 0, 0, 0, 0, 0]);
    }

    pub(crate) fn may_include(&self, request: &ServiceInfo) -> bool {
        request.sequence <= self.highest || request.source_timestamp <= self.since
    }
}
