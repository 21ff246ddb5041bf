//! The files that hold the tables of work queues. A work queue gives each message (item) of a publisher to one
//! consumer, and its table records which items are claimed or acknowledged. `shoal_shm::work_cell` describes the format
//! of the tables.

use std::time::Duration;

use shoal_registry::KEEP_ALL_DEPTH;
use shoal_shm::segment::{ContextFile, DomainDir};
use shoal_shm::work_cell::{MAX_ITEMS, Table, TableError};

use crate::values::error::{Error, Result};

// A KEEP_ALL reader must have room for the most items that a queue can have in flight, or items could be lost.
const _: () = assert!(MAX_ITEMS <= KEEP_ALL_DEPTH);

/// Makes the table of a publisher of this context.
///
/// # Errors
/// `window` (how many items may be in flight) or `lease` (how long a claim lasts) is out of range, or there is no
/// shared memory.
pub(crate) fn create(dir: &DomainDir, context: u64, endpoint: u32, window: usize, lease: Duration) -> Result<Table> {
    let items = u32::try_from(window).ok().filter(|window| (1..=MAX_ITEMS).contains(window));
    let items = items
        .ok_or_else(|| Error::InvalidArgument(format!("a window of {window} items; a queue has 1 to {MAX_ITEMS}")))?;
    let milliseconds = u32::try_from(lease.as_millis()).ok().filter(|lease| *lease > 0).ok_or_else(|| {
        Error::InvalidArgument(format!(
            "a lease of {lease:?}; give 1 ms to {:?}",
            Duration::from_millis(u32::MAX.into())
        ))
    })?;
    Table::create(dir, &ContextFile::Queue(endpoint).name(context), items, milliseconds)
        .map_err(|error| Error::Other(format!("cannot create the table of a work queue: {error}")))
}

/// Opens the table of a peer's publisher that has sent a sample. `Ok(None)` if that publisher is not a work queue.
///
/// # Errors
/// This process lacks the descriptors or memory to map the table, or the table is damaged.
pub fn open(dir: &DomainDir, context: u64, endpoint: u32) -> Result<Option<Table>> {
    Ok(Table::open(dir, &ContextFile::Queue(endpoint).name(context))?)
}

/// Deletes the file of a table. Processes that have mapped the table can still use it.
pub(crate) fn remove(dir: &DomainDir, context: u64, endpoint: u32) {
    let _ = dir.unlink(&ContextFile::Queue(endpoint).name(context));
}

impl From<TableError> for Error {
    fn from(error: TableError) -> Self {
        match error {
            TableError::Refused(error) => error.into(),
            TableError::Damaged { path } => Error::DamagedQueue { path },
        }
    }
}
