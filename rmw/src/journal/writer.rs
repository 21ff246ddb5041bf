//! Writing a journal, the files that keep a publisher's messages on disk: appending messages, starting a new file from
//! time to time, and removing the oldest file.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, IoSlice};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use nix::sys::uio::pwritev;
use shoal_shm::lock::LockFile;

use crate::journal::cleanup::{self, Outdated};
use crate::journal::folder::{FileId, Folder};
use crate::journal::format::{ALIGNMENT, HEAD_BYTES, Header, RecordHead, TopicInfo};
use crate::journal::timestamp::Timestamp;
use crate::values::options::JournalOptions;

/// A file gets at most 1/`FILES_PER_JOURNAL` of the journal's size and age limits, so that only a part of the journal
/// is removed at a time.
const FILES_PER_JOURNAL: u64 = 4;
/// The maximum length of a file in bytes, unless a single message is longer.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// The journal of a publisher of this process.
pub(crate) struct Writer {
    folder: Arc<Folder>,
    options: JournalOptions,
    source: TopicInfo,
    journal: u64,
    /// The number of the last message.
    last: u64,
    current: CurrentFile,
    /// The files before the current one, the oldest first.
    old: VecDeque<OldFile>,
    old_bytes: u64,
    /// The topic's journals with an earlier message type, which count against this journal's limits.
    outdated: Outdated,
}

struct CurrentFile {
    file: File,
    file_id: FileId,
    created: Timestamp,
    /// The offset of the file's first record, and the offset at which the next record will begin.
    begin: u64,
    end: u64,
    /// The lock that shows other processes that the file is being written.
    _lock: LockFile,
}

struct OldFile {
    file_id: FileId,
    bytes: u64,
    created: Timestamp,
}

/// What [`Writer::undo`] needs to undo the last [`Writer::append`].
#[derive(Clone, Copy)]
pub(crate) struct Undo {
    end: u64,
}

impl Writer {
    /// Continues after message `last` of a journal that this process has taken over. The caller must hold the lock of
    /// the journal's newest file until this returns. `file_ids` are the journal's files.
    pub(super) fn begin(
        folder: Arc<Folder>,
        options: JournalOptions,
        source: TopicInfo,
        journal: u64,
        last: u64,
        file_ids: &[FileId],
    ) -> io::Result<Writer> {
        let mut old = VecDeque::new();
        for file_id in file_ids {
            // A file that cannot be read is left alone. Another publisher may just have removed an expired one.
            if let (Ok(Ok(reader)), Ok(found)) = (folder.read(file_id), std::fs::metadata(folder.path_of(file_id))) {
                old.push_back(OldFile { file_id: file_id.clone(), bytes: found.len(), created: reader.header.created });
            }
        }
        let has_bounds = options.bytes.is_some() || options.age_ns() > 0;
        let outdated = if has_bounds { Outdated::find(&folder, &source)? } else { Outdated::default() };
        if options.sync {
            folder.sync_names()?;
        }
        let current = CurrentFile::create(&folder, &options, &source, journal, last + 1)?;
        let old_bytes = old.iter().map(|old: &OldFile| old.bytes).sum();
        Ok(Writer { folder, options, source, journal, last, current, old, old_bytes, outdated })
    }

    /// The journal folder that the user configured.
    pub(crate) fn root(&self) -> &Path {
        &self.options.folder
    }

    pub(crate) fn journal(&self) -> u64 {
        self.journal
    }

    /// The number of the last message.
    pub(crate) fn last(&self) -> u64 {
        self.last
    }

    /// Appends the next message. This function computes the checksum in `head`.
    ///
    /// # Errors
    /// An I/O error. The message is then not in the journal.
    pub(crate) fn append(&mut self, mut head: RecordHead, body: &[u8]) -> io::Result<Undo> {
        if self.is_full(HEAD_BYTES as u64 + body.len() as u64) {
            self.rotate()?;
        }
        head.body_checksum = crc32fast::hash(body);
        let end = self.current.end;
        let written = write_all(&self.current.file, &head.to_bytes(self.journal, end), body, end);
        let synced = written.and_then(|()| if self.options.sync { self.current.file.sync_data() } else { Ok(()) });
        if let Err(error) = synced {
            self.current.truncate(end);
            return Err(error);
        }
        self.current.end = head.next(end);
        self.last = head.number;
        Ok(Undo { end })
    }

    /// Removes the message that was appended last. No reader may have read that message.
    pub(crate) fn undo(&mut self, undo: Undo) {
        self.current.truncate(undo.end);
        self.current.end = undo.end;
        self.last -= 1;
    }

    fn is_full(&self, more: u64) -> bool {
        let CurrentFile { begin, end, created, .. } = self.current;
        let max_bytes =
            self.options.bytes.map_or(MAX_FILE_BYTES, |bytes| (bytes / FILES_PER_JOURNAL).min(MAX_FILE_BYTES));
        let age = self.options.age_ns();
        let is_too_old = || age > 0 && created.age() > age / FILES_PER_JOURNAL;
        end > begin && (end + more > max_bytes || is_too_old())
    }

