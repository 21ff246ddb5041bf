//! The layout of MCAP records, and how they are parsed and serialized. The crate `mcap` defines their fields.

use FieldKind::{Fixed, Long, Short, Texts};
use binrw::{BinWrite, BinWriterExt};
use mcap::records::{MessageHeader, Record, op};
use std::io::{Cursor, Read, Result, Seek, SeekFrom};

/// The size of a record header: a 1-byte opcode and an 8-byte length.
pub(crate) const HEAD: usize = 9;

/// The message header: channel, sequence number and two times.
pub(crate) const MESSAGE_FIELDS: u64 = 2 + 4 + 8 + 8;

/// The first opcode that MCAP reserves for application-specific records.
pub(crate) const PRIVATE: u8 = 0x80;

/// Reads the fields of a message, which come before its data.
pub(crate) fn message_header(from: &mut impl Read) -> std::io::Result<MessageHeader> {
    let mut fields = [0; MESSAGE_FIELDS as usize];
    from.read_exact(&mut fields)?;
    let [c0, c1, s0, s1, s2, s3, logged @ .., _, _, _, _, _, _, _, _] = fields;
    let [_, _, _, _, _, _, _, _, _, _, _, _, _, _, published @ ..] = fields;
    Ok(MessageHeader {
        channel_id: u16::from_le_bytes([c0, c1]),
        sequence: u32::from_le_bytes([s0, s1, s2, s3]),
        log_time: u64::from_le_bytes(logged),
        publish_time: u64::from_le_bytes(published),
    })
}

/// If `record` is shoal's metadata record: how many messages at the start of the file are repeated from the previous
/// file. `shoal record` begins each file with the latched messages.
pub(crate) fn repeated(record: Option<Record<'_>>) -> Option<u32> {
    let Some(Record::Metadata(found)) = record else { return None };
    if found.name != "shoal" {
        return None;
    }
    found.metadata.get("repeated")?.parse().ok()
}

pub(crate) enum FieldKind {
    Fixed(u64),
    /// Bytes with a 4-byte length prefix.
    Short,
    /// A sequence of length-prefixed strings, with a 4-byte prefix for the total length.
    Texts,
    /// Bytes with an 8-byte length prefix.
    Long,
}

/// The fields of a record type. `None`: the type is unknown, or its fields do not give its length, as for a message.
pub(crate) fn field_kinds(opcode: u8) -> Option<&'static [FieldKind]> {
    Some(match opcode {
        op::HEADER => &[Short, Short],
        op::FOOTER => &[Fixed(20)],
        op::SCHEMA => &[Fixed(2), Short, Short, Short],
        op::CHANNEL => &[Fixed(4), Short, Short, Texts],
        op::CHUNK => &[Fixed(28), Short, Long],
        op::MESSAGE_INDEX => &[Fixed(2), Short],
        op::CHUNK_INDEX => &[Fixed(32), Short, Fixed(8), Short, Fixed(16)],
        op::ATTACHMENT => &[Fixed(16), Short, Short, Long, Fixed(4)],
        op::ATTACHMENT_INDEX => &[Fixed(40), Short, Short],
        op::STATISTICS => &[Fixed(42), Short],
        op::METADATA => &[Short, Texts],
        op::METADATA_INDEX => &[Fixed(16), Short],
        op::SUMMARY_OFFSET => &[Fixed(17)],
        op::DATA_END => &[Fixed(4)],
        _ => return None,
    })
}

/// Whether all length prefixes before the record's bulk data fit into `body`. The crate `mcap` allocates memory for any
/// length that it reads, so this check has to come first.
pub(crate) fn fits(opcode: u8, mut body: &[u8]) -> bool {
    let until_data = field_kinds(opcode).unwrap_or_default().iter().take_while(|part| !matches!(part, Long));
    until_data.map(|part| skip(&mut body, part)).all(|skipped| skipped.is_some())
}

/// Parses a record. `None`: the record is malformed.
pub(crate) fn parse(opcode: u8, body: &[u8]) -> Option<Record<'_>> {
    fits(opcode, body).then(|| mcap::parse_record(opcode, body).ok()).flatten()
}

/// Advances `body` past one field. `None`: the field does not end within `body`.
fn skip(body: &mut &[u8], part: &FieldKind) -> Option<()> {
    let (content, rest) = match part {
        Fixed(size) => body.split_at_checked(*size as usize)?,
        Short | Texts | Long => {
            let (size, rest) = body.split_first_chunk()?;
            rest.split_at_checked(u32::from_le_bytes(*size) as usize)?
        }
    };
    let mut texts = if matches!(part, Texts) { content } else { &[] };
    while !texts.is_empty() {
        skip(&mut texts, &Short)?;
    }
    *body = rest;
    Some(())
}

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
