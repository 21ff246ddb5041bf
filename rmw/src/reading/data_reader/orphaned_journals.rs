//! Finding the orphaned journals: messages on disk whose publishers have all gone. A reader searches for them once,
//! while it joins.
//!
//! The reader searches the folders that its own `SHOAL_CONFIG` or the topic's publishers name.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use shoal_registry::{Reliability, match_key};
use shoal_shm::segment::with_remedy;

use super::journal::{is_alive, open_folder, shortage, topic};
use super::sources::{Source, Sources};
use super::take::SampleQueue;
use crate::domain::extensions::journal_notice::is_shortage;
use crate::journal::folder::{FileId, Folder};
use crate::values::error::{Error, Result};
use crate::values::options::Start;

/// How often the reader retries a journal that is locked by a publisher it has not found yet.
const MAX_TRIES: usize = 50;
const RETRY_DELAY: Duration = Duration::from_millis(1);

/// Adds each orphaned journal of the topic to the reader's [`Sources`].
///
/// # Errors
/// A journal cannot be read, because the process has no file descriptor or memory left. This is an error and not a
/// warning, because nothing would wake the reader later to read that journal's messages.
pub(super) fn add_all(queue: &mut SampleQueue) -> Result<()> {
    if queue.sources.setup.start == Start::Now {
        return Ok(());
    }
    let Some(topic) = topic(&queue.sources) else { return Ok(()) };
    let unreadable = |error: &io::Error| format!("the journals of {topic} cannot be read: {}", with_remedy(error));
    let mut folders = queue.samples.journals.folders.clone();
    folders.extend(queue.sources.setup.context.config().journal(&topic).map(|options| options.folder));
    folders.sort();
    folders.dedup();
    for root in &folders {
        match add_folder(queue, root, &topic) {
            Err(error) if is_shortage(&error) => return Err(Error::Other(unreadable(&error))),
            Err(error) => log::warn!("{}", unreadable(&error)),
            Ok(()) => {}
        }
    }
    queue.sources.iter().find_map(shortage).map_or(Ok(()), |error| Err(Error::Other(unreadable(&error))))
}

fn add_folder(queue: &mut SampleQueue, root: &Path, topic: &str) -> io::Result<()> {
    let Some(folder) = open_folder(&queue.sources, root)? else { return Ok(()) };
    for files in folder.file_ids()?.chunk_by(|one, next| one.journal == next.journal) {
        match add_journal(queue, &folder, files.to_vec()) {
            Err(error) if !is_shortage(&error) => log::warn!("a journal of {topic} cannot be read: {error}"),
            added => added?,
        }
    }
    Ok(())
}

fn add_journal(queue: &mut SampleQueue, folder: &Arc<Folder>, mut files: Vec<FileId>) -> io::Result<()> {
    let id = files[0].journal;
    for _ in 0..MAX_TRIES {
        if has_source(&queue.sources, id) {
            return Ok(());
        }
        let Some((info, last)) = folder.last_message(&files)? else { return Ok(()) };
        let setup = &queue.sources.setup;
        let is_same_type = match_key(&info.topic, &info.type_name, &info.type_hash) == setup.channel.match_key;
        let lacks_reliability =
            setup.qos.reliability == Reliability::Reliable && !setup.qos.is_lenient && !info.reliable;
        if !is_same_type || lacks_reliability {
            return Ok(());
        }
        // Scan the registry again: a publisher that has joined since the last scan may have written some of these
        // messages.
        queue.scan().if_changed();
        if let Some(last) = last.filter(|_| !has_source(&queue.sources, id)) {
            let (journals, index) = (&mut queue.samples.journals, queue.sources.add_journal(id, last));
            journals.open(id, Some(folder.clone()));
            journals.begin(&mut queue.sources, index, (last, last), None);
            queue.sources.reset_count(index);
            return Ok(());
        }
        // The journal is locked by an unknown publisher. That publisher is about to announce the journal, or was killed
        // and its files are still open. So wait, and try again.
        std::thread::sleep(RETRY_DELAY);
        files = folder.file_ids_of(id)?;
    }
    Ok(())
}

/// Whether a source has this journal. A publisher that the reader ignores counts only while it lives: the reader must
/// not get that publisher's messages from disk instead.
fn has_source(sources: &Sources, journal: u64) -> bool {
    let counts = |source: &Source| !source.is_ignored() || is_alive(sources, source);
    sources.iter().any(|source| source.journal_id() == Some(journal) && counts(source))
}
