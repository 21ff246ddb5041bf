//! Counts the messages of an SQLite bag or of a journal's file.

use super::contents::{Contents, Ending};
use super::faults::Faults;
use crate::error::{at, Result};
use crate::file::format::Storage;
use crate::file::index::Index;
use crate::file::packed::is_packed;
use crate::read::journal::Journal;
use crate::read::sqlite::Database;
use std::path::Path;

/// With `is_thorough`, SQLite also checks every page. SQLite reports no byte offsets, so faults have offset 0.
pub(super) fn sqlite(path: &Path, bytes: u64, is_thorough: bool) -> Result<Contents> {
    let (database, mut faults) = (Database::open(path)?, Faults::default());
    let (index, failure) = database.count();
    let damage = if is_thorough { database.check() } else { Vec::new() };
    let cut = database.is_cut.then(|| "it has lost its end, as in a short copy".to_owned());
    for what in cut.into_iter().chain(failure).chain(damage) {
        faults.add(0, what);
    }
    let ending = if database.is_cut { Ending::Open { at: bytes } } else { Ending::Closed };
    Ok(Contents { ending, lacks_checksums: true, ..Contents::of_index(path, bytes, &index) }.with(faults))
}

/// The contents of an SQLite bag without the counts of its topics, and the number of all its messages. `None`: the
/// file is something else, or is damaged.
pub(crate) fn sqlite_outline(path: &Path) -> Option<(Contents, u64)> {
    Storage::of(path).filter(|storage| *storage == Storage::Sqlite && !is_packed(path))?;
    let (index, messages) = Database::open(path).ok()?.outline()?;
    Some((Contents { storage: Storage::Sqlite, ..Contents::of_index(path, 0, &index) }, messages))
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
