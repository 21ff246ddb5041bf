//! Buffers messages until they are written as one MCAP chunk. The buffer has the layout of the file, so a message is
//! copied only once from shared memory.

use super::records::HEAD;
use super::sender::Sender;
use mcap::records::{MessageIndex, MessageIndexEntry, op};
use std::collections::BTreeMap;
use std::ops::Range;

/// The bytes of a message record before its data: opcode and length, channel, sequence number and two times.
const MESSAGE_HEAD: usize = HEAD + 2 + 4 + 8 + 8;

/// The buffer is reused for the next chunk. Capacity beyond this many bytes is freed.
const MAX_KEPT_CAPACITY: usize = 64 << 20;

/// The header fields of an MCAP message record. `received` is the log time. A `sender` is stored in a private record
/// before the message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stamp {
    pub(crate) channel: u16,
    pub(crate) sequence: u32,
    pub(crate) received: u64,
    pub(crate) published: u64,
    pub(crate) sender: Option<Sender>,
}

/// Messages that are not in the file yet.
#[derive(Default)]
pub(crate) struct Chunk {
    /// Contiguous message records, in the order in which the recorder took them.
    records: Vec<u8>,
    messages: Vec<Entry>,
    /// The bytes in `records` that `write_all_but` holds back while it writes the other messages.
    unlisted: usize,
}

#[derive(Clone)]
struct Entry {
    stamp: Stamp,
    at: Range<usize>,
}

impl Entry {
    /// The size of the sender record that precedes the message record, if any.
    fn prefix(&self) -> usize {
        self.stamp.sender.map_or(0, |_| Sender::RECORD_SIZE)
    }
}

impl Chunk {
    /// Adds the message that `take` appends to the buffer. If `take` fails or returns `None`, the chunk is unchanged.
    pub(crate) fn add<E>(
        &mut self,
        take: impl FnOnce(&mut Vec<u8>) -> Result<Option<Stamp>, E>,
    ) -> Result<Option<Stamp>, E> {
        let start = self.records.len();
        self.records.resize(start + MESSAGE_HEAD, 0);
        let taken = take(&mut self.records);
        let Ok(Some(stamp)) = taken else {
            self.records.truncate(start);
            return taken;
        };
        let length = (self.records.len() - start - HEAD) as u64;
        let head = &mut self.records[start..start + MESSAGE_HEAD];
        head[0] = op::MESSAGE;
        head[1..9].copy_from_slice(&length.to_le_bytes());
        head[9..11].copy_from_slice(&stamp.channel.to_le_bytes());
        head[11..15].copy_from_slice(&stamp.sequence.to_le_bytes());
        head[15..23].copy_from_slice(&stamp.received.to_le_bytes());
        head[23..31].copy_from_slice(&stamp.published.to_le_bytes());
        if let Some(sender) = stamp.sender {
            self.records.splice(start..start, sender.record());
        }
        self.messages.push(Entry { stamp, at: start..self.records.len() });
        taken
    }

    pub(crate) fn add_copy(&mut self, stamp: Stamp, data: &[u8]) {
        let Ok(_): Result<_, std::convert::Infallible> = self.add(|out| {
            out.extend_from_slice(data);
            Ok(Some(stamp))
        });
    }

    pub(crate) fn newest(&self) -> &[u8] {
        self.messages.last().map_or(&[], |message| &self.records[message.at.clone()][message.prefix() + MESSAGE_HEAD..])
    }

