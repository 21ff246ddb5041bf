//! The chunk that a follower reads. The crate `mcap` would take memory for the sizes that a chunk says. Here memory
//! grows only with the bytes that come.

use crate::file::fields::parse;
use crate::file::frame::decompressed;
use crate::file::records::HEAD;
use mcap::records::{op, Record};
use mcap::{McapError, McapResult};
use std::io::{Error, Read, Result};

/// No chunk and no other record is longer.
pub(super) const LONGEST: usize = 1 << 30;

#[derive(Default)]
pub(super) struct Chunk {
    records: Vec<u8>,
    /// Where the next record begins.
    at: usize,
    /// What is wrong with the chunk. It stays, so that a follower which asks again skips no messages.
    fault: Option<String>,
}

impl Chunk {
    /// Begins the chunk whose record has this body.
    pub(super) fn begin(&mut self, body: &[u8]) {
        self.records.clear();
        self.at = 0;
        self.fault = self.unpack(body).err().map(|error| error.to_string());
    }

    /// Checks the checksum before the first message, so that the user gets none whose bytes have changed.
    fn unpack(&mut self, body: &[u8]) -> Result<()> {
        let Some(Record::Chunk { header, data }) = parse(op::CHUNK, body) else {
            return Err(Error::other("the header of a chunk cannot be read"));
        };
        let said = header.uncompressed_size;
        if said > LONGEST as u64 {
            return Err(Error::other(format!("a chunk says that it has {said} bytes, which is more than 1 GB")));
        }
        let size = decompressed(&header.compression, &*data)?.take(said + 1).read_to_end(&mut self.records)? as u64;
        let what = if size > said {
            format!("a chunk has more than the {said} bytes that it says")
        } else if size < said {
            format!("a chunk has {size} bytes instead of {said}")
        } else if header.uncompressed_crc != 0 && header.uncompressed_crc != crc32fast::hash(&self.records) {
            "the checksum of a chunk is wrong".into()
        } else {
            return Ok(());
        };
        Err(Error::other(what))
    }

    /// The kind and the body of the next record. `None`: there are no more.
    pub(super) fn next(&mut self) -> McapResult<Option<(u8, &[u8])>> {
        if let Some(fault) = &self.fault {
            return Err(McapError::DecompressionError(fault.clone()));
        }
        let Some((opcode, rest)) = self.records[self.at..].split_first() else { return Ok(None) };
        let (size, rest) = rest.split_first_chunk().ok_or(McapError::UnexpectedEoc)?;
        let size = usize::try_from(u64::from_le_bytes(*size)).unwrap_or(usize::MAX);
        let body = rest.get(..size).ok_or(McapError::UnexpectedEoc)?;
        self.at += HEAD + size;
        Ok(Some((*opcode, body)))
    }
}
