//! The journals that a reader has met, how far it has read them, and their open files.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::source::Source;
use crate::journal::cursor::Cursor;
use crate::journal::folder::Folder;

/// The journals that a reader has met.
#[derive(Default)]
pub(super) struct Journals {
    known: Vec<Known>,
    /// The folders that publishers have told.
    folders: Vec<PathBuf>,
    /// How many sources without a publisher were made.
    left: u32,
}

struct Known {
    journal: u64,
    /// `None`: this process cannot read its folder.
    cursor: Option<Cursor>,
    /// The last message that was read or given up, of publishers that have gone.
    read: Option<u64>,
}

impl Journals {
    /// Notes how far a source was read that is no longer in the registry.
    pub(super) fn note_gone(&mut self, source: &Source) {
        if let Some(known) = self.known.iter_mut().find(|known| known.journal == source.journal && !source.muted) {
            // What follows comes from another publisher. So a reader that was shed begins there.
            let read = if source.shed { u64::MAX } else { source.watermark };
            known.read = known.read.max(Some(read));
        }
    }

    /// The last message that publishers have given to the reader that are gone.
    pub(super) fn read_of_gone(&self, journal: u64) -> Option<u64> {
        self.known.iter().find(|known| known.journal == journal)?.read
    }

    pub(super) fn folders(&self) -> &[PathBuf] {
        &self.folders
    }

    pub(super) fn note_folder(&mut self, folder: &Path) {
        if !self.folders.iter().any(|known| known == folder) {
            self.folders.push(folder.to_owned());
        }
    }

    /// A number for a source without a publisher, from 1.
    pub(super) fn next_left(&mut self) -> u32 {
        self.left += 1;
        self.left
    }

    pub(super) fn cursor(&mut self, journal: u64) -> Option<&mut Cursor> {
        self.known.iter_mut().find(|known| known.journal == journal)?.cursor.as_mut()
    }

    /// Reads a journal from now on in this folder, if this process can.
    pub(super) fn open(&mut self, folder: Option<Arc<Folder>>, journal: u64) {
        let cursor = folder.map(|folder| Cursor::new(folder, journal));
        match self.known.iter_mut().find(|known| known.journal == journal) {
            Some(known) => known.cursor = cursor,
            None => self.known.push(Known { journal, cursor, read: None }),
        }
    }
}
