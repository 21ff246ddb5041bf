//! Finds the topics of an MCAP file, and the byte ranges that hold its messages.
//!
//! A closed file has this information in its summary section. Otherwise the record headers are scanned one by one.

use super::source::{OpenMcap, chunk_header, message_time};
use super::topics::Channels;
use crate::check::summary::footer;
use crate::file::histories::{Histories, History};
use crate::file::index::span;
use crate::file::items::MAX_KEPT_BYTES;
use crate::file::records::repeated;
use mcap::records::{ChunkIndex, Record, op};
use std::collections::BTreeMap;
use std::io::Result;

/// The most ranges that are tracked. In a file with more, the remaining messages are read in file order.
const MAX_RANGES: usize = 1 << 20;

/// Chunks or single messages that are contiguous in the file and ascending in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Range {
    /// The time of the first message.
    pub(super) first: u64,
    last: u64,
    pub(super) from: u64,
    pub(super) to: u64,
}

#[derive(Default)]
pub(super) struct Outline {
    /// The ranges that hold selected messages, in file order.
    pub(super) ranges: Vec<Range>,
    /// The log times of the first and the last message.
    pub(super) times: Option<(u64, u64)>,
    /// The offset of the first chunk, and how many messages at its start are repeated from an earlier file.
    pub(super) repeated: (u64, u32),
    /// The indexed chunks that begin before the playback's start and may have selected messages, in file order.
    pub(super) earlier: Vec<ChunkIndex>,
    /// What `shoal record` has stored about the file's latched channels.
    pub(super) histories: BTreeMap<u16, History>,
    /// The offsets of the chunks and single messages that claim more than [`MAX_KEPT_BYTES`].
    pub(super) long_records: Vec<u64>,
    /// Some messages are stored outside of chunks.
    pub(super) has_single_messages: bool,
    /// The length of the data section and its checksum, if the writer has computed one.
    pub(super) data_checksum: Option<(u64, u32)>,
    pub(super) is_closed: bool,
    /// Whether all topics of the file are known.
    pub(super) is_described: bool,
    /// The number of messages in the file. `None`: the file has no statistics.
    pub(super) count: Option<u64>,
    /// A chunk was skipped after the last range, so that range must not be extended.
    has_gap: bool,
    pub(super) has_skipped_chunks: bool,
    has_chunk: bool,
}

impl Outline {
    /// Reads the layout. Chunks without a selected channel are skipped.
    pub(super) fn read(source: &OpenMcap, channels: &mut Channels<'_>) -> Result<Outline> {
        let mut outline = Outline::find(source, channels)?;
        channels.topics.has_repeats |= outline.repeated.1 > 0;
        let has_messages = !outline.ranges.is_empty() && outline.count != Some(0);
        outline.times = outline.times.or(has_messages.then_some((0, 0)));
        Ok(outline)
    }

    fn find(source: &OpenMcap, channels: &mut Channels<'_>) -> Result<Outline> {
        let start = mcap::MAGIC.len() as u64;
        if let Some((footer, summary)) = footer(&source.file)? {
            let outline = Outline { is_closed: true, ..Outline::default() };
            if let Some(outline) = outline.read_summary(source, summary, footer.start, channels)? {
                return Ok(outline);
            }
        }
        let mut outline = Outline::default();
        outline.is_closed = outline.scan(source, start, source.length, channels)?;
        Ok(outline)
    }

    /// Reads the summary section, between the offsets `summary` and `footer`. `None`: the summary is inconsistent.
    fn read_summary(
        mut self,
        source: &OpenMcap,
        summary: u64,
        footer: u64,
        channels: &mut Channels<'_>,
    ) -> Result<Option<Outline>> {
        let mut at = summary;
        // The data section is accounted for up to this offset.
        let mut known = mcap::MAGIC.len() as u64;
        while at < footer {
            let Some(frame) = source.frame(at)? else { return Ok(None) };
            match frame.opcode {
                op::SCHEMA | op::CHANNEL => channels.describe(frame.parse(&source.file)?),
                op::STATISTICS => {
                    if let Some(Record::Statistics(found)) = frame.parse(&source.file)? {
                        self.count = Some(found.message_count);
                        self.is_described = channels.count() >= found.channel_count as usize;
                    }
                }
                op::CHUNK_INDEX => {
                    let Some(Record::ChunkIndex(chunk)) = frame.parse(&source.file)? else { return Ok(None) };
                    let length = chunk.chunk_length.saturating_add(chunk.message_index_length);
                    let end = chunk.chunk_start_offset.saturating_add(length);
                    if chunk.chunk_start_offset < known || end > summary {
                        return Ok(None);
                    }
                    // Records that no index lists, such as single messages, may be stored between two chunks.
                    self.scan(source, known, chunk.chunk_start_offset, channels)?;
                    self.add_indexed(chunk, channels);
                    known = end;
                }
                _ => {}
            }
            at = frame.end;
        }
        self.scan(source, known, summary, channels)?;
        Ok(Some(self))
    }

