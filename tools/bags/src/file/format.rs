//! Detects the format of a file from its first bytes.

use super::packed::{self, FileCompression};
use crate::check::frame::is_zero;
use crate::error::{Error, Result, at};
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// How a file stores messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// An MCAP file.
    Mcap,
    /// An SQLite database of rosbag2.
    Sqlite,
    /// A file of a journal.
    Journal,
}

impl Storage {
    /// The format of a file. `None`: the file cannot be read, or is not part of a bag.
    pub fn of(path: &Path) -> Option<Storage> {
        of(path, &File::open(path).ok()?).ok().map(|(storage, _)| storage)
    }

    /// The name of the format. For MCAP and SQLite this is rosbag2's storage identifier.
    pub fn name(self) -> &'static str {
        match self {
            Storage::Mcap => "mcap",
            Storage::Sqlite => "sqlite3",
            Storage::Journal => "journal",
        }
    }
}

const SQLITE: &[u8; 16] = b"SQLite format 3\0";

/// The format of a file, and its compression if the file is compressed as a whole.
///
/// # Errors
/// The file has another format. The error names the format if it is known, and says what to do.
pub(crate) fn of(path: &Path, file: &File) -> Result<(Storage, Option<FileCompression>)> {
    let packing = FileCompression::of(path, file).map_err(at("read", path))?;
    let mut first = vec![0; SQLITE.len()];
    match packing {
        Some(packing) => {
            first.clear();
            let read = packed::unpacked(path, file, packing).and_then(|from| from.take(16).read_to_end(&mut first));
            // Another decompression error is ignored here. A later read reports it with more context.
            if read.is_err_and(|error| error.kind() == ErrorKind::UnexpectedEof) {
                let what =
                    "compressed, and has lost its end, as in a short copy, so nothing can be read; copy it again";
                return Err(Error::Foreign { path: path.to_owned(), what });
            }
        }
        None => {
            let size = file.read_at(&mut first, 0).map_err(at("read", path))?;
            first.truncate(size);
        }
    }
    let what = match &first[..] {
        begin if begin.starts_with(mcap::MAGIC) => return Ok((Storage::Mcap, packing)),
        begin if packing.is_some() && mcap::MAGIC.starts_with(begin) => return Ok((Storage::Mcap, packing)),
        begin if begin == SQLITE => return Ok((Storage::Sqlite, packing)),
        begin if begin.starts_with(b"SHOALJNL") && packing.is_none() => return Ok((Storage::Journal, None)),
        [] => "empty, so it is not an MCAP file",
        _ if is_blank(file) => {
            "not an MCAP file: it has only zeros, as after a power cut; `shoal repair` of its folder leaves it out"
        }
        begin if begin.starts_with(b"#ROSBAG") => {
            "a bag of ROS 1; make an MCAP bag of it with the PyPI package rosbags: \
             rosbags-convert --src OLD.bag --dst NEW_FOLDER --dst-storage mcap --dst-typestore ros2_jazzy (or your \
             distribution)"
        }
        _ if packing.is_some() => {
            "compressed, but holds no MCAP file and no SQLite bag; if it is an archive, unpack it"
        }
        _ => "not an MCAP file: it does not begin with the MCAP magic bytes",
    };
    Err(Error::Foreign { path: path.to_owned(), what })
}

/// Whether a file has no bytes other than zeros.
pub(crate) fn is_blank(file: &File) -> bool {
    file.metadata().and_then(|found| is_zero(file, 0, found.len())).unwrap_or(false)
}

/// The error for a file in which no MCAP header was found.
pub(crate) fn error(path: &Path, file: &File) -> Error {
    let what = match of(path, file) {
        Err(error) => return error,
        Ok((_, Some(FileCompression::Gzip))) => "compressed with gzip; decompress it first, with gunzip",
        Ok((_, Some(FileCompression::Zstd))) => "compressed with zstd; decompress it first, with zstd -d",
        Ok((Storage::Mcap, None)) => "cut within its first record, so nothing can be read",
        Ok((Storage::Sqlite, None)) => {
            "an SQLite bag, which shoal only reads; SQLite recovers it: sqlite3 OLD.db3 .recover | sqlite3 NEW.db3"
        }
        Ok((Storage::Journal, None)) => "a journal, which is never repaired: readers skip what is damaged",
    };
    Error::Foreign { path: path.to_owned(), what }
}
