//! Writes a bag: a folder with one or more MCAP files and `metadata.yaml` (the bag's *description*).
//!
//! One file is open at a time. Beginning a file removes the oldest ones, if [`ClosedFiles`] has limits. `custom_data`
//! is rosbag2's map of free-form entries. It is stored in the description, and again in each file. Both are costly to
//! write, so routine updates of `metadata.yaml` and of a file's `custom_data` wait for enough new messages.

use super::chunk::Chunk;
use super::closed::{Closed, ClosedFiles};
use super::description::{Description, append_record};
use super::edits::write_metadata;
use super::fs::{FileOptions, claim_folder, is_missing, remove};
use super::histories::Histories;
use super::writer::{Compression, McapWriter, Written};
use crate::error::{Error, Result, at};
use crate::topic::Topic;
use mcap::records::Metadata;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::hash::{BuildHasher, Hasher};
use std::path::{Path, PathBuf};

/// The version of shoal's additions to MCAP and rosbag2, which `docs/reference/bag-format.md` describes.
pub(crate) const FORMAT: &str = "5";

/// The name of shoal's own metadata record, and the key of the recording's ID in that record.
pub(crate) const OWN_RECORD: &str = "shoal";
pub(crate) const RECORDING: &str = "recording";

/// An always-complete file rewrites its summary for each new `custom_data`. This spacing keeps that cost small.
const MIN_BYTES_BETWEEN_CUSTOM_DATA: u64 = 1 << 20;

/// A routine rewrite of `metadata.yaml` waits until the new bytes of the bag plus this many reach that file's size.
const SMALL_DESCRIPTION: u64 = 16 << 10;

#[derive(Default)]
pub(crate) struct BagWriter {
    pub(crate) folder: PathBuf,
    /// The prefix of the file names.
    name: String,
    /// A random ID by which readers recognize the files of one recording, even after they were renamed.
    pub(super) id: u64,
    compression: Compression,
    /// The value of `ROS_DISTRO`.
    pub(super) distribution: String,
    /// Each topic with its message count. A topic's channel ID is its index plus 1.
    topics: Vec<(Topic, u64)>,
    /// The channel IDs whose topics were removed from the bag.
    free_channels: BTreeSet<u16>,
    pub(crate) closed: ClosedFiles,
    /// The first file that somebody removed before it was closed. Closed files may be moved away, as uploaders do.
    pub(crate) removed_while_open: Option<PathBuf>,
    /// The open file has a summary and a footer at every moment.
    pub(crate) is_always_complete: bool,
    /// The size of `metadata.yaml`, and the bytes of the files and chunks that it does not count yet.
    description_size: u64,
    undescribed_bytes: u64,
    /// `metadata.yaml` does not list the newest files yet.
    has_unlisted_files: bool,
    /// The channel IDs of the topics that have not had a message yet.
    new_channels: BTreeSet<u16>,
    /// Files become durable once a flush has promised that the bag survives a power cut.
    pub(crate) file_options: FileOptions,
    /// A recorder that waits for a snapshot has no file yet, so only this lock shows that its folder is in use.
    _claim: Option<File>,
    open: Option<McapWriter>,
    /// What the files contain that could not be closed, as on a full disk.
    unclosed: Vec<Written>,
    /// The depth of each latched channel of the open file. It is stored when the file is closed.
    histories: Histories,
    /// The entries of `custom_data` in `metadata.yaml`.
    custom_data: Vec<(String, String)>,
    /// The open file has older `custom_data`. It gets the current one before its next chunk, and when it is closed.
    has_newer_custom_data: bool,
    /// The open file ends with new messages, so new `custom_data` is appended at once. Otherwise the update waits for
    /// the next chunk, so that a file without new messages does not grow.
    accepts_custom_data: bool,
    /// The open file gets no new `custom_data` before it has this size.
    size_for_custom_data: u64,
}

impl BagWriter {
    pub(crate) fn create(folder: &Path, compression: Compression) -> Result<BagWriter> {
        let is_used = std::fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
        if is_used || folder.is_file() {
            return Err(Error::Exists { path: folder.to_owned() });
        }
        std::fs::create_dir_all(folder).map_err(at("create", folder))?;
        let whole = folder.canonicalize().map_err(at("open", folder))?;
        let name = whole.file_name().map_or("bag".into(), |name| name.to_string_lossy().into_owned());
        Ok(BagWriter {
            folder: folder.to_owned(),
            name,
            id: std::hash::RandomState::new().build_hasher().finish(),
            compression,
            distribution: std::env::var("ROS_DISTRO").unwrap_or_default(),
            _claim: claim_folder(folder)?,
            ..BagWriter::default()
        })
    }

