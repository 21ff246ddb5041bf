//! Counts the messages of an SQLite bag or of a journal's file.

use super::contents::{Contents, Ending};
use super::faults::Faults;
use crate::error::{at, Result};
use crate::file::index::Index;
use crate::read::journal::Journal;
use crate::read::sqlite::Database;
use std::path::Path;

/// With `is_thorough`, SQLite also checks every page. SQLite reports no byte offsets, so faults have offset 0.
pub(super) fn sqlite(path: &Path, bytes: u64, is_thorough: bool) -> Result<Contents> {
    let (database, mut faults) = (Database::open(path)?, Faults::default());
    let (index, failure) = database.count();
    let damage = if is_thorough { database.check() } else { Vec::new() };
    for what in failure.into_iter().chain(damage) {
        faults.add(0, what);
    }
    let ending = if database.is_cut { Ending::Open { at: bytes } } else { Ending::Closed };
    Ok(Contents { ending, ..Contents::of_index(path, bytes, &index) }.with(faults))
}

/// The journal format has no footer, so a journal file always counts as closed.
pub(super) fn journal(path: &Path, bytes: u64) -> Result<Contents> {
    let (mut journal, mut index, mut troubles) = (Journal::open(path)?, Index::default(), Vec::new());
    journal.descriptions().into_iter().try_for_each(|record| index.describe(record)).map_err(at("read", path))?;
    while let Some((header, _)) = journal.next_whole(&mut troubles).map_err(at("read", path))? {
        index.count_one(header.channel_id, header.log_time);
    }
    let mut faults = Faults::default();
    for what in troubles {
        faults.add(0, what);
    }
    Ok(Contents::of_index(path, bytes, &index).with(faults))
}
