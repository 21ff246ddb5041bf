//! Builds the index entries for the attachment and metadata records of an MCAP file.

use super::source::SequentialReader;
use crate::file::fields::fits;
use crate::file::frame::Frame;
use crate::file::index::Index;
use binrw::BinReaderExt;
use mcap::records::{op, AttachmentHeader, AttachmentIndex, MetadataIndex, Record};
use std::fs::File;
use std::io::{Cursor, Result};
use std::os::unix::fs::FileExt;

/// The most bytes that are read for the name and the media type of an attachment.
const LONGEST_HEADER: u64 = 1 << 16;

/// The index entry of an attachment or of a metadata record.
pub(crate) enum Extra {
    Attachment(AttachmentIndex),
    Metadata(MetadataIndex),
}

impl Extra {
    /// Reads the record in `frame`. `None`: the record cannot be read, or has a wrong checksum.
    pub(crate) fn read(file: &File, frame: &Frame) -> Result<Option<Extra>> {
        let (offset, length) = (frame.start, frame.end - frame.start);
        if frame.opcode == op::METADATA {
            return Ok(match frame.parse(file)? {
                Some(Record::Metadata(found)) => {
                    Some(Extra::Metadata(MetadataIndex { offset, length, name: found.name }))
                }
                _ => None,
            });
        }
        let mut bytes = vec![0; frame.length().min(LONGEST_HEADER) as usize];
        file.read_exact_at(&mut bytes, frame.body())?;
        if !fits(op::ATTACHMENT, &bytes) {
            return Ok(None);
        }
        let mut cursor = Cursor::new(bytes);
        let (Ok(header), Ok(data_size)) = (cursor.read_le::<AttachmentHeader>(), cursor.read_le::<u64>()) else {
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
        Ok(Some(Extra::Attachment(found)))
    }

    /// Adds the entry to the index of a repaired file, in which the record begins at `offset`.
    pub(crate) fn add_to(self, index: &mut Index, offset: u64) {
        match self {
            Extra::Attachment(found) => index.attachments.push(AttachmentIndex { offset, ..found }),
            Extra::Metadata(found) => index.metadata.push(MetadataIndex { offset, ..found }),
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
    let mut reader = SequentialReader::new(file, start);
    reader.skip_to(end)?;
    Ok(reader.crc.finalize() == u32::from_le_bytes(stored))
}