    /// Closes the open file and begins the next one. The new file starts with `latched`, which repeats messages of
    /// earlier files.
    pub(crate) fn begin_file(&mut self, latched: &mut Chunk) -> Result<PathBuf> {
        let path = self.folder.join(format!("{}_{}.mcap", self.name, self.files_begun()));
        let rosbag2 = self.described(&[], &[]).record();
        let own = Metadata {
            name: OWN_RECORD.into(),
            metadata: BTreeMap::from([
                ("format".into(), FORMAT.into()),
                (RECORDING.into(), format!("{:016x}", self.id)),
                ("repeated".into(), latched.len().to_string()),
            ]),
        };
        // Create the next file before closing this one: `shoal tail` treats a closed file without a successor as the
        // end of the bag.
        let next =
            McapWriter::create(&path, self.compression, &[rosbag2, own], self.file_options, self.is_always_complete)?;
        if let Some(previous) = self.open.replace(next) {
            self.finish(previous)?;
        }
        self.has_newer_custom_data = false;
        self.size_for_custom_data = 0;
        self.write(latched)?;
        self.accepts_custom_data = false;
        let surplus = subtract(&mut self.topics, self.closed.take_surplus());
        // Listing a new file can wait, because readers find it by its number. But a file must be unlisted before it is
        // removed, or readers would report it as missing.
        if surplus.is_empty() && !self.is_always_complete {
            self.undescribed_bytes += self.size_of_file();
            self.has_unlisted_files = true;
            self.update_description()?;
        } else {
            self.describe()?;
        }
        remove(&surplus)?;
        Ok(path)
    }

    /// How many files the bag has had, including those that were removed.
    pub(crate) fn files_begun(&self) -> usize {
        self.closed.count() + usize::from(self.open.is_some())
    }

    /// Takes the closed files that no longer exist out of the bag, and returns their paths.
    pub(crate) fn forget_missing(&mut self) -> Result<Vec<PathBuf>> {
        let missing = subtract(&mut self.topics, self.closed.take_missing());
        if !missing.is_empty() {
            self.describe()?;
        }
        Ok(missing)
    }

    /// The names of the topics of which no file has a message.
    pub(crate) fn topics_without_messages(&self) -> impl Iterator<Item = &str> {
        let used = self.topics.iter().zip(1..).filter(|(_, channel)| !self.free_channels.contains(channel));
        used.filter(|((_, count), _)| *count == 0).map(|((topic, _), _)| topic.name.as_str())
    }

    pub(crate) fn set_custom_data(&mut self, custom_data: Vec<(String, String)>) -> Result<()> {
        self.has_newer_custom_data |= custom_data != self.custom_data;
        self.custom_data = custom_data;
        if self.files_begun() == 0 {
            return Ok(());
        }
        self.describe()?;
        if self.accepts_custom_data {
            self.append_custom_data()?;
        }
        Ok(())
    }

    /// Appends changed `custom_data` to the open file, so that a copy of that file alone has it.
    fn append_custom_data(&mut self) -> Result<()> {
        if !self.has_newer_custom_data || self.size_of_file() < self.size_for_custom_data {
            return Ok(());
        }
        let record = self.described(&[], &[]).record();
        self.has_newer_custom_data = false;
        self.accepts_custom_data = false;
        if self.is_always_complete {
            self.size_for_custom_data = self.size_of_file() + MIN_BYTES_BETWEEN_CUSTOM_DATA + 8 * self.size_of_index();
        }
        let Some(file) = &mut self.open else { return Ok(()) };
        append_record(file, &record)?;
        file.commit()
    }

    /// Rewrites an outdated `metadata.yaml` if enough messages were written to justify the cost.
    pub(crate) fn update_description(&mut self) -> Result<()> {
        if self.undescribed_bytes == 0 || self.undescribed_bytes + SMALL_DESCRIPTION < self.description_size {
            return Ok(());
        }
        self.describe()
    }

