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

/// How many times to retry when other publishers take over journals of the topic at the same time.
const MAX_ATTEMPTS: usize = 1000;

enum TakeOver {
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
        let mut inherited_files = &[][..];
        let mut _lock = None;
        for journal_files in file_ids.chunk_by(|one, next| one.journal == next.journal) {
            let found = match try_take_over(folder, journal_files, source) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => TakeOver::Changed,
                found => found?,
            };
            match found {
                TakeOver::Free { last: number, lock } => {
                    journal = Some(journal_files[0].journal);
                    last = number;
                    inherited_files = journal_files;
                    _lock = Some(lock);
                    break;
                }
                TakeOver::Changed if attempt < MAX_ATTEMPTS / 2 => continue 'again,
                // A journal that still changes after half of the attempts probably has a writer, so skip it.
                TakeOver::NotOurs | TakeOver::Changed => {}
            }
        }
        let journal = journal.unwrap_or_else(|| std::hash::RandomState::new().build_hasher().finish());
        match Writer::begin(folder.clone(), options.clone(), source.clone(), journal, last, inherited_files) {
            // Another starting publisher mistook the new file for the leftover of a dead writer. Try again.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            begun => return begun,
        }
    }
    Err(io::Error::other("other processes keep changing its files"))
}

/// Locks the newest file of a journal, and finds its last message. `file_ids` are the journal's files. `NotFound` means
/// that the files have changed meanwhile.
fn try_take_over(folder: &Folder, file_ids: &[FileId], source: &TopicInfo) -> io::Result<TakeOver> {
    let Some((newest, older)) = file_ids.split_last() else { return Ok(TakeOver::NotOurs) };
    match folder.read(newest) {
        Ok(Ok(reader)) if reader.header.source != *source => return Ok(TakeOver::NotOurs),
        Ok(Err(Unusable::OtherTopic)) => return Ok(TakeOver::NotOurs),
        // Leave the journal alone, because a live writer may be creating this file: a writer keeps the lock of the
        // previous file until it has locked the new one.
        Ok(Err(Unusable::Unfinished)) if older.last().map_or(Ok(false), |file_id| folder.is_written(file_id))? => {
            return Ok(TakeOver::NotOurs);
        }
        Ok(Ok(_) | Err(Unusable::Unfinished)) => {}
        Ok(Err(why)) => {
            log::warn!("{}: this journal is not continued, because {why}", folder.path_of(newest).display());
            return Ok(TakeOver::NotOurs);
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(TakeOver::Changed),
        Err(error) => return Err(error),
    }
    let lock = LockFile::open(&folder.dir, &newest.name)?;
    if !lock.try_exclusive(0)? {
        return Ok(TakeOver::NotOurs);
    }
    // List the files again. The previous owner may have moved on to a newer file, and another publisher may already
    // have taken over.
    let now = folder.file_ids()?;
    let is_newest = now.iter().rfind(|file_id| file_id.journal == newest.journal) == Some(newest);
    if !is_newest || !lock.still_named(&folder.dir, &newest.name) {
        return Ok(TakeOver::Changed);
    }
    let last = match folder.read(newest)? {
        Ok(mut reader) => reader.last()?,
        Err(_) => None,
    };
    match last {
        Some(last) => Ok(TakeOver::Free { last, lock }),
        None => {
            // The file has no message, and has the name that the next owner's first file needs. So remove it.
            folder.dir.unlink(&newest.name)?;
            Ok(TakeOver::Changed)
        }
    }
}
