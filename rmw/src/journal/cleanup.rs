//! Removes old files of a topic's abandoned journals, which have no publisher to enforce their size and age limits.
//!
//! A topic that once had many publishers has as many journals, so each publisher of the topic removes their expired
//! files. A journal with an earlier message type is [`Outdated`]: no publisher of the current type continues it. Its
//! files count against the size and age limits of the current journal, and are removed before the files of that
//! journal.

use std::collections::VecDeque;
use std::io;

use shoal_shm::lock::LockFile;

use crate::journal::folder::{FileId, Folder};
use crate::journal::format::TopicInfo;
use crate::journal::timestamp::Timestamp;

/// Removes the files whose messages have outlived both `age` ns and the age limit with which they were written. An
/// `age` of 0 means no limit.
///
/// This takes no lock, because a publisher that starts and finds a journal locked would begin a new one. Files are
/// removed oldest first, so the journal has no gap if the process dies in between.
pub(super) fn remove_expired(folder: &Folder, age: u64) {
    if age == 0 {
        return;
    }
    for file_ids in folder.file_ids().unwrap_or_default().chunk_by(|one, next| one.journal == next.journal) {
        match remove_from(folder, file_ids, age) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                let path = folder.path_of(&file_ids[0]);
                log::warn!("cannot remove the old files of the journal that begins with {}: {error}", path.display());
            }
            _ => {}
        }
    }
}

/// `file_ids` are the files of one journal, oldest first.
fn remove_from(folder: &Folder, file_ids: &[FileId], age: u64) -> io::Result<()> {
    let [_, .., newest] = file_ids else { return Ok(()) };
    if folder.is_written(newest)? {
        return Ok(());
    }
    for (file_id, next) in file_ids.iter().zip(&file_ids[1..]) {
        // A file that cannot be read, or is of another topic, is left alone.
        let (Ok(file), Ok(mut successor)) = (folder.read(file_id)?, folder.read(next)?) else { return Ok(()) };
        // All messages of a file were written before the next file was created.
        let is_expired = file.header.age > 0 && successor.header.created.age() > age.max(file.header.age);
        // The file with the last message stays, so that the numbering can continue from it.
        if !is_expired || successor.next()?.is_none() {
            return Ok(());
        }
        folder.dir.unlink(&file_id.name)?;
    }
    Ok(())
}

/// The files of the outdated journals, the oldest first.
#[derive(Default)]
pub(super) struct Outdated {
    files: VecDeque<File>,
    pub(super) bytes: u64,
}

struct File {
    file_id: FileId,
    bytes: u64,
    /// No message in the file is newer than this.
    last: Timestamp,
    /// The last file of the same journal, whose lock shows whether a publisher writes that journal.
    newest: FileId,
}

impl Outdated {
    /// Finds the journals of the topic that have another type than `source`, and no publisher.
    pub(super) fn find(folder: &Folder, source: &TopicInfo) -> io::Result<Outdated> {
        let file_ids = folder.file_ids()?;
        let journals = file_ids.chunk_by(|one, next| one.journal == next.journal);
        // A journal that cannot be read is left alone.
        let mut journals: Vec<_> =
            journals.filter_map(|file_ids| outdated_files_of(folder, file_ids, source).ok()).collect();
        journals.sort_by_key(|files| files.last().map(|newest| newest.last.wall));
        let files: VecDeque<_> = journals.into_iter().flatten().collect();
        Ok(Outdated { bytes: files.iter().map(|file| file.bytes).sum(), files })
    }

    /// Removes the oldest files while all files together have more than `max_bytes` bytes, or while the oldest file has
    /// only messages older than `age` ns. An `age` of 0 means no limit.
    pub(super) fn keep_bounds(&mut self, folder: &Folder, max_bytes: u64, age: u64) {
        while self.files.front().is_some_and(|oldest| self.bytes > max_bytes || (age > 0 && oldest.last.age() > age)) {
            let Some(oldest) = self.files.pop_front() else { return };
            self.bytes -= oldest.bytes;
            match remove(folder, &oldest) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    log::warn!(
                        "cannot remove the old journal file {}: {error}",
                        folder.path_of(&oldest.file_id).display()
                    );
                }
                _ => {}
            }
        }
    }
}

/// The files of one journal, or an empty list if the journal is not outdated.
fn outdated_files_of(folder: &Folder, file_ids: &[FileId], source: &TopicInfo) -> io::Result<Vec<File>> {
    let Some(newest) = file_ids.last() else { return Ok(Vec::new()) };
    let Ok(mut reader) = folder.read(newest)? else { return Ok(Vec::new()) };
    let found = &reader.header.source;
    let is_same_type = (&found.type_name, found.type_hash) == (&source.type_name, source.type_hash);
    // Long topic names with the same prefix have the same file names, so compare the topic in the header.
    if found.topic != source.topic || is_same_type || folder.is_written(newest)? {
        return Ok(Vec::new());
    }
    let mut last = reader.header.created;
    while let Some(record) = reader.next()? {
        last = Timestamp { mono: record.head.sent_at, wall: record.head.source_timestamp, ..last };
    }
    let mut files = Vec::new();
    for file_id in file_ids.iter().rev() {
        let Ok(reader) = folder.read(file_id)? else { continue };
        let bytes = std::fs::metadata(folder.path_of(file_id))?.len();
        files.push(File { file_id: file_id.clone(), bytes, last, newest: newest.clone() });
        // All messages of the previous file were written before this file was created.
        last = reader.header.created;
    }
    files.reverse();
    Ok(files)
}

/// Removes a file, unless a publisher of the old type has taken its journal over since.
fn remove(folder: &Folder, file: &File) -> io::Result<()> {
    let is_newest = || Ok::<_, io::Error>(folder.file_ids_of(file.file_id.journal)?.last() == Some(&file.newest));
    // Check before locking too, because opening the lock would recreate a file that was removed.
    if !is_newest()? {
        return Ok(());
    }
    let lock = LockFile::open(&folder.dir, &file.newest.name)?;
    if lock.try_exclusive(0)? && is_newest()? {
        folder.dir.unlink(&file.file_id.name)?;
    }
    Ok(())
}
