//! The result of validating a file.

use crate::file::format::Storage;
use crate::file::index::{Index, span};
use crate::file::packed::FileCompression;
use mcap::records::Channel;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// What [`validate`](super::validate) has found in a file.
#[derive(Clone, Debug)]
pub struct Contents {
    /// The file.
    pub path: PathBuf,
    /// The length of the file.
    pub bytes: u64,
    /// The format of the file.
    pub storage: Storage,
    /// The compression of the file as a whole, if any.
    pub packing: Option<FileCompression>,
    /// The log times of the first and the last message, in nanoseconds since 1970.
    pub times: Option<(u64, u64)>,
    /// The topics, sorted by name.
    pub topics: Vec<TopicContents>,
    /// The topics as the file stores them. A topic may have several channels, each with other QoS profiles.
    pub channels: Vec<TopicContents>,
    /// Whether the file was closed.
    pub ending: Ending,
    /// The faults, other than a missing end. At most 100 are listed.
    pub faults: Vec<Fault>,
    /// How many faults there are.
    pub fault_count: u64,
    /// Whether some messages have no checksum, so that corruption of their bytes cannot be detected.
    pub lacks_checksums: bool,
    /// Whether chunks were found that have no message indexes. Some readers skip such chunks.
    pub lacks_indexes: bool,
    /// Why a repair has marked the file as incomplete.
    pub repair_mark: Option<String>,
}

/// A topic of a file, with the number of its readable messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicContents {
    /// For example `/scan`.
    pub name: String,
    /// For example `sensor_msgs/msg/LaserScan`.
    pub type_name: String,
    /// The number of readable messages.
    pub messages: u64,
    /// The log times of the first and the last message. `None` also if only reading all messages would show them.
    pub times: Option<(u64, u64)>,
    /// For example `cdr`.
    pub encoding: String,
    /// The type hash as the file has it; empty if it has none.
    pub type_hash: String,
    /// The QoS profiles of the topic's publishers, as the YAML text that the file stores.
    pub profiles: String,
}

impl TopicContents {
    pub(crate) fn of_channel(channel: &Channel, type_name: &str, messages: u64) -> TopicContents {
        let stored = |name| channel.metadata.get(name).cloned().unwrap_or_default();
        TopicContents {
            name: channel.topic.clone(),
            type_name: type_name.into(),
            messages,
            times: None,
            encoding: channel.message_encoding.clone(),
            type_hash: stored("topic_type_hash"),
            profiles: stored("offered_qos_profiles"),
        }
    }

    /// Sorts topics by name, and merges entries with the same name and type.
    pub(crate) fn joined(topics: impl Iterator<Item = TopicContents>) -> Vec<TopicContents> {
        let mut joined: BTreeMap<_, TopicContents> = BTreeMap::new();
        for topic in topics {
            let (key, messages, times) = ((topic.name.clone(), topic.type_name.clone()), topic.messages, topic.times);
            let add = |known: &mut TopicContents| {
                known.messages += messages;
                known.times = span(known.times, times);
            };
            joined.entry(key).and_modify(add).or_insert(topic);
        }
        joined.into_values().collect()
    }
}

/// How a file ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The file has its summary and footer.
    Closed,
    /// The recorder is still running and will close the file.
    Growing,
    /// The recorder has ended without closing the file.
    Open {
        /// The offset at which the complete records end.
        at: u64,
    },
}

impl Contents {
    /// The number of readable messages of all topics.
    pub fn messages(&self) -> u64 {
        self.topics.iter().map(|topic| topic.messages).sum()
    }

    /// Whether the file is closed, and nothing is wrong.
    pub fn is_whole(&self) -> bool {
        self.ending == Ending::Closed && self.fault_count == 0
    }

    pub(crate) fn needs_repair(&self) -> bool {
        !self.is_whole() || self.lacks_indexes
    }

    /// The contents of a closed MCAP file without faults, taken from its index.
    pub(crate) fn of_index(path: &Path, bytes: u64, index: &Index) -> Contents {
        let topics = index.channels.values().map(|channel| {
            let messages = index.counts.get(&channel.id).copied().unwrap_or_default();
            let times = index.channel_times.0.get(&channel.id).copied();
            TopicContents { times, ..TopicContents::of_channel(channel, index.topic(channel.id).1, messages) }
        });
        Contents {
            path: path.to_owned(),
            bytes,
            storage: Storage::Mcap,
            packing: None,
            times: index.times,
            topics: TopicContents::joined(topics.clone()),
            channels: topics.collect(),
            ending: Ending::Closed,
            faults: Vec::new(),
            fault_count: 0,
            lacks_checksums: false,
            lacks_indexes: false,
            repair_mark: None,
        }
    }

    pub(crate) fn with(self, faults: Faults) -> Contents {
        Contents { faults: faults.first, fault_count: faults.count, ..self }
    }
}

/// The first faults of a file are listed, up to this number. Further faults are only counted.
const MAX_LISTED_FAULTS: usize = 100;

/// A fault in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The file offset of the faulty record.
    pub at: u64,
    /// What is wrong there.
    pub what: String,
}

/// Faults in the order in which they were found.
#[derive(Clone, Debug, Default)]
pub(crate) struct Faults {
    pub(crate) first: Vec<Fault>,
    pub(crate) count: u64,
}

impl Faults {
    pub(crate) fn add(&mut self, at: u64, what: impl Into<String>) {
        self.count += 1;
        if self.first.len() < MAX_LISTED_FAULTS {
            self.first.push(Fault { at, what: what.into() });
        }
    }
}
