//! Recognizes the files `NAME_N.mcap` of `shoal record`: their numbers, their recording, and whether they are closed.

use crate::check::summary::footer;
use crate::file::bag::{OWN_RECORD, RECORDING};
use crate::file::frame::{Frame, MAX_PARSED_RECORD_BYTES};
use crate::file::fs;
use crate::file::packed::{FileCompression, unpacked};
use crate::file::records::{HEAD, parse};
use crate::file::writer::LIBRARY_PREFIX;
use mcap::records::{Record, op};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The endings of files that are compressed as a whole.
pub(super) const PACKED_ENDINGS: &[&str] = &["zstd", "zst", "gz"];

/// For the file `NAME_N.mcap`, returns the path of the file with the number N + `step`.
pub(crate) fn numbered(file: &Path, step: i64) -> Option<PathBuf> {
    let (name, number) = name_and_number(file)?;
    let number = number.checked_add_signed(step)?;
    Some(file.with_file_name(format!("{name}_{number}.mcap")))
}

/// Identifies the recording to which a file belongs.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Recording {
    Id(String),
    /// A folder, or the path of a file without its number. Files of older releases and other programs have no ID.
    Path(PathBuf),
}

pub(crate) fn recording_of(file: &Path) -> Recording {
    if let Some(id) = leading_entry(file, OWN_RECORD, RECORDING) {
        return Recording::Id(id);
    }
    let plain = unpacked_path(file);
    Recording::Path(name_and_number(&plain).map_or_else(|| file.to_owned(), |(name, _)| file.with_file_name(name)))
}

/// The path without the ending of a compression.
pub(super) fn unpacked_path(file: &Path) -> PathBuf {
    if ends_with(file, PACKED_ENDINGS) { file.with_extension("") } else { file.to_owned() }
}

/// The value of `key` in the record `name`, among the metadata records that follow the header of a file.
pub(super) fn leading_entry(path: &Path, name: &str, key: &str) -> Option<String> {
    if !path.is_file() {
        return None;
    }
    let file = File::open(path).ok()?;
    let mut from: Box<dyn Read> = match FileCompression::of(path, &file).ok()? {
        Some(packing) => unpacked(path, &file, packing).ok()?,
        None => Box::new(file),
    };
    let mut magic = [0; mcap::MAGIC.len()];
    from.read_exact(&mut magic).ok().filter(|()| magic == mcap::MAGIC)?;
    loop {
        let mut head = [0; HEAD];
        from.read_exact(&mut head).ok()?;
        let [opcode, length @ ..] = head;
        let length = u64::from_le_bytes(length);
        if !matches!(opcode, op::HEADER | op::METADATA) || length > MAX_PARSED_RECORD_BYTES {
            return None;
        }
        let mut body = Vec::new();
        from.by_ref().take(length).read_to_end(&mut body).ok()?;
        match parse(opcode, &body) {
            Some(Record::Metadata(mut record)) if record.name == name => return record.metadata.remove(key),
            _ => {}
        }
    }
}

pub(crate) fn name_and_number(file: &Path) -> Option<(&str, u64)> {
    let (name, number) = file.file_name()?.to_str()?.strip_suffix(".mcap")?.rsplit_once('_')?;
    Some((name, number.parse().ok()?))
}

/// Whether `shoal record` has written this file.
pub(crate) fn is_own(path: &Path) -> bool {
    let header = || {
        let file = File::open(path).ok()?;
        let frame = Frame::read(&file, mcap::MAGIC.len() as u64, file.metadata().ok()?.len()).ok()??;
        if frame.opcode != op::HEADER {
            return None;
        }
        frame.parse(&file).ok()?
    };
    matches!(header(), Some(Record::Header(header)) if header.library.starts_with(LIBRARY_PREFIX))
}

pub(super) fn ends_with(path: &Path, endings: &[&str]) -> bool {
    path.extension().is_some_and(|end| endings.iter().any(|ending| end == *ending))
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum State {
    Growing,
    /// The recorder has ended without closing the file.
    Open,
    Closed,
}

/// The state of a file of `shoal record`. A file that cannot be opened adds no topics, so it counts as closed.
pub(crate) fn state_of(path: &Path) -> State {
    let Ok(file) = File::open(path) else { return State::Closed };
    if fs::is_locked(&file).unwrap_or(false) {
        State::Growing
    } else if matches!(footer(&file), Ok(Some(_))) {
        State::Closed
    } else {
        State::Open
    }
}
