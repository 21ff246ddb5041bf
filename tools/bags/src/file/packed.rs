//! Decompresses files that were compressed as a whole (*packed*), and messages that were compressed one by one.

use super::frame::decompressed;
use super::open_frame::{self, ZSTD, has_zstd_header};
use flate2::read::MultiGzDecoder;
use std::fs::File;
use std::io::{Error, Read, Result};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// This bit of the byte after the magic number shows that a zstd frame ends with a checksum.
const ZSTD_CHECKSUM_FLAG: u8 = 1 << 2;

const MAX_MESSAGE_BYTES: u64 = 1 << 30;

/// The compression of a file as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileCompression {
    /// gzip
    Gzip,
    /// Zstandard, as by `ros2 bag record --compression-mode file`.
    Zstd,
}

impl FileCompression {
    /// Detects the compression from the file's first bytes. `None`: the file is not compressed as a whole.
    pub(crate) fn of(path: &Path, file: &File) -> Result<Option<FileCompression>> {
        let mut first = [0; 4];
        let size = file.read_at(&mut first, 0)?;
        Ok(match &first[..size] {
            [0x1f, 0x8b, ..] => Some(FileCompression::Gzip),
            begin => (begin == ZSTD || open_frame::is_continuation(path, file)).then_some(FileCompression::Zstd),
        })
    }

    /// Whether decompressing the file finds altered bytes.
    pub(crate) fn has_checksum(self, file: &File) -> Result<bool> {
        if self == FileCompression::Gzip {
            return Ok(true);
        }
        let mut flags = [0];
        file.read_exact_at(&mut flags, ZSTD.len() as u64)?;
        Ok(has_zstd_header(file) && flags[0] & ZSTD_CHECKSUM_FLAG != 0)
    }

    /// The name of the format.
    pub fn name(self) -> &'static str {
        match self {
            FileCompression::Gzip => "gzip",
            FileCompression::Zstd => "zstd",
        }
    }
}

/// Whether `path` is a readable file that is compressed as a whole.
pub(crate) fn is_packed(path: &Path) -> bool {
    File::open(path).and_then(|file| FileCompression::of(path, &file)).is_ok_and(|found| found.is_some())
}

/// A reader that decompresses the file. If the file is truncated, reading fails with `UnexpectedEof`.
pub(crate) fn unpacked(path: &Path, file: &File, packing: FileCompression) -> Result<Box<dyn Read + Send>> {
    let from = FromStart { file: file.try_clone()?, at: 0 };
    Ok(match packing {
        FileCompression::Gzip => Box::new(MultiGzDecoder::new(from)),
        FileCompression::Zstd => Box::new(open_frame::Decoder::new(path, file.try_clone()?, from)?),
    })
}

/// Reads a file from its start without using the file position, which cloned descriptors share.
struct FromStart {
    file: File,
    at: u64,
}

impl Read for FromStart {
    fn read(&mut self, into: &mut [u8]) -> Result<usize> {
        let read = self.file.read_at(into, self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}

/// Whether a CDR message was compressed, as by `ros2 bag record --compression-mode message`.
pub(crate) fn is_compressed(message: &[u8]) -> bool {
    message.starts_with(&ZSTD)
}

/// Decompresses a message for which [`is_compressed`] is true.
pub(crate) fn decompress(message: &[u8]) -> Result<Vec<u8>> {
    let mut out = Vec::new();
    if decompressed("zstd", message)?.take(MAX_MESSAGE_BYTES + 1).read_to_end(&mut out)? as u64 > MAX_MESSAGE_BYTES {
        Err(Error::other("it has more than 1 GB"))
    } else {
        Ok(out)
    }
}
