//! The closing part of a file: whether it is there, and whether it says what is true.

use super::faults::Faults;
use super::frame::{self, Look};
use super::source::Source;
use crate::file::fields::parts;
use crate::file::frame::{head, Frame};
use crate::file::records::HEAD;
use crc32fast::Hasher;
use mcap::records::{op, Record};
use std::fs::File;
use std::io::Result;
use std::os::unix::fs::FileExt;

/// The bytes of the footer before its checksum.
const BEFORE_CRC: u64 = HEAD as u64 + 16;

/// How the closing part of a file ends.
pub(crate) enum Closing {
    /// As it should, at this place.
    There(u64),
    /// The file ends before.
    Cut,
    /// At this place stands something else.
    Broken(u64),
}

/// Checks the closing part, which begins at `start`. `data` is the checksum of everything before, and `messages` is what
/// the file has.
pub(crate) fn check(file: &File, start: u64, data: &Hasher, messages: u64, faults: &mut Faults) -> Result<Closing> {
    let (length, mut at, mut summary) = (file.metadata()?.len(), start, start);
    loop {
        let frame = match frame::look(file, at, length)? {
            Look::Record(frame) => frame,
            Look::Cut(_) => return Ok(Closing::Cut),
            Look::Damaged if is_cut(file, at, length)? => return Ok(Closing::Cut),
            Look::Damaged => return Ok(Closing::Broken(at)),
        };
        if frame.is_mislabelled {
            faults.add(at, "the record says a wrong kind or length");
        }
        match (frame.opcode, frame.parse(file)?) {
            (op::DATA_END, Some(Record::DataEnd(end))) if at == start => {
                summary = frame.end;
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
            // What begins the closing part is part of it. Otherwise no reader would come to its end.
            _ => return Ok(Closing::Broken(if at == start { frame.end } else { at })),
        }
        at = frame.end;
    }
}

/// Whether the file ends within the record at `at`. The numbers in a summary can look like further records, but a file
/// in which only a length has changed still has its last bytes.
fn is_cut(file: &File, at: u64, length: u64) -> Result<bool> {
    let (opcode, end) = head(file, at)?;
    let mut last = [0; mcap::MAGIC.len()];
    file.read_exact_at(&mut last, length - mcap::MAGIC.len() as u64)?;
    Ok(parts(opcode).is_some() && end.is_some_and(|end| end > length) && last != mcap::MAGIC)
}

/// Checks the last bytes of a file.
fn end(file: &File, at: u64, length: u64, faults: &mut Faults) -> Result<Closing> {
    let mut magic = [0; mcap::MAGIC.len()];
    let end = at + magic.len() as u64;
    if end > length {
        return Ok(Closing::Cut);
    }
    file.read_exact_at(&mut magic, at)?;
    if magic != mcap::MAGIC {
        faults.add(at, "the last bytes are not those of an MCAP file");
    }
    Ok(Closing::There(end))
}

fn checksum(file: &File, start: u64, end: u64) -> Result<u32> {
    let mut source = Source::new(file, start);
    source.skip_to(end)?;
    Ok(source.crc.finalize())
}

/// The footer of a file that ends as it should, and where its summary begins. `None`: it has none, or it is damaged.
pub(crate) fn footer(file: &File) -> Result<Option<(Frame, u64)>> {
    /// Two places and a checksum.
    const FOOTER: u64 = HEAD as u64 + 8 + 8 + 4;
    let length = file.metadata()?.len();
    let Some(start) = length.checked_sub(FOOTER + mcap::MAGIC.len() as u64) else { return Ok(None) };
    let frame = Frame { opcode: op::FOOTER, start, end: start + FOOTER, is_mislabelled: false };
    if frame::look(file, start, length)? != Look::Record(frame) {
        return Ok(None);
    }
    let Some(Record::Footer(found)) = frame.parse(file)? else { return Ok(None) };
    // Some files have no summary.
    let is_right = (1..=start).contains(&found.summary_start)
        && (found.summary_crc == 0 || checksum(file, found.summary_start, start + BEFORE_CRC)? == found.summary_crc);
    Ok(is_right.then_some((frame, found.summary_start)))
}
