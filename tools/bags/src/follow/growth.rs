//! Tracks how much of a growing file consists of complete records.

use crate::file::packed::{FileCompression, unpacked};
use crate::file::records::{HEAD, parse};
use crate::file::writer::LIBRARY_PREFIX;
use crate::file::{frame, fs};
use mcap::records::{Header, Record, op};
use std::fs::File;
use std::io::{ErrorKind, Read, Result};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// The size limit for the header record. A longer header was not written by shoal.
const MAX_HEADER_BYTES: u64 = 4096;

/// Statistics of a follower's polls of its file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PollCounts {
    /// The number of polls.
    pub all: u64,
    /// Polls that found no new complete record.
    pub empty: u64,
    /// Short reads: polls at which the file ended within a record.
    pub short: u64,
}

/// A file, and the extent of its complete records.
pub(super) struct Growth {
    file: File,
    /// The decompressor, for a file that is compressed as a whole. Such a file does not grow.
    packed: Option<Box<dyn Read + Send>>,
    /// The offset at which the complete records end.
    pub(super) whole: u64,
    pub(super) is_closed: bool,
    /// Whether the writer holds a lock while it lives. `None`: the header is not there yet.
    pub(super) is_locked_by_writer: Option<bool>,
    pub(super) polls: PollCounts,
}

impl Growth {
    pub(super) fn new(path: &Path, file: File) -> Result<Growth> {
        let packed = FileCompression::of(path, &file)?.map(|packing| unpacked(path, &file, packing)).transpose()?;
        // The length of a compressed file's contents is unknown until they have been read.
        let whole = if packed.is_some() { u64::MAX } else { 0 };
        Ok(Growth { file, packed, whole, is_closed: false, is_locked_by_writer: None, polls: PollCounts::default() })
    }

    /// Polls the file. Returns true if there are new complete records.
    pub(super) fn poll(&mut self) -> Result<bool> {
        let length = self.file.metadata()?.len();
        let before = self.whole;
        if self.packed.is_some() {
            return Ok(false);
        }
        if self.whole == 0 && length >= mcap::MAGIC.len() as u64 {
            self.whole = mcap::MAGIC.len() as u64;
        }
        while let Some((opcode, end)) = self.next(length)? {
            if self.is_locked_by_writer.is_none() {
                self.is_locked_by_writer = Some(self.read_header(opcode, end)?);
            }
            self.whole = end;
            if opcode == op::FOOTER {
                self.is_closed = true;
                self.whole += mcap::MAGIC.len() as u64;
            }
        }
        self.polls.all += 1;
        self.polls.empty += u64::from(self.whole == before);
        self.polls.short += u64::from(!self.is_closed && self.whole < length);
        Ok(self.whole > before)
    }

    /// The opcode and the end of the next record, if it is whole.
    fn next(&self, length: u64) -> Result<Option<(u8, u64)>> {
        if self.is_closed || self.whole == 0 || self.whole + HEAD as u64 > length {
            return Ok(None);
        }
        let (opcode, end) = frame::head(&self.file, self.whole)?;
        // Some writers fill in a record's header last, so their record is complete only once another byte follows it.
        // The footer is followed by the magic bytes.
        let more = match (opcode, self.is_locked_by_writer) {
            (op::FOOTER, _) => mcap::MAGIC.len() as u64,
            (op::HEADER, _) | (_, Some(true)) => 0,
            _ => 1,
        };
        Ok(end.filter(|end| end.saturating_add(more) <= length).map(|end| (opcode, end)))
    }

    /// Whether the header record names shoal as the writer, which locks its files.
    fn read_header(&self, opcode: u8, end: u64) -> Result<bool> {
        let size = end - self.whole - HEAD as u64;
        if opcode != op::HEADER || size > MAX_HEADER_BYTES {
            return Ok(false);
        }
        let mut body = vec![0; size as usize];
        self.file.read_exact_at(&mut body, self.whole + HEAD as u64)?;
        let header = parse(opcode, &body);
        Ok(matches!(header, Some(Record::Header(Header { library, .. })) if library.starts_with(LIBRARY_PREFIX)))
    }

    /// Reads bytes of complete records, starting at offset `from`.
    pub(super) fn read(&mut self, from: u64, into: &mut [u8]) -> Result<usize> {
        if self.packed.is_some() {
            let read = self.unpack(into)?.unwrap_or(0);
            if read == 0 {
                self.whole = from;
            }
            return Ok(read);
        }
        let room = usize::try_from(self.whole - from).unwrap_or(usize::MAX).min(into.len());
        self.file.read_at(&mut into[..room], from)
    }

    /// Decompresses the next bytes. `None`: the compressed file is truncated.
    fn unpack(&mut self, into: &mut [u8]) -> Result<Option<usize>> {
        match self.packed.as_mut().map(|packed| packed.read(into)) {
            Some(Err(error)) if error.kind() == ErrorKind::UnexpectedEof => Ok(None),
            read => read.transpose(),
        }
    }

    /// Records that the MCAP data ends at `at`. For a compressed file, also reads the compression's trailing checksum.
    pub(super) fn close(&mut self, at: u64) -> Result<()> {
        if self.packed.is_some() {
            self.is_closed = self.unpack(&mut [0])?.is_some();
            self.whole = at;
        }
        Ok(())
    }

    /// Whether the file's writer has ended. This can be detected only for writers that hold a lock.
    pub(super) fn is_deserted(&self) -> Result<bool> {
        Ok(self.packed.is_some() || (self.is_locked_by_writer == Some(true) && !fs::is_locked(&self.file)?))
    }
}