    pub(crate) fn drop_newest(&mut self) {
        if let Some(message) = self.messages.pop() {
            self.records.truncate(message.at.start);
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.messages.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    pub(crate) fn has_messages_of(&self, channel: u16) -> bool {
        self.messages.iter().any(|message| message.stamp.channel == channel)
    }

    pub(super) fn stamps(&self) -> impl Iterator<Item = &Stamp> {
        self.messages.iter().map(|message| &message.stamp)
    }

    /// Bytes of all message records.
    pub(crate) fn size(&self) -> usize {
        self.records.len() - self.unlisted
    }

    /// The log times of the first and the last message, and the message count of each channel.
    pub(crate) fn summary(&self) -> (u64, u64, BTreeMap<u16, u64>) {
        let mut counts = BTreeMap::new();
        for message in &self.messages {
            *counts.entry(message.stamp.channel).or_default() += 1;
        }
        let times = || self.messages.iter().map(|message| message.stamp.received);
        (times().min().unwrap_or(0), times().max().unwrap_or(0), counts)
    }

    /// Sorts the messages by log time. Messages with equal times keep their order.
    pub(crate) fn sort(&mut self) {
        if !self.messages.is_sorted_by_key(|message| message.stamp.received) {
            self.messages.sort_by_key(|message| message.stamp.received);
        }
    }

    /// The records in message order, as the fewest possible contiguous slices.
    pub(crate) fn pieces(&self) -> Vec<&[u8]> {
        let mut ranges: Vec<Range<usize>> = Vec::new();
        for message in &self.messages {
            match ranges.last_mut().filter(|last| last.end == message.at.start) {
                Some(last) => last.end = message.at.end,
                None => ranges.push(message.at.clone()),
            }
        }
        ranges.into_iter().map(|range| &self.records[range]).collect()
    }

    /// The MCAP message index of each channel: the offset of each message within the chunk as it will be written.
    pub(crate) fn indexes(&self) -> Vec<MessageIndex> {
        let mut indexes: BTreeMap<u16, Vec<MessageIndexEntry>> = BTreeMap::new();
        let mut offset = 0;
        for message in &self.messages {
            let entry =
                MessageIndexEntry { log_time: message.stamp.received, offset: offset + message.prefix() as u64 };
            indexes.entry(message.stamp.channel).or_default().push(entry);
            offset += message.at.len() as u64;
        }
        indexes.into_iter().map(|(channel_id, records)| MessageIndex { channel_id, records }).collect()
    }

    /// Calls `write` for the messages whose log time is outside `late`, and removes them. The late messages stay.
    pub(crate) fn write_all_but<E>(
        &mut self,
        late: &Range<u64>,
        write: impl FnOnce(&mut Chunk) -> Result<(), E>,
    ) -> Result<(), E> {
        let is_late = |message: &Entry| late.contains(&message.stamp.received);
        let kept: Vec<Entry> = self.messages.iter().filter(|message| is_late(message)).cloned().collect();
        self.messages.retain(|message| !is_late(message));
        self.unlisted = kept.iter().map(|message| message.at.len()).sum();
        let written = write(self);
        self.messages.clear();
        let mut end = 0;
        for Entry { stamp, at } in kept {
            self.records.copy_within(at.clone(), end);
            self.messages.push(Entry { stamp, at: end..end + at.len() });
            end += at.len();
        }
        self.records.truncate(end);
        self.records.shrink_to(MAX_KEPT_CAPACITY);
        self.unlisted = 0;
        written
    }

    /// Forgets all messages, and keeps the buffer.
    pub(crate) fn clear(&mut self) {
        self.messages.clear();
        self.records.clear();
        self.records.shrink_to(MAX_KEPT_CAPACITY);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(chunk: &mut Chunk, channel: u16, received: u64, data: &[u8]) {
        let stamp = Stamp { channel, sequence: 1, received, published: received, sender: None };
        let added: Result<_, ()> = chunk.add(|out| {
            out.extend_from_slice(data);
            Ok(Some(stamp))
        });
        assert!(matches!(added, Ok(Some(_))));
    }

    #[test]
    fn messages_are_sorted_by_time_and_indexed_where_they_stand() {
        let mut chunk = Chunk::default();
        add(&mut chunk, 1, 10, b"aaa");
        add(&mut chunk, 1, 30, b"c");
        add(&mut chunk, 2, 20, b"bb");
        add(&mut chunk, 2, 30, b"");
        chunk.sort();
        let text = chunk.pieces().concat();
        let at = |index: &MessageIndex| index.records.iter().map(|entry| entry.offset as usize).collect::<Vec<_>>();
        let indexes = chunk.indexes();
        let found: Vec<_> = indexes.iter().map(|index| (index.channel_id, at(index))).collect();
        let (a, b, c) = (MESSAGE_HEAD + 3, MESSAGE_HEAD + 2, MESSAGE_HEAD + 1);
        assert_eq!(found, [(1, vec![0, a + b]), (2, vec![a, a + b + c])], "equal times keep their order");
        assert_eq!(&text[a + MESSAGE_HEAD..a + b], b"bb");
        assert_eq!(chunk.summary(), (10, 30, BTreeMap::from([(1, 2), (2, 2)])));
    }

    #[test]
    fn late_messages_stay_for_the_next_chunk() {
        let of = |times: &[u64]| {
            let mut chunk = Chunk::default();
            for time in times {
                add(&mut chunk, 1, *time, &vec![*time as u8; *time as usize]);
            }
            chunk
        };
        let content = |chunk: &Chunk| (chunk.pieces().concat(), chunk.size(), chunk.summary());
        let (mut chunk, mut written) = (of(&[10, 32, 20, 31, 50]), None);
        let done = chunk.write_all_but(&(30..40), |early| written.replace(content(early)).map_or(Ok(()), Err));
        assert_eq!((done, written), (Ok(()), Some(content(&of(&[10, 20, 50])))));
        assert_eq!(content(&chunk), content(&of(&[32, 31])));
    }

    #[test]
    fn a_message_that_was_not_taken_leaves_nothing() {
        let mut chunk = Chunk::default();
        add(&mut chunk, 1, 10, b"a");
        let size = chunk.size();
        let none: Result<Option<Stamp>, &str> = chunk.add(|out| {
            out.push(7);
            Err("gone")
        });
        assert!(none.is_err() && chunk.size() == size && chunk.newest() == b"a");
        chunk.drop_newest();
        assert!(chunk.is_empty() && chunk.size() == 0);
    }
}
