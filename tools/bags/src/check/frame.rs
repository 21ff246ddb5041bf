//! Checks single records of an MCAP file that may be corrupted: where they begin and end, and their checksums. A record
//! is *mislabelled* if the opcode or length in its header is wrong, but its fields identify it.
//!
//! A record gives its length twice: in its header, and through the lengths of its fields. In a file that is only
//! truncated, the two agree. If they differ, bytes are corrupted, and the following records can still be found. A
//! record may also be longer than its fields, because MCAP allows later versions to add fields.

use crate::file::frame::{Frame, head};
use crate::file::index::Index;
use crate::file::records::FieldKind::{Fixed, Long, Short, Texts};
use crate::file::records::{HEAD, MESSAGE_FIELDS, PRIVATE, field_kinds, fits};
use binrw::BinReaderExt;
use crc32fast::Hasher;
use mcap::records::{AttachmentHeader, AttachmentIndex, MetadataIndex, Record, op};
use nix::errno::Errno;
use nix::unistd::{Whence, lseek};
use std::fs::File;
use std::io::{Cursor, Read, Result, Take};
use std::os::unix::fs::FileExt;

pub(crate) const BUFFER_SIZE: usize = 1 << 16;

/// A record that is longer than its fields is accepted if this many plausible records follow it.
const CONFIRMING_RECORDS: u32 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Inspection {
    Record(Frame),
    /// The file ends within the record. Has the record's opcode, if the file contains that byte.
    Truncated(Option<u8>),
    /// The bytes are not a record.
    Damaged,
}

/// The record types that can be recognized by their fields when the opcode byte is corrupted.
const BY_FIELDS: [u8; 6] = [op::CHUNK, op::SCHEMA, op::CHANNEL, op::DATA_END, op::ATTACHMENT, op::METADATA];

/// The end offset of the fields that begin at `at`. `None`: the first `length` bytes of the file do not determine it.
fn fields_end(file: &File, opcode: u8, mut at: u64, length: u64) -> Result<Option<u64>> {
    let Some(field_kinds) = field_kinds(opcode) else { return Ok(None) };
    for part in field_kinds {
        let (size, prefix) = match part {
            Fixed(size) => (*size, 0),
            Short | Texts => (0, 4),
            Long => (0, 8),
        };
        let mut bytes = [0; 8];
        if at.saturating_add(prefix) > length {
            return Ok(None);
        }
        file.read_exact_at(&mut bytes[..prefix as usize], at)?;
        let next = u64::from_le_bytes(bytes).checked_add(size).and_then(|size| at.checked_add(prefix + size));
        let Some(next) = next else { return Ok(None) };
        at = next;
    }
    Ok(Some(at))
}

/// Classifies the bytes at offset `start` in a file of `length` bytes.
pub(crate) fn inspect(file: &File, start: u64, length: u64) -> Result<Inspection> {
    let body = start + HEAD as u64;
    if body > length {
        return Ok(Inspection::Truncated(None));
    }
    let (opcode, declared) = head(file, start)?;
    // After a power cut, some file systems leave zeros in place of the last bytes that were written.
    if opcode == 0 && is_zero(file, start, length)? {
        return Ok(Inspection::Truncated(None));
    }
    let fields = fields_end(file, opcode, body, length)?;
    let is_agreed = fields.is_some() && fields == declared;
    let record = |opcode, end, is_mislabelled| Ok(Inspection::Record(Frame { opcode, start, end, is_mislabelled }));
    if let Some(end) = declared.filter(|end| *end <= length) {
        if is_agreed {
            return record(opcode, end, false);
        }
        // The fields disagree with the header. If they fit another record type, the opcode is corrupted.
        let is_message = opcode == op::MESSAGE && end >= body + MESSAGE_FIELDS;
        for kind in BY_FIELDS {
            if !is_message && fields_end(file, kind, body, length)? == declared {
                return record(kind, end, true);
            }
        }
        // A corrupted, larger length may point at another record by chance, and would hide all records in between.
        // Prefer the end of the fields if a record certainly begins there.
        if let Some(fields) = fields.filter(|fields| *fields < end)
            && surely_begins(file, fields, length)?
        {
            return record(opcode, fields, true);
        }
        // Later versions of the format may add fields.
        if (is_message || opcode >= PRIVATE || field_kinds(opcode).is_some()) && may_begin(file, end, length)? {
            return record(opcode, end, false);
        }
    }
    // The declared length leads nowhere, so try the end of the fields.
    if let Some(end) = fields.filter(|end| *end <= length)
        && may_begin(file, end, length)?
    {
        return record(opcode, end, true);
    }
    // A record that extends past the end of the file is truncated if its lengths agree, or no record follows it.
    let is_long = declared.is_none_or(|end| end > length) && (opcode == op::MESSAGE || field_kinds(opcode).is_some());
    if is_long && (is_agreed || find(file, start + 1, length)? == length) {
        Ok(Inspection::Truncated(Some(opcode)))
    } else {
        Ok(Inspection::Damaged)
    }
}

