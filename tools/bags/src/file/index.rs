//! Collects and serializes the summary section of an MCAP file: its topics, message counts and indexes.

use super::records::{HEAD, push, push_with};
use mcap::records::{
    AttachmentIndex, Channel, ChunkIndex, DataEnd, Footer, MetadataIndex, Record, SchemaHeader, Statistics,
    SummaryOffset, op,
};
use std::collections::BTreeMap;
use std::io::{Error, Result};
use std::sync::Arc;

/// The size limit for all schemas and channels of a file together. It bounds the memory that a damaged file costs.
const MAX_DESCRIPTION_BYTES: usize = 48 << 20;

/// A schema: its name and encoding, and its text.
pub(crate) type Schema = (SchemaHeader, Arc<[u8]>);

/// The log times of the first and the last message of each channel.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChannelTimes(pub(crate) BTreeMap<u16, (u64, u64)>);

impl ChannelTimes {
    pub(crate) fn add(&mut self, channel: u16, time: u64) {
        let (first, last) = self.0.entry(channel).or_insert((time, time));
        *first = time.min(*first);
        *last = time.max(*last);
    }

    pub(crate) fn extend(&mut self, other: &ChannelTimes) {
        for (channel, (first, last)) in &other.0 {
            self.add(*channel, *first);
            self.add(*channel, *last);
        }
    }
}

#[derive(Default)]
pub(crate) struct Index {
    pub(crate) schemas: BTreeMap<u16, Schema>,
    pub(crate) channels: BTreeMap<u16, Channel>,
    pub(crate) chunks: Vec<ChunkIndex>,
    pub(crate) attachments: Vec<AttachmentIndex>,
    pub(crate) metadata: Vec<MetadataIndex>,
    pub(crate) counts: BTreeMap<u16, u64>,
    /// The log times of the first and the last message.
    pub(crate) times: Option<(u64, u64)>,
    /// The same for each channel. The writer does not need them, and a summary does not have them.
    pub(crate) channel_times: ChannelTimes,
    /// The total bytes of the schemas and channels that were added.
    described: usize,
}

impl Index {
    /// Adds a schema or channel record. A file may repeat such a record; the first one with an ID counts.
    ///
    /// # Errors
    /// The record differs from an earlier one with the same ID, or the schemas and channels exceed the size limit.
    pub(crate) fn describe(&mut self, record: Record<'_>) -> Result<()> {
        // `is_equal` is `None` if no earlier record has this ID.
        let (is_equal, length) = match &record {
            Record::Schema { header, data } => {
                let known = self.schemas.get(&header.id).map(|(known, text)| known == header && **text == **data);
                (known, header.name.len() + header.encoding.len() + data.len())
            }
            Record::Channel(channel) => {
                let entry = |(name, value): (&String, &String)| 2 * size_of::<String>() + name.len() + value.len();
                let metadata: usize = channel.metadata.iter().map(entry).sum();
                let known = self.channels.get(&channel.id).map(|known| known == channel);
                (known, channel.topic.len() + channel.message_encoding.len() + metadata)
            }
            _ => return Ok(()),
        };
        match is_equal {
            Some(true) => return Ok(()),
            Some(false) => return Err(Error::other("the description of a topic differs from another one in the file")),
            None => self.described += length,
        }
        if self.described > MAX_DESCRIPTION_BYTES {
            return Err(Error::other("the descriptions of the topics are longer than 48 MB"));
        }
        match record {
            Record::Schema { header, data } => {
                self.schemas.insert(header.id, (header, (*data).into()));
            }
            Record::Channel(channel) => {
                self.channels.insert(channel.id, channel);
            }
            _ => {}
        }
        Ok(())
    }

    /// Adds the counts of messages whose log times range from `first` to `last`.
    pub(crate) fn count(&mut self, first: u64, last: u64, counts: &BTreeMap<u16, u64>) {
        if counts.is_empty() {
            return;
        }
        self.times = span(self.times, Some((first, last)));
        for (channel, count) in counts {
            *self.counts.entry(*channel).or_default() += count;
        }
    }

