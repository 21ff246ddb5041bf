//! Reads the summary section of a closed MCAP file, without reading any message.

use super::closing::footer;
use super::frame::{self, Inspection};
use crate::file::index::Index;
use mcap::records::{op, Record};
use std::fs::File;
use std::io::Result;

/// The topics of a closed file, with their message counts and times. `None`: the summary is missing or incomplete.
pub(crate) fn read(file: &File) -> Result<Option<Index>> {
    let Some((footer, mut at)) = footer(file)? else { return Ok(None) };
    let (mut index, mut is_counted) = (Index::default(), false);
    while at < footer.start {
        let Inspection::Record(frame) = frame::inspect(file, at, footer.end)? else { return Ok(None) };
        at = frame.end;
        if !matches!(frame.opcode, op::SCHEMA | op::CHANNEL | op::STATISTICS) {
            continue;
        }
        match frame.parse(file)? {
            Some(Record::Statistics(found)) => {
                index.count(found.message_start_time, found.message_end_time, &found.channel_message_counts);
                is_counted = index.messages() == found.message_count;
            }
            record => {
                if record.is_none_or(|record| index.describe(record).is_err()) {
                    return Ok(None);
                }
            }
        }
    }
    Ok(is_counted.then_some(index))
}