    /// Starts the next file of the journal.
    fn rotate(&mut self) -> io::Result<()> {
        let next = CurrentFile::create(&self.folder, &self.options, &self.source, self.journal, self.last + 1)?;
        // Release the lock of the old file only now, so that the journal is never without an owner.
        let CurrentFile { file_id, end, created, .. } = std::mem::replace(&mut self.current, next);
        self.old.push_back(OldFile { file_id, bytes: end, created });
        self.old_bytes += end;
        cleanup::remove_expired(&self.folder, self.options.age_ns());
        Ok(())
    }

    /// Removes the oldest files while the journal exceeds a limit. The file with the last message stays, so that the
    /// numbering can continue from it. Do not call this while the last message may still be undone.
    pub(crate) fn keep_bounds(&mut self) {
        let (max_bytes, age) = (self.options.bytes.unwrap_or(u64::MAX), self.options.age_ns());
        self.outdated.keep_bounds(&self.folder, max_bytes.saturating_sub(self.old_bytes + self.current.end), age);
        let is_current_empty = self.current.end == self.current.begin;
        while let Some(oldest) = self.old.front() {
            if is_current_empty && self.old.len() == 1 {
                return;
            }
            // The last message of the oldest file was written before the next file was created.
            let newer = self.old.get(1).map_or(self.current.created, |next| next.created);
            if self.old_bytes + self.current.end <= max_bytes && (age == 0 || newer.age() <= age) {
                return;
            }
            if let Err(error) = self.folder.dir.unlink(&oldest.file_id.name)
                && error.kind() != io::ErrorKind::NotFound
            {
                log::warn!(
                    "cannot remove the old journal file {}: {error}",
                    self.folder.path_of(&oldest.file_id).display()
                );
            }
            self.old_bytes -= oldest.bytes;
            self.old.pop_front();
        }
    }
}

impl CurrentFile {
    /// Creates a file and writes its header. If the process dies meanwhile, the file has an incomplete header, and the
    /// journal's next owner removes it.
    fn create(
        folder: &Folder,
        options: &JournalOptions,
        source: &TopicInfo,
        journal: u64,
        first: u64,
    ) -> io::Result<CurrentFile> {
        let file_id = folder.new_file_id(journal, first);
        let file = folder.dir.create_new(&file_id.name)?;
        Self::lock_and_write_header(folder, options, source, &file_id, file)
            .inspect_err(|_| drop(folder.dir.unlink(&file_id.name)))
    }

    fn lock_and_write_header(
        folder: &Folder,
        options: &JournalOptions,
        source: &TopicInfo,
        file_id: &FileId,
        file: File,
    ) -> io::Result<CurrentFile> {
        let lock = LockFile::open(&folder.dir, &file_id.name)?;
        // Before the file was locked, another starting publisher may have mistaken it for the leftover of a dead
        // writer, and removed it. Check by name, because on FUSE the link count would not show that.
        if !lock.try_exclusive(0)? || !folder.dir.names_file(&file_id.name, &file) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let created = Timestamp::now();
        let (journal, first, age) = (file_id.journal, file_id.first, options.age_ns());
        let header = Header { journal, first, created, age, source: source.clone() }.to_bytes();
        file.write_all_at(&header, 0)?;
        if options.sync {
            file.sync_all()?;
            File::open(folder.dir.path())?.sync_all()?;
        }
        let begin = header.len() as u64;
        Ok(CurrentFile { file, file_id: file_id.clone(), created, begin, end: begin, _lock: lock })
    }

    /// Truncates the file to `end` bytes.
    fn truncate(&self, end: u64) {
        if let Err(error) = self.file.set_len(end) {
            // Only warn: the next message overwrites the leftover bytes. If no message follows, the leftover's checksum
            // shows whether it is complete.
            log::warn!("a message that was not sent stays in a journal: {error}");
        }
    }
}

/// Writes a record, with one system call unless the write is partial.
fn write_all(file: &File, head: &[u8], body: &[u8], at: u64) -> io::Result<()> {
    debug_assert_eq!(at % ALIGNMENT, 0);
    let offset = i64::try_from(at).map_err(io::Error::other)?;
    let written = match pwritev(file, &[IoSlice::new(head), IoSlice::new(body)], offset) {
        Ok(written) => written,
        Err(nix::errno::Errno::EINTR) => 0,
        Err(error) => return Err(error.into()),
    };
    if written < head.len() {
        file.write_all_at(&head[written..], at + written as u64)?;
    }
    let of_body = written.saturating_sub(head.len());
    file.write_all_at(&body[of_body..], at + (head.len() + of_body) as u64)
}
