//! Random access to an MCAP file.

use crate::error::{Result, at};
use crate::file::frame::{self, Frame};
use crate::file::fs::{self, FileRange};
use mcap::records::ChunkHeader;
use std::fs::File;
use std::io::{Read, Result as IoResult};
use std::path::{Path, PathBuf};

/// An open MCAP file. Any program may have written it, so its contents are not trusted.
pub(crate) struct OpenMcap {
    pub(super) path: PathBuf,
    pub(super) file: File,
    /// The length of the file when it was opened. What a recorder appends later is not read.
    pub(super) length: u64,
}

impl OpenMcap {
    /// `file` is the file at `path`, or its decompressed copy.
    pub(super) fn new(path: &Path, file: File) -> Result<OpenMcap> {
        let length = file.metadata().map_err(at("read", path))?.len();
        Ok(OpenMcap { path: path.to_owned(), file, length })
    }

    pub(super) fn is_growing(&self) -> bool {
        fs::is_locked(&self.file).unwrap_or(false)
    }

    /// The record at offset `start`. `None`: no complete record begins there.
    pub(super) fn frame(&self, start: u64) -> IoResult<Option<Frame>> {
        Frame::read(&self.file, start, self.length)
    }

    pub(super) fn part(&self, from: u64, to: u64) -> FileRange<'_> {
        FileRange { file: &self.file, at: from, to }
    }
}

/// The header of a chunk, and the offset at which its messages begin. `None`: the header cannot be read.
pub(super) fn chunk_header(source: &OpenMcap, frame: &Frame) -> IoResult<Option<(ChunkHeader, u64)>> {
    let found = frame::chunk_header(&source.file, frame.start, frame.end)?;
    Ok(found.filter(|(header, data)| header.compressed_size <= frame.end - data))
}

/// The log time of a message that is stored outside of any chunk.
pub(super) fn message_time(source: &OpenMcap, frame: &Frame) -> IoResult<Option<u64>> {
    /// In a message record, the channel ID and the sequence number precede the log time.
    const BEFORE: u64 = 2 + 4;
    let mut time = [0; 8];
    let read = source.part(frame.body() + BEFORE, frame.end).read(&mut time)?;
    Ok((read == time.len()).then(|| u64::from_le_bytes(time)))
}
