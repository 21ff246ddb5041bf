//! Recognizes a truncated SQLite file, and the truncated copy of a compressed file.

use super::numbered::{PACKED_ENDINGS, State, state_of};
use crate::file::format::Storage;
use crate::file::fs::beside;
use crate::file::packed::{FileCompression, unpacked};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Files are compared in blocks of this many bytes.
const BLOCK: usize = 1 << 20;

/// The first byte of a page with the rows of a table.
const TABLE_LEAF: u8 = 0x0d;

/// The compressed file next to `path` if that file is intact and `path` is a truncated copy of it, as a killed
/// `ros2 bag play` leaves one. Otherwise `path`.
pub(crate) fn whole_version(path: &Path) -> PathBuf {
    // Decompressing is slow, so it is the last check.
    let is_better = |packed: &PathBuf| packed.is_file() && is_truncated(path) && is_original(packed, path);
    let mut candidates = PACKED_ENDINGS.iter().map(|ending| beside(path, &format!(".{ending}")));
    candidates.find(is_better).unwrap_or_else(|| path.to_owned())
}

fn is_truncated(path: &Path) -> bool {
    match Storage::of(path) {
        Some(Storage::Sqlite) => !matches!(File::open(path).and_then(|file| Truncation::of(&file)), Ok(None)),
        _ => state_of(path) == State::Open,
    }
}

/// The device, inode, length and modification time of a file. They change if the file is rewritten or replaced.
type Version = (u64, u64, u64, SystemTime);

/// Whether `packed` is intact, and continues what `copy` begins. One command resolves a file several times, so the
/// process remembers the answer.
fn is_original(packed: &Path, copy: &Path) -> bool {
    static KNOWN: Mutex<BTreeMap<[Version; 2], bool>> = Mutex::new(BTreeMap::new());
    let version = |path: &Path| {
        let found = path.metadata().ok()?;
        Some((found.dev(), found.ino(), found.len(), found.modified().ok()?))
    };
    let (Some(of_packed), Some(of_copy)) = (version(packed), version(copy)) else { return false };
    let mut known = KNOWN.lock();
    *known.entry([of_packed, of_copy]).or_insert_with(|| bytes_after_copy(packed, copy).is_some_and(|rest| rest > 0))
}

/// How many decompressed bytes of `packed` follow those of `copy`. `None`: `packed` is not compressed, is damaged, or
/// begins with other bytes.
fn bytes_after_copy(packed: &Path, copy: &Path) -> Option<u64> {
    let file = File::open(packed).ok()?;
    let mut original = unpacked(packed, &file, FileCompression::of(packed, &file).ok()??).ok()?;
    let mut copy = File::open(copy).ok()?;
    let mut copied = vec![0; BLOCK];
    let mut expected = vec![0; BLOCK];
    loop {
        let length = copy.read(&mut copied).ok()?;
        if length == 0 {
            return std::io::copy(&mut original, &mut std::io::sink()).ok();
        }
        original.read_exact(&mut expected[..length]).ok()?;
        if copied[..length] != expected[..length] {
            return None;
        }
    }
}

/// The end of an SQLite file that is shorter than its header declares. See
/// <https://www.sqlite.org/fileformat.html>.
pub(super) struct Truncation {
    /// The ID of the row within which the file ends. SQLite would return that row, with zeros for the missing bytes.
    pub(super) row: Option<u64>,
}

impl Truncation {
    /// `None`: the file has all its pages.
    pub(super) fn of(file: &File) -> std::io::Result<Option<Truncation>> {
        // The header has the page size at offset 16, where 1 means 65,536, and the page count at offset 28.
        let mut header = [0; 32];
        file.read_exact_at(&mut header, 0)?;
        let page_size = match big_endian(&header[16..18]) {
            0 | 1 => 1 << 16,
            size => size,
        };
        let length = file.metadata()?.len();
        if length >= page_size * big_endian(&header[28..]) {
            return Ok(None);
        }
        let mut page = vec![0; (length % page_size) as usize];
        file.read_exact_at(&mut page, length - length % page_size)?;
        Ok(Some(Truncation { row: last_row(&page) }))
    }
}

/// The ID of the last row that begins in this part of a page.
fn last_row(page: &[u8]) -> Option<u64> {
    let (header, offsets) = page.split_at_checked(8).filter(|(header, _)| header[0] == TABLE_LEAF)?;
    let offsets = offsets.as_chunks::<2>().0.iter().take(big_endian(&header[3..5]) as usize);
    let start = offsets.map(|offset| big_endian(offset) as usize).filter(|offset| *offset < page.len()).max()?;
    // A row begins with two varints: its size and its ID. Each byte has 7 bits, and the last byte is below 0x80.
    let id = page[start..].split_inclusive(|byte| *byte < 0x80).nth(1).filter(|id| id[id.len() - 1] < 0x80)?;
    Some(id.iter().fold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
}

fn big_endian(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}
