//! Reading samples from disk: history that a publisher's ring never had, or no longer has. A publisher writes the
//! location of its journal into a file, its [`Notice`]. A *source* is the reader's entry for one publisher. A
//! *shortage* here is a temporary lack of file descriptors or memory.
//!
//! The reader numbers the samples of a journaled source as the journal does. It tries the ring first, and then the
//! disk. A journal whose publishers have all gone is a source of its own (see `orphaned_journals`).
//!
//! The *base* in the notice is the journal's last number before this publisher's first message. So message n of the
//! journal is sample n - base in the publisher's ring. The reader's position in the journal only moves forward, and the
//! publisher writes each message to disk before it commits the message to the ring. So no message is lost or repeated
//! at the transition. After a change of publisher, the reader continues at its position in the journal.
//!
//! If the notice was removed or damaged before the reader read it, the reader warns once and gets only the messages
//! that this publisher has in memory. The history of the journal's next publisher may then repeat messages.
//!
//! During a shortage, a `take` that has to open a file fails, and the messages stay unread. The reader retries by
//! itself, and gets no message twice.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use shoal_shm::ring::SlotMeta;
use shoal_shm::segment::DirError;

use super::sources::{JournalLink, Overflow, Source, SourceId, SourceStatus, Sources};
use crate::domain::extensions::journal_notice::{Notice, is_shortage};
use crate::journal::cursor::Cursor;
use crate::journal::folder::Folder;
use crate::values::error::{Error, Result};
use crate::values::messages::{Incoming, Related};
use crate::values::options::Start;

/// The journals that a reader has found.
#[derive(Default)]
pub(super) struct Journals {
    known: Vec<KnownJournal>,
    /// The folders that the notices of publishers have named.
    pub(super) folders: Vec<PathBuf>,
}

struct KnownJournal {
    id: u64,
    /// `None`: this process cannot read the journal's folder.
    cursor: Option<Cursor>,
    /// The last message that the reader has read from this journal's former publishers.
    read: Option<u64>,
}

/// Finding journals.
impl Journals {
    /// Reads the notices of the publishers that have begun a journal since the last scan, and opens those journals.
    pub(super) fn read_notices(&mut self, sources: &mut Sources) {
        let (mut found, mut postponed) = (Vec::new(), None);
        for index in 0..sources.len() {
            if !has_unread_notice(sources, &sources[index]) {
                continue;
            }
            match read_notice(sources, &sources[index]) {
                Ok(Some((notice, folder))) => found.push((notice, folder, index)),
                Ok(None) => sources.set_journal(index, missing_notice(sources, &sources[index])),
                Err(error) => {
                    let link = JournalLink::Postponed(error.raw_os_error().unwrap_or(libc::ENOMEM));
                    sources.set_journal(index, link);
                    postponed = postponed.or(Some(link));
                    // Force another scan, which tries the notice again.
                    sources.generation = None;
                }
            }
        }
        // A journal's publisher continues where its predecessor ended. If the reader knew only the successor, it would
        // read the predecessor's messages as history, and get them twice. One postponed notice therefore postpones all.
        found.sort_by_key(|(notice, ..)| notice.base);
        for (notice, folder, index) in found {
            match postponed {
                Some(link) => sources.set_journal(index, link),
                None => self.link(sources, index, notice, folder),
            }
        }
    }

    /// Connects a source to its journal. From then on the reader numbers the source's samples as the journal does.
    fn link(&mut self, sources: &mut Sources, index: usize, notice: Notice, folder: Option<Arc<Folder>>) {
        let Notice { journal: id, base, folder: root } = notice;
        // Find the last message that earlier publishers of this journal provide. The new source continues after it.
        let mut read = self.get(id).and_then(|known| known.read);
        for other in 0..sources.len() {
            let predecessor = &sources[other];
            if predecessor.journal_id() == Some(id) && !predecessor.is_ignored() {
                read = read.max(sources.head(predecessor).or(Some(predecessor.watermark())));
                // An earlier publisher of this journal may have been killed after it published its last message, but
                // before it set this reader's bit for unread samples. Check for that message, because the reader has
                // to take it before the messages of the new publisher.
                sources.activate_if_behind(other);
            }
        }
        sources.set_journal(index, JournalLink::Found { id, base });
        if !self.folders.contains(&root) {
            self.folders.push(root);
        }
        if !sources[index].is_ignored() {
            self.open(id, folder);
            self.begin(sources, index, (sources[index].start, sources[index].join_bound), read);
            sources.reset_count(index);
        }
    }

