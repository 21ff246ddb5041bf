//! Summarizes a bag for `shoal info`, from its indexes and `metadata.yaml` where possible. [`remarks`] applies the same
//! comparison of the files with `metadata.yaml` to files that the caller has already read.

use crate::check::contents::{Contents, Ending, TopicContents};
use crate::check::{sqlite_outline, summarize};
use crate::error::Result;
use crate::file::format::Storage;
use crate::file::index::span;
use crate::file::packed::is_packed;
use crate::read::bag::Bag;
use crate::read::gaps;
use crate::read::listing::Listing;
use crate::read::metadata::Metadata;
use crate::record::losses::Losses;
use crate::record::saved;
use crate::repair::stock;
use crate::topic::full_topic;
use shoal_message::msg::full_type_name;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Messages within fewer ns, such as the latched ones at the start of a recording, are a burst and have no rate.
const MIN_SPAN_OF_RATE: u64 = 100_000_000;

/// The intervals between the messages of a topic. Those between two files do not count, because a clock may have been
/// set back there, or a snapshot may have ended.
#[derive(Clone, Copy, Debug, Default)]
struct Intervals {
    count: u64,
    nanoseconds: u64,
}

/// The summary of a bag.
#[derive(Clone, Debug, Default)]
pub struct Info {
    /// Each existing file, with its size in bytes.
    pub files: Vec<(PathBuf, u64)>,
    /// For example `mcap`.
    pub storage: String,
    /// How rosbag2 compressed the bag, for example `zstd, by file`. Compressed MCAP chunks do not count.
    pub compression: Option<String>,
    /// The ROS distribution that recorded the bag, if `metadata.yaml` names it.
    pub distribution: Option<String>,
    /// The log times of the first and the last message, in nanoseconds since 1970.
    pub times: Option<(u64, u64)>,
    /// The topics, with their full names and types.
    pub topics: Vec<TopicContents>,
    /// Files that are missing, unreadable or damaged, each as a sentence. Their messages may not be counted.
    pub faults: Vec<String>,
    /// Whether a file is still being written, or was not closed.
    pub has_open_file: bool,
    /// What the recorder could not store.
    pub losses: Losses,
    /// What has made a black box save the bag, as in "because ...".
    pub saved_because: Option<String>,
    /// Other remarks for the user, each as a sentence.
    pub notes: Vec<String>,
    /// By the name and the type of the topic.
    intervals: BTreeMap<(String, String), Intervals>,
}

impl Info {
    /// The messages of all topics.
    pub fn messages(&self) -> u64 {
        self.topics.iter().map(|topic| topic.messages).sum()
    }

    /// The messages per second from a topic's first message to its last one. `None`: the topic has only one burst, or
    /// its counts are from `metadata.yaml`.
    pub fn rate(&self, topic: &TopicContents) -> Option<f64> {
        let Intervals { count, nanoseconds } = *self.intervals.get(&(topic.name.clone(), topic.type_name.clone()))?;
        (nanoseconds >= MIN_SPAN_OF_RATE).then(|| count as f64 * 1e9 / nanoseconds as f64)
    }

    /// Adds the summary of one file, with the changes that `metadata.yaml` makes to its topics.
    fn add(&mut self, file: Contents, listing: &Listing) {
        let path = file.path.display();
        self.has_open_file |= file.ending != Ending::Closed;
        match file.ending {
            Ending::Growing => self.notes.push(format!("{path} is still being written")),
            Ending::Open { .. } if file.storage == Storage::Mcap => match listing.counts.short_copy_of(&file) {
                Some(fault) => self.faults.push(fault),
                None => self.notes.push(format!("{path} was not closed; `shoal repair` closes it")),
            },
            // A truncated SQLite file already has an entry in `faults`.
            Ending::Open { .. } | Ending::Closed => {}
        }
        self.faults.extend(file.faults.first().map(|fault| format!("{path} is damaged: {}", fault.what)));
        if !self.storage.contains(file.storage.name()) {
            self.storage += &format!("{}{}", if self.storage.is_empty() { "" } else { ", " }, file.storage.name());
        }
        self.compression =
            self.compression.take().or(file.packing.map(|packing| format!("{}, by file", packing.name())));
        self.times = span(self.times, file.times);
        let mut topics = Vec::new();
        for mut channel in file.channels {
            let edit = listing.edit(&channel);
            self.notes.extend(edit.warning.filter(|warning| !self.notes.contains(warning)));
            if let Some(type_name) = edit.type_name {
                channel.type_name = type_name;
                channel.type_hash.clear();
            }
            channel.encoding = edit.encoding.unwrap_or(channel.encoding);
            channel.profiles = edit.profiles.unwrap_or(channel.profiles);
            if !edit.is_removed {
                topics.push(channel);
            }
        }
        self.add_topics(topics.into_iter());
    }

    fn add_topics(&mut self, topics: impl Iterator<Item = TopicContents>) {
        let full = topics.map(|topic| {
            let type_name = if topic.encoding == "cdr" { full_type_name(&topic.type_name) } else { topic.type_name };
            TopicContents { name: full_topic(&topic.name), type_name, ..topic }
        });
        let new = TopicContents::joined(full);
        for topic in &new {
            let Some((first, last)) = topic.times else { continue };
            let intervals = self.intervals.entry((topic.name.clone(), topic.type_name.clone())).or_default();
            intervals.count += topic.messages.saturating_sub(1);
            intervals.nanoseconds = intervals.nanoseconds.saturating_add(last - first);
        }
        self.topics = TopicContents::joined(std::mem::take(&mut self.topics).into_iter().chain(new));
    }

