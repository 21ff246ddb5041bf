//! Reads a whole file, and reports its contents and its faults.
//!
//! - `frame`: finds the bounds of a record, even if some of its bytes are corrupted
//! - `source`, `chunk`: reading in a small buffer, and comparing a chunk with its indexes
//! - `extra`: attachments and metadata
//! - `closing`, `summary`: the summary and the footer of a file
//! - `scan`: the whole file
//! - `packed`, `stored`: an MCAP file that was compressed as a whole; SQLite bags and journals
//! - `contents`: the result

pub(crate) mod chunk;
pub(crate) mod closing;
pub(crate) mod contents;
mod extra;
pub(crate) mod faults;
pub(crate) mod frame;
mod packed;
pub(crate) mod scan;
mod source;
pub(crate) mod stored;
pub(crate) mod summary;

use crate::error::{at, Error, Result};
use crate::file::format::{self, Storage};
use crate::file::lock;
use crate::read::notes::repair_mark;
use contents::Contents;
use scan::Scan;
use std::fs::File;
use std::path::Path;

/// Reads a whole file, and reports its contents and its faults. Does not change the file, and uses small buffers.
///
/// # Errors
/// The file cannot be read, or is not an MCAP file, an SQLite bag or a journal.
pub fn validate(path: &Path) -> Result<Contents> {
    let contents = read(path, true)?;
    Ok(Contents { repair_mark: repair_mark(path), ..contents })
}

/// The contents of a file, from its index if it has one. Reading only the index finds no faults.
pub(crate) fn summarize(path: &Path) -> Result<Contents> {
    read(path, false)
}

fn read(path: &Path, is_thorough: bool) -> Result<Contents> {
    let file = File::open(path).map_err(at("open", path))?;
    let found = file.metadata().map_err(at("read", path))?;
    if found.is_dir() {
        return Err(Error::Folder { path: path.to_owned() });
    }
    // A file of unknown format may be an MCAP file whose first bytes are corrupted.
    let (storage, packing) = format::of(path, &file).unwrap_or((Storage::Mcap, None));
    let contents = match (storage, packing) {
        (Storage::Mcap, None) => mcap_file(path, &file, found.len(), is_thorough),
        (Storage::Mcap, Some(packing)) => packed::validate(path, &file, packing, found.len()),
        (Storage::Sqlite, _) => stored::sqlite(path, found.len(), is_thorough),
        (Storage::Journal, _) => stored::journal(path, found.len()),
    };
    Ok(Contents { storage, packing, ..contents? })
}

fn mcap_file(path: &Path, file: &File, bytes: u64, is_thorough: bool) -> Result<Contents> {
    let index = if is_thorough { None } else { summary::read(file).map_err(at("read", path))? };
    if let Some(index) = index.filter(|index| index.describes_all()) {
        return Ok(Contents::of_index(path, bytes, &index));
    }
    // Check the lock before the scan. If the recorder has ended, the scan then sees everything that it wrote.
    let is_growing = lock::is_held(file).map_err(at("ask for the lock of", path))?;
    let scan = Scan::read(file).map_err(at("read", path))?;
    Ok(Contents::of(path, scan.ok_or_else(|| format::error(path, file))?, is_growing))
}
