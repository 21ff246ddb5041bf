//! Finds out whether an SQLite file has lost its end. See <https://www.sqlite.org/fileformat.html>.

use std::fs::File;
use std::io::Result;
use std::os::unix::fs::FileExt;

/// The first byte of a page with the rows of a table.
const TABLE_LEAF: u8 = 0x0d;

/// The end of a file that is shorter than its header declares.
pub(super) struct Cut {
    /// The ID of the row within which the file ends. SQLite would return that row, with zeros for the missing bytes.
    pub(super) row: Option<u64>,
}

impl Cut {
    /// `None`: the file has all its pages.
    pub(super) fn of(file: &File) -> Result<Option<Cut>> {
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
        Ok(Some(Cut { row: last_row(&page) }))
    }
}

/// The ID of the last row that begins in this part of a page.
fn last_row(page: &[u8]) -> Option<u64> {
    let (header, offsets) = page.split_at_checked(8).filter(|(header, _)| header[0] == TABLE_LEAF)?;
    let offsets = offsets.chunks_exact(2).take(big_endian(&header[3..5]) as usize);
    let start = offsets.map(|offset| big_endian(offset) as usize).filter(|offset| *offset < page.len()).max()?;
    // A row begins with its size and its ID. Each byte has 7 bits of such a number, and the last one is below 0x80.
    let id = page[start..].split_inclusive(|byte| *byte < 0x80).nth(1).filter(|id| id[id.len() - 1] < 0x80)?;
    Some(id.iter().fold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
}

fn big_endian(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}
