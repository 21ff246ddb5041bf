//! The files of the journals of one topic, in one folder and for one domain. A journal is a series of files named
//! `<topic>.<journal id>.<number of the first message>.journal`. Its writer keeps the newest file locked.

use std::io;
use std::path::{Path, PathBuf};

use shoal_shm::lock::LockFile;
use shoal_shm::ring::MAX_SEQUENCE;
use shoal_shm::segment::{Access, DirError, DomainDir, OpenError};

use crate::journal::file::FileReader;
use crate::journal::format::{TopicInfo, Unusable};
use crate::values::error::{Error, Result};

const EXTENSION: &str = ".journal";
/// The longest part of a topic's name in the name of a file, in bytes.
const MAX_TOPIC_BYTES: usize = 200;

/// A domain's journal directory, and the topic whose journals are accessed in it.
pub(crate) struct Folder {
    pub(crate) dir: DomainDir,
    topic: String,
    prefix: String,
}

/// Identifies one file of a journal: the journal's id, the number of the file's first message, and the file name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileId {
    pub(crate) journal: u64,
    pub(crate) first: u64,
    pub(crate) name: String,
}

/// The user or group and the domain, which determine the subdirectory for journals below the folder that the user
/// configured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JournalScope {
    pub(crate) access: Access,
    pub(crate) domain: String,
}

impl Folder {
    /// Opens the domain's journal directory, and creates it if it is missing.
    pub(crate) fn open_or_create(root: &Path, journal_scope: &JournalScope, topic: &str) -> Result<Folder> {
        let failed = |why: &dyn std::fmt::Display| {
            Error::Other(format!(
                "no journal of {topic} can be written in {}: {why}; choose a folder where this user may write",
                root.display()
            ))
        };
        std::fs::create_dir_all(root).map_err(|error| failed(&error))?;
        let dir = DomainDir::open_or_create_on_disk(root, journal_scope.access, &journal_scope.domain)
            .map_err(|error| failed(&error))?;
        Ok(Self::new(dir, topic))
    }

    /// Opens the domain's journal directory. `None` if the directory does not exist.
    ///
    /// # Errors
    /// The folder cannot be read.
    pub(crate) fn open(
        root: &Path,
        journal_scope: &JournalScope,
        topic: &str,
    ) -> std::result::Result<Option<Folder>, DirError> {
        match DomainDir::open_on_disk(root, journal_scope.access, &journal_scope.domain) {
            Ok(dir) => Ok(Some(Self::new(dir, topic))),
            Err(DirError::Io { source, .. } | DirError::NoRoot { source, .. })
                if source.kind() == io::ErrorKind::NotFound =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    fn new(dir: DomainDir, topic: &str) -> Folder {
        Folder { dir, topic: topic.to_owned(), prefix: prefix_of(topic) }
    }

    /// Syncs the parent directories of this folder to disk, because any of them may have just been created.
    pub(crate) fn sync_names(&self) -> io::Result<()> {
        for above in self.dir.path().canonicalize()?.ancestors().skip(1) {
            // Some file systems cannot flush a directory, and a user may be allowed to write below a directory without
            // being allowed to read it.
            let harmless =
                [io::ErrorKind::InvalidInput, io::ErrorKind::PermissionDenied, io::ErrorKind::ReadOnlyFilesystem];
            match std::fs::File::open(above).and_then(|folder| folder.sync_all()) {
                Err(error) if !harmless.contains(&error.kind()) => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    pub(crate) fn path_of(&self, file_id: &FileId) -> PathBuf {
        self.dir.path_of(&file_id.name)
    }

    /// The files whose names match this topic, sorted by journal and then from oldest to newest.
    pub(crate) fn file_ids(&self) -> io::Result<Vec<FileId>> {
        let mut file_ids: Vec<_> = self.dir.names()?.into_iter().filter_map(|name| self.parse_name(name)).collect();
        file_ids.sort_unstable();
        Ok(file_ids)
    }

    fn parse_name(&self, name: String) -> Option<FileId> {
        let rest = name.strip_prefix(&self.prefix)?.strip_prefix('.')?.strip_suffix(EXTENSION)?;
        let (journal, first) = rest.split_once('.').filter(|(journal, _)| journal.len() == 16)?;
        let (journal, first) = (u64::from_str_radix(journal, 16).ok()?, first.parse().ok()?);
        (1..MAX_SEQUENCE).contains(&first).then_some(FileId { journal, first, name })
    }

    /// The id of the file of `journal` whose first message has the number `first`.
    pub(crate) fn new_file_id(&self, journal: u64, first: u64) -> FileId {
        FileId { journal, first, name: format!("{}.{journal:016x}.{first:020}{EXTENSION}", self.prefix) }
    }

    /// Opens a file for reading. The outer error is an I/O error, where `NotFound` means that the journal's limits have
    /// removed the file.
    pub(crate) fn read(&self, file_id: &FileId) -> io::Result<std::result::Result<FileReader, Unusable>> {
        let file = self.dir.open_to_read(&file_id.name).map_err(|error| match error {
            OpenError::Missing { .. } => io::ErrorKind::NotFound.into(),
            OpenError::Io { source, .. } => source,
            other => io::Error::other(other.to_string()),
        })?;
        Ok(FileReader::new(file)?.and_then(|reader| match &reader.header {
            header if (header.journal, header.first) != (file_id.journal, file_id.first) => Err(Unusable::Damaged),
            header if header.source.topic != self.topic => Err(Unusable::OtherTopic),
            _ => Ok(reader),
        }))
    }

    /// Whether a live process writes this file.
    pub(crate) fn is_written(&self, file_id: &FileId) -> io::Result<bool> {
        LockFile::open_to_query(&self.dir, &file_id.name)?.is_held_by_another(0)
    }

    /// The files of one journal, the oldest first.
    pub(crate) fn file_ids_of(&self, journal: u64) -> io::Result<Vec<FileId>> {
        let mut file_ids = self.file_ids()?;
        file_ids.retain(|file_id| file_id.journal == journal);
        Ok(file_ids)
    }

    /// The topic of a journal, and the number of its last message. The number is [`None`] while a live process writes
    /// the journal. `file_ids` are the journal's files, oldest first.
    pub(crate) fn last_message(&self, file_ids: &[FileId]) -> io::Result<Option<(TopicInfo, Option<u64>)>> {
        for file_id in file_ids.iter().rev() {
            let reader = match self.read(file_id) {
                Ok(reader) => reader,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            };
            let Ok(mut reader) = reader else { continue };
            // Check the lock after reading the header: a writer locks its file before it writes the header.
            let last = if self.is_written(file_id)? { None } else { Some(reader.last()?.unwrap_or(file_id.first - 1)) };
            return Ok(Some((reader.header.source, last)));
        }
        Ok(None)
    }
}

/// The prefix of the names of a topic's files. It is the topic name, shortened to fit, so that people can recognize the
/// files.
fn prefix_of(topic: &str) -> String {
    let plain = topic.trim_start_matches('/').replace('/', ".").replace(char::is_control, "_");
    let end = (0..=MAX_TOPIC_BYTES.min(plain.len())).rev().find(|end| plain.is_char_boundary(*end));
    plain[..end.unwrap_or(0)].to_owned()
}
