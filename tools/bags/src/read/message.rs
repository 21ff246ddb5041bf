//! The types that the readers of MCAP, SQLite and journal files have in common.

use super::topics::Topics;
use crate::file::sender::Sender;
use mcap::records::{Channel, MessageHeader, Record, SchemaHeader};
use std::collections::BTreeMap;

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Message {
    /// The log time, in nanoseconds since 1970.
    pub(crate) time: u64,
    /// The file offset of the message's chunk (or of the message), and the message's position in that chunk. Sorting by
    /// this keeps messages with equal times in file order.
    pub(crate) place: (u64, u32),
    /// The index of the message's topic in [`Topics::list`].
    pub(crate) topic: usize,
    pub(crate) published: u64,
    pub(crate) sequence: u32,
    /// `None`: the bag does not say which publisher sent the message.
    pub(crate) sender: Option<Sender>,
    pub(crate) data: Vec<u8>,
    /// The message is at the start of a file that repeats latched messages there.
    pub(crate) may_be_repeated: bool,
}

impl Message {
    pub(super) fn new(header: &MessageHeader, topic: usize, data: Vec<u8>) -> Message {
        let (time, published, sequence) = (header.log_time, header.publish_time, header.sequence);
        Message { time, place: (0, 0), topic, published, sequence, sender: None, data, may_be_repeated: false }
    }
}

/// Why messages may be missing. Each text names its file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadProblem {
    /// A file is missing, or some of its bytes cannot be read.
    #[error("{0}")]
    Damage(String),
    /// A file was not closed by its recorder, so its last messages may be missing.
    #[error("{0}")]
    Unclosed(String),
}

/// What is known of a file before its messages are read.
#[derive(Clone, Copy, Default)]
pub(super) struct Survey {
    /// The log times of the file's first and last message.
    pub(super) times: Option<(u64, u64)>,
    /// Whether all topics of the file are known.
    pub(super) is_described: bool,
    /// The number of all messages, if the file is closed and has an index.
    pub(super) messages: Option<u64>,
}

/// The selected messages of one file, in the order of their log times.
pub(super) trait Messages: Send {
    /// The next message. After `None`, the caller must not call this again.
    fn next(&mut self, topics: &mut Topics, problems: &mut Vec<ReadProblem>) -> Option<Message>;
}

/// A topic of an SQLite bag or of a journal.
#[derive(Clone, Default)]
pub(super) struct Described {
    pub(super) name: String,
    pub(super) type_name: String,
    pub(super) encoding: String,
    pub(super) profiles: String,
    pub(super) type_hash: String,
    /// The encoding of the type definition, such as `ros2msg`, and the text of the definition.
    pub(super) definition: (String, String),
}

impl Described {
    /// The schema and channel records with which an MCAP file would describe this topic.
    pub(super) fn records(self, id: u16, schema_id: u16) -> [Record<'static>; 2] {
        let (encoding, text) = self.definition;
        let header = SchemaHeader { id: schema_id, name: self.type_name, encoding };
        let metadata = [("offered_qos_profiles".into(), self.profiles), ("topic_type_hash".into(), self.type_hash)];
        let (topic, message_encoding, metadata) = (self.name, self.encoding, BTreeMap::from(metadata));
        [
            Record::Schema { header, data: text.into_bytes().into() },
            Record::Channel(Channel { id, schema_id, topic, message_encoding, metadata }),
        ]
    }
}
