//! Reads and checks the closing part of an MCAP file: the data end record, the summary and the footer.

use super::contents::Faults;
use super::frame::{self, Inspection, checksum};
use crate::file::frame::{Frame, head};
use crate::file::index::{ChannelTimes, Index};
use crate::file::records::{HEAD, field_kinds};
use crc32fast::Hasher;
use mcap::records::{ChunkIndex, Record, op};
use std::cmp::Reverse;
use std::fs::File;
use std::io::Result;
use std::os::unix::fs::FileExt;

/// The bytes of the footer before its checksum.
const BEFORE_CRC: u64 = HEAD as u64 + 16;

/// The topics of a closed file, with their message counts and times. `None`: the summary is missing or incomplete.
pub(crate) fn read(file: &File) -> Result<Option<Index>> {
    read_records(file, &[op::SCHEMA, op::CHANNEL, op::STATISTICS])
}

/// Like [`read`], and also finds the times of each channel, in the message indexes of its first and last chunks.
pub(super) fn read_with_channel_times(file: &File) -> Result<Option<Index>> {
    let wanted = [op::SCHEMA, op::CHANNEL, op::STATISTICS, op::CHUNK_INDEX];
    let Some(mut index) = read_records(file, &wanted)? else { return Ok(None) };
    let mut chunks = std::mem::take(&mut index.chunks);
    chunks.sort_by_key(|chunk| chunk.message_start_time);
    add_times(file, &chunks, &mut index.channel_times, |chunk, (first, _)| chunk.message_start_time < first)?;
    chunks.sort_by_key(|chunk| Reverse(chunk.message_end_time));
    add_times(file, &chunks, &mut index.channel_times, |chunk, (_, last)| chunk.message_end_time > last)?;
    Ok(Some(index))
}

/// Reads a chunk's index of a channel if the chunk `may_widen` the times that are known of that channel.
fn add_times(
    file: &File,
    chunks: &[ChunkIndex],
    times: &mut ChannelTimes,
    may_widen: fn(&ChunkIndex, (u64, u64)) -> bool,
) -> Result<()> {
    let length = file.metadata()?.len();
    for chunk in chunks {
        for (channel, offset) in &chunk.message_index_offsets {
            if times.0.get(channel).is_none_or(|known| may_widen(chunk, *known))
                && let Some(frame) = Frame::read(file, *offset, length)?
                && let Some(Record::MessageIndex(index)) = frame.parse(file)?
            {
                index.records.iter().for_each(|entry| times.add(*channel, entry.log_time));
            }
        }
    }
    Ok(())
}

fn read_records(file: &File, wanted: &[u8]) -> Result<Option<Index>> {
    let Some((footer, mut at)) = footer(file)? else { return Ok(None) };
    let (mut index, mut is_counted) = (Index::default(), false);
    while at < footer.start {
        let Inspection::Record(frame) = frame::inspect(file, at, footer.end)? else { return Ok(None) };
        at = frame.end;
        if !wanted.contains(&frame.opcode) {
            continue;
        }
        match frame.parse(file)? {
            Some(Record::Statistics(found)) => {
                index.count(found.message_start_time, found.message_end_time, &found.channel_message_counts);
                is_counted = index.messages() == found.message_count;
            }
            Some(Record::ChunkIndex(chunk)) => index.chunks.push(chunk),
            record => {
                if record.is_none_or(|record| index.describe(record).is_err()) {
                    return Ok(None);
                }
            }
        }
    }
    Ok(is_counted.then_some(index))
}

pub(crate) enum Closing {
    /// The closing part is complete, and ends at this offset.
    Complete(u64),
    /// The file ends within the closing part.
    Truncated,
    /// The bytes at this offset are not a record of the closing part.
    Broken(u64),
}