    fn add_indexed(&mut self, chunk: ChunkIndex, channels: &Channels<'_>) {
        let (first, last) = (chunk.message_start_time, chunk.message_end_time);
        let from = chunk.chunk_start_offset;
        let of = &chunk.message_index_offsets;
        let is_wanted = of.is_empty() || of.keys().any(|channel| channels.may_want(*channel, last));
        self.add_chunk(first, last, from, from + chunk.chunk_length, is_wanted);
        self.add_if_long(from, chunk.uncompressed_size);
        if is_wanted && first < channels.topics.start {
            self.earlier.push(chunk);
        }
    }

    fn add_chunk(&mut self, first: u64, last: u64, from: u64, to: u64, is_wanted: bool) {
        if !self.has_chunk {
            self.has_chunk = true;
            self.repeated.0 = from;
        }
        // An end time of 0 means either an empty chunk or messages that all have time 0, so it is ignored.
        if last != 0 {
            self.times = span(self.times, Some((first, last)));
        }
        if is_wanted {
            self.add(Range { first, last, from, to });
        } else {
            self.has_gap = true;
            self.has_skipped_chunks = true;
        }
    }

    fn add_if_long(&mut self, start: u64, bytes: u64) {
        if bytes > MAX_KEPT_BYTES {
            self.long_records.push(start);
        }
    }

    /// Extends the last range by `new` if `new` follows it in time. Otherwise begins another range.
    fn add(&mut self, new: Range) {
        let has_room = self.ranges.len() < MAX_RANGES;
        let has_gap = std::mem::take(&mut self.has_gap);
        match self.ranges.last_mut() {
            Some(range) if !has_room || (!has_gap && new.first >= range.last) => {
                // A chunk without messages may have any times.
                range.first = range.first.min(new.first);
                range.last = range.last.max(new.last);
                range.to = new.to;
            }
            _ => self.ranges.push(new),
        }
    }

    /// Scans the records between two offsets. Returns true if the data section ends there.
    fn scan(&mut self, source: &OpenMcap, from: u64, to: u64, channels: &mut Channels<'_>) -> Result<bool> {
        let mut at = from;
        while at < to {
            let Some(frame) = source.frame(at)? else { return Ok(false) };
            match frame.opcode {
                op::DATA_END | op::FOOTER => {
                    if let Some(Record::DataEnd(end)) = frame.parse(&source.file)? {
                        self.data_checksum = (end.data_section_crc != 0).then_some((at, end.data_section_crc));
                    }
                    return Ok(true);
                }
                op::CHUNK => {
                    let Some((header, _)) = chunk_header(source, &frame)? else { return Ok(false) };
                    self.add_chunk(header.message_start_time, header.message_end_time, at, frame.end, true);
                    self.add_if_long(at, header.uncompressed_size);
                }
                op::MESSAGE => {
                    let Some(time) = message_time(source, &frame)? else { return Ok(false) };
                    self.has_single_messages = true;
                    self.times = span(self.times, Some((time, time)));
                    self.add(Range { first: time, last: time, from: at, to: frame.end });
                    self.add_if_long(at, frame.length());
                }
                op::SCHEMA | op::CHANNEL => channels.describe(frame.parse(&source.file)?),
                op::METADATA => {
                    let record = frame.parse(&source.file)?;
                    self.histories.extend(record.iter().flat_map(Histories::read));
                    self.repeated.1 = repeated(record).unwrap_or(self.repeated.1);
                }
                _ => {}
            }
            at = frame.end;
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_that_follow_each_other_in_time_are_one_range() {
        let mut outline = Outline::default();
        // The first chunk is empty, and has the times that the package `rosbags` writes for an empty chunk.
        let chunks = [(u64::MAX / 2, 0), (10, 20), (20, 30), (25, 35), (35, 40)];
        for (place, (first, last)) in (0..).zip(chunks) {
            outline.add_chunk(first, last, place, place + 1, true);
        }
        let found: Vec<_> = outline.ranges.iter().map(|range| (range.first, range.from, range.to)).collect();
        assert_eq!((found, outline.times), (vec![(10, 0, 3), (25, 3, 5)], Some((10, 40))));
    }
}
