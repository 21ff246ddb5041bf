//! Reads the messages of one MCAP chunk, or a run of messages that are stored outside of chunks.

use super::message::Message;
use super::source::{OpenMcap, chunk_header};
use super::topics::Channels;
use crate::check::frame::checksum;
use crate::file::frame::Frame;
use crate::file::items::{Item, Items, MAX_KEPT_BYTES, confirm, exactly};
use crate::file::records::{MESSAGE_FIELDS, message_header};
use crate::file::sender::Sender;
use mcap::records::{ChunkHeader, MessageHeader, op};
use std::io::{Error, Result};

/// An uncompressed chunk with more bytes than this is read message by message, to bound memory.
const MAX_BUFFERED_CHUNK_BYTES: u64 = 256 << 20;

/// Messages outside of chunks are collected into one batch until the batch has this many bytes.
const BATCH_BYTES: u64 = 4 << 20;

#[derive(Default)]
pub(super) struct Batch {
    /// Sorted by log time.
    pub(super) messages: Vec<Message>,
    /// The file offset at which the next batch begins.
    pub(super) next: u64,
    pub(super) problems: Vec<String>,
    /// How many messages were read, including those of topics that are not selected.
    pub(super) seen: u64,
    /// A chunk that was read has no checksum.
    pub(super) is_unchecked: bool,
    size: u64,
    /// The sender of the next message.
    sender: Option<Sender>,
}

impl Batch {
    fn add_trouble(&mut self, problem: String) {
        if self.problems.last() != Some(&problem) {
            self.problems.push(problem);
        }
    }

    /// Reads the chunk or the messages that begin at offset `at`. Reads no record that begins at or after `end`.
    pub(super) fn read(source: &OpenMcap, at: u64, end: u64, channels: &mut Channels<'_>) -> Result<Batch> {
        let mut batch = Batch { next: at, ..Batch::default() };
        while batch.next < end && batch.size < BATCH_BYTES {
            let Some(frame) = source.frame(batch.next)? else {
                batch.add_trouble(format!("there is no record at byte {}", batch.next));
                batch.next = end;
                break;
            };
            match frame.opcode {
                op::CHUNK if !batch.messages.is_empty() => break,
                op::CHUNK => {
                    batch.next = batch.enter(source, &frame, channels)?;
                    continue;
                }
                op::MESSAGE => {
                    if let Err(error) = batch.read_single(source, &frame, channels) {
                        batch.add_trouble(format!("the message at byte {} is damaged: {error}", frame.start));
                    }
                }
                op::SCHEMA | op::CHANNEL => channels.describe(frame.parse(&source.file)?),
                Sender::OPCODE if frame.length() == Sender::BODY_SIZE => {
                    batch.sender = Sender::parse(&exactly(&mut source.part(frame.body(), frame.end), frame.length())?);
                }
                _ => {}
            }
            batch.next = frame.end;
        }
        batch.messages.sort_by_key(|message| (message.time, message.place));
        Ok(batch)
    }

    /// Reads a chunk. If it is too long to buffer, it is only checked, and the caller reads its records one by one.
    /// Returns the offset of the next record to read.
    fn enter(&mut self, source: &OpenMcap, frame: &Frame, channels: &mut Channels<'_>) -> Result<u64> {
        let Some((header, data)) = chunk_header(source, frame)? else {
            self.add_trouble(format!("the chunk at byte {} cannot be read", frame.start));
            return Ok(frame.end);
        };
        self.is_unchecked |= header.uncompressed_crc == 0;
        let seen = self.seen;
        let read = if header.compression.is_empty() && header.compressed_size > MAX_BUFFERED_CHUNK_BYTES {
            check_long_chunk(source, &header, data).map(|()| data)
        } else {
            self.read_chunk(source, frame.start, &header, data, channels).map(|()| frame.end)
        };
        if let Err(error) = &read {
            // The checksum covers the whole chunk, so any of its messages may be the damaged one.
            self.messages.clear();
            self.seen = seen;
            self.sender = None;
            let what = "is damaged, and its messages are left out";
            self.add_trouble(format!("the chunk at byte {} {what}: {error}", frame.start));
        }
        Ok(read.unwrap_or(frame.end))
    }

    /// Reads the chunk whose record begins at offset `start` and whose stored messages begin at offset `data`.
    fn read_chunk(
        &mut self,
        source: &OpenMcap,
        start: u64,
        header: &ChunkHeader,
        data: u64,
        channels: &mut Channels<'_>,
    ) -> Result<()> {
        let mut items =
            Items::new(&header.compression, source.part(data, data + header.compressed_size), MAX_KEPT_BYTES)?;
        let mut number = 0;
        while let Some(item) = items.next(|message| is_wanted(message, channels))? {
            match item {
                Item::Message(message, _, data) => {
                    self.add(&message, data, (start, number), channels);
                    number += 1;
                }
                Item::Description(record) => channels.describe(Some(record)),
                Item::Private(sender) => self.sender = sender,
            }
        }
        items.confirm(header)
    }

    /// Reads a message that is stored outside of any chunk.
    fn read_single(&mut self, source: &OpenMcap, frame: &Frame, channels: &Channels<'_>) -> Result<()> {
        let mut from = source.part(frame.body(), frame.end);
        let header = message_header(&mut from)?;
        let length = if is_wanted(&header, channels) { frame.length() - MESSAGE_FIELDS } else { 0 };
        if length > MAX_KEPT_BYTES {
            return Err(Error::other("it has more than 1 GB"));
        }
        self.add(&header, exactly(&mut from, length)?, (frame.start, 0), channels);
        Ok(())
    }

    /// Counts a message, and keeps it if its topic is selected.
    fn add(&mut self, header: &MessageHeader, data: Vec<u8>, place: (u64, u32), channels: &Channels<'_>) {
        self.seen += 1;
        let sender = self.sender.take();
        match channels.topic(header.channel_id, header.log_time) {
            Some(Some(topic)) => {
                self.size += MESSAGE_FIELDS + data.len() as u64;
                self.messages.push(Message { place, sender, ..Message::new(header, topic, data) });
            }
            // The channel is known, but its topic is not selected.
            Some(None) => {}
            None => self.add_trouble(format!("no topic is known for the messages of channel {}", header.channel_id)),
        }
    }
}

/// Checks an uncompressed chunk whose messages begin at offset `data`.
fn check_long_chunk(source: &OpenMcap, header: &ChunkHeader, data: u64) -> Result<()> {
    let crc =
        if header.uncompressed_crc == 0 { 0 } else { checksum(&source.file, data, data + header.compressed_size)? };
    confirm(header, header.compressed_size, crc)
}

fn is_wanted(message: &MessageHeader, channels: &Channels<'_>) -> bool {
    matches!(channels.topic(message.channel_id, message.log_time), Some(Some(_)))
}
