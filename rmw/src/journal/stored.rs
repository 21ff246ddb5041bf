//! Reading the journals on disk without a subscription.

use std::fs::File;
use std::io;

use shoal_registry::{Durability, History, Qos, Reliability};

use crate::journal::file::FileReader;
use crate::journal::folder::{Folder, JournalScope};
use crate::journal::format::TopicInfo;
use crate::values::config::file::Config;
use crate::values::messages::TypeInfo;

/// The topic whose messages a journal keeps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalTopic {
    /// The topic name, for example `/mission/log`.
    pub name: String,
    /// The topic's message type.
    pub ty: TypeInfo,
    /// The QoS profile that the journal offers to subscriptions.
    pub qos: Qos,
}

impl JournalTopic {
    pub(crate) fn all(config: &Config, journal_scope: &JournalScope) -> Vec<JournalTopic> {
        let mut found = Vec::new();
        for (topic, options) in config.journals() {
            let topic = format!("/{}", topic.trim_start_matches('/'));
            let Ok(Some(folder)) = Folder::open(&options.folder, journal_scope, &topic) else { continue };
            for file_ids in folder.file_ids().unwrap_or_default().chunk_by(|one, next| one.journal == next.journal) {
                let reader = file_ids.iter().rev().find_map(|file_id| folder.read(file_id).ok()?.ok());
                found.extend(reader.map(|reader| JournalTopic::of(&reader.header.source)));
            }
        }
        found
    }

    fn of(source: &TopicInfo) -> JournalTopic {
        let reliability = if source.reliable { Reliability::Reliable } else { Reliability::BestEffort };
        let (name, hash) = (source.type_name.clone(), source.type_hash);
        JournalTopic {
            name: source.topic.clone(),
            ty: TypeInfo { name, hash, fixed_size: None, loanable_size: None },
            qos: Qos { reliability, durability: Durability::TransientLocal, history: History::KeepAll, ..Qos::DEFAULT },
        }
    }
}

/// A message of a journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalMessage {
    /// The message's number in the journal.
    pub number: u64,
    /// When the message was published, in nanoseconds since 1970.
    pub source_timestamp: i64,
    /// The encapsulation header and the body. `None`: the body is damaged.
    pub data: Option<Vec<u8>>,
}

/// One file of a journal, read from its first message to its last.
pub struct JournalFile(FileReader);

impl JournalFile {
    /// Reads the header.
    ///
    /// # Errors
    /// An I/O error, or [`io::ErrorKind::InvalidData`] with the reason why the header cannot be used.
    pub fn new(file: File) -> io::Result<JournalFile> {
        FileReader::new(file)?.map(JournalFile).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))
    }

    /// The topic of the file's messages.
    pub fn topic(&self) -> JournalTopic {
        JournalTopic::of(&self.0.header.source)
    }

    /// The number of the file's first message.
    pub fn first(&self) -> u64 {
        self.0.header.first
    }

    /// The next message. `None`: there are no more. A damaged record head is skipped, which leaves a gap in the
    /// numbers.
    ///
    /// # Errors
    /// An I/O error.
    pub fn next_message(&mut self) -> io::Result<Option<JournalMessage>> {
        let Some(record) = self.0.next()? else { return Ok(None) };
        let head = record.head;
        let data = self.0.body(&record)?.map(|body| [&head.encapsulation[..], body].concat());
        Ok(Some(JournalMessage { number: head.number, source_timestamp: head.source_timestamp, data }))
    }
}
