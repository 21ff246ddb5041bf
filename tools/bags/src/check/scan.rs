//! Reads an MCAP file once from start to end, and collects its contents and its faults.
//!
//! `step` reads one record (a `Frame`) at a time. A chunk is judged only after the message indexes that follow it, in
//! `finish_chunk`. Memory grows only with the schemas and channels. Messages of any size pass through a small buffer.

use super::contents::{Contents, Ending, Faults};
use super::frame::{self, Auxiliary, BUFFER_SIZE, Inspection, SequentialReader};
use super::summary::{self, Closing};
use crate::file::frame::{Frame, chunk_header};
use crate::file::index::{ChannelTimes, Index, span};
use crate::file::items::{Item, Items, TOO_LARGE, check_size};
use crate::file::records::{self, HEAD, MESSAGE_FIELDS, PRIVATE};
use mcap::records::{ChunkHeader, ChunkIndex, Header, MessageHeader, Record, op};
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{Error, ErrorKind, Result};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// A section of a file, classified by how a repair treats it.
pub(crate) enum Section {
    /// An undamaged chunk with correct message indexes.
    Chunk { index: ChunkIndex, stats: ChunkStats },
    /// Messages without a usable index: those of a chunk, which may be truncated, or one message outside of chunks.
    /// `is_checked`: a checksum has shown that their bytes are unchanged.
    Messages { compression: String, data: Range<u64>, is_checked: bool },
    /// An attachment or metadata.
    Auxiliary(Frame, Auxiliary),
    /// An application-specific record, which a repair copies unchanged.
    Private(Frame),
    /// Bytes that cannot be read.
    Damaged(Range<u64>),
}

/// A chunk that has been read, while the scan reads the message indexes after it.
struct OpenChunk {
    start: u64,
    end: u64,
    header: ChunkHeader,
    /// The byte range of the chunk's stored messages.
    data: Range<u64>,
    stats: ChunkStats,
    fault: Option<ChunkFault>,
    /// The message positions according to the indexes. `offsets` has the file offset of each channel's index.
    indexed: MessagePositions,
    offsets: BTreeMap<u16, u64>,
}

pub(crate) struct Scan<'a> {
    file: &'a File,
    pub(crate) length: u64,
    source: SequentialReader<'a>,
    pub(crate) header: Header,
    /// The topics and their message counts. The chunk, attachment and metadata indexes stay empty.
    pub(crate) index: Index,
    chunk: Option<OpenChunk>,
    sections: VecDeque<Section>,
    /// The end of the last record with messages that have no checksum.
    pub(crate) unchecked_end: Option<u64>,
    /// A chunk has messages, but its writer has added no message indexes.
    pub(crate) lacks_indexes: bool,
    pub(crate) faults: Faults,
    /// Whether the file has its closing part: the data end record, the summary and the footer.
    pub(crate) is_closed: bool,
    /// The offset at which the complete records end. `None` until the scan has finished.
    pub(crate) end: Option<u64>,
}

