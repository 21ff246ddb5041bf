//! Reads records that anybody may have written. No length in them is trusted: memory is taken for bytes that are there.

use super::fields::{self, fits};
use super::records::HEAD;
use binrw::BinReaderExt;
use crc32fast::Hasher;
use mcap::records::{op, ChunkHeader, Record};
use std::fs::File;
use std::io::{Cursor, Error, Read, Result};
use std::os::unix::fs::FileExt;

/// No record is longer that describes something: a topic, a chunk, the file.
pub(crate) const LONGEST_DESCRIPTION: u64 = 4 << 20;

/// The header of a chunk is shorter, whatever its compression is called.
const LONGEST_CHUNK_HEADER: u64 = 256;

/// Decoders refuse chunks with a window of more than 2 to the power of this: 128 MB, as the highest level of zstd
/// declares. They use only as much of it as a chunk has bytes.
const WINDOW: u32 = 27;

/// A record. All of it is in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) opcode: u8,
    pub(crate) start: u64,
    pub(crate) end: u64,
    /// The kind or the length in front is wrong, and known from the fields.
    pub(crate) is_mislabelled: bool,
}

impl Frame {
    /// The record at `start` in a file of this length, as its first bytes describe it. `None`: there is no whole one.
    pub(crate) fn read(file: &File, start: u64, length: u64) -> Result<Option<Frame>> {
        if start.saturating_add(HEAD as u64) > length {
            return Ok(None);
        }
        let (opcode, end) = head(file, start)?;
        // No record is of kind 0. A file whose last bytes never reached the disk ends with zeros.
        let end = end.filter(|end| opcode != 0 && *end <= length);
        Ok(end.map(|end| Frame { opcode, start, end, is_mislabelled: false }))
    }

    /// Where its fields begin.
    pub(crate) fn body(&self) -> u64 {
        self.start + HEAD as u64
    }

    pub(crate) fn length(&self) -> u64 {
        self.end - self.body()
    }

    /// The fields of a record that describes something. `None`: it cannot be read.
    pub(crate) fn parse(&self, file: &File) -> Result<Option<Record<'static>>> {
        // The crate `mcap` panics for some attachments.
        if self.length() > LONGEST_DESCRIPTION || self.opcode == op::ATTACHMENT {
            return Ok(None);
        }
        let mut body = vec![0; self.length() as usize];
        file.read_exact_at(&mut body, self.body())?;
        Ok(fields::parse(self.opcode, &body).map(Record::into_owned))
    }
}

/// The kind of the record at `start`, and the end that its length gives.
pub(crate) fn head(file: &File, start: u64) -> Result<(u8, Option<u64>)> {
    let mut head = [0; HEAD];
    file.read_exact_at(&mut head, start)?;
    let [opcode, size @ ..] = head;
    Ok((opcode, u64::from_le_bytes(size).checked_add(start + HEAD as u64)))
}

/// The header of the chunk at `start`, and where its messages begin. `None`: it cannot be read.
pub(crate) fn chunk_header(file: &File, start: u64, end: u64) -> Result<Option<(ChunkHeader, u64)>> {
    let body = start + HEAD as u64;
    let mut bytes = vec![0; LONGEST_CHUNK_HEADER.min(end.saturating_sub(body)) as usize];
    file.read_exact_at(&mut bytes, body)?;
    if !fits(op::CHUNK, &bytes) {
        return Ok(None);
    }
    let mut cursor = Cursor::new(bytes);
    let header = cursor.read_le::<ChunkHeader>();
    Ok(header.ok().map(|header| (header, body + cursor.position())))
}

/// The messages of a chunk as they were before they were compressed.
pub(crate) fn decompressed<'a>(compression: &str, from: impl Read + 'a) -> Result<Box<dyn Read + 'a>> {
    Ok(match compression {
        "" => Box::new(from),
        "lz4" => Box::new(lz4::Decoder::new(from)?),
        "zstd" => {
            let mut decoder = zstd::Decoder::new(from)?;
            decoder.window_log_max(WINDOW)?;
            Box::new(decoder)
        }
        other => return Err(Error::other(format!("its compression '{}' is not known here", other.escape_debug()))),
    })
}

/// Computes the checksum of what is read through it.
pub(crate) struct Checked<R> {
    from: R,
    pub(crate) crc: Hasher,
    pub(crate) size: u64,
}

impl<R> Checked<R> {
    pub(crate) fn new(from: R) -> Checked<R> {
        Checked { from, crc: Hasher::new(), size: 0 }
    }
}

impl<R: Read> Read for Checked<R> {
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