    fn get(&mut self, id: u64) -> Option<&mut KnownJournal> {
        self.known.iter_mut().find(|known| known.id == id)
    }

    fn cursor(&mut self, source: &Source) -> Option<&mut Cursor> {
        self.get(source.journal_id()?)?.cursor.as_mut()
    }

    pub(super) fn open(&mut self, id: u64, folder: Option<Arc<Folder>>) {
        let cursor = folder.map(|folder| Cursor::new(folder, id));
        match self.get(id) {
            Some(known) => known.cursor = cursor,
            None => self.known.push(KnownJournal { id, cursor, read: None }),
        }
    }

    /// Starts to read a source after sample `start` of its ring, as if the reader had joined at sample `head`. With a
    /// journal, the reader continues after journal message `read` if that is given, or else gets history from disk.
    pub(super) fn begin(&mut self, sources: &mut Sources, index: usize, (start, head): (u64, u64), read: Option<u64>) {
        let source = &sources[index];
        let (start, join_bound) = (source.base() + start, source.base() + head);
        let on_disk = read.or_else(|| self.start_of_history(sources, source, start, join_bound));
        sources.begin(index, on_disk.map_or(start, |on_disk| on_disk.min(start)), join_bound);
    }

    /// For a reader that joins at message `join_bound`: the number before the first message to read from disk. `None`:
    /// the reader gets nothing older than what the ring has after `start`.
    fn start_of_history(&mut self, sources: &Sources, source: &Source, start: u64, join_bound: u64) -> Option<u64> {
        // The last message that is too old for the reader's queue. With `ReadJournal`, none is too old.
        let too_old = if sources.window.overflow == Overflow::ReadJournal {
            0
        } else {
            join_bound.saturating_sub(sources.window.max_unread())
        };
        let cursor = self.cursor(source)?;
        if sources.setup.start == Start::Now || too_old >= start {
            return None;
        }
        let first = cursor.first(too_old + 1);
        // Drop the cursor's buffer, because the cursor may have read a message that is written but not published yet.
        cursor.forget();
        let first = first.unwrap_or_else(|error| {
            log::warn!("the history of a journal cannot be read: {error}");
            // A shortage may end. Later takes then find out where the journal begins.
            is_shortage(&error).then_some(too_old + 1)
        });
        first.map(|first| first - 1)
    }

    /// Remembers how far the reader has read a source that has left the registry.
    pub(super) fn on_source_gone(&mut self, source: &Source) {
        let Some(known) = source.journal_id().and_then(|id| self.get(id)) else { return };
        known.read = known.read.max(match source.status {
            SourceStatus::Reading => Some(source.watermark()),
            SourceStatus::Ignored => None,
            // The reader wants none of this publisher's messages, and starts with those of the next publisher.
            SourceStatus::Shed | SourceStatus::Forgotten => Some(u64::MAX),
        });
    }
}

