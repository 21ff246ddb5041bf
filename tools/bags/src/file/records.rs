//! Serializes MCAP records. The crate `mcap` defines their fields.

use binrw::{BinWrite, BinWriterExt};
use std::io::{Cursor, Result, Seek, SeekFrom};

/// The size of a record header: a 1-byte opcode and an 8-byte length.
pub(crate) const HEAD: usize = 9;

/// Appends a record.
pub(crate) fn push<R>(out: &mut Vec<u8>, opcode: u8, record: &R) -> Result<()>
where
    R: for<'a> BinWrite<Args<'a> = ()>,
{
    push_with(out, opcode, record, &[])
}

/// Appends a record whose fields are followed by the bytes of `tail`.
pub(crate) fn push_with<R>(out: &mut Vec<u8>, opcode: u8, record: &R, tail: &[u8]) -> Result<()>
where
    R: for<'a> BinWrite<Args<'a> = ()>,
{
    let start = out.len();
    out.push(opcode);
    out.extend_from_slice(&[0; HEAD - 1]);
    let mut cursor = Cursor::new(&mut *out);
    cursor.seek(SeekFrom::End(0))?;
    cursor.write_le(record).map_err(std::io::Error::other)?;
    out.extend_from_slice(tail);
    set_length(out, start, 0);
    Ok(())
}

/// Fills in the length of the record that begins at `start`. The record has `more` further bytes that are not in `out`.
pub(crate) fn set_length(out: &mut [u8], start: usize, more: usize) {
    let length = (out.len() - start - HEAD + more) as u64;
    out[start + 1..start + HEAD].copy_from_slice(&length.to_le_bytes());
}
