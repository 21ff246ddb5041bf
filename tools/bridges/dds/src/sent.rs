//! Which requests of a local client any bridge has written to DDS, so that the next bridge writes none of them again.

use crate::ledger::{Ledger, Section};
use shoal_bridge_core::files::Record;
use shoal_bridge_core::time::timestamp;
use shoal_rmw::{Gid, ServiceInfo};

pub(crate) struct SentRequests {
    entry: Record,
    /// Nothing is known of the requests before this [`timestamp`]. Another client may have displaced the entry.
    since: i64,
    highest: i64,
}

impl SentRequests {
    pub(crate) fn load(ledger: &Ledger, client: Gid) -> Self {
        let entry = ledger.entry(Section::LocalClients, &client.0);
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
