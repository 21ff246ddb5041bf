//! Reading through a content filter.
//!
//! The reader filters each sample once, when the user takes or asks whether there is data. A sample that does not pass
//! is used up. A sample that passes stays in its publisher's ring, and the reader queues its number. KEEP_LAST counts
//! the samples that passed. A reader that polls seldom would find few of those among a publisher's last `depth`
//! samples, so it makes its publishers keep more.
//!
//! One call filters no more samples than were unread when it began, so that a flood of rejected samples cannot block
//! it. The call may then find nothing although samples are left. No wake-up is lost by that: those samples came after
//! the waiting thread had announced that it will sleep, so their publisher has changed the word on which the thread
//! sleeps.

use std::collections::VecDeque;
use std::sync::Arc;

use shoal_message::filter::SampleFilter;
use shoal_message::Key;
use shoal_registry::KEEP_ALL_DEPTH;
use shoal_shm::ring::SlotMeta;

use super::keyed;
use super::samples::Samples;
use super::sources::{Source, SourceId, SourceStatus, Sources};
use super::take::{ReadOne, SampleQueue, Taken};
use crate::values::attachment::AttachmentHeader;
use crate::values::clock::mono_ns;
use crate::values::error::{Error, Result};

/// A filtered reader has its publishers keep this many times its depth, and at least [`LEAST_WINDOW`] samples.
const WINDOW_FACTOR: u64 = 4;
const LEAST_WINDOW: u64 = 64;

/// How many of a publisher's newest samples the reader filters, so that `depth` of them may pass.
pub(super) fn window(depth: u64) -> u64 {
    depth.max(depth.saturating_mul(WINDOW_FACTOR).clamp(LEAST_WINDOW, KEEP_ALL_DEPTH.into()))
}

/// Whether the reader has as many ended publishers to read as the registry keeps for it. Earlier ones may then have
/// been freed before the reader knew of them.
fn is_at_limit_of_ended(sources: &Sources) -> bool {
    let ended = sources.ready().iter().filter(|index| !sources.is_in_graph(&sources[**index]));
    sources.ready().len() as u64 >= sources.window && ended.count() as u64 >= sources.window
}

/// A reader's filter, and the samples that have passed it and were not taken yet.
pub(super) struct Filtered {
    /// `None`: the user has removed the filter, and every sample passes.
    filter: Option<Arc<dyn SampleFilter>>,
    /// Oldest first.
    passed: VecDeque<Passed>,
}

#[derive(Clone, Copy)]
struct Passed {
    source: SourceId,
    sequence: u64,
    /// When the sample's lifespan ends, in ns of CLOCK_MONOTONIC.
    expires_at: Option<u64>,
    /// The sample passed an earlier filter, so the current filter has to decide again.
    is_stale: bool,
    /// The sample's source is read by key.
    is_keyed: bool,
    /// The sample's key, if that is known. The depth counts for each key, and for all sources without keys together.
    key: Option<Key>,
}

impl Filtered {
    pub(super) fn new(filter: Arc<dyn SampleFilter>) -> Self {
        Self { filter: Some(filter), passed: VecDeque::new() }
    }

    /// Replaces the filter. The new filter also decides about the samples that have passed the old one.
    pub(super) fn set(&mut self, filter: Option<Arc<dyn SampleFilter>>) {
        for passed in &mut self.passed {
            passed.is_stale = filter.is_some();
        }
        self.filter = filter;
    }

    /// Whether the filter was removed, and all samples that passed it were taken.
    pub(super) fn is_over(&self) -> bool {
        self.filter.is_none() && self.passed.is_empty()
    }

    /// Drops the samples of one source that have passed.
    pub(super) fn forget(&mut self, source: SourceId) {
        self.passed.retain(|passed| passed.source != source);
    }

    /// Whether a take would find a sample, or report an error.
    #[cold]
    #[inline(never)]
    pub(super) fn has_data(&mut self, queue: &mut SampleQueue) -> bool {
        let found = self.filter_unread(queue).and_then(|_| self.front(queue));
        queue.prune();
        !matches!(found, Ok(None))
    }

