//! Reading the messages of one journal by their numbers, across its files.

use std::io;
use std::sync::Arc;

use crate::journal::file::{FileReader, Record};
use crate::journal::folder::{FileId, Folder};
use crate::journal::format::{RecordHead, Unusable};
use crate::journal::timestamp::Timestamp;

/// Finds the messages of a journal by number. Consecutive messages are found without a search.
pub(crate) struct Cursor {
    folder: Arc<Folder>,
    journal: u64,
    open: Option<(FileId, FileReader)>,
    /// The result of the last seek: the requested number, and the first message at or after it.
    found: Option<(u64, Record)>,
    /// Messages up to this number are published. A later one may still be removed, if its publish fails.
    trusted: u64,
}

impl Cursor {
    pub(crate) fn new(folder: Arc<Folder>, journal: u64) -> Cursor {
        Cursor { folder, journal, open: None, found: None, trusted: 0 }
    }

    /// Call this before reading message `number`, to record that all messages up to `last` are published. If `number`
    /// was not yet known to be published, the buffer is dropped: it may hold a message that the publisher has since
    /// removed after a failed publish.
    pub(crate) fn trust(&mut self, number: u64, last: u64) {
        if number > self.trusted {
            self.forget();
            self.trusted = last;
        }
    }

    /// Drops the buffered state, so that the next call reads the files again.
    pub(crate) fn forget(&mut self) {
        self.open = None;
        self.found = None;
    }

    /// Finds the first message whose number is at least `number`. `None` if the journal has no such message.
    pub(crate) fn seek(&mut self, number: u64) -> io::Result<Option<RecordHead>> {
        if let Some((_, record)) =
            self.found.filter(|(requested, record)| (*requested..=record.head.number).contains(&number))
        {
            return Ok(Some(record.head));
        }
        let can_scan_forward = self.found.take().is_some_and(|(_, record)| record.head.number < number);
        if !can_scan_forward && !self.open_at(number)? {
            return Ok(None);
        }
        while let Some((file_id, reader)) = &mut self.open {
            while let Some(record) = reader.next()? {
                if record.head.number >= number {
                    self.found = Some((number, record));
                    return Ok(Some(record.head));
                }
            }
            let after = file_id.first;
            if !self.open_first(|file_id| file_id.first > after)? {
                break;
            }
        }
        self.open = None;
        Ok(None)
    }

    /// The body of the message that [`seek`](Self::seek) found. `None` if the body is damaged.
    pub(crate) fn body(&mut self) -> io::Result<Option<&[u8]>> {
        match (&self.found, &mut self.open) {
            (Some((_, record)), Some((_, reader))) => reader.body(record),
            _ => Ok(None),
        }
    }

    /// When the message that [`seek`](Self::seek) found was sent, as a time that can be compared with CLOCK_MONOTONIC
    /// of the current boot.
    pub(crate) fn sent_at(&self) -> u64 {
        self.timestamp().map_or(0, Timestamp::sent_at)
    }

    /// The first message from `number` on that is not too old for the journal's age limit.
    pub(crate) fn first(&mut self, number: u64) -> io::Result<Option<u64>> {
        let mut next = number;
        while let Some(head) = self.seek(next)? {
            let max_age = self.open.as_ref().map_or(0, |(_, reader)| reader.header.age);
            if max_age == 0 || self.timestamp().is_none_or(|sent| sent.age() <= max_age) {
                return Ok(Some(head.number));
            }
            next = head.number + 1;
        }
        Ok(None)
    }

    fn timestamp(&self) -> Option<Timestamp> {
        let (_, record) = self.found.as_ref()?;
        let (_, reader) = self.open.as_ref()?;
        let RecordHead { sent_at, source_timestamp, .. } = record.head;
        Some(Timestamp { boot: reader.header.created.boot, mono: sent_at, wall: source_timestamp })
    }

    /// Opens the file that would contain message `number`, or else the next file after it.
    fn open_at(&mut self, number: u64) -> io::Result<bool> {
        let from = self
            .folder
            .file_ids_of(self.journal)?
            .iter()
            .map(|file_id| file_id.first)
            .filter(|first| *first <= number)
            .max()
            .unwrap_or(0);
        self.open_first(|file_id| file_id.first >= from)
    }

    /// Opens the first file that `is_wanted` accepts and that exists and has a usable header.
    fn open_first(&mut self, is_wanted: impl Fn(&FileId) -> bool) -> io::Result<bool> {
        self.open = None;
        for file_id in self.folder.file_ids_of(self.journal)?.into_iter().filter(is_wanted) {
            match self.folder.read(&file_id) {
                Ok(Ok(reader)) => {
                    self.open = Some((file_id, reader));
                    return Ok(true);
                }
                Ok(Err(Unusable::Unfinished)) => {}
                Ok(Err(why)) => log::warn!("{}: skipped, {why}", self.folder.path_of(&file_id).display()),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }
}