/// Reading journals.
impl Journals {
    /// Calls `visitor` with one message from disk. `Ok(None)`: the disk does not have the message. `cursor.trust`
    /// passes the publisher's head to the cursor, whose buffer may hold a message that was never published.
    #[cold]
    pub(super) fn visit<R>(
        &mut self,
        sources: &Sources,
        source: &Source,
        number: u64,
        visitor: impl FnOnce(SlotMeta, Incoming<'_>) -> R,
    ) -> Result<Option<R>> {
        let Some(cursor) = self.cursor(source) else { return Ok(None) };
        cursor.trust(number, sources.head(source).unwrap_or(number));
        let read = || {
            let Some(head) = cursor.seek(number)?.filter(|head| head.number == number) else { return Ok(None) };
            let (related, encapsulation) =
                (Related::JournalNumber(number).word(), u32::from_le_bytes(head.encapsulation));
            let meta =
                SlotMeta { sent_at: cursor.sent_at(), source_timestamp: head.source_timestamp, related, encapsulation };
            Ok(cursor.body()?.map(|body| visitor(meta, Incoming::of(&meta, body.into()))))
        };
        read().or_else(|error: io::Error| {
            if is_shortage(&error) {
                return Err(still_unread(&error));
            }
            log::warn!("message {number} of a journal cannot be read: {error}");
            Ok(None)
        })
    }

    /// When a message on disk was sent, in ns of CLOCK_MONOTONIC.
    #[cold]
    pub(super) fn sent_at(&mut self, sources: &Sources, source: &Source, number: u64) -> Option<u64> {
        let cursor = self.cursor(source)?;
        cursor.trust(number, sources.head(source).unwrap_or(number));
        cursor.seek(number).ok()?.filter(|head| head.number == number).map(|_| cursor.sent_at())
    }

    /// The numbers and sizes of the messages on disk from `first` to `last`.
    pub(super) fn sizes(&mut self, source: &Source, mut first: u64, last: u64) -> Vec<(u64, u64)> {
        let mut sizes = Vec::new();
        let Some(cursor) = self.cursor(source) else { return sizes };
        while let Some(head) = cursor.seek(first).ok().flatten().filter(|head| head.number <= last) {
            sizes.push((head.number, head.size.into()));
            first = head.number + 1;
        }
        cursor.forget();
        sizes
    }

    /// The last message of the gap on disk that begins with message `missing`. `None`: there is no journal.
    pub(super) fn end_of_gap(&mut self, sources: &Sources, source: &Source, missing: u64) -> Option<u64> {
        let cursor = self.cursor(source)?;
        let last = match cursor.seek(missing + 1) {
            // Skip only the missing message. The shortage may be over when the next take tries the following one.
            Err(error) if is_shortage(&error) => Some(missing),
            found => found.ok().flatten().map(|head| head.number - 1),
        };
        cursor.forget();
        last.or_else(|| sources.head(source)).max(Some(missing))
    }
}

/// Whether a publisher has a journal whose notice the reader still has to read.
pub(super) fn has_unread_notice(sources: &Sources, source: &Source) -> bool {
    matches!(source.journal, JournalLink::Absent | JournalLink::Postponed(_))
        && sources.cell(source).is_some_and(|cell| cell.qos().is_journaled())
}

/// Fails if a shortage keeps the reader from opening the journal of a source.
pub(super) fn check_not_postponed(sources: &Sources, id: SourceId) -> Result<()> {
    sources.find(id).and_then(|index| shortage(&sources[index])).map_or(Ok(()), |error| Err(still_unread(&error)))
}

pub(super) fn shortage(source: &Source) -> Option<io::Error> {
    let JournalLink::Postponed(errno) = source.journal else { return None };
    Some(io::Error::from_raw_os_error(errno))
}

fn still_unread(error: &io::Error) -> Error {
    Error::Other(format!(
        "cannot read a message from its journal: {error}; it is still unread: raise the limit of open files \
         (RLIMIT_NOFILE, ulimit -n) or of memory, or close files, and take again"
    ))
}

/// A publisher's notice, and the folder that the notice names. An error is a shortage of descriptors or memory.
fn read_notice(sources: &Sources, source: &Source) -> io::Result<Option<(Notice, Option<Arc<Folder>>)>> {
    let Some(notice) = Notice::read(sources.registry.dir(), source.context_id, source.endpoint)? else {
        return Ok(None);
    };
    let folder = if source.is_ignored() { None } else { open_folder(sources, &notice.folder)? };
    Ok(Some((notice, folder)))
}

/// Why a notice is missing. Retrying would not help: a publisher writes its notice before it sets its journal flag.
fn missing_notice(sources: &Sources, source: &Source) -> JournalLink {
    if !is_alive(sources, source) {
        return JournalLink::PublisherGone;
    }
    log::warn!(
        "the file in which a publisher of {} tells of its journal was removed or damaged, so this subscription gets \
         only what is in memory; restart the publisher",
        topic(sources).unwrap_or_default()
    );
    JournalLink::Damaged
}

pub(super) fn is_alive(sources: &Sources, source: &Source) -> bool {
    sources.is_in_graph(source) && sources.registry.context_alive(source.context, source.context_id)
}

pub(super) fn topic(sources: &Sources) -> Option<String> {
    sources.registry.graph().detail(sources.setup.slot).map(|own| own.name)
}

/// The topic's journals in a folder that the user or a publisher has named. An error is a shortage.
pub(super) fn open_folder(sources: &Sources, root: &Path) -> io::Result<Option<Arc<Folder>>> {
    let Some(topic) = topic(sources) else { return Ok(None) };
    match Folder::open(root, sources.setup.context.journal_scope(), &topic) {
        Ok(folder) => Ok(folder.map(Arc::new)),
        Err(DirError::Io { source, .. } | DirError::NoRoot { source, .. }) if is_shortage(&source) => Err(source),
        Err(error) => {
            log::warn!("no journal of {topic} can be read: {error}; this subscription gets only what is in memory");
            Ok(None)
        }
    }
}
