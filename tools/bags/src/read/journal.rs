//! Reads the messages of one journal file. The log time of a message is the time at which it was published.

use super::message::{Described, Message, Messages, ReadProblem, Survey};
use super::topics::{Channels, FileChannels, Topics};
use crate::error::{Result, at};
use crate::file::index::span;
use crate::file::sender::Sender;
use crate::topic::{profile, types};
use mcap::records::{MessageHeader, Record};
use shoal_rmw::tools::{JournalFile, JournalMessage, kept};
use std::path::{Path, PathBuf};

/// A journal file has one topic, which gets this channel ID.
const CHANNEL: u16 = 1;

pub(crate) struct Journal {
    path: PathBuf,
    file: JournalFile,
    /// The number that the next message should have. A gap means that messages are damaged.
    expected: u64,
    known: FileChannels,
    sender: Sender,
}

impl Journal {
    pub(crate) fn open(path: &Path) -> Result<Journal> {
        let file = std::fs::File::open(path).and_then(JournalFile::new).map_err(at("read", path))?;
        let qos = file.topic().qos;
        // Each publisher has its own journal, whose files are named TOPIC.JOURNAL.NUMBER.journal.
        let id = Sender::id_of(path.with_extension("").file_stem());
        let sender = Sender { id, depth: kept(qos.history, qos.depth), lifespan: qos.lifespan };
        Ok(Journal { path: path.to_owned(), expected: file.first(), file, known: FileChannels::default(), sender })
    }

    /// The MCAP schema and channel records that describe the journal's topic.
    pub(crate) fn descriptions(&self) -> [Record<'static>; 2] {
        let topic = self.file.topic();
        let (profiles, type_hash) = (profile::list(&[topic.qos]), types::text(&topic.ty.hash));
        let (name, type_name, encoding) = (topic.name, topic.ty.name, "cdr".into());
        Described { name, type_name, encoding, profiles, type_hash, ..Described::default() }.records(CHANNEL, CHANNEL)
    }

    /// Adds the journal's topic to `topics`.
    pub(super) fn described(mut self, topics: &mut Topics) -> Journal {
        let records = self.descriptions();
        let mut channels = Channels { known: &mut self.known, topics };
        for record in records {
            channels.describe(Some(record));
        }
        self
    }

    /// Finds the time range of the messages. A journal has no index, so this reads the whole file.
    pub(super) fn survey(mut self) -> Result<Survey> {
        let mut times = None;
        let failed = at("read", &self.path);
        while let Some((header, _)) = self.next_whole(&mut Vec::new()).map_err(&failed)? {
            times = span(times, Some((header.log_time, header.log_time)));
        }
        Ok(Survey { times, is_described: true, messages: None })
    }

    /// Returns the next undamaged message. An incomplete message at the end is not a fault: it was never published.
    pub(crate) fn next_whole(&mut self, faults: &mut Vec<String>) -> std::io::Result<Option<(MessageHeader, Vec<u8>)>> {
        while let Some(JournalMessage { number, source_timestamp, data }) = self.file.next_message()? {
            let after = number.saturating_add(1);
            let damaged = self.expected..if data.is_some() { number } else { after };
            self.expected = after;
            if !damaged.is_empty() {
                faults.push(format!("the messages from number {} to {} are damaged", damaged.start, damaged.end - 1));
            }
            if let Some(data) = data {
                let log_time = u64::try_from(source_timestamp).unwrap_or(0);
                let sequence = number as u32;
                let header = MessageHeader { channel_id: CHANNEL, sequence, log_time, publish_time: log_time };
                return Ok(Some((header, data)));
            }
        }
        Ok(None)
    }
}

impl Messages for Journal {
    fn next(&mut self, topics: &mut Topics, problems: &mut Vec<ReadProblem>) -> Option<Message> {
        let topic = Channels { known: &mut self.known, topics }.topic(CHANNEL, u64::MAX)??;
        let mut faults = Vec::new();
        let next = self.next_whole(&mut faults);
        faults.extend(next.as_ref().err().map(ToString::to_string));
        problems.extend(faults.into_iter().map(|what| ReadProblem::Damage(format!("{}: {what}", self.path.display()))));
        next.ok()?.map(|(header, data)| Message { sender: Some(self.sender), ..Message::new(&header, topic, data) })
    }
}