/// Checks the closing part, which begins at offset `start`. `data` is the checksum of all bytes before `start`, and
/// `messages` is the number of messages that the scan has counted.
pub(crate) fn check(file: &File, start: u64, data: &Hasher, messages: u64, faults: &mut Faults) -> Result<Closing> {
    let length = file.metadata()?.len();
    let (mut at, mut summary) = (start, start);
    loop {
        let frame = match frame::inspect(file, at, length)? {
            Inspection::Record(frame) => frame,
            Inspection::Truncated(_) => return Ok(Closing::Truncated),
            Inspection::Damaged if is_truncated(file, at, length)? => return Ok(Closing::Truncated),
            Inspection::Damaged => return Ok(Closing::Broken(at)),
        };
        if frame.is_mislabelled {
            faults.add(at, "the record has a wrong opcode or length");
        }
        match (frame.opcode, frame.parse(file)?) {
            (op::DATA_END, Some(Record::DataEnd(end))) if at == start => {
                summary = frame.end;
                // A checksum of 0 means that the writer did not compute one.
                if ![0, data.clone().finalize()].contains(&end.data_section_crc) {
                    faults.add(at, "the checksum of everything before is wrong, so some bytes have changed");
                }
            }
            (op::FOOTER, Some(Record::Footer(footer))) => {
                let crc = checksum(file, summary, frame.start + BEFORE_CRC)?;
                if ![0, crc].contains(&footer.summary_crc) {
                    faults.add(at, "the checksum of the summary is wrong, so some of its bytes have changed");
                }
                return end(file, frame.end, length, faults);
            }
            (op::STATISTICS, Some(Record::Statistics(found))) if found.message_count != messages => {
                faults.add(at, format!("the summary counts {} messages instead of {messages}", found.message_count));
            }
            (op::SCHEMA | op::CHANNEL | op::CHUNK_INDEX | op::ATTACHMENT_INDEX, _) => {}
            (op::STATISTICS | op::METADATA_INDEX | op::SUMMARY_OFFSET, _) => {}
            // The first record always counts as part of the broken range. Otherwise the scan would not advance.
            _ => return Ok(Closing::Broken(if at == start { frame.end } else { at })),
        }
        at = frame.end;
    }
}

/// Whether the file is truncated within the record at offset `at`. A corrupted length looks the same, but a file with a
/// corrupted length still ends with the magic bytes.
fn is_truncated(file: &File, at: u64, length: u64) -> Result<bool> {
    let (opcode, end) = head(file, at)?;
    let mut last = [0; mcap::MAGIC.len()];
    file.read_exact_at(&mut last, length - mcap::MAGIC.len() as u64)?;
    Ok(field_kinds(opcode).is_some() && end.is_some_and(|end| end > length) && last != mcap::MAGIC)
}

/// Checks the magic bytes at the end of a file.
fn end(file: &File, at: u64, length: u64, faults: &mut Faults) -> Result<Closing> {
    let mut magic = [0; mcap::MAGIC.len()];
    let end = at + magic.len() as u64;
    if end > length {
        return Ok(Closing::Truncated);
    }
    file.read_exact_at(&mut magic, at)?;
    if magic != mcap::MAGIC {
        faults.add(at, "the last bytes are not those of an MCAP file");
    }
    Ok(Closing::Complete(end))
}

/// The footer of a closed file, and the offset of its summary. `None`: the footer or the summary is missing or damaged.
pub(crate) fn footer(file: &File) -> Result<Option<(Frame, u64)>> {
    /// The footer has two offsets and a checksum.
    const FOOTER: u64 = HEAD as u64 + 8 + 8 + 4;
    let length = file.metadata()?.len();
    let Some(start) = length.checked_sub(FOOTER + mcap::MAGIC.len() as u64) else { return Ok(None) };
    let frame = Frame { opcode: op::FOOTER, start, end: start + FOOTER, is_mislabelled: false };
    if frame::inspect(file, start, length)? != Inspection::Record(frame) {
        return Ok(None);
    }
    let Some(Record::Footer(found)) = frame.parse(file)? else { return Ok(None) };
    // A file without a summary has a `summary_start` of 0.
    let is_right = (1..=start).contains(&found.summary_start)
        && (found.summary_crc == 0 || checksum(file, found.summary_start, start + BEFORE_CRC)? == found.summary_crc);
    Ok(is_right.then_some((frame, found.summary_start)))
}