/// Whether a complete record begins at `at` whose header and fields give the same length.
fn surely_begins(file: &File, at: u64, length: u64) -> Result<bool> {
    let Some(frame) = Frame::read(file, at, length)? else { return Ok(false) };
    Ok(fields_end(file, frame.opcode, frame.body(), length)? == Some(frame.end))
}

/// Whether a plausible record begins at `at`, or the file ends there.
fn may_begin(file: &File, at: u64, length: u64) -> Result<bool> {
    may_begin_with(file, at, length, CONFIRMING_RECORDS)
}

/// Like [`may_begin`], but checks at most `more` of the following records.
fn may_begin_with(file: &File, at: u64, length: u64, more: u32) -> Result<bool> {
    /// A message record with more bytes than this is implausible.
    const MAX_RECORD_BYTES: u64 = 1 << 32;
    let body = at + HEAD as u64;
    if body > length {
        return Ok(true);
    }
    let (opcode, declared) = head(file, at)?;
    let Some(end) = declared else { return Ok(false) };
    Ok(match opcode {
        op::MESSAGE => (body + MESSAGE_FIELDS..body + MAX_RECORD_BYTES).contains(&end),
        PRIVATE.. => end <= length,
        _ if field_kinds(opcode).is_none() => false,
        _ => match fields_end(file, opcode, body, length)? {
            Some(fields) if fields < end && end <= length => more == 0 || may_begin_with(file, end, length, more - 1)?,
            Some(fields) => fields == end,
            None => end > length,
        },
    })
}

/// The first offset from `at` on where two plausible records follow each other. Returns `length` if there is none.
pub(crate) fn find(file: &File, mut at: u64, length: u64) -> Result<u64> {
    let mut buffer = vec![0; BUFFER_SIZE];
    while at + HEAD as u64 <= length {
        let size = buffer.len().min((length - at) as usize);
        file.read_exact_at(&mut buffer[..size], at)?;
        for (place, head) in (at..).zip(buffer[..size].windows(HEAD)) {
            let end =
                head[1..].try_into().map(u64::from_le_bytes).unwrap_or(u64::MAX).saturating_add(place + HEAD as u64);
            if (op::HEADER..=op::DATA_END).contains(&head[0])
                && end <= length
                && may_begin(file, place, length)?
                && may_begin(file, end, length)?
            {
                return Ok(place);
            }
        }
        at += (size - HEAD + 1) as u64;
    }
    Ok(length)
}

/// Whether a file of `length` bytes has only zeros from `at` on. Holes are not read.
pub(crate) fn is_zero(file: &File, mut at: u64, length: u64) -> Result<bool> {
    static ZEROS: [u8; BUFFER_SIZE] = [0; BUFFER_SIZE];
    let mut buffer = vec![0; BUFFER_SIZE];
    loop {
        match lseek(file, at as i64, Whence::SeekData) {
            Ok(data) => at = data as u64,
            Err(Errno::ENXIO) => return Ok(true),
            Err(error) => return Err(error.into()),
        }
        if at >= length {
            return Ok(true);
        }
        let size = buffer.len().min((length - at) as usize);
        file.read_exact_at(&mut buffer[..size], at)?;
        if buffer[..size] != ZEROS[..size] {
            return Ok(false);
        }
        at += size as u64;
    }
}

