//! A bag: a folder with one or more files, and the description of all.

use super::chunk::Chunk;
use super::description::Description;
use super::writer::{CaptureFile, Compression, Written};
use crate::error::{at, Error, Result};
use crate::topic::Topic;
use mcap::records::Metadata;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The version of what `docs/captures.md` says beyond MCAP and rosbag2.
pub(crate) const FORMAT: &str = "1";

/// A bag that is being written.
pub(crate) struct Bag {
    folder: PathBuf,
    /// The names of the files begin like this.
    name: String,
    compression: Compression,
    /// `ROS_DISTRO`
    pub(super) distribution: String,
    /// Each topic with the number of its messages. Its channel has the number of its place, from 1.
    topics: Vec<(Topic, u64)>,
    /// The files that are whole.
    files: Vec<(String, Written)>,
    open: Option<CaptureFile>,
    /// What users should know: names and values.
    pub(crate) notes: Vec<(String, String)>,
}

impl Bag {
    /// Makes the folder of a new bag.
    pub(crate) fn create(folder: &Path, compression: Compression) -> Result<Bag> {
        let is_used = std::fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
        if is_used || folder.is_file() {
            return Err(Error::Exists { path: folder.to_owned() });
        }
        std::fs::create_dir_all(folder).map_err(at("create", folder))?;
        let whole = folder.canonicalize().map_err(at("open", folder))?;
        let name = whole.file_name().map_or("bag".into(), |name| name.to_string_lossy().into_owned());
        Ok(Bag {
            folder: folder.to_owned(),
            name,
            compression,
            distribution: std::env::var("ROS_DISTRO").unwrap_or_default(),
            topics: Vec::new(),
            files: Vec::new(),
            open: None,
            notes: Vec::new(),
        })
    }

    /// Closes the file and begins the next one. Its first messages are `latched`, which earlier files have, too.
    pub(crate) fn begin_file(&mut self, latched: &mut Chunk) -> Result<PathBuf> {
        self.close_file()?;
        let path = self.folder.join(format!("{}_{}.mcap", self.name, self.files.len()));
        let rosbag2 = Metadata {
            name: "rosbag2".into(),
            metadata: BTreeMap::from([
                ("ROS_DISTRO".into(), self.distribution.clone()),
                ("serialized_metadata".into(), self.described(&[], &[]).text()),
            ]),
        };
        let repeated = latched.len().to_string();
        let own = Metadata {
            name: "shoal".into(),
            metadata: BTreeMap::from([("format".into(), FORMAT.into()), ("repeated".into(), repeated)]),
        };
        self.open = Some(CaptureFile::create(&path, self.compression, &[rosbag2, own])?);
        self.write(latched)?;
        self.describe()?;
        Ok(path)
    }

    fn described<'a>(&'a self, topics: &'a [(Topic, u64)], files: &'a [(String, Written)]) -> Description<'a> {
        Description { topics, files, distribution: &self.distribution, notes: &self.notes }
    }

    /// Adds a topic, and returns the number of its channel. `None`: a bag has no room for more.
    pub(crate) fn add_topic(&mut self, topic: Topic) -> Option<u16> {
        let channel = u16::try_from(self.topics.len() + 1).ok()?;
        self.topics.push((topic, 0));
        Some(channel)
    }

    /// Writes messages to the open file, if there is one.
    pub(crate) fn write(&mut self, chunk: &mut Chunk) -> Result<()> {
        let (_, _, counts) = chunk.summary();
        let place = |channel: u16| usize::from(channel) - 1;
        let is_new = counts.keys().any(|channel| self.topics[place(*channel)].1 == 0);
        // Readers ask the description for the topics. It has them first, in case the recorder is killed.
        if is_new {
            self.describe()?;
        }
        let Some(file) = &mut self.open else { return Ok(()) };
        for channel in counts.keys() {
            file.describe(*channel, &self.topics[place(*channel)].0)?;
        }
        file.write(chunk)?;
        for (channel, count) in counts {
            self.topics[place(channel)].1 += count;
        }
        // Now it gets their first counts and times.
        if is_new {
            self.describe()?;
        }
        Ok(())
    }

    /// Writes the closing record of the open file, and the description.
    pub(crate) fn close_file(&mut self) -> Result<()> {
        let Some(file) = self.open.take() else { return Ok(()) };
        let name = file_name(file.path());
        let written = file.finish()?;
        self.files.push((name, written));
        self.describe()
    }

    /// Writes `metadata.yaml` anew. A reader finds the old one or the new one.
    fn describe(&self) -> Result<()> {
        let open = self.open.iter().map(|file| (file_name(file.path()), file.written()));
        let files: Vec<_> = self.files.iter().cloned().chain(open).collect();
        let text = self.described(&self.topics, &files).file();
        let (path, hidden) = (self.folder.join("metadata.yaml"), self.folder.join("metadata.yaml.new"));
        std::fs::write(&hidden, text).map_err(at("write", &hidden))?;
        std::fs::rename(&hidden, &path).map_err(at("write", &path))
    }

    /// The open file, for a thread that waits until the disk has it.
    pub(crate) fn share(&self) -> std::io::Result<Option<std::fs::File>> {
        self.open.as_ref().map(CaptureFile::share).transpose()
    }

    /// The files that are whole, without the first `known` ones.
    pub(crate) fn closed_files(&self, known: usize) -> Vec<PathBuf> {
        self.files.iter().skip(known).map(|(name, _)| self.folder.join(name)).collect()
    }

    /// Bytes of the open file.
    pub(crate) fn size_of_file(&self) -> u64 {
        self.open.as_ref().map_or(0, |file| file.written().bytes)
    }

    /// Files, messages and bytes up to now.
    pub(crate) fn totals(&self) -> (usize, u64, u64) {
        let all = self.files.iter().map(|(_, written)| *written).chain(self.open.iter().map(CaptureFile::written));
        all.fold((0, 0, 0), |(files, messages, bytes), one| (files + 1, messages + one.messages, bytes + one.bytes))
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }
}

fn file_name(path: &Path) -> String {
    path.file_name().map_or_else(String::new, |name| name.to_string_lossy().into_owned())
}
