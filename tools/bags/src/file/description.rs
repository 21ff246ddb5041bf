//! Writes the metadata of a bag, which rosbag2 expects in `metadata.yaml` and in each MCAP file.
//!
//! Version 8 is the newest that the rosbag2 of Humble, Jazzy and Kilted all read.

use super::edits::with_checksum;
use super::records::push;
use super::writer::{McapWriter, Written};
use crate::error::{Result, at};
use crate::topic::Topic;
use crate::topic::yaml::quoted;
use mcap::records::{Metadata, MetadataIndex, op};
use std::collections::BTreeMap;
use std::fmt::Write;

const VERSION: u32 = 8;

/// The name of the MCAP record that has the metadata, and the key of the YAML text in it.
pub(crate) const RECORD: &str = "rosbag2";
pub(crate) const RECORD_TEXT: &str = "serialized_metadata";

pub(crate) struct Description<'a> {
    /// Each topic with the number of its messages.
    pub(crate) topics: &'a [(Topic, u64)],
    /// The name of each file, and what is in it.
    pub(crate) files: &'a [(String, Written)],
    /// The value of `ROS_DISTRO`.
    pub(crate) distribution: &'a str,
    pub(crate) custom_data: &'a [(String, String)],
}

impl Description<'_> {
    /// The text of `metadata.yaml`.
    pub(crate) fn file(&self) -> String {
        let mut out = "rosbag2_bagfile_information:\n".to_owned();
        for line in self.text().lines() {
            let _ = writeln!(out, "  {line}");
        }
        with_checksum(out)
    }

    /// The record with which an MCAP file describes itself.
    pub(crate) fn record(&self) -> Metadata {
        let entries = [("ROS_DISTRO".into(), self.distribution.into()), (RECORD_TEXT.into(), self.text())];
        Metadata { name: RECORD.into(), metadata: BTreeMap::from(entries) }
    }

    /// The metadata without the top-level key, as an MCAP file embeds it.
    pub(crate) fn text(&self) -> String {
        let times = self.files.iter().fold(None, |times, (_, file)| super::index::span(times, file.times));
        let messages: u64 = self.files.iter().map(|(_, file)| file.messages).sum();
        let mut out = format!("version: {VERSION}\nstorage_identifier: mcap\n");
        span(&mut out, "", times);
        let _ = writeln!(out, "message_count: {messages}");
        list(&mut out, "topics_with_message_count", self.topics, topic);
        out.push_str("compression_format: \"\"\ncompression_mode: \"\"\n");
        list(&mut out, "relative_file_paths", self.files, |out, (name, _)| {
            let _ = writeln!(out, "  - {}", quoted(name));
        });
        list(&mut out, "files", self.files, |out, (name, file)| {
            let _ = writeln!(out, "  - path: {}", quoted(name));
            span(out, "    ", file.times);
            let _ = writeln!(out, "    message_count: {}", file.messages);
        });
        out.push_str(if self.custom_data.is_empty() { "custom_data: {}\n" } else { "custom_data:\n" });
        for (name, value) in self.custom_data {
            let _ = writeln!(out, "  {}: {}", quoted(name), quoted(value));
        }
        let _ = writeln!(out, "ros_distro: {}", quoted(self.distribution));
        out
    }
}

/// Appends a metadata record to a file. Readers use the last complete [`Description::record`], as rosbag2 does.
pub(crate) fn append_record(file: &mut McapWriter, record: &Metadata) -> Result<()> {
    let mut bytes = Vec::new();
    push(&mut bytes, op::METADATA, record).map_err(at("write", file.path()))?;
    let offset = file.written().bytes;
    file.append(&bytes)?;
    file.index.metadata.push(MetadataIndex { offset, length: bytes.len() as u64, name: record.name.clone() });
    Ok(())
}

fn list<T>(out: &mut String, name: &str, items: &[T], mut item: impl FnMut(&mut String, &T)) {
    let _ = writeln!(out, "{name}:{}", if items.is_empty() { " []" } else { "" });
    for one in items {
        item(out, one);
    }
}

fn topic(out: &mut String, (topic, count): &(Topic, u64)) {
    let _ = writeln!(out, "  - topic_metadata:");
    for (name, value) in [
        ("name", &*topic.name),
        ("type", &*topic.type_name),
        ("serialization_format", "cdr"),
        ("offered_qos_profiles", &*topic.profiles),
        ("type_description_hash", &*topic.type_hash),
    ] {
        let _ = writeln!(out, "      {name}: {}", quoted(value));
    }
    let _ = writeln!(out, "    message_count: {count}");
}

fn span(out: &mut String, indent: &str, times: Option<(u64, u64)>) {
    let (first, last) = times.unwrap_or_default();
    let _ = writeln!(out, "{indent}duration:\n{indent}  nanoseconds: {}", last - first);
    let _ = writeln!(out, "{indent}starting_time:\n{indent}  nanoseconds_since_epoch: {first}");
}