    /// The schema records, followed by the channel records.
    pub(crate) fn into_records(self) -> impl Iterator<Item = Record<'static>> {
        let schemas = self.schemas.into_values();
        let schemas = schemas.map(|(header, text)| Record::Schema { header, data: text.to_vec().into() });
        schemas.chain(self.channels.into_values().map(Record::Channel))
    }

    pub(crate) fn count_one(&mut self, channel: u16, time: u64) {
        self.times = span(self.times, Some((time, time)));
        self.channel_times.add(channel, time);
        *self.counts.entry(channel).or_default() += 1;
    }

    /// Whether the index has the channel record of each counted message, and the schema of each channel.
    pub(crate) fn describes_all(&self) -> bool {
        let has_schema = |channel: &Channel| channel.schema_id == 0 || self.schemas.contains_key(&channel.schema_id);
        self.counts.keys().all(|id| self.channels.contains_key(id)) && self.channels.values().all(has_schema)
    }

    pub(crate) fn messages(&self) -> u64 {
        self.counts.values().sum()
    }

    /// The name and the type of a channel's topic; empty if they are not known.
    pub(crate) fn topic(&self, channel: u16) -> (&str, &str) {
        let Some(channel) = self.channels.get(&channel) else { return ("", "") };
        (&channel.topic, self.schemas.get(&channel.schema_id).map_or("", |(schema, _)| &schema.name))
    }

    pub(super) fn statistics(&self) -> Statistics {
        let (message_start_time, message_end_time) = self.times.unwrap_or_default();
        Statistics {
            message_count: self.messages(),
            schema_count: self.schemas.len() as u16,
            channel_count: self.channels.len() as u32,
            attachment_count: self.attachments.len() as u32,
            metadata_count: self.metadata.len() as u32,
            chunk_count: self.chunks.len() as u32,
            message_start_time,
            message_end_time,
            channel_message_counts: self.counts.clone(),
        }
    }

    /// The closing part (data end record, summary and footer) for a file whose data ends at offset `at`.
    pub(crate) fn closing(&self, at: u64, data_section_crc: u32) -> Result<Vec<u8>> {
        let mut out = Vec::new();
        push(&mut out, op::DATA_END, &DataEnd { data_section_crc })?;
        let start = out.len();
        let groups = self.groups(&mut out)?;
        let offsets = out.len();
        for (group_opcode, from, to) in groups.into_iter().filter(|(_, from, to)| to > from) {
            let group = SummaryOffset { group_opcode, group_start: at + from as u64, group_length: (to - from) as u64 };
            push(&mut out, op::SUMMARY_OFFSET, &group)?;
        }
        let footer = out.len();
        let (summary_start, summary_offset_start) = (at + start as u64, at + offsets as u64);
        push(&mut out, op::FOOTER, &Footer { summary_start, summary_offset_start, summary_crc: 0 })?;
        // The checksum covers the summary and the footer up to the checksum itself.
        let checked = footer + HEAD + 16;
        let crc = crc32fast::hash(&out[start..checked]);
        out[checked..].copy_from_slice(&crc.to_le_bytes());
        out.extend_from_slice(mcap::MAGIC);
        Ok(out)
    }

    /// Appends the records of the summary. Returns the opcode, start and end of each group of records.
    fn groups(&self, out: &mut Vec<u8>) -> Result<Vec<(u8, usize, usize)>> {
        let mut ends = vec![out.len()];
        for (header, text) in self.schemas.values() {
            push_schema(out, header, text)?;
        }
        ends.push(out.len());
        for channel in self.channels.values() {
            push(out, op::CHANNEL, channel)?;
        }
        ends.push(out.len());
        push(out, op::STATISTICS, &self.statistics())?;
        ends.push(out.len());
        for chunk in &self.chunks {
            push(out, op::CHUNK_INDEX, chunk)?;
        }
        ends.push(out.len());
        for attachment in &self.attachments {
            push(out, op::ATTACHMENT_INDEX, attachment)?;
        }
        ends.push(out.len());
        for metadata in &self.metadata {
            push(out, op::METADATA_INDEX, metadata)?;
        }
        ends.push(out.len());
        let kinds =
            [op::SCHEMA, op::CHANNEL, op::STATISTICS, op::CHUNK_INDEX, op::ATTACHMENT_INDEX, op::METADATA_INDEX];
        Ok(kinds.into_iter().zip(ends.array_windows()).map(|(kind, &[start, end])| (kind, start, end)).collect())
    }
}

/// The smallest time range that covers both ranges.
pub(crate) fn span(one: Option<(u64, u64)>, other: Option<(u64, u64)>) -> Option<(u64, u64)> {
    one.into_iter().chain(other).reduce(|(start, end), (first, last)| (start.min(first), end.max(last)))
}

pub(crate) fn push_schema(out: &mut Vec<u8>, header: &SchemaHeader, text: &[u8]) -> Result<()> {
    let mut tail = (text.len() as u32).to_le_bytes().to_vec();
    tail.extend_from_slice(text);
    push_with(out, op::SCHEMA, header, &tail)
}