    /// Makes another bag of the closed files that exist, without copying them. `entry` is added to its `custom_data`.
    pub(crate) fn link_closed_files(&self, folder: &Path, entry: (String, String)) -> Result<()> {
        std::fs::create_dir(folder).map_err(at("create", folder))?;
        let mut topics: Vec<_> = self.topics.iter().map(|(topic, _)| (topic.clone(), 0)).collect();
        let mut files = Vec::new();
        for file in &self.closed.files {
            let link = folder.join(file_name(&file.path));
            match std::fs::hard_link(&file.path, &link) {
                Ok(()) => files.push((file_name(&link), file.written)),
                Err(_) if is_missing(&file.path) => continue,
                Err(error) => return Err(at("create", &link)(error)),
            }
            for (channel, count) in &file.counts {
                topics[usize::from(*channel) - 1].1 += count;
            }
        }
        let custom_data = [&self.custom_data[..], &[entry]].concat();
        let text = Description { custom_data: &custom_data, ..self.described(&self.listed(&topics), &files) }.file();
        let options = FileOptions { is_durable: false, ..self.file_options };
        write_metadata(&folder.join("metadata.yaml"), &text, options).map(drop)
    }

    /// The bag's metadata with these topics and files. With empty lists, it is the record that each MCAP file embeds.
    fn described<'a>(&'a self, topics: &'a [(Topic, u64)], files: &'a [(String, Written)]) -> Description<'a> {
        Description { topics, files, distribution: &self.distribution, custom_data: &self.custom_data }
    }

    /// Adds a topic, and returns its channel ID. `None`: all 65,535 channel IDs are in use.
    pub(crate) fn add_topic(&mut self, topic: Topic) -> Option<u16> {
        if let Some(channel) = self.free_channels.pop_first() {
            self.topics[usize::from(channel) - 1] = (topic, 0);
            self.new_channels.insert(channel);
            return Some(channel);
        }
        let channel = u16::try_from(self.topics.len() + 1).ok()?;
        self.topics.push((topic, 0));
        self.new_channels.insert(channel);
        Some(channel)
    }

    pub(crate) fn has_messages_of(&self, channel: u16) -> bool {
        self.topics[usize::from(channel) - 1].1 > 0
    }

    pub(crate) fn file_has_messages_of(&self, channel: u16) -> bool {
        self.open.as_ref().is_some_and(|file| file.index.counts.contains_key(&channel))
    }

    /// Removes a topic of which the bag has no messages. A later topic gets its channel ID.
    pub(crate) fn remove_topic(&mut self, channel: u16) {
        self.free_channels.insert(channel);
    }

    /// Filters a list that is indexed like `self.topics`, dropping the entries of removed topics.
    fn listed(&self, topics: &[(Topic, u64)]) -> Vec<(Topic, u64)> {
        let used = topics.iter().zip(1..=u16::MAX).filter(|(_, channel)| !self.free_channels.contains(channel));
        used.map(|(entry, _)| entry.clone()).collect()
    }

    /// Writes messages to the open file, if there is one.
    pub(crate) fn write(&mut self, chunk: &mut Chunk) -> Result<()> {
        let (_, _, counts) = chunk.summary();
        let place = |channel: u16| usize::from(channel) - 1;
        let is_new = counts.keys().any(|channel| self.new_channels.contains(channel));
        // rosbag2 takes the topics from `metadata.yaml`. List new topics there first, in case the recorder is killed.
        if is_new {
            self.describe()?;
        }
        self.append_custom_data()?;
        self.accepts_custom_data = true;
        let Some(file) = &mut self.open else { return Ok(()) };
        for channel in counts.keys() {
            file.describe(*channel, &self.topics[place(*channel)].0)?;
        }
        let size = file.written().bytes;
        file.write(chunk)?;
        for stamp in chunk.stamps() {
            self.histories.add(stamp.channel, stamp.sender);
        }
        file.commit()?;
        self.undescribed_bytes += file.written().bytes - size;
        for (channel, count) in counts {
            self.new_channels.remove(&channel);
            self.topics[place(channel)].1 += count;
        }
        // Write `metadata.yaml` again, now with the first counts and times of the new topics.
        if is_new {
            self.describe()?;
        } else if self.has_unlisted_files {
            self.update_description()?;
        }
        Ok(())
    }

    pub(crate) fn close_file(&mut self) -> Result<()> {
        let Some(file) = self.open.take() else { return Ok(()) };
        self.finish(file)?;
        self.describe()
    }

    fn finish(&mut self, mut file: McapWriter) -> Result<()> {
        // The file is closed even if the disk has no room for its last `custom_data`.
        let histories = std::mem::take(&mut self.histories).record();
        let mut records = [self.described(&[], &[]).record()].into_iter().chain(histories);
        let appended = records.try_for_each(|record| append_record(&mut file, &record));
        let appended = appended.and_then(|()| file.commit());
        let counts = if self.closed.retention.is_none() { BTreeMap::new() } else { file.index.counts.clone() };
        let path = file.path().to_owned();
        let was_missing = is_missing(&path);
        let unclosed = file.written();
        let written = file.finish().inspect_err(|_| self.unclosed.push(unclosed))?;
        if was_missing && is_missing(&path) {
            self.removed_while_open.get_or_insert(path.clone());
        }
        self.closed.files.push_back(Closed { path, counts, written, closed_at: self.closed.recorded });
        appended
    }

    /// Replaces `metadata.yaml` atomically: a reader finds either the old text or the new text.
    fn describe(&mut self) -> Result<()> {
        let open = self.open.iter().map(|file| (file_name(file.path()), file.written()));
        let closed = self.closed.files.iter().map(|file| (file_name(&file.path), file.written));
        let files: Vec<_> = closed.chain(open).collect();
        let text = self.described(&self.listed(&self.topics), &files).file();
        self.description_size = text.len() as u64;
        self.undescribed_bytes = 0;
        self.has_unlisted_files = false;
        write_metadata(&self.folder.join("metadata.yaml"), &text, self.file_options).map(drop)
    }

    /// Makes all later file replacements durable, and lists all files. Call this before the bag is synced.
    pub(crate) fn make_durable(&mut self) -> Result<()> {
        self.file_options.is_durable = true;
        if self.has_unlisted_files {
            self.describe()?;
        }
        Ok(())
    }

    /// A second descriptor of the open file, for the thread that syncs it to disk.
    pub(crate) fn share(&self) -> std::io::Result<Option<File>> {
        self.open.as_ref().map(McapWriter::share).transpose()
    }

    pub(crate) fn open_file(&self) -> Option<&Path> {
        self.open.as_ref().map(McapWriter::path)
    }

    /// An upper bound on the bytes that the chunk indexes of the open file will take in its summary.
    pub(crate) fn size_of_index(&self) -> u64 {
        self.open.as_ref().map_or(0, |file| file.index.chunks.len() * (100 + 10 * file.index.channels.len())) as u64
    }

    /// The bytes that the open file has cost for describing topics, in its summaries and in `metadata.yaml`.
    pub(crate) fn cost_of_descriptions(&self) -> u64 {
        self.description_size + self.open.as_ref().map_or(0, McapWriter::rewritten)
    }

    pub(crate) fn size_of_file(&self) -> u64 {
        self.open.as_ref().map_or(0, |file| file.written().bytes)
    }

    pub(crate) fn messages_of_file(&self) -> u64 {
        self.open.as_ref().map_or(0, |file| file.written().messages)
    }

    /// The numbers of files, messages and bytes in the bag.
    pub(crate) fn totals(&self) -> (usize, u64, u64) {
        let all = self.closed.files.iter().map(|file| file.written).chain(self.open.iter().map(McapWriter::written));
        all.chain(self.unclosed.iter().copied())
            .fold((0, 0, 0), |(files, messages, bytes), one| (files + 1, messages + one.messages, bytes + one.bytes))
    }
}

/// Subtracts the messages of `files` from the counts of `topics`, and returns the paths of the files.
fn subtract(topics: &mut [(Topic, u64)], files: Vec<Closed>) -> Vec<PathBuf> {
    for (channel, count) in files.iter().flat_map(|file| &file.counts) {
        topics[usize::from(*channel) - 1].1 -= count;
    }
    files.into_iter().map(|file| file.path).collect()
}

fn file_name(path: &Path) -> String {
    path.file_name().map_or_else(String::new, |name| name.to_string_lossy().into_owned())
}
