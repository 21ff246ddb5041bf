//! Reads the zstd files whose frame rosbag2 has left open.
//!
//! If the length of a file is a multiple of 128 KiB, as that of one database in 32 is, rosbag2 writes all its blocks,
//! but not the end of the frame. The next file of the same compressor then has no header, and continues that frame. Its
//! blocks refer to earlier ones, so the earlier file has to be decompressed first.
//!
//! A copy that is cut between two blocks looks like an open frame. Only its contents show that it is short.

use std::fs::File;
use std::io::{BufReader, Error, ErrorKind, Read, Result, Write, copy, sink};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use zstd::stream::{raw, zio};

/// The magic number of a zstd frame. A CDR message never begins with these bytes.
pub(super) const ZSTD: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// The header of rosbag2's frames: the magic number, flags that are 0, and the size of the window.
const HEADER_BYTES: u64 = 6;

const MAX_BLOCK_BYTES: u32 = 128 << 10;

/// How a file takes part in a frame.
struct Part {
    has_header: bool,
    is_open: bool,
}

impl Part {
    /// Walks through the blocks, whose format is in section 3.1.1.2 of RFC 8878. `None`: they do not end with the file.
    fn of(file: &File) -> Option<Part> {
        let mut first = [0; ZSTD.len() + 1];
        file.read_exact_at(&mut first, 0).ok()?;
        let has_header = first.starts_with(&ZSTD);
        if has_header && !first.ends_with(&[0]) {
            return Some(Part { has_header, is_open: false });
        }
        let length = file.metadata().ok()?.len();
        let mut at = if has_header { HEADER_BYTES } else { 0 };
        loop {
            let mut header = [0; 4];
            file.read_exact_at(&mut header[..3], at).ok()?;
            let header = u32::from_le_bytes(header);
            let (is_last, kind, size) = (header & 1 == 1, header >> 1 & 3, header >> 3);
            if kind == 3 || size > MAX_BLOCK_BYTES || (size == 0 && !is_last) {
                return None;
            }
            // A block of kind 1 repeats one byte.
            at += 3 + if kind == 1 { 1 } else { u64::from(size) };
            if is_last || at >= length {
                return (at == length).then_some(Part { has_header, is_open: !is_last });
            }
        }
    }
}

pub(super) fn has_zstd_header(file: &File) -> bool {
    let mut first = [0; ZSTD.len()];
    file.read_exact_at(&mut first, 0).is_ok() && first == ZSTD
}

/// Whether a file has the name and the blocks of a compressed file, but no header.
pub(super) fn is_continuation(path: &Path, file: &File) -> bool {
    path.extension().is_some_and(|end| end == "zstd") && Part::of(file).is_some_and(|part| !part.has_header)
}

/// The files with the earlier blocks of the frame that `NAME_N.STORAGE.zstd` continues. `None`: that is not certain.
/// rosbag2 has a compressor for each thread, and the wrong frame could yield wrong bytes without an error.
fn earlier_parts(path: &Path) -> Option<Vec<PathBuf>> {
    let (name, rest) = path.file_name()?.to_str()?.rsplit_once('_')?;
    let (own, ending) = rest.split_once('.')?;
    let mut open_frames = Vec::new();
    let take_only = |frames: &mut Vec<Vec<PathBuf>>| frames.pop().filter(|_| frames.is_empty());
    for number in 0..own.parse::<u64>().ok()? {
        let earlier = path.with_file_name(format!("{name}_{number}.{ending}"));
        let part = Part::of(&File::open(&earlier).ok()?)?;
        let mut frame = if part.has_header { Vec::new() } else { take_only(&mut open_frames)? };
        if part.is_open {
            frame.push(earlier);
            open_frames.push(frame);
        }
    }
    take_only(&mut open_frames)
}

/// Decompresses a zstd file, whether or not its frame begins and ends in that file.
pub(super) struct Decoder<R> {
    from: zio::Reader<BufReader<R>, raw::Decoder<'static>>,
    file: File,
}

impl<R: Read> Decoder<R> {
    /// `from` yields the bytes of `file`.
    pub(super) fn new(path: &Path, file: File, from: R) -> Result<Decoder<R>> {
        let mut earlier = zio::Writer::new(sink(), raw::Decoder::new()?);
        if !has_zstd_header(&file) {
            let unknown = "it continues the compression of an earlier file, which is missing or cannot be identified";
            for part in earlier_parts(path).ok_or_else(|| Error::other(unknown))? {
                copy(&mut File::open(part)?, &mut earlier)?;
            }
            earlier.flush()?;
        }
        let from = BufReader::with_capacity(MAX_BLOCK_BYTES as usize, from);
        Ok(Decoder { from: zio::Reader::new(from, earlier.into_inner().1), file })
    }
}

impl<R: Read> Read for Decoder<R> {
    fn read(&mut self, into: &mut [u8]) -> Result<usize> {
        let is_open = || Part::of(&self.file).is_some_and(|part| part.is_open);
        match self.from.read(into) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof && is_open() => Ok(0),
            read => read,
        }
    }
}
