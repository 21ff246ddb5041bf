//! An incremental parser that turns the bytes of an MCAP file into messages. The caller supplies bytes on request.

use crate::file::index::{Index, Schema};
use crate::file::items::{Item, Items, MAX_KEPT_BYTES};
use crate::file::records::{self, MESSAGE_FIELDS, parse};
use mcap::records::{MessageHeader, Record, op};
use mcap::sans_io::{LinearReadEvent, LinearReader, LinearReaderOptions};
use mcap::{Channel, Message};
use std::collections::VecDeque;
use std::collections::btree_map::{BTreeMap, Entry};
use std::io::{Error, Result};
use std::sync::Arc;

pub(super) enum ParseStep {
    /// The parser needs this many more bytes.
    Read(usize),
    Message(Message<'static>),
}

/// Parses the messages of a file. Records that messages do not depend on are skipped, so they may be damaged.
pub(super) struct MessageParser {
    pub(super) reader: LinearReader,
    /// The records of a chunk, or one record outside of chunks.
    items: VecDeque<Item>,
    /// The first fault in the file. It is returned by every later call, so that retrying cannot skip messages.
    fault: Option<String>,
    /// The schemas and channels so far.
    pub(super) topics: Index,
    channels: BTreeMap<u16, Arc<Channel<'static>>>,
    /// How many messages at the start of the file are repeated from the previous file.
    pub(super) repeated: u32,
    /// Whether a record that names the publisher preceded the last message, and whether one precedes the next.
    pub(super) had_sender: bool,
    next_has_sender: bool,
    is_in_summary: bool,
}

impl MessageParser {
    pub(super) fn new() -> MessageParser {
        // A chunk with a corrupted opcode is skipped silently. Only the checksum of the data section reveals that.
        let options = LinearReaderOptions::default()
            .with_emit_chunks(true)
            .with_validate_data_section_crc(true)
            .with_record_length_limit(MAX_KEPT_BYTES as usize);
        MessageParser {
            reader: LinearReader::new_with_options(options),
            items: VecDeque::new(),
            fault: None,
            topics: Index::default(),
            channels: BTreeMap::new(),
            repeated: 0,
            had_sender: false,
            next_has_sender: false,
            is_in_summary: false,
        }
    }

    /// The next event. `None`: this is the end of the file.
    pub(super) fn next(&mut self) -> Result<Option<ParseStep>> {
        loop {
            if let Some(fault) = &self.fault {
                return Err(Error::other(fault.clone()));
            }
            let done = match self.items.pop_front() {
                Some(Item::Message(header, _, data)) => match self.message(header, data) {
                    Ok(message) => return Ok(Some(ParseStep::Message(message))),
                    Err(error) => Err(error),
                },
                Some(Item::Description(record)) => self.topics.describe(record),
                Some(Item::Private(sender)) => {
                    self.next_has_sender = sender.is_some();
                    Ok(())
                }
                None => match self.reader.next_event().transpose().map_err(Error::other)? {
                    None => return Ok(None),
                    Some(LinearReadEvent::ReadRequest(wanted)) => return Ok(Some(ParseStep::Read(wanted))),
                    // The summary only repeats schemas and channels that were already read.
                    Some(LinearReadEvent::Record { .. }) if self.is_in_summary => Ok(()),
                    Some(LinearReadEvent::Record { opcode, data }) => {
                        // A longer record may be a message whose opcode is corrupted.
                        self.is_in_summary = opcode == op::DATA_END && data.len() < MESSAGE_FIELDS as usize;
                        if opcode == op::METADATA {
                            self.repeated = records::repeated(parse(opcode, data)).unwrap_or(self.repeated);
                        }
                        items_of(opcode, data).map(|items| self.items = items)
                    }
                },
            };
            self.fault = done.err().map(|error| error.to_string());
        }
    }

    fn message(&mut self, header: MessageHeader, data: Vec<u8>) -> Result<Message<'static>> {
        let MessageHeader { channel_id: id, sequence, log_time, publish_time } = header;
        self.had_sender = std::mem::take(&mut self.next_has_sender);
        let channel = match self.channels.entry(id) {
            Entry::Occupied(known) => known.get().clone(),
            Entry::Vacant(new) => {
                let unknown = || Error::other(format!("no topic is known for the messages of channel {id}"));
                let found = self.topics.channels.get(&id).ok_or_else(unknown)?;
                new.insert(channel(found, self.topics.schemas.get(&found.schema_id))).clone()
            }
        };
        Ok(Message { channel, sequence, log_time, publish_time, data: data.into() })
    }
}

/// Combines a channel record and its schema into the channel type that is returned with each message.
pub(super) fn channel(record: &mcap::records::Channel, schema: Option<&Schema>) -> Arc<Channel<'static>> {
    let schema = schema.map(|(header, text)| {
        let (name, encoding) = (header.name.clone(), header.encoding.clone());
        Arc::new(mcap::Schema { id: header.id, name, encoding, data: text.to_vec().into() })
    });
    let mcap::records::Channel { id, topic, message_encoding, metadata, .. } = record.clone();
    Arc::new(Channel { id, topic, schema, message_encoding, metadata })
}

/// The messages, schemas and channels in one top-level record.
fn items_of(opcode: u8, mut body: &[u8]) -> Result<VecDeque<Item>> {
    let item = match opcode {
        op::CHUNK => return chunk(body).map_err(|error| Error::other(format!("a chunk is damaged: {error}"))),
        op::MESSAGE => Item::Message(records::message_header(&mut body)?, 0, body.to_vec()),
        op::SCHEMA | op::CHANNEL => {
            let record = parse(opcode, body).ok_or_else(|| Error::other("the description of a topic cannot be read"));
            Item::Description(record?.into_owned())
        }
        _ => Item::Private(None),
    };
    Ok([item].into())
}

/// Reads and verifies a whole chunk before any of its messages is returned, so that no corrupted message is returned.
fn chunk(body: &[u8]) -> Result<VecDeque<Item>> {
    let Some(Record::Chunk { header, data }) = parse(op::CHUNK, body) else {
        return Err(Error::other("its header cannot be read"));
    };
    let mut items = Items::new(&header.compression, &*data, MAX_KEPT_BYTES)?;
    let (mut found, mut described) = (VecDeque::new(), Index::default());
    while let Some(item) = items.next(|_| true)? {
        match item {
            // Collecting schemas and channels in an index limits their size and removes duplicates.
            Item::Description(record) => described.describe(record)?,
            Item::Private(None) => {}
            other => found.push_back(other),
        }
    }
    for record in described.into_records() {
        found.push_front(Item::Description(record));
    }
    items.confirm(&header).map(|()| found)
}
