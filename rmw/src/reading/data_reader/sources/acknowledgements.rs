//! How a reader reports its progress to the data writers.

use shoal_registry::{Registry, SlotId, Waker};
use shoal_shm::arena::Cache;
use shoal_shm::credit::AckTable;

use super::source::{JournalLink, Source};
use crate::domain::wakeup::unread_marks::arrived_key;
use crate::reading::data_reader::setup::ReaderSetup;

/// A reader's table of acknowledgements. The table is in shared memory, and tells each data writer how far the reader
/// has read. Its entries are in the order of the reader's sources (the data writers that it reads). A relay or a reader
/// with a filter may have a second entry for each source, under `arrived_key`. Those entries follow all first ones.
pub(super) struct Acknowledgements {
    /// `None` until a data writer needs to know how far the reader has read.
    table: Option<AckTable>,
    /// The table lists the current sources. Replacing the table takes the lock of the context's allocator, so most
    /// scans must not do that.
    is_current: bool,
    /// What the table's second entry for each source means. `None`: each source has only one entry.
    arrival: Option<Arrival>,
    /// The shared memory of the table.
    cache: Cache,
}

/// What a source's second entry means. Up to that sample, the data writer may drop even what the user has not taken.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Arrival {
    /// The reader is a relay, and the samples have arrived on the other computer.
    Remote,
    /// The reader has filtered the samples, and has copies of those that passed.
    Filtered,
}

impl Arrival {
    fn of(self, source: &Source) -> u64 {
        match self {
            Arrival::Remote => source.arrived,
            Arrival::Filtered => source.filtered(),
        }
    }
}

/// There is no shared memory for a new table. The old table stays, and data writers that are not in it wait.
pub(super) struct NoMemory;

impl Acknowledgements {
    pub(super) fn new(cache: Cache, is_enabled: bool) -> Self {
        Self { table: is_enabled.then(AckTable::default), is_current: false, arrival: None, cache }
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.table.is_some()
    }

    pub(super) fn is_current(&self) -> bool {
        self.is_current
    }

    pub(super) fn is_relay(&self) -> bool {
        self.arrival == Some(Arrival::Remote)
    }

    /// Keeps a table from the next [`rebuild`](Self::rebuild) on.
    pub(super) fn enable(&mut self) {
        self.table.get_or_insert_default();
    }

    /// Works like [`enable`](Self::enable), for a table with two entries for each source.
    pub(super) fn enable_with(&mut self, arrival: Arrival) {
        if self.arrival.is_none() {
            self.is_current = false;
        }
        self.arrival = Some(arrival);
        self.enable();
    }

    pub(super) fn mark_stale(&mut self) {
        self.is_current = false;
    }

    /// Writes a source's entries, and wakes the data writer if it waits for them.
    #[inline]
    pub(super) fn acknowledge(&self, registry: &Registry, sources: &[Source], index: usize) {
        let Some(table) = &self.table else { return };
        let source = &sources[index];
        let Some(slot) = source.id.slot() else { return };
        let Some(writer) = registry.graph().writer(slot.index) else { return };
        let acknowledge = |key, entry, sequence| table.acknowledge(&self.cache, key, entry, sequence, writer.wake_at());
        let mut is_awaited = acknowledge(slot.word(), index, source.acknowledged());
        if let Some(arrival) = self.arrival {
            // No publisher blocks on the second entry of a relay.
            is_awaited |= acknowledge(arrived_key(slot), sources.len() + index, arrival.of(source)) && !self.is_relay();
        }
        if is_awaited && let Some(cell) = registry.graph().hot(slot.index) {
            Waker::wake_blocked(registry.graph(), cell);
        }
    }

    /// Replaces the table by one that lists `sources`, and records in `setup` whether the reader has to try again.
    pub(super) fn rebuild(
        &mut self,
        registry: &Registry,
        setup: &ReaderSetup,
        sources: &[Source],
    ) -> Result<(), NoMemory> {
        // A source is postponed if the process lacked descriptors or memory to find its journal.
        let is_postponed = sources.iter().any(|source| matches!(source.journal, JournalLink::Postponed(_)));
        let (Some(table), Some(own)) = (&mut self.table, registry.graph().reader(setup.slot.index)) else {
            setup.set_must_retry(is_postponed);
            return Ok(());
        };
        let mut entries = Vec::with_capacity(sources.len());
        entries.extend(data_writers(sources).map(|(slot, source)| (slot.word(), source.acknowledged())));
        if let Some(arrival) = self.arrival {
            entries.extend(data_writers(sources).map(|(slot, source)| (arrived_key(slot), arrival.of(source))));
        }
        let is_built = table.rebuild(&mut self.cache, own.ack_table(), &entries).is_ok();
        self.is_current = is_built && !is_postponed;
        setup.set_must_retry(!self.is_current);
        if !is_built {
            return Err(NoMemory);
        }
        // Wake blocked data writers: they may have read the old table, with a lower acknowledgement or none.
        for (slot, source) in data_writers(sources) {
            Waker::wake_if_awaited(registry.graph(), slot, source.filtered());
        }
        Ok(())
    }

    pub(super) fn free(&mut self) {
        if let Some(table) = &mut self.table {
            table.free(&mut self.cache);
        }
    }
}

/// The sources that are data writers, with their slots in the registry.
fn data_writers(sources: &[Source]) -> impl Iterator<Item = (SlotId, &Source)> {
    sources.iter().filter_map(|source| Some((source.id.slot()?, source)))
}
