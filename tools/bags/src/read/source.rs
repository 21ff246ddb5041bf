//! Random access to an MCAP file.

use crate::error::{at, Result};
use crate::file::frame::Frame;
use crate::file::lock;
use std::fs::File;
use std::io::{Read, Result as IoResult};
use std::os::unix::fs::FileExt;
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

    /// Whether `shoal record` is still writing the file.
    pub(super) fn is_growing(&self) -> bool {
        lock::is_held(&self.file).unwrap_or(false)
    }

    /// The record at offset `start`. `None`: no complete record begins there.
    pub(super) fn frame(&self, start: u64) -> IoResult<Option<Frame>> {
        Frame::read(&self.file, start, self.length)
    }

    /// A reader for the bytes between two offsets.
    pub(super) fn part(&self, from: u64, to: u64) -> FileRange<'_> {
        FileRange { file: &self.file, at: from, to }
    }
}

/// Reads a byte range of a file.
pub(super) struct FileRange<'a> {
    file: &'a File,
    at: u64,
    to: u64,
}

impl Read for FileRange<'_> {
    fn read(&mut self, into: &mut [u8]) -> IoResult<usize> {
        let room = usize::try_from(self.to.saturating_sub(self.at)).unwrap_or(usize::MAX).min(into.len());
        let read = self.file.read_at(&mut into[..room], self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}
