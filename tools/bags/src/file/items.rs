//! Reads the records inside one MCAP chunk. Validating, following and playing all use this module, so they find the
//! same faults.
//!
//! Lengths inside a chunk are not trusted: memory is allocated only for bytes that the chunk really has.

use super::frame::{CrcReader, MAX_PARSED_RECORD_BYTES, decompressed};
use super::records::{self, HEAD, MESSAGE_FIELDS, PRIVATE, parse};
use super::sender::Sender;
use mcap::records::{ChunkHeader, MessageHeader, Record, op};
use std::io::{BufReader, Error, ErrorKind, Read, Result, copy, sink};

/// The most message bytes that a reader keeps in memory from one chunk.
pub(crate) const MAX_KEPT_BYTES: u64 = 1 << 30;

/// The error kind for messages that are intact, but too large to read. They must not count as damage, because a repair
/// would drop them. The whole file is refused instead.
pub(crate) const TOO_LARGE: ErrorKind = ErrorKind::Unsupported;

/// Up to this many bytes are allocated in advance for a message. Beyond that, the buffer grows as bytes are read.
const MAX_PREALLOCATED_BYTES: u64 = 16 << 20;

pub(crate) enum Item {
    /// A message with its offset in the chunk. The data is empty unless the caller asked for it.
    Message(MessageHeader, u64, Vec<u8>),
    /// A schema or a channel.
    Description(Record<'static>),
    /// An application-specific record. It may name the sender of the next message.
    Private(Option<Sender>),
}

/// Reads the records of a chunk, up to the first incomplete record.
pub(crate) struct Items<'a> {
    from: BufReader<CrcReader<Box<dyn Read + 'a>>>,
    at: u64,
    /// How many more message bytes the caller may keep.
    room: u64,
}

impl<'a> Items<'a> {
    /// `from` yields the stored bytes of a chunk. The messages that the caller keeps may total `room` bytes.
    pub(crate) fn new(compression: &str, from: impl Read + 'a, room: u64) -> Result<Items<'a>> {
        let from = BufReader::with_capacity(1 << 16, CrcReader::new(decompressed(compression, from)?));
        Ok(Items { from, at: 0, room })
    }

    /// The next record, or `None` after the last one. A message's data is kept only if `is_wanted` returns true.
    pub(crate) fn next(&mut self, is_wanted: impl FnOnce(&MessageHeader) -> bool) -> Result<Option<Item>> {
        let mut head = [0; HEAD];
        if self.from.read(&mut head[..1])? == 0 {
            return Ok(None);
        }
        self.from.read_exact(&mut head[1..])?;
        let [opcode, size @ ..] = head;
        let (at, length) = (self.at, u64::from_le_bytes(size));
        self.at = at.saturating_add(HEAD as u64).saturating_add(length);
        Ok(Some(match opcode {
            op::MESSAGE if length >= MESSAGE_FIELDS => {
                let header = records::message_header(&mut self.from)?;
                Item::Message(header, at, self.data(length - MESSAGE_FIELDS, is_wanted(&header))?)
            }
            op::SCHEMA | op::CHANNEL if length <= MAX_PARSED_RECORD_BYTES => {
                let record = parse(opcode, &exactly(&mut self.from, length)?).map(Record::into_owned);
                Item::Description(record.ok_or_else(|| invalid("the description of a topic cannot be read"))?)
            }
            Sender::OPCODE if length == Sender::BODY_SIZE => {
                Item::Private(Sender::parse(&exactly(&mut self.from, length)?))
            }
            PRIVATE.. => self.data(length, false).map(|_| Item::Private(None))?,
            _ => return Err(invalid("it has a record that does not belong in a chunk")),
        }))
    }

    fn data(&mut self, length: u64, is_wanted: bool) -> Result<Vec<u8>> {
        if is_wanted {
            // Also charge for the header, because even an empty message takes memory.
            let left = self.room.checked_sub(length.saturating_add(2 * MESSAGE_FIELDS));
            self.room = left.ok_or_else(|| invalid("its messages have more than 1 GB together"))?;
            return exactly(&mut self.from, length);
        }
        if copy(&mut (&mut self.from).take(length), &mut sink())? == length { Ok(Vec::new()) } else { Err(truncated()) }
    }

    /// The offset in the chunk at which the last record ends.
    pub(crate) fn position(&self) -> u64 {
        self.at
    }

    /// Checks the size and the checksum of a chunk whose records were all read.
    pub(crate) fn confirm(self, header: &ChunkHeader) -> Result<()> {
        let found = self.from.into_inner();
        confirm(header, found.size, found.crc.finalize())
    }
}

/// Compares the size and the checksum of a chunk's records with its header.
pub(crate) fn confirm(header: &ChunkHeader, size: u64, crc: u32) -> Result<()> {
    if size != header.uncompressed_size {
        return Err(invalid(&format!("it has {size} bytes instead of {}", header.uncompressed_size)));
    }
    // A checksum of 0 means that the writer did not compute one.
    if header.uncompressed_crc == 0 || header.uncompressed_crc == crc {
        Ok(())
    } else {
        Err(invalid("its checksum is wrong, so some of its bytes have changed"))
    }
}

/// Fails with [`TOO_LARGE`] if a message or a compressed chunk of this size is past the limit.
pub(crate) fn check_size(bytes: u64) -> Result<()> {
    if bytes <= MAX_KEPT_BYTES {
        return Ok(());
    }
    let text = format!(
        "it has a message or a compressed chunk of at least {bytes} bytes, and shoal reads none of more than 1 GB; \
         use `ros2 bag` for this file"
    );
    Err(Error::new(TOO_LARGE, text))
}

pub(crate) fn exactly(from: &mut impl Read, length: u64) -> Result<Vec<u8>> {
    let mut data = Vec::with_capacity(length.min(MAX_PREALLOCATED_BYTES) as usize);
    if from.take(length).read_to_end(&mut data)? as u64 == length { Ok(data) } else { Err(truncated()) }
}

fn truncated() -> Error {
    Error::new(ErrorKind::UnexpectedEof, "it ends within a message")
}

fn invalid(what: &str) -> Error {
    Error::new(ErrorKind::InvalidData, what)
}
