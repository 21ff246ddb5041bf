//! Journals that a topic had with another message type. No publisher of the current type continues them. Their files
//! count against the size and age limits of the current journal, and are removed before its own files.

use std::collections::VecDeque;
use std::io;

use shoal_shm::lock::LockFile;

use crate::journal::folder::{FileId, Folder};
use crate::journal::format::TopicInfo;
use crate::journal::moment::Moment;

/// The files of the outdated journals, the oldest first.
#[derive(Default)]
pub(super) struct Outdated {
    files: VecDeque<File>,
    pub(super) bytes: u64,
}

struct File {
    place: FileId,
    bytes: u64,
    /// No message in the file is newer than this.
    last: Moment,
    /// The last file of the same journal, whose lock shows whether a publisher writes that journal.
    newest: FileId,
}

impl Outdated {
    /// Finds the journals of the topic that have another type than `source`, and no publisher.
    pub(super) fn find(folder: &Folder, source: &TopicInfo) -> io::Result<Outdated> {
        let places = folder.places()?;
        let journals = places.chunk_by(|one, next| one.journal == next.journal);
        // A journal that cannot be read is left alone.
        let mut journals: Vec<_> = journals.filter_map(|places| files_of(folder, places, source).ok()).collect();
        journals.sort_by_key(|files| files.last().map(|newest| newest.last.wall));
        let files: VecDeque<_> = journals.into_iter().flatten().collect();
        Ok(Outdated { bytes: files.iter().map(|file| file.bytes).sum(), files })
    }

    /// Removes the oldest files while all files together have more than `room` bytes, or while the oldest file has only
    /// messages older than `age` ns. An `age` of 0 means no limit.
    pub(super) fn keep_bounds(&mut self, folder: &Folder, room: u64, age: u64) {
        while self.files.front().is_some_and(|oldest| self.bytes > room || age > 0 && oldest.last.age() > age) {
            let Some(oldest) = self.files.pop_front() else { return };
            self.bytes -= oldest.bytes;
            match remove(folder, &oldest) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    log::warn!(
                        "cannot remove the old journal file {}: {error}",
                        folder.path_of(&oldest.place).display()
                    );
                }
                _ => {}
            }
        }
    }
}

/// The files of one journal, or an empty list if the journal is not outdated.
fn files_of(folder: &Folder, places: &[FileId], source: &TopicInfo) -> io::Result<Vec<File>> {
    let Some(newest) = places.last() else { return Ok(Vec::new()) };
    let Ok(mut reader) = folder.read(newest)? else { return Ok(Vec::new()) };
    let found = &reader.header.source;
    let is_same_type = (&found.type_name, found.type_hash) == (&source.type_name, source.type_hash);
    // Long topic names with the same prefix have the same file names, so compare the topic in the header.
    if found.topic != source.topic || is_same_type || folder.is_written(newest)? {
        return Ok(Vec::new());
    }
    let mut last = reader.header.made;
    while let Some(record) = reader.next()? {
        last = Moment { mono: record.head.sent_at, wall: record.head.source_timestamp, ..last };
    }
    let mut files = Vec::new();
    for place in places.iter().rev() {
        let Ok(reader) = folder.read(place)? else { continue };
        let bytes = std::fs::metadata(folder.path_of(place))?.len();
        files.push(File { place: place.clone(), bytes, last, newest: newest.clone() });
        // All messages of the previous file were written before this file was created.
        last = reader.header.made;
    }
    files.reverse();
    Ok(files)
}

/// Removes a file, unless a publisher of the old type has taken its journal over since.
fn remove(folder: &Folder, file: &File) -> io::Result<()> {
    let is_newest = || Ok::<_, io::Error>(folder.places_of(file.place.journal)?.last() == Some(&file.newest));
    // Check before locking too, because opening the lock would recreate a file that was removed.
    if !is_newest()? {
        return Ok(());
    }
    let lock = LockFile::open(&folder.dir, &file.newest.name)?;
    if lock.try_exclusive(0)? && is_newest()? {
        folder.dir.unlink(&file.place.name)?;
    }
    Ok(())
}
