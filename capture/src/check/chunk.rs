//! Reads the messages of one chunk, also of one that the file's end cuts.

use super::frame::PRIVATE;
use super::source::PIECE;
use crate::file::fields::{parse, MESSAGE_FIELDS};
use crate::file::frame::{decompressed, Checked, Frame, LONGEST_DESCRIPTION};
use crate::file::records::HEAD;
use mcap::records::{op, ChunkHeader, MessageHeader, Record};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{copy, sink, BufReader, Error, ErrorKind, Read, Result};
use std::os::unix::fs::FileExt;

/// A record of a chunk.
pub(crate) enum Item {
    /// A message, and where it stands in the chunk. Its data is there only if it is wanted.
    Message(MessageHeader, u64, Vec<u8>),
    /// A schema or a channel.
    Description(Record<'static>),
    Other,
}

/// The records of a chunk, up to the first that is not whole.
pub(crate) struct Items<'a> {
    from: BufReader<Checked<Box<dyn Read + 'a>>>,
    at: u64,
    with_data: bool,
}

impl<'a> Items<'a> {
    pub(crate) fn new(compression: &str, from: impl Read + 'a, with_data: bool) -> Result<Items<'a>> {
        let from = BufReader::with_capacity(PIECE, Checked::new(decompressed(compression, from)?));
        Ok(Items { from, at: 0, with_data })
    }

    /// The next record. `None`: there are no more.
    pub(crate) fn next(&mut self) -> Result<Option<Item>> {
        let mut head = [0; HEAD];
        if self.from.read(&mut head[..1])? == 0 {
            return Ok(None);
        }
        self.from.read_exact(&mut head[1..])?;
        let [opcode, size @ ..] = head;
        let (at, length) = (self.at, u64::from_le_bytes(size));
        self.at = at.saturating_add(HEAD as u64).saturating_add(length);
        self.item(opcode, at, length).map(Some)
    }

    fn item(&mut self, opcode: u8, at: u64, length: u64) -> Result<Item> {
        match opcode {
            op::MESSAGE if length >= MESSAGE_FIELDS => {
                let fields = self.rest(MESSAGE_FIELDS, true)?;
                let data = self.rest(length - MESSAGE_FIELDS, self.with_data)?;
                match parse(opcode, &fields) {
                    Some(Record::Message { header, .. }) => Ok(Item::Message(header, at, data)),
                    _ => Err(wrong("a message cannot be read")),
                }
            }
            op::SCHEMA | op::CHANNEL if length <= LONGEST_DESCRIPTION => {
                match parse(opcode, &self.rest(length, true)?) {
                    Some(record) => Ok(Item::Description(record.into_owned())),
                    None => Err(wrong("the description of a topic cannot be read")),
                }
            }
            PRIVATE.. => self.rest(length, false).map(|_| Item::Other),
            _ => Err(wrong("it has something else than messages")),
        }
    }

    /// The next bytes of a record. Memory is taken only for bytes that are there.
    fn rest(&mut self, length: u64, is_wanted: bool) -> Result<Vec<u8>> {
        let (mut data, mut left) = (Vec::new(), (&mut self.from).take(length));
        let read = if is_wanted { left.read_to_end(&mut data)? as u64 } else { copy(&mut left, &mut sink())? };
        match read < length {
            true => Err(Error::new(ErrorKind::UnexpectedEof, "it ends within a message")),
            false => Ok(data),
        }
    }

    /// What is wrong with a chunk whose records were all read.
    pub(crate) fn trouble(self, header: &ChunkHeader) -> Option<Trouble> {
        let found = self.from.into_inner();
        let what = if found.size != header.uncompressed_size {
            format!("it has {} bytes instead of {}", found.size, header.uncompressed_size)
        } else if ![0, found.crc.finalize()].contains(&header.uncompressed_crc) {
            "its checksum is wrong, so some of its bytes have changed".into()
        } else {
            return None;
        };
        Some(Trouble { what, is_readable: true })
    }
}

fn wrong(what: &str) -> Error {
    Error::new(ErrorKind::InvalidData, what)
}

/// What is wrong with a chunk.
pub(crate) struct Trouble {
    pub(crate) what: String,
    /// Whether all of its messages can be read all the same.
    pub(crate) is_readable: bool,
}

/// How many messages of each channel there are and where they stand, without a list of them: the number, and a sum that
/// changes with each time and place.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Places(BTreeMap<u16, (u64, u64)>);

impl Places {
    pub(crate) fn add(&mut self, channel: u16, time: u64, offset: u64) {
        /// Odd, so that each time and place gives another product.
        const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
        let (count, sum) = self.0.entry(channel).or_default();
        *count += 1;
        *sum = sum.wrapping_add((time ^ offset.rotate_left(32)).wrapping_mul(FACTOR));
    }

    pub(crate) fn counts(&self) -> BTreeMap<u16, u64> {
        self.0.iter().map(|(channel, (count, _))| (*channel, *count)).collect()
    }
}

/// The messages of a chunk.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) places: Places,
    /// When the first and the last of them were received.
    pub(crate) times: Option<(u64, u64)>,
}

impl Tally {
    pub(crate) fn add(&mut self, message: &MessageHeader, at: u64) {
        self.places.add(message.channel_id, message.log_time, at);
        let (first, last) = self.times.unwrap_or((message.log_time, message.log_time));
        self.times = Some((first.min(message.log_time), last.max(message.log_time)));
    }
}

/// Adds what an index of messages says, and returns its channel. `None`: it cannot be read.
pub(crate) fn read_index(file: &File, frame: &Frame, places: &mut Places) -> Result<Option<u16>> {
    /// A time and a place.
    const ENTRY: usize = 8 + 8;
    // The channel, and the length of the list that follows.
    let mut fields = [0; 2 + 4];
    let Some(size) = frame.length().checked_sub(fields.len() as u64) else { return Ok(None) };
    file.read_exact_at(&mut fields, frame.body())?;
    let [low, high, list @ ..] = fields;
    if frame.is_mislabelled || u64::from(u32::from_le_bytes(list)) != size || size % ENTRY as u64 != 0 {
        return Ok(None);
    }
    let (channel, mut at) = (u16::from_le_bytes([low, high]), frame.end - size);
    let mut buffer = vec![0; PIECE.min(size as usize)];
    while at < frame.end {
        let size = buffer.len().min((frame.end - at) as usize);
        file.read_exact_at(&mut buffer[..size], at)?;
        for entry in buffer[..size].chunks_exact(ENTRY) {
            let number = |bytes: &[u8]| bytes.try_into().map_or(0, u64::from_le_bytes);
            places.add(channel, number(&entry[..8]), number(&entry[8..]));
        }
        at += size as u64;
    }
    Ok(Some(channel))
}
