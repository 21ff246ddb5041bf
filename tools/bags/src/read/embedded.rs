//! The copy of the bag's metadata that rosbag2 (since Iron) and `shoal record` store in each MCAP file.
//!
//! A file begins with such a record. Later records replace it.

use crate::check::summary::footer;
use crate::file::description::{RECORD, RECORD_TEXT};
use crate::file::frame::{Frame, MAX_PARSED_RECORD_BYTES};
use crate::file::packed::{FileCompression, unpacked};
use crate::file::records::{HEAD, parse};
use crate::file::writer::LIBRARY_PREFIX;
use crate::topic::yaml::{self, Node};
use mcap::records::{Metadata, Record, op};
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// The newest copy of the metadata in a file.
pub(crate) struct Embedded {
    pub(crate) record: Metadata,
    /// The record is not the one with which the file began. Files of format 1 have no other.
    pub(crate) is_update: bool,
}

impl Embedded {
    /// `None`: the file cannot be read, is not an MCAP file, or has no such record.
    pub(crate) fn of_path(path: &Path) -> Option<Embedded> {
        if !path.is_file() {
            return None;
        }
        let file = File::open(path).ok()?;
        match FileCompression::of(path, &file).ok()? {
            Some(packing) => in_stream(unpacked(path, &file, packing).ok()?),
            None => in_file(&file),
        }
    }

    /// The metadata, without the top-level key of `metadata.yaml`.
    pub(crate) fn root(&self) -> Option<Node> {
        Some(yaml::parse(self.record.metadata.get(RECORD_TEXT)?).ok()?.root)
    }
}

/// Finds the records in the summary, or else among all records.
fn in_file(file: &File) -> Option<Embedded> {
    let length = file.metadata().ok()?.len();
    let frame_at = |start| Frame::read(file, start, length).ok()?;
    let frames = |start| std::iter::successors(frame_at(start), move |frame: &Frame| frame_at(frame.end));
    let header = frame_at(mcap::MAGIC.len() as u64).filter(|frame| frame.opcode == op::HEADER)?;
    let mut offsets = Vec::new();
    if let Some((_, summary)) = footer(file).ok()? {
        for frame in frames(summary).filter(|frame| frame.opcode == op::METADATA_INDEX) {
            if let Ok(Some(Record::MetadataIndex(index))) = frame.parse(file) {
                offsets.push(index.offset);
            }
        }
    }
    if offsets.is_empty() {
        offsets.extend(frames(header.end).filter(|frame| frame.opcode == op::METADATA).map(|frame| frame.start));
    }
    let mut newest_first =
        offsets.into_iter().rev().filter_map(|offset| match frame_at(offset)?.parse(file).ok()?? {
            Record::Metadata(record) if record.name == RECORD => Some(record),
            _ => None,
        });
    Some(Embedded { record: newest_first.next()?, is_update: newest_first.next().is_some() })
}

/// Decompresses a file of `shoal record` to its end. Other recorders store no losses, so their first record suffices.
fn in_stream(mut from: impl Read) -> Option<Embedded> {
    let mut magic = [0; mcap::MAGIC.len()];
    from.read_exact(&mut magic).ok().filter(|()| magic == mcap::MAGIC)?;
    let mut newest = None;
    let mut is_own = false;
    let mut head = [0; HEAD];
    while from.read_exact(&mut head).is_ok() {
        let [opcode, length @ ..] = head;
        if !is_own && matches!(opcode, op::CHUNK | op::MESSAGE) {
            break;
        }
        let mut body = from.by_ref().take(u64::from_le_bytes(length));
        let mut bytes = Vec::new();
        let read = if matches!(opcode, op::HEADER | op::METADATA) && body.limit() <= MAX_PARSED_RECORD_BYTES {
            body.read_to_end(&mut bytes).map(drop)
        } else {
            std::io::copy(&mut body, &mut std::io::sink()).map(drop)
        };
        if read.is_err() {
            break;
        }
        if bytes.is_empty() {
            continue;
        }
        match parse(opcode, &bytes) {
            Some(Record::Header(header)) => is_own = header.library.starts_with(LIBRARY_PREFIX),
            Some(Record::Metadata(record)) if record.name == RECORD => {
                newest = Some(Embedded { record, is_update: newest.is_some() });
            }
            _ => {}
        }
    }
    newest
}
