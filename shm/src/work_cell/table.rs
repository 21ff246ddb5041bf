//! The table of a work queue: a file beside its producer's segments, into which every consumer may write. It has a cell
//! for each item of the window, which records which consumer has claimed an item, and whether the item is acknowledged.
//!
//! ```text
//! byte 0   {lease in ms:32 | window:17 | magic:15}
//!     64   a cell of two words for each item of the window
//! ```

use super::{CELL_WORDS, Cell, Clock};
use crate::futex::Deadline;
use crate::segment::{CreateError, DomainDir, OpenError, Segment};
use crate::sync::{AtomicU64, Ordering};
use std::path::PathBuf;

const HEADER: usize = 64;
const MAGIC: u64 = 0x5155;
const MAGIC_BITS: u32 = 15;
const WINDOW_BITS: u32 = 17;

/// The maximum number of unacknowledged items in a queue.
pub const MAX_ITEMS: u32 = 1 << 16;

/// Why the table of a queue cannot be used.
#[derive(Debug)]
pub enum TableError {
    /// This process lacks the file descriptors or the memory to map the table. A later attempt may succeed.
    Refused(OpenError),
    /// The table has invalid contents, or has lost pages.
    Damaged {
        /// The file.
        path: PathBuf,
    },
}

/// The states of the items of one producer.
pub struct Table {
    segment: Segment,
    window: u64,
    /// How long a claim lasts, in µs.
    lease: u64,
    path: PathBuf,
}

impl Table {
    /// Makes the table for `window` items, at most [`MAX_ITEMS`], each of which is claimed for `lease` milliseconds.
    ///
    /// # Errors
    /// There is no shared memory.
    pub fn create(dir: &DomainDir, name: &str, window: u32, lease: u32) -> Result<Table, CreateError> {
        let window = u64::from(window.min(MAX_ITEMS));
        let len = file_len(window);
        let segment = Segment::create_growing(dir, name, len)?;
        if let Err(error) = segment.reserve_pages(0, len) {
            let _ = dir.unlink(name);
            return Err(error);
        }
        let table = Table { segment, window, lease: u64::from(lease) * 1000, path: dir.path_of(name) };
        // The header is one word, so a consumer that opens the file finds a complete header or none. The cells are zero
        // until items are sent.
        let header = u64::from(lease) << 32 | window << MAGIC_BITS | MAGIC;
        for word in table.words(0, 1) {
            word.store(header, Ordering::Relaxed);
        }
        Ok(table)
    }

    /// Opens the table of a peer that has already sent a sample. `Ok(None)` if there is no such file, which means that
    /// the peer is an ordinary publisher.
    ///
    /// # Errors
    /// See [`TableError`].
    pub fn open(dir: &DomainDir, name: &str) -> Result<Option<Table>, TableError> {
        let path = dir.path_of(name);
        let damaged = || TableError::Damaged { path: path.clone() };
        let open_mapped = |len| match Segment::open_rw(dir, name, len) {
            Ok(segment) => Ok(Some(segment)),
            Err(OpenError::Missing { .. }) => Ok(None),
            Err(error) if error.is_refusal() => Err(TableError::Refused(error)),
            Err(_) => Err(damaged()),
        };
        let Some(head) = open_mapped(HEADER)? else { return Ok(None) };
        let header = head.words(0, 1).map_or(0, |word| word[0].load(Ordering::Relaxed));
        let window = header >> MAGIC_BITS & ((1 << WINDOW_BITS) - 1);
        if header & ((1 << MAGIC_BITS) - 1) != MAGIC || !(1..=u64::from(MAX_ITEMS)).contains(&window) {
            return Err(damaged());
        }
        let segment = open_mapped(file_len(window))?;
        Ok(segment.map(|segment| Table { segment, window, lease: (header >> 32) * 1000, path }))
    }

    fn words(&self, at: usize, count: usize) -> &[AtomicU64] {
        self.segment.words(at, count).unwrap_or(&[])
    }

    /// The maximum number of unacknowledged items in this queue.
    pub fn window(&self) -> u64 {
        self.window
    }

    /// The time now, and how long a claim lasts.
    pub fn clock(&self) -> Clock {
        Clock { now: Deadline::now().nanos() / 1000, lease: self.lease }
    }

    /// The cell of an item.
    pub fn cell(&self, item: u64) -> Option<Cell<'_>> {
        Cell::of(self.words(HEADER, self.window as usize * CELL_WORDS), item)
    }

    /// Prepares the cell for an item that is about to be sent, as unclaimed.
    ///
    /// # Errors
    /// [`TableError::Damaged`]: the table has lost pages, so no consumer would see the item.
    pub fn open_item(&self, item: u64) -> Result<(), TableError> {
        if let Some(cell) = self.cell(item) {
            cell.open(item);
        }
        if self.segment.is_whole() { Ok(()) } else { Err(self.damaged()) }
    }

    /// Checks that an item's cell has survived any truncation of the file.
    ///
    /// # Errors
    /// [`TableError::Damaged`]: it is no longer known whether this item, which was sent, is acknowledged.
    pub fn check(&self, item: u64) -> Result<(), TableError> {
        match self.cell(item) {
            Some(cell) if cell.is_lost() => Err(self.damaged()),
            _ => Ok(()),
        }
    }

    fn damaged(&self) -> TableError {
        TableError::Damaged { path: self.path.clone() }
    }

    /// Whether an item that was sent is acknowledged. Items count from 1, and item 0 counts as acknowledged.
    pub fn is_done(&self, item: u64) -> bool {
        self.cell(item).is_none_or(|cell| cell.is_done(item))
    }

    /// The last item up to which all items are acknowledged. `floor` is an earlier result, from which the search
    /// starts.
    pub fn done_up_to(&self, floor: u64, head: u64) -> u64 {
        // Items older than the window are acknowledged, because their cells were reused.
        let start = floor.max(head.saturating_sub(self.window)).min(head);
        (start + 1..=head).take_while(|item| self.is_done(*item)).last().unwrap_or(start)
    }
}

fn file_len(window: u64) -> usize {
    HEADER + window as usize * CELL_WORDS * 8
}
