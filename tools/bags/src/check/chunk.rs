//! Compares the messages of an MCAP chunk with the chunk's message indexes.

use super::source::PIECE;
use crate::file::frame::Frame;
use mcap::records::MessageHeader;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Result;
use std::os::unix::fs::FileExt;

/// What is wrong with a chunk.
pub(crate) enum ChunkFault {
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
pub(crate) struct Places(BTreeMap<u16, (u64, u64)>);

impl Places {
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

/// The counts and the time range of a chunk's messages.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) places: Places,
    /// The log times of the first and the last message.
    pub(crate) times: Option<(u64, u64)>,
}

impl Tally {
    pub(crate) fn add(&mut self, message: &MessageHeader, at: u64) {
        self.places.add(message.channel_id, message.log_time, at);
        let (first, last) = self.times.unwrap_or((message.log_time, message.log_time));
        self.times = Some((first.min(message.log_time), last.max(message.log_time)));
    }
}

/// Adds the entries of a message index record to `places`, and returns the record's channel. `None`: the record cannot
/// be read.
pub(crate) fn read_index(file: &File, frame: &Frame, places: &mut Places) -> Result<Option<u16>> {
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
    let mut buffer = vec![0; PIECE.min(size as usize)];
    while at < end {
        let size = buffer.len().min((end - at) as usize);
        file.read_exact_at(&mut buffer[..size], at)?;
        for entry in buffer[..size].chunks_exact(ENTRY) {
            let number = |bytes: &[u8]| bytes.try_into().map_or(0, u64::from_le_bytes);
            places.add(channel, number(&entry[..8]), number(&entry[8..]));
        }
        at += size as u64;
    }
    Ok(Some(channel))
}
