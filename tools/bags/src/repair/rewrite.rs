//! Writes the sections of a scanned file to the repaired copy.
//!
//! A new chunk gets a checksum only if a checksum in the old file has confirmed its messages. Otherwise the repair
//! would vouch for bytes that may be corrupted.

use crate::check::scan::Section;
use crate::error::{Result, at};
use crate::file::chunk::{Chunk, Stamp};
use crate::file::description::append_record;
use crate::file::fs::FileRange;
use crate::file::index::Index;
use crate::file::items::{Item, Items};
use crate::file::records::{PRIVATE, push};
use crate::file::sender::Sender;
use crate::file::writer::{Compression, McapWriter};
use crate::read::custom_data::REPAIR_RECORD;
use crate::record::report::INCOMPLETE;
use mcap::records::{ChunkIndex, Header, MessageHeader, Metadata, op};
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// The opcode of the record that keeps unreadable bytes. Readers skip such a record.
const DAMAGED: u8 = PRIVATE;

/// Messages without an index are written in chunks of this size.
const CHUNK_BYTES: usize = 4 << 20;

const BUFFER_SIZE: usize = 1 << 20;

pub(super) struct Rewrite<'a> {
    old: &'a File,
    writer: McapWriter,
    /// Messages that are not written yet.
    chunk: Chunk,
    /// A checksum has confirmed the messages in `chunk`.
    is_checked: bool,
}

impl<'a> Rewrite<'a> {
    pub(super) fn new(path: &Path, file: File, old: &'a File, header: &Header) -> Result<Rewrite<'a>> {
        let mut writer = McapWriter::over(path, file);
        let mut out = mcap::MAGIC.to_vec();
        push(&mut out, op::HEADER, header).map_err(at("write", path))?;
        writer.append(&out)?;
        Ok(Rewrite { old, writer, chunk: Chunk::default(), is_checked: true })
    }

    /// Stores why the file is incomplete, which its new checksums no longer show. Call this before the first section.
    pub(super) fn mark(&mut self, reason: String) -> Result<()> {
        let record = Metadata { name: REPAIR_RECORD.into(), metadata: [(INCOMPLETE.into(), reason)].into() };
        append_record(&mut self.writer, &record)
    }

    /// Writes a section. `known` has the schemas and channels that the old file has up to that section.
    pub(super) fn add(&mut self, section: Section, known: &Index) -> Result<()> {
        if let Section::Messages { compression, data, is_checked } = section {
            if is_checked != self.is_checked {
                self.flush()?;
                self.is_checked = is_checked;
            }
            return self.add_messages(&compression, data, known);
        }
        self.flush()?;
        match section {
            Section::Chunk { index, stats } => {
                let counts = stats.positions.counts();
                for channel in counts.keys() {
                    self.writer.describe_as(known, *channel)?;
                }
                let offset = self.writer.written().bytes;
                let end = index.chunk_start_offset + index.chunk_length + index.message_index_length;
                self.copy(index.chunk_start_offset..end)?;
                let (first, last) = stats.times.unwrap_or_default();
                self.writer.index.count(first, last, &counts);
                self.writer.index.chunks.push(moved(index, offset));
            }
            Section::Auxiliary(frame, auxiliary) => {
                let offset = self.writer.written().bytes;
                auxiliary.add_to(&mut self.writer.index, offset);
                self.record(frame.opcode, frame.body()..frame.end)?;
            }
            Section::Private(frame) => self.record(frame.opcode, frame.body()..frame.end)?,
            Section::Damaged(range) => self.record(DAMAGED, range)?,
            Section::Messages { .. } => {}
        }
        Ok(())
    }

    fn record(&mut self, opcode: u8, body: Range<u64>) -> Result<()> {
        self.writer.append(&[&[opcode][..], &(body.end - body.start).to_le_bytes()].concat())?;
        self.copy(body)
    }

    fn copy(&mut self, range: Range<u64>) -> Result<()> {
        let (mut at_byte, mut buffer) = (range.start, vec![0; BUFFER_SIZE.min((range.end - range.start) as usize)]);
        while at_byte < range.end {
            let size = buffer.len().min((range.end - at_byte) as usize);
            self.old.read_exact_at(&mut buffer[..size], at_byte).map_err(at("read", self.writer.path()))?;
            self.writer.append(&buffer[..size])?;
            at_byte += size as u64;
        }
        Ok(())
    }

    /// Copies the messages in the byte range `data`, up to the first incomplete message.
    fn add_messages(&mut self, compression: &str, data: Range<u64>, known: &Index) -> Result<()> {
        self.writer.compress_with(match compression {
            "lz4" => Compression::Lz4,
            "zstd" => Compression::Zstd,
            _ => Compression::None,
        });
        let source = FileRange { file: self.old, at: data.start, to: data.end };
        let Ok(mut items) = Items::new(compression, source, u64::MAX) else { return Ok(()) };
        let mut sender = None;
        while let Ok(Some(item)) = items.next(|_| true) {
            match item {
                Item::Message(header, _, data) if known.channels.contains_key(&header.channel_id) => {
                    self.writer.describe_as(known, header.channel_id)?;
                    self.add_message(&header, sender.take(), &data)?;
                }
                Item::Private(found) => sender = found,
                _ => sender = None,
            }
        }
        Ok(())
    }

    fn add_message(&mut self, header: &MessageHeader, sender: Option<Sender>, data: &[u8]) -> Result<()> {
        let stamp = Stamp {
            channel: header.channel_id,
            sequence: header.sequence,
            received: header.log_time,
            published: header.publish_time,
            sender,
        };
        self.chunk.add_copy(stamp, data);
        if self.chunk.size() >= CHUNK_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<()> {
        self.writer.write_chunk(&mut self.chunk, self.is_checked)?;
        self.chunk.clear();
        Ok(())
    }

    /// Writes the remaining messages, the summary and the footer. `are_all_checked`: checksums have confirmed all
    /// messages of the old file.
    pub(super) fn finish(mut self, known: &Index, are_all_checked: bool) -> Result<()> {
        self.flush()?;
        for channel in known.channels.keys() {
            self.writer.describe_as(known, *channel)?;
        }
        self.writer.close(are_all_checked).map(drop)
    }
}

/// Adjusts the index of a chunk that was copied to `offset` in the new file.
fn moved(index: ChunkIndex, offset: u64) -> ChunkIndex {
    let places = index.message_index_offsets.iter();
    let places = places.map(|(channel, place)| (*channel, place - index.chunk_start_offset + offset)).collect();
    ChunkIndex { chunk_start_offset: offset, message_index_offsets: places, ..index }
}
