//! Reads a file sequentially, and computes the checksum of all bytes that were read.

use crc32fast::Hasher;
use std::fs::File;
use std::io::{Read, Result, Take};
use std::os::unix::fs::FileExt;

/// Files are read in pieces of this size.
pub(crate) const PIECE: usize = 1 << 16;

/// A file that is read once, from start to end.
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
        let mut buffer = vec![0; PIECE.min(end.saturating_sub(self.at) as usize)];
        while self.at < end {
            let size = buffer.len().min((end - self.at) as usize);
            self.read_exact(&mut buffer[..size])?;
        }
        Ok(())
    }

    /// A reader for the bytes up to offset `end`.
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
