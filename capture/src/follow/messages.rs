//! The messages among the records of a file.

use super::chunk::{Chunk, LONGEST};
use crate::file::fields::{fits, MESSAGE_FIELDS};
use mcap::read::ChannelAccumulator;
use mcap::records::{op, Record};
use mcap::sans_io::{LinearReadEvent, LinearReader, LinearReaderOptions};
use mcap::{McapError, McapResult, Message};
use std::borrow::Cow;

/// What comes next.
pub(super) enum Event {
    /// The reader wants so many bytes.
    Read(usize),
    Message(Message<'static>),
}

/// Reads messages, and nothing else. So other records may be damaged.
pub(super) struct Messages {
    pub(super) reader: LinearReader,
    chunk: Chunk,
    topics: ChannelAccumulator<'static>,
    is_behind_data: bool,
}

impl Messages {
    pub(super) fn new() -> Messages {
        // If a byte says that a chunk is something else, only the checksum of all data tells.
        let options = LinearReaderOptions::default()
            .with_emit_chunks(true)
            .with_validate_data_section_crc(true)
            .with_record_length_limit(LONGEST);
        let (reader, topics) = (LinearReader::new_with_options(options), ChannelAccumulator::default());
        Messages { reader, chunk: Chunk::default(), topics, is_behind_data: false }
    }

    /// The next event. `None`: this is the end of the file.
    pub(super) fn next(&mut self) -> McapResult<Option<Event>> {
        loop {
            let (opcode, data) = match self.chunk.next()? {
                Some(record) => record,
                None => match self.reader.next_event().transpose()? {
                    None => return Ok(None),
                    Some(LinearReadEvent::ReadRequest(wanted)) => return Ok(Some(Event::Read(wanted))),
                    Some(LinearReadEvent::Record { opcode: op::CHUNK, data }) => {
                        self.chunk.begin(data);
                        continue;
                    }
                    Some(LinearReadEvent::Record { opcode, data }) => (opcode, data),
                },
            };
            // The summary repeats what was read. In a chunk this may be a damaged message, which is longer.
            self.is_behind_data |= opcode == op::DATA_END && data.len() < MESSAGE_FIELDS as usize;
            if self.is_behind_data || !matches!(opcode, op::SCHEMA | op::CHANNEL | op::MESSAGE) {
                continue;
            }
            if !fits(opcode, data) {
                return Err(McapError::UnexpectedEof);
            }
            match mcap::parse_record(opcode, data)? {
                Record::Schema { header, data } => self.topics.add_schema_from_slice(header, &data)?,
                Record::Channel(channel) => self.topics.add_channel(channel)?,
                Record::Message { header, data } => {
                    let channel = self.topics.get(header.channel_id);
                    let channel = channel.ok_or(McapError::UnknownChannel(header.sequence, header.channel_id))?;
                    return Ok(Some(Event::Message(Message {
                        channel,
                        sequence: header.sequence,
                        log_time: header.log_time,
                        publish_time: header.publish_time,
                        data: Cow::Owned(data.into_owned()),
                    })));
                }
                _ => {}
            }
        }
    }
}
