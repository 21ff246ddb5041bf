//! How a publisher gets its journal, the files that keep its messages on disk: it continues a journal that has no
//! writer any more, or starts a new one.

use std::hash::{BuildHasher, Hasher};
use std::io;
use std::sync::Arc;

use shoal_shm::lock::LockFile;

use crate::journal::cleanup;
use crate::journal::folder::{FileId, Folder, JournalScope};
use crate::journal::format::{TopicInfo, Unusable};
use crate::journal::writer::Writer;
use crate::values::error::{Error, Result};
use crate::values::options::JournalOptions;

/// How often to retry when other publishers take over journals of the topic at the same time.
const MAX_ATTEMPTS: usize = 1000;

/// The result of an attempt to take over one journal.
enum Found {
    /// The journal has no writer, and `lock` keeps other publishers out. `last` is the number of its last message.
    Free { last: u64, lock: LockFile },
    /// Another publisher writes the journal, or its messages have another topic, type or reliability.
    NotOurs,
    /// The journal's files changed during the attempt.
    Changed,
}

impl Writer {
    /// # Errors
    /// The folder cannot be written, or there is no space in it.
    pub(crate) fn open(options: &JournalOptions, journal_scope: &JournalScope, source: &TopicInfo) -> Result<Writer> {
        let options = options.checked()?;
        let folder = Folder::open_or_create(&options.folder, journal_scope, &source.topic)?;
        cleanup::remove_expired(&folder, options.age_ns());
        let path = folder.dir.path().to_owned();
        take_over(&Arc::new(folder), &options, source).map_err(|error| {
            let (topic, path) = (&source.topic, path.display());
            Error::Other(format!("no journal of {topic} can be started in {path}: {error}"))
        })
    }
}

fn take_over(folder: &Arc<Folder>, options: &JournalOptions, source: &TopicInfo) -> io::Result<Writer> {
    'again: for attempt in 0..MAX_ATTEMPTS {
        let file_ids = folder.file_ids()?;
        let mut journal = None;
        let mut last = 0;
        let mut old = &[][..];
        let mut _lock = None;
        for own in file_ids.chunk_by(|one, next| one.journal == next.journal) {
            let found = match try_take_over(folder, own, source) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Found::Changed,
                found => found?,
            };
            match found {
                Found::Free { last: number, lock } => {
                    journal = Some(own[0].journal);
                    last = number;
                    old = own;
                    _lock = Some(lock);
                    break;
                }
                Found::Changed if attempt < MAX_ATTEMPTS / 2 => continue 'again,
                // A journal that still changes after half of the attempts probably has a writer, so skip it.
                Found::NotOurs | Found::Changed => {}
            }
        }
        let journal = journal.unwrap_or_else(|| std::hash::RandomState::new().build_hasher().finish());
        match Writer::begin(folder.clone(), options.clone(), source.clone(), journal, last, old) {
            // Another starting publisher mistook the new file for the leftover of a dead writer. Try again.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            begun => return begun,
        }
    }
    Err(io::Error::other("other processes keep changing its files"))
}

/// Locks the newest file of a journal, and finds its last message. `file_ids` are the journal's files. `NotFound` means
/// that the files have changed meanwhile.
fn try_take_over(folder: &Folder, file_ids: &[FileId], source: &TopicInfo) -> io::Result<Found> {
    let Some((newest, older)) = file_ids.split_last() else { return Ok(Found::NotOurs) };
    match folder.read(newest) {
        Ok(Ok(reader)) if reader.header.source != *source => return Ok(Found::NotOurs),
        Ok(Err(Unusable::OtherTopic)) => return Ok(Found::NotOurs),
        // Leave the journal alone, because a live writer may be creating this file: a writer keeps the lock of the
        // previous file until it has locked the new one.
        Ok(Err(Unusable::Unfinished)) if older.last().map_or(Ok(false), |file_id| folder.is_written(file_id))? => {
            return Ok(Found::NotOurs);
        }
        Ok(Ok(_) | Err(Unusable::Unfinished)) => {}
        Ok(Err(why)) => {
            log::warn!("{}: this journal is not continued, because {why}", folder.path_of(newest).display());
            return Ok(Found::NotOurs);
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Found::Changed),
        Err(error) => return Err(error),
    }
    let lock = LockFile::open(&folder.dir, &newest.name)?;
    if !lock.try_exclusive(0)? {
        return Ok(Found::NotOurs);
    }
    // List the files again. The previous owner may have moved on to a newer file, and another publisher may already
    // have taken over.
    let now = folder.file_ids()?;
    let is_newest = now.iter().rfind(|file_id| file_id.journal == newest.journal) == Some(newest);
    if !is_newest || !lock.still_named(&folder.dir, &newest.name) {
        return Ok(Found::Changed);
    }
    let last = match folder.read(newest)? {
        Ok(mut reader) => reader.last()?,
        Err(_) => None,
    };
    match last {
        Some(last) => Ok(Found::Free { last, lock }),
        None => {
            // The file has no message, and has the name that the next owner's first file needs. So remove it.
            folder.dir.unlink(&newest.name)?;
            Ok(Found::Changed)
        }
    }
}
