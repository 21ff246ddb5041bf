//! Joining publishers again: one publisher that the reader was disconnected from for lagging, or all publishers of
//! several readers at once.
//!
//! A rejoin cannot miss a sample. The reader stays in the registry, so the publisher keeps marking it. The reader first
//! activates the publisher's class (treats it as marked), and then loads the head. A sample above that head is
//! committed later, and brings its own mark. A sample whose mark was already cleared is at or below it.

use shoal_registry::{Gid, HotCell};
use shoal_shm::ring;

use super::filter::Filtered;
use super::sources::Sources;
use super::take::SampleQueue;
use crate::values::error::{Error, Result};

/// How often `join_many` tries to read the heads of one process's publishers without any of them moving in between.
const MAX_TRIES: usize = 100_000;

/// The parts of a locked reader that a join changes.
pub(super) struct Joiner<'a> {
    pub(super) queue: &'a mut SampleQueue,
    pub(super) filtered: Option<&'a mut Filtered>,
}

impl Joiner<'_> {
    /// Restarts reading the publisher at `index`, as if the reader had joined when its newest sample was `head`.
    fn begin_at(&mut self, index: usize, head: u64) {
        // Drop the samples that have passed the content filter and were not taken. They may return as history.
        if let Some(filtered) = &mut self.filtered {
            filtered.forget(self.queue, self.queue.sources[index].id);
        }
        let SampleQueue { sources, samples, .. } = self.queue;
        let Some(cell) = sources.cell(&sources[index]) else { return };
        let has_key_history = sources[index].has_key_history && !sources.window.is_bounded;
        let max_unread = sources.window.max_unread();
        // The reader continues after `start`. With a history for each key that is 0: a key's samples may have any age.
        let start = if has_key_history { 0 } else { sources.setup.restart_at(cell.qos(), head, max_unread) };
        if sources[index].is_remote && sources.setup.has_unknown_history(cell.qos()) {
            warn_of_short_history(sources);
        }
        // This sets the watermark, with or without a journal. The samples above it then count as new arrivals.
        samples.journals.begin(sources, index, (start, head), None);
        sources.reset_count(index);
        sources.acknowledge(index);
    }
}

fn warn_of_short_history(sources: &Sources) {
    if let Some(own) = sources.registry.graph().detail(sources.setup.slot) {
        sources.setup.context.loss_log().warn_later(format!(
            "a subscription of {} has rejoined a publisher on DDS, and may get only the newest message of its history. \
             For the whole history, create a new subscription",
            own.name
        ));
    }
}

/// Increments the topic's generation as a new reader does (by storing the unchanged depth), so that a publish in
/// progress keeps its oldest latched sample.
fn announce(sources: &Sources) {
    sources.registry.own(sources.setup.slot).set_kept_depth(sources.own_cell().qos().depth());
}

/// The index of a publisher that the reader reads, by its GID.
pub(super) fn find(sources: &Sources, publisher: &Gid) -> Option<usize> {
    sources.iter().position(|source| !source.is_ignored() && source.gid() == *publisher)
}

/// Joins one publisher again. Returns the publisher's newest sample at that moment, or `None` if the reader does not
/// read it.
pub(super) fn rejoin(mut reader: Joiner<'_>, publisher: &Gid) -> Option<u64> {
    let sources = &mut reader.queue.sources;
    let index = find(sources, publisher)?;
    sources.activate(index);
    announce(sources);
    let head = ring::head_after_registering(sources.cell(&sources[index])?.head());
    reader.begin_at(index, head);
    Some(reader.queue.sources[index].join_bound)
}

/// Makes each reader join all of its publishers again, atomically for the publishers of each process.
///
/// # Errors
/// A process published so fast that no consistent set of its heads was found. No reader has joined again then.
pub(super) fn join_many(mut readers: Vec<Joiner<'_>>) -> Result<()> {
    // Each entry: the context of a publisher, the index of a reader, and the publisher's index in that reader.
    let mut all = Vec::new();
    for (reader, Joiner { queue: SampleQueue { sources, .. }, .. }) in readers.iter_mut().enumerate() {
        for index in 0..sources.len() {
            if !sources[index].is_ignored() && sources.cell(&sources[index]).is_some() {
                sources.activate(index);
                all.push((sources[index].context_id, reader, index));
            }
        }
        announce(sources);
    }

    // Load the heads of each context's publishers as they were at one moment. Move the watermarks only after that.
    all.sort_unstable();
    let mut heads = Vec::new();
    for of_process in all.chunk_by(|one, next| one.0 == next.0) {
        let words = of_process.iter().filter_map(|&(_, reader, index)| {
            let sources = &readers[reader].queue.sources;
            sources.cell(&sources[index]).map(HotCell::head)
        });
        let words: Vec<_> = words.collect();
        heads.extend((0..MAX_TRIES).find_map(|_| ring::heads_at_once(&words)).ok_or_else(|| {
            Error::Timeout(format!(
                "{} publishers of one process kept publishing during all {MAX_TRIES} tries; join again, or join fewer \
                 topics at once",
                words.len()
            ))
        })?);
    }
    for ((_, reader, index), head) in all.into_iter().zip(heads) {
        readers[reader].begin_at(index, head);
    }
    Ok(())
}