    /// Counts the samples that pass, for a callback. Returns how many samples the user can take.
    pub(super) fn count(&mut self, queue: &mut SampleQueue) -> u64 {
        // An error is not reported here. It only makes the count incomplete, and the next take reports it.
        queue.counter.is_incomplete = !self.filter_unread(queue).unwrap_or(false);
        // If no sample passes, the user may never take. So tell the publishers here that their samples are read, and
        // that they may reuse the memory.
        queue.prune();
        self.passed.len() as u64
    }

    /// Takes the oldest sample that passes.
    #[cold]
    #[inline(never)]
    pub(super) fn take(&mut self, queue: &mut SampleQueue, read: ReadOne<'_>) -> Result<Option<Taken>> {
        self.filter_unread(queue)?;
        while let Some((index, sequence)) = self.front(queue)? {
            let read = read(&mut queue.samples, &queue.sources, &queue.sources[index], sequence)?;
            let taken = read.map(|read| read.map(|meta| queue.deliver(index, sequence, meta)));
            if taken.is_none() {
                self.count_front_unreadable(&mut queue.sources, &mut queue.samples, index);
            }
            self.remove(0, &mut queue.sources);
            match taken {
                Some(Err(Error::Decode(reason))) => queue.sources.count_undecodable(reason),
                Some(taken) => return taken.map(Some),
                None => {}
            }
        }
        Ok(None)
    }

    /// Filters the samples that are unread now. Returns false if it stopped early, because `passed` is full and the
    /// next sample is safe in a journal on disk.
    fn filter_unread(&mut self, queue: &mut SampleQueue) -> Result<bool> {
        queue.poll();
        queue.prune();
        let (missed, lost) = (queue.sources.missed, queue.sources.lost);
        let unread = queue.sources.find_ready();
        let may_lack_publishers = is_at_limit_of_ended(&queue.sources);
        for _ in 0..unread {
            let Some((index, _)) = queue.oldest() else { break };
            if self.passed.len() as u64 >= queue.sources.depth
                && queue.sources.reads_whole_journal(&queue.sources[index])
            {
                return Ok(false);
            }
            if !queue.skip_relayed(index) {
                self.filter_next(queue, index)?;
            }
            if index < queue.sources.len() {
                queue.skip_replaced(index);
            }
            queue.sources.find_ready();
        }
        // If a single source has filled the queue, newer samples have replaced whatever was skipped.
        let sources = &queue.sources;
        let has_skipped = sources.missed != missed && sources.lost == lost;
        let is_replaced = sources.len() == 1 && self.passed.len() as u64 >= sources.depth;
        if (has_skipped || may_lack_publishers) && !is_replaced && !sources.has_keys && !sources.is_bounded {
            sources.setup.filter_overrun.note();
        }
        Ok(true)
    }

    /// Filters the next sample of a source.
    fn filter_next(&mut self, queue: &mut SampleQueue, index: usize) -> Result<()> {
        let SampleQueue { sources, samples, relayed, counter, .. } = queue;
        let (source, sequence) = (&sources[index], sources[index].watermark() + 1);
        let Some((meta, passes)) = self.verdict(samples, sources, source, sequence)? else {
            if queue.pass_unreadable(index, sequence)? {
                queue.sources.count_unreadable(index, sequence);
                queue.sources.count_to(index, sequence);
            }
            return Ok(());
        };
        relayed.note(source, &meta);
        let expires_at = source.lifespan.map(|lifespan| meta.sent_at.saturating_add(lifespan));
        let is_keyed = sources.reads_by_key(source);
        let key = if is_keyed && passes { keyed::key_of(sources, samples, source, sequence) } else { None };
        let is_new = sources.count_to(index, sequence) > 0;
        if passes {
            counter.arrived = counter.arrived.saturating_add(is_new.into());
            sources.add_waiting(index, sequence);
            self.passed.push_back(Passed {
                source: sources[index].id,
                sequence,
                expires_at,
                is_stale: false,
                is_keyed,
                key,
            });
        } else if let Some(record) = sources.registry.record(sources.setup.slot) {
            record.rejected();
        }
        sources.advance(index, sequence);
        // A sample whose key is not known yet may be the only one of that key.
        let is_counted = passes && (!is_keyed || key.is_some());
        if is_counted && self.passed.len() as u64 > sources.depth && sources.skips_beyond_depth() {
            self.skip_beyond_depth(sources, key);
        }
        Ok(())
    }

