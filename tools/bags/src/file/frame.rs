//! Reads MCAP records from an untrusted file. Memory is allocated only for bytes that the file really has.

use super::records::{self, HEAD, fits};
use binrw::BinReaderExt;
use crc32fast::Hasher;
use mcap::records::{ChunkHeader, Record, op};
use std::fs::File;
use std::io::{Cursor, Error, Read, Result};
use std::os::unix::fs::FileExt;

/// The size limit for records that are parsed in memory, such as schemas, channels and indexes.
pub(crate) const MAX_PARSED_RECORD_BYTES: u64 = 4 << 20;

/// The size limit for the header of a chunk, including the name of its compression.
const MAX_CHUNK_HEADER_BYTES: u64 = 256;

/// The largest zstd window is 2^27 bytes (128 MB), which the highest compression level declares. The decoder touches
/// only as much of the window as the chunk has bytes.
const MAX_ZSTD_WINDOW_LOG: u32 = 27;

/// The position of a record that lies completely within the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) opcode: u8,
    pub(crate) start: u64,
    pub(crate) end: u64,
    /// The opcode or the length in the record's header is corrupted, and was recovered from the record's fields.
    pub(crate) is_mislabelled: bool,
}

impl Frame {
    /// The record at offset `start` in a file of `length` bytes, according to its header. `None`: no complete record
    /// begins there.
    pub(crate) fn read(file: &File, start: u64, length: u64) -> Result<Option<Frame>> {
        if start.saturating_add(HEAD as u64) > length {
            return Ok(None);
        }
        let (opcode, end) = head(file, start)?;
        // No record has opcode 0. A file whose last bytes never reached the disk ends with zeros.
        let end = end.filter(|end| opcode != 0 && *end <= length);
        Ok(end.map(|end| Frame { opcode, start, end, is_mislabelled: false }))
    }

    /// The offset at which the record's fields begin.
    pub(crate) fn body(&self) -> u64 {
        self.start + HEAD as u64
    }

    pub(crate) fn length(&self) -> u64 {
        self.end - self.body()
    }

    /// Reads and parses the record. `None`: the record is malformed, too long, or an attachment.
    pub(crate) fn parse(&self, file: &File) -> Result<Option<Record<'static>>> {
        // The crate `mcap` panics for some attachments.
        if self.length() > MAX_PARSED_RECORD_BYTES || self.opcode == op::ATTACHMENT {
            return Ok(None);
        }
        let mut body = vec![0; self.length() as usize];
        file.read_exact_at(&mut body, self.body())?;
        Ok(records::parse(self.opcode, &body).map(Record::into_owned))
    }
}

/// The opcode of the record at offset `start`, and the end offset that its header gives.
pub(crate) fn head(file: &File, start: u64) -> Result<(u8, Option<u64>)> {
    let mut head = [0; HEAD];
    file.read_exact_at(&mut head, start)?;
    let [opcode, size @ ..] = head;
    Ok((opcode, u64::from_le_bytes(size).checked_add(start + HEAD as u64)))
}

/// The header of the chunk at offset `start`, and the offset of its messages. `None`: the header is malformed.
pub(crate) fn chunk_header(file: &File, start: u64, end: u64) -> Result<Option<(ChunkHeader, u64)>> {
    let body = start + HEAD as u64;
    let mut bytes = vec![0; MAX_CHUNK_HEADER_BYTES.min(end.saturating_sub(body)) as usize];
    file.read_exact_at(&mut bytes, body)?;
    if !fits(op::CHUNK, &bytes) {
        return Ok(None);
    }
    let mut cursor = Cursor::new(bytes);
    let header = BinReaderExt::read_le::<ChunkHeader>(&mut cursor);
    Ok(header.ok().map(|header| (header, body + cursor.position())))
}

/// A reader that decompresses `from` with the compression that a chunk header names.
pub(crate) fn decompressed<'a>(compression: &str, from: impl Read + 'a) -> Result<Box<dyn Read + 'a>> {
    Ok(match compression {
        "" => Box::new(from),
        "lz4" => Box::new(lz4::Decoder::new(from)?),
        "zstd" => {
            let mut decoder = zstd::Decoder::new(from)?;
            decoder.window_log_max(MAX_ZSTD_WINDOW_LOG)?;
            Box::new(decoder)
        }
        other => return Err(Error::other(format!("its compression '{}' is not known here", other.escape_debug()))),
    })
}

/// Computes the checksum of what is read through it.
pub(crate) struct CrcReader<R> {
    from: R,
    pub(crate) crc: Hasher,
    pub(crate) size: u64,
}

impl<R> CrcReader<R> {
    pub(crate) fn new(from: R) -> CrcReader<R> {
        CrcReader { from, crc: Hasher::new(), size: 0 }
    }
}

impl<R: Read> Read for CrcReader<R> {
    fn read(&mut self, into: &mut [u8]) -> Result<usize> {
        let read = self.from.read(into)?;
        self.crc.update(&into[..read]);
        self.size += read as u64;
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunk_with_the_window_of_the_highest_level_is_read() {
        // The magic number, no flags, a window of 2^27, and one last block with the raw byte 7.
        let frame = [0x28, 0xb5, 0x2f, 0xfd, 0, (27 - 10) << 3, 9, 0, 0, 7];
        let mut bytes = Vec::new();
        decompressed("zstd", &frame[..]).and_then(|mut from| from.read_to_end(&mut bytes)).expect("it is valid");
        assert_eq!(bytes, [7]);
    }
}