    /// Takes the counts and times from `metadata.yaml`.
    fn add_described(&mut self, metadata: &Metadata) {
        self.storage = metadata.at("storage_identifier").text().into();
        self.times = metadata.times();
        self.add_topics(listed_topics(metadata));
        let note = "the counts are those of metadata.yaml, and are not checked, because the files are compressed as a \
                    whole; `shoal validate` checks them";
        self.notes.push(note.into());
    }

    /// Summarizes an SQLite bag. SQLite can count the messages of a topic only by reading all rows, so the counts come
    /// from `metadata.yaml`. `None`: the files are not databases, or their topics or total disagree with that file.
    fn with_databases(mut self, files: &[PathBuf], bag: &Bag) -> Option<Info> {
        let metadata = bag.metadata.as_ref()?;
        let mut messages = 0;
        for file in files {
            let (contents, count) = sqlite_outline(file)?;
            self.add(contents, &bag.listing);
            messages += count;
        }
        let stored = self.topics.len();
        self.add_topics(listed_topics(metadata));
        (self.topics.len() == stored && self.messages() == messages).then_some(self)
    }
}

fn listed_topics(metadata: &Metadata) -> impl Iterator<Item = TopicContents> + '_ {
    metadata.at("topics_with_message_count").items().iter().map(|entry| {
        let text = |key| entry.at("topic_metadata").at(key).text().to_owned();
        TopicContents {
            name: text("name"),
            type_name: text("type"),
            messages: entry.at("message_count").text().parse().unwrap_or(0),
            times: None,
            encoding: text("serialization_format"),
            type_hash: text("type_description_hash"),
            profiles: text("offered_qos_profiles"),
        }
    })
}

/// Summarizes a bag. Messages are read only if neither an index nor `metadata.yaml` has their counts.
///
/// # Errors
/// `path` is not a bag, or none of the bag's files can be read.
pub fn info(path: &Path) -> Result<Info> {
    let bag = Bag::find(path)?;
    let (files, metadata) = (bag.present(), bag.metadata.as_ref());
    let missing = bag.missing().into_iter().map(|file| format!("{} is missing", file.display()));
    let unlisted =
        bag.unlisted.iter().map(|file| format!("{} is not counted: metadata.yaml does not list it", file.display()));
    let mut info = Info {
        files: files.iter().map(|file| (file.clone(), file.metadata().map_or(0, |found| found.len()))).collect(),
        compression: metadata.and_then(Metadata::compression).map(|(mode, format)| format!("{format}, by {mode}")),
        distribution: metadata.map(|found| found.at("ros_distro").text().to_owned()).filter(|name| !name.is_empty()),
        faults: missing.collect(),
        notes: unlisted.collect(),
        losses: Losses::of_custom_data(bag.custom_data()),
        saved_because: saved::because(bag.folder.as_deref(), bag.custom_data()),
        ..Info::default()
    };
    info.notes.extend(gaps::of_whole_bag(&bag, bag.custom_data(), &path.display().to_string()));
    if let Some(counted) = info.clone().with_databases(&files, &bag) {
        return Ok(counted);
    }
    // Counting the messages of compressed files would mean decompressing them completely.
    let is_all_packed = || info.faults.is_empty() && files.iter().all(|file| is_packed(file));
    match metadata {
        Some(metadata) if metadata.times().is_some() && is_all_packed() => info.add_described(metadata),
        _ => add_files(&mut info, &files, &bag)?,
    }
    Ok(info)
}

fn add_files(info: &mut Info, files: &[PathBuf], bag: &Bag) -> Result<()> {
    let (mut found, mut failures) = (Vec::new(), Vec::new());
    for file in files {
        match summarize(file) {
            Ok(contents) => found.push(contents),
            Err(error) => failures.push(error),
        }
    }
    info.faults.extend(bag.listing.counts.shortfall_of(found.iter(), bag.files().count()));
    for contents in found {
        info.add(contents, &bag.listing);
    }
    info.faults.extend(failures.iter().map(ToString::to_string));
    let is_unreadable = failures.len() == files.len();
    match failures.into_iter().next() {
        Some(error) if is_unreadable => Err(error),
        _ => Ok(()),
    }
}

/// Explains where reading the bag at `path` differs from the `contents` of its files: one sentence for each change that
/// `metadata.yaml` makes, and for each loss of the recorder.
///
/// # Errors
/// `path` is not a bag.
pub fn remarks(path: &Path, contents: &[Contents]) -> Result<Vec<String>> {
    let mut bag = Bag::find(path)?;
    let unlisted = std::mem::take(&mut bag.unlisted);
    let listed: Vec<_> = contents.iter().filter(|file| !unlisted.contains(&file.path)).cloned().collect();
    let mut edits = BTreeSet::new();
    for channel in listed.iter().flat_map(|file| &file.channels) {
        let edit = bag.listing.edit(channel);
        let name = &channel.name;
        edits.extend(edit.warning);
        edits.extend(edit.type_name.map(|listed| format!("{name} has the type {listed} in metadata.yaml")));
        edits.extend(edit.encoding.map(|listed| format!("{name} has the format {listed} in metadata.yaml")));
        edits.extend(edit.profiles.map(|_| format!("{name} has another QoS in metadata.yaml")));
    }
    if !stock::accepts(&bag, &listed) {
        edits.insert(
            "metadata.yaml has missing or wrong entries that other programs need; `shoal repair` corrects it".into(),
        );
    }
    Ok(edits.into_iter().chain(gaps::of_bags(&[bag], |_| true)).collect())
}