    /// The header of a sample, and whether the sample passes. `None`: the sample is gone.
    fn verdict(
        &self,
        samples: &mut Samples,
        sources: &Sources,
        source: &Source,
        sequence: u64,
    ) -> Result<Option<(SlotMeta, bool)>> {
        let verdict = samples.visit(sources, source, sequence, |meta, message| {
            (meta, self.filter.as_ref().is_none_or(|filter| filter.accepts(message)))
        })?;
        if verdict.is_some() {
            return Ok(verdict);
        }
        // Only the take can make a message from an attachment, and filter it.
        let lacks_message = |meta: &SlotMeta| AttachmentHeader::of(meta).is_some_and(|header| !header.has_message);
        Ok(samples.meta(sources, source, sequence)?.filter(lacks_message).map(|meta| (meta, true)))
    }

    /// Removes the oldest sample with this key, if more than the reader's depth have passed.
    fn skip_beyond_depth(&mut self, sources: &mut Sources, key: Option<Key>) {
        let has_key = |passed: &Passed| passed.key == key && passed.is_keyed == key.is_some();
        if sources.has_keys && self.passed.iter().filter(|passed| has_key(passed)).count() as u64 <= sources.depth {
            return;
        }
        self.remove(self.passed.iter().position(has_key).unwrap_or(0), sources);
        sources.count_skipped(1);
    }

    /// The index of the source, and the number, of the oldest sample that has passed and can still be taken.
    fn front(&mut self, queue: &mut SampleQueue) -> Result<Option<(usize, u64)>> {
        let SampleQueue { sources, samples, .. } = queue;
        while let Some(&Passed { source, sequence, expires_at, is_stale, is_keyed, .. }) = self.passed.front() {
            let Some(index) = sources.find(source).filter(|index| sources[*index].status != SourceStatus::Shed) else {
                if sources.find(source).is_none() {
                    sources.setup.filter_overrun.note();
                }
                self.passed.pop_front();
                continue;
            };
            let source = &sources[index];
            // The publisher may overwrite a sample that is older than its newest `window` samples. A journal on disk
            // or a table of keys still has such a sample.
            let is_kept = is_keyed
                || source.journal_id().is_some()
                || sources.head(source).is_some_and(|head| head.saturating_sub(sources.window) < sequence);
            // `None`: the sample is gone.
            let passes = match expires_at {
                Some(end) if end <= mono_ns() => Some(false),
                _ if !is_kept => None,
                _ if is_stale => self.verdict(samples, sources, source, sequence)?.map(|(_, passes)| passes),
                _ => Some(true),
            };
            if passes == Some(true) {
                self.passed[0].is_stale = false;
                return Ok(Some((index, sequence)));
            }
            if passes.is_none() {
                self.count_front_unreadable(sources, samples, index);
            }
            self.remove(0, sources);
        }
        Ok(None)
    }

    /// Counts the oldest sample that has passed, which its source at `index` no longer has.
    fn count_front_unreadable(&self, sources: &mut Sources, samples: &mut Samples, index: usize) {
        let Some(&Passed { sequence, is_keyed, .. }) = self.passed.front() else { return };
        if is_keyed {
            keyed::count_passed(sources, samples, index, sequence - 1, sequence);
        } else {
            // Only the user's bounds, or samples that are still to be filtered, may have replaced this one.
            if sources.is_bounded || sources.is_behind(&sources[index]) {
                sources.count_unreadable(index, sequence);
            } else {
                sources.count_missed(1, true);
            }
        }
    }

    /// Removes a sample that has passed, so that its publisher need not keep it for this reader.
    fn remove(&mut self, position: usize, sources: &mut Sources) {
        let Some(Passed { source, .. }) = self.passed.remove(position) else { return };
        let Some(index) = sources.find(source) else { return };
        let next = self.passed.iter().find(|passed| passed.source == source);
        sources.release_waiting(index, next.map(|passed| passed.sequence));
    }
}