pub(crate) struct SequentialReader<'a> {
    file: &'a File,
    pub(crate) at: u64,
    /// The checksum of all bytes from the starting offset up to `at`.
    pub(crate) crc: Hasher,
}

impl<'a> SequentialReader<'a> {
    pub(crate) fn new(file: &'a File, at: u64) -> SequentialReader<'a> {
        SequentialReader { file, at, crc: Hasher::new() }
    }

    /// Advances to offset `end`. The skipped bytes are read, because the checksum covers them.
    pub(crate) fn skip_to(&mut self, end: u64) -> Result<()> {
        let mut buffer = vec![0; BUFFER_SIZE.min(end.saturating_sub(self.at) as usize)];
        while self.at < end {
            let size = buffer.len().min((end - self.at) as usize);
            self.read_exact(&mut buffer[..size])?;
        }
        Ok(())
    }

    pub(crate) fn until(&mut self, end: u64) -> Take<&mut SequentialReader<'a>> {
        let size = end.saturating_sub(self.at);
        self.take(size)
    }
}

impl Read for SequentialReader<'_> {
    fn read(&mut self, into: &mut [u8]) -> Result<usize> {
        let read = self.file.read_at(into, self.at)?;
        self.crc.update(&into[..read]);
        self.at += read as u64;
        Ok(read)
    }
}

/// The most bytes that are read for the name and the media type of an attachment.
const MAX_HEADER_BYTES: u64 = 1 << 16;

/// The index entry of an attachment or of a metadata record.
pub(crate) enum Auxiliary {
    Attachment(AttachmentIndex),
    Metadata(MetadataIndex),
}

impl Auxiliary {
    /// Reads the record in `frame`. `None`: the record cannot be read, or has a wrong checksum.
    pub(crate) fn read(file: &File, frame: &Frame) -> Result<Option<Auxiliary>> {
        let (offset, length) = (frame.start, frame.end - frame.start);
        if frame.opcode == op::METADATA {
            return Ok(match frame.parse(file)? {
                Some(Record::Metadata(found)) => {
                    Some(Auxiliary::Metadata(MetadataIndex { offset, length, name: found.name }))
                }
                _ => None,
            });
        }
        let mut bytes = vec![0; frame.length().min(MAX_HEADER_BYTES) as usize];
        file.read_exact_at(&mut bytes, frame.body())?;
        if !fits(op::ATTACHMENT, &bytes) {
            return Ok(None);
        }
        let mut cursor = Cursor::new(bytes);
        let Ok((header, data_size)) = BinReaderExt::read_le::<(AttachmentHeader, u64)>(&mut cursor) else {
            return Ok(None);
        };
        // A checksum follows the data.
        if data_size.saturating_add(cursor.position() + 4) > frame.length() {
            return Ok(None);
        }
        if !has_right_checksum(file, frame.body(), frame.body() + cursor.position() + data_size)? {
            return Ok(None);
        }
        let AttachmentHeader { log_time, create_time, name, media_type } = header;
        let found = AttachmentIndex { offset, length, log_time, create_time, data_size, name, media_type };
        Ok(Some(Auxiliary::Attachment(found)))
    }

    /// Adds the entry to the index of a repaired file, in which the record begins at `offset`.
    pub(crate) fn add_to(self, index: &mut Index, offset: u64) {
        match self {
            Auxiliary::Attachment(found) => index.attachments.push(AttachmentIndex { offset, ..found }),
            Auxiliary::Metadata(found) => index.metadata.push(MetadataIndex { offset, ..found }),
        }
    }
}

/// Whether the bytes between two offsets have the checksum that follows them. 0 stands for no checksum.
fn has_right_checksum(file: &File, start: u64, end: u64) -> Result<bool> {
    let mut stored = [0; 4];
    file.read_exact_at(&mut stored, end)?;
    if stored == [0; 4] {
        return Ok(true);
    }
    Ok(checksum(file, start, end)? == u32::from_le_bytes(stored))
}

pub(crate) fn checksum(file: &File, start: u64, end: u64) -> Result<u32> {
    let mut reader = SequentialReader::new(file, start);
    reader.skip_to(end)?;
    Ok(reader.crc.finalize())
}