impl<'a> Scan<'a> {
    /// Starts a scan. `None`: the file is not an MCAP file.
    pub(crate) fn open(file: &'a File) -> Result<Option<Scan<'a>>> {
        let mut scan = Scan {
            file,
            length: file.metadata()?.len(),
            source: SequentialReader::new(file, 0),
            header: Header { profile: String::new(), library: String::new() },
            index: Index::default(),
            chunk: None,
            sections: VecDeque::new(),
            unchecked_end: None,
            lacks_indexes: false,
            faults: Faults::default(),
            is_closed: false,
            end: None,
        };
        if !scan.begin()? {
            return Ok(None);
        }
        // A closed file has each schema and channel twice. The summary's copy helps if the first copy is damaged.
        if let Some(Index { schemas, channels, .. }) = summary::read(file)? {
            scan.index.schemas = schemas;
            scan.index.channels = channels;
        }
        Ok(Some(scan))
    }

    /// Scans a whole file. `None`: the file is not an MCAP file.
    pub(crate) fn read(file: &'a File) -> Result<Option<Scan<'a>>> {
        let Some(mut scan) = Scan::open(file)? else { return Ok(None) };
        while scan.next()?.is_some() {}
        Ok(Some(scan))
    }

    pub(crate) fn next(&mut self) -> Result<Option<Section>> {
        while self.sections.is_empty() && self.end.is_none() {
            self.step()?;
        }
        Ok(self.sections.pop_front())
    }

    /// The result of a finished scan. `is_growing`: a recorder holds the file's lock.
    pub(crate) fn into_contents(self, path: &Path, is_growing: bool) -> Contents {
        let ending = match self.end {
            _ if self.is_closed => Ending::Closed,
            _ if is_growing => Ending::Growing,
            at => Ending::Open { at: at.unwrap_or(self.length) },
        };
        let lacks_checksums = self.unchecked_end.is_some();
        let indexed = Contents::of_index(path, self.length, &self.index);
        Contents { ending, lacks_checksums, lacks_indexes: self.lacks_indexes, ..indexed }.with(self.faults)
    }

    /// Reads the magic bytes and the header record. Returns true if at least one of the two is intact.
    fn begin(&mut self) -> Result<bool> {
        let mut magic = [0; mcap::MAGIC.len()];
        let start = magic.len() as u64;
        if self.length < start {
            return Ok(false);
        }
        self.file.read_exact_at(&mut magic, 0)?;
        let has_magic = magic == mcap::MAGIC;
        // Searching a file of another kind for records would take long.
        if !has_magic && Frame::read(self.file, start, self.length)?.is_none_or(|frame| frame.opcode != op::HEADER) {
            return Ok(false);
        }
        let found = match frame::inspect(self.file, start, self.length)? {
            Inspection::Record(frame) => Some((frame, Frame { opcode: op::HEADER, ..frame }.parse(self.file)?)),
            Inspection::Truncated(_) => return Ok(false),
            Inspection::Damaged => None,
        };
        self.source.skip_to(start)?;
        match found {
            // The record was parsed as a header whatever its opcode is, because that byte may be the damaged one.
            Some((frame, Some(Record::Header(header)))) if has_magic || frame.opcode == op::HEADER => {
                self.header = header;
                self.source.skip_to(frame.end)?;
                if !has_magic || frame.opcode != op::HEADER || frame.is_mislabelled {
                    self.faults.add(0, "the first bytes are not those of an MCAP file");
                }
                Ok(true)
            }
            _ => Ok(has_magic),
        }
    }

    fn step(&mut self) -> Result<()> {
        let at = self.source.at;
        let found = frame::inspect(self.file, at, self.length)?;
        if !matches!(found, Inspection::Record(Frame { opcode: op::MESSAGE_INDEX, .. })) {
            self.finish_chunk(matches!(found, Inspection::Truncated(_)));
        }
        match found {
            Inspection::Record(frame) => {
                self.record(&frame)?;
                self.source.skip_to(frame.end)
            }
            Inspection::Truncated(opcode) => {
                self.end = Some(at);
                // No opcode, although a record's head fits: the rest of the file is zeros, as after a power cut.
                let is_zeroed = opcode.is_none() && at + HEAD as u64 <= self.length;
                if is_zeroed && self.unchecked_end == Some(at) {
                    self.faults.add(at, "the file ends with zeros, which may begin within the last message");
                }
                if opcode == Some(op::CHUNK) {
                    self.read_truncated_chunk(at)?;
                }
                self.forget_zeroed_channels();
                Ok(())
            }
            Inspection::Damaged => {
                let next = frame::find(self.file, at + 1, self.length)?;
                self.damaged(at..next, "there is no record here");
                self.source.skip_to(next)
            }
        }
    }

    /// A channel record has no checksum, but its texts show if the zeros at the end of a file begin within it.
    fn forget_zeroed_channels(&mut self) {
        let Index { channels, counts, .. } = &mut self.index;
        channels.retain(|id, channel| {
            let metadata = channel.metadata.iter().flat_map(|(name, value)| [name, value]);
            let mut texts = [&channel.topic, &channel.message_encoding].into_iter().chain(metadata);
            counts.contains_key(id) || !texts.any(|text| text.ends_with('\0'))
        });
    }

    fn damaged(&mut self, range: Range<u64>, what: &str) {
        self.faults.add(range.start, format!("{what}; {} bytes cannot be read", range.end - range.start));
        self.sections.push_back(Section::Damaged(range));
    }

    fn record(&mut self, frame: &Frame) -> Result<()> {
        if frame.is_mislabelled && frame.opcode != op::DATA_END {
            self.faults.add(frame.start, "the record has a wrong opcode or length");
        }
        match frame.opcode {
            op::CHUNK => self.read_chunk(frame),
            op::MESSAGE_INDEX => self.read_index(frame),
            op::MESSAGE => self.read_message(frame),
            op::SCHEMA | op::CHANNEL => self.read_description(frame),
            op::ATTACHMENT | op::METADATA => {
                match Auxiliary::read(self.file, frame)? {
                    Some(auxiliary) => self.sections.push_back(Section::Auxiliary(*frame, auxiliary)),
                    None => self.damaged(frame.start..frame.end, "the attachment or metadata is damaged"),
                }
                Ok(())
            }
            PRIVATE.. => {
                self.sections.push_back(Section::Private(*frame));
                Ok(())
            }
            op::HEADER => {
                self.damaged(frame.start..frame.end, "a header does not belong here");
                Ok(())
            }
            _ => self.close(frame.start),
        }
    }

    fn read_chunk(&mut self, frame: &Frame) -> Result<()> {
        let Some((header, data)) = chunk_header(self.file, frame.start, frame.end)? else {
            self.damaged(frame.start..frame.end, "the header of the chunk cannot be read");
            return Ok(());
        };
        self.source.skip_to(data)?;
        let declared = data.saturating_add(header.compressed_size);
        let data = data..declared.min(frame.end);
        let is_wrong = frame.is_mislabelled || declared > frame.end;
        let mut stats = ChunkStats::default();
        let fault = match self.read_messages(&header, data.end, &mut stats) {
            Ok((0, Ok(()))) => is_wrong.then_some(ChunkFault::WrongLength),
            Ok((unknown, Ok(()))) => Some(ChunkFault::UnknownTopics(unknown)),
            Err(error) if error.kind() == TOO_LARGE => return Err(error),
            Ok((_, Err(error))) | Err(error) => Some(ChunkFault::Corrupted(error.to_string())),
        };
        if header.uncompressed_crc == 0 {
            self.unchecked_end = Some(frame.end);
        }
        let (start, end, indexed, offsets) = (frame.start, frame.end, MessagePositions::default(), BTreeMap::new());
        self.chunk = Some(OpenChunk { start, end, header, data, stats, fault, indexed, offsets });
        Ok(())
    }

    /// Adds the messages of a chunk to `stats`, up to offset `end`. Returns how many messages were skipped because
    /// their topic is unknown, and the result of checking the chunk's size and checksum.
    fn read_messages(&mut self, header: &ChunkHeader, end: u64, stats: &mut ChunkStats) -> Result<(u64, Result<()>)> {
        let mut items = Items::new(&header.compression, self.source.until(end), 0)?;
        let mut unknown = 0;
        while let Some(item) = items.next(|_| false)? {
            if let Item::Message(_, at, _) = item {
                // The player reads a long chunk message by message, unless the chunk is compressed.
                check_size(items.position() - if header.compression.is_empty() { at } else { 0 })?;
            }
            match item {
                Item::Message(message, at, _) if self.index.channels.contains_key(&message.channel_id) => {
                    stats.add(&message, at);
                }
                Item::Message(..) => unknown += 1,
                Item::Description(record) => self.index.describe(record)?,
                Item::Private(_) => {}
            }
        }
        Ok((unknown, items.confirm(header)))
    }

    fn read_index(&mut self, frame: &Frame) -> Result<()> {
        let Some(chunk) = &mut self.chunk else {
            self.faults.add(frame.start, "an index of messages follows no chunk");
            return Ok(());
        };
        if let Some(channel) = read_message_index(self.file, frame, &mut chunk.indexed)? {
            chunk.offsets.insert(channel, frame.start);
        }
        Ok(())
    }

    /// Compares the last chunk with its message indexes, and queues the result. Called after the chunk's last index.
    fn finish_chunk(&mut self, is_truncated: bool) {
        let Some(chunk) = self.chunk.take() else { return };
        let OpenChunk { start, end, header, data, stats, fault, indexed, offsets } = chunk;
        if let Some(ChunkFault::Corrupted(what)) = fault {
            let messages = indexed.messages().max(stats.positions.messages());
            return self.damaged(start..end, &format!("the chunk of at least {messages} messages is damaged: {what}"));
        }
        self.count(&stats);
        if fault.is_none() && indexed == stats.positions {
            let (message_start_time, message_end_time) = stats.times.unwrap_or_default();
            let index = ChunkIndex {
                message_start_time,
                message_end_time,
                chunk_start_offset: start,
                chunk_length: end - start,
                message_index_offsets: offsets,
                message_index_length: self.source.at - end,
                compression: header.compression,
                compressed_size: header.compressed_size,
                uncompressed_size: header.uncompressed_size,
            };
            self.sections.push_back(Section::Chunk { index, stats });
            return;
        }
        let is_checked = header.uncompressed_crc != 0;
        self.sections.push_back(Section::Messages { compression: header.compression, data, is_checked });
        match fault {
            Some(ChunkFault::UnknownTopics(count)) => {
                self.faults.add(start, format!("no topic is known for {count} messages of the chunk"));
                self.sections.push_back(Section::Damaged(start..end));
            }
            Some(_) => self.faults.add(start, "the chunk can be read, but the length of its messages is wrong"),
            None if is_truncated => {}
            None if offsets.is_empty() => self.lacks_indexes = true,
            None => self.faults.add(start, "the indexes of the chunk do not fit its messages"),
        }
    }

    /// Reads the complete messages of a chunk in which the file is truncated.
    fn read_truncated_chunk(&mut self, start: u64) -> Result<()> {
        let Some((header, data)) = chunk_header(self.file, start, self.length)? else { return Ok(()) };
        self.source.skip_to(data)?;
        let mut stats = ChunkStats::default();
        match self.read_messages(&header, self.length, &mut stats) {
            Err(error) if error.kind() == TOO_LARGE => return Err(error),
            Err(error) if error.kind() != ErrorKind::UnexpectedEof => {
                self.damaged(start..self.length, &format!("the last chunk is damaged: {error}"));
            }
            _ => {
                self.count(&stats);
                if stats.times.is_some() {
                    self.unchecked_end = Some(self.length);
                }
                let (compression, data) = (header.compression, data..self.length);
                self.sections.push_back(Section::Messages { compression, data, is_checked: false });
            }
        }
        Ok(())
    }

    fn count(&mut self, stats: &ChunkStats) {
        if let Some((first, last)) = stats.times {
            self.index.count(first, last, &stats.positions.counts());
            self.index.channel_times.extend(&stats.channel_times);
        }
    }

    /// Reads a message that is stored outside of any chunk.
    fn read_message(&mut self, frame: &Frame) -> Result<()> {
        check_size(frame.length())?;
        let mut fields = [0; MESSAGE_FIELDS as usize];
        self.file.read_exact_at(&mut fields, frame.body())?;
        let header = records::message_header(&mut &fields[..]).ok();
        let is_known = |header: &MessageHeader| self.index.channels.contains_key(&header.channel_id);
        let Some(header) = header.filter(is_known) else {
            self.damaged(frame.start..frame.end, "no topic is known for this message");
            return Ok(());
        };
        let mut stats = ChunkStats::default();
        stats.add(&header, 0);
        self.unchecked_end = Some(frame.end);
        self.count(&stats);
        let (compression, data) = (String::new(), frame.start..frame.end);
        self.sections.push_back(Section::Messages { compression, data, is_checked: false });
        Ok(())
    }

    fn read_description(&mut self, frame: &Frame) -> Result<()> {
        let record = frame.parse(self.file)?.ok_or_else(|| Error::other("the description of a topic cannot be read"));
        if let Err(error) = record.and_then(|record| self.index.describe(record)) {
            self.damaged(frame.start..frame.end, &error.to_string());
        }
        Ok(())
    }

    /// Reads the closing part, which begins at `start`.
    fn close(&mut self, start: u64) -> Result<()> {
        let (crc, messages) = (&self.source.crc, self.index.messages());
        match summary::check(self.file, start, crc, messages, &mut self.faults)? {
            Closing::Complete(end) => {
                self.end = Some(start);
                self.is_closed = true;
                if end < self.length {
                    self.damaged(end..self.length, "the file has more bytes after its end");
                }
            }
            Closing::Truncated => self.end = Some(start),
            Closing::Broken(at) => {
                self.damaged(start..at, "the closing part is damaged");
                self.source.skip_to(at)?;
            }
        }
        Ok(())
    }
}

enum ChunkFault {
    /// Bytes have changed, and may be those of any message.
    Corrupted(String),
    /// The chunk is intact, but no topic is known for this many of its messages.
    UnknownTopics(u64),
    /// The messages are intact, but the header has a wrong length.
    WrongLength,
}

/// A fingerprint of message positions. For each channel it has the number of messages, and a checksum of their times
/// and offsets. This allows comparing a chunk with its indexes without keeping a list of messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MessagePositions(BTreeMap<u16, (u64, u64)>);

impl MessagePositions {
    pub(crate) fn add(&mut self, channel: u16, time: u64, offset: u64) {
        /// An odd factor makes the multiplication bijective, so different inputs give different products.
        const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
        let (count, sum) = self.0.entry(channel).or_default();
        *count += 1;
        *sum = sum.wrapping_add((time ^ offset.rotate_left(32)).wrapping_mul(FACTOR));
    }

    pub(crate) fn messages(&self) -> u64 {
        self.0.values().map(|(count, _)| count).sum()
    }

    pub(crate) fn counts(&self) -> BTreeMap<u16, u64> {
        self.0.iter().map(|(channel, (count, _))| (*channel, *count)).collect()
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ChunkStats {
    pub(crate) positions: MessagePositions,
    /// The log times of the first and the last message.
    pub(crate) times: Option<(u64, u64)>,
    channel_times: ChannelTimes,
}

impl ChunkStats {
    pub(crate) fn add(&mut self, message: &MessageHeader, at: u64) {
        self.positions.add(message.channel_id, message.log_time, at);
        self.channel_times.add(message.channel_id, message.log_time);
        self.times = span(self.times, Some((message.log_time, message.log_time)));
    }
}

/// Adds the entries of a message index record to `positions`, and returns the record's channel. `None`: the record
/// cannot be read.
fn read_message_index(file: &File, frame: &Frame, positions: &mut MessagePositions) -> Result<Option<u16>> {
    /// An index entry is a log time and an offset.
    const ENTRY: usize = 8 + 8;
    // The record begins with the channel ID and the byte length of the entry list.
    let mut fields = [0; 2 + 4];
    let Some(room) = frame.length().checked_sub(fields.len() as u64) else { return Ok(None) };
    file.read_exact_at(&mut fields, frame.body())?;
    let [low, high, list @ ..] = fields;
    let size = u64::from(u32::from_le_bytes(list));
    if frame.is_mislabelled || size > room || size % ENTRY as u64 != 0 {
        return Ok(None);
    }
    let (channel, mut at) = (u16::from_le_bytes([low, high]), frame.end - room);
    let end = at + size;
    let mut buffer = vec![0; BUFFER_SIZE.min(size as usize)];
    while at < end {
        let size = buffer.len().min((end - at) as usize);
        file.read_exact_at(&mut buffer[..size], at)?;
        for entry in buffer[..size].as_chunks::<ENTRY>().0 {
            let number = |bytes: &[u8]| bytes.try_into().map_or(0, u64::from_le_bytes);
            positions.add(channel, number(&entry[..8]), number(&entry[8..]));
        }
        at += size as u64;
    }
    Ok(Some(channel))
}
