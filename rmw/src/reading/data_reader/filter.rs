//! Reading through a content filter, which comes before the queue: depth, history and deadline see only the samples
//! that pass it.
//!
//! The reader filters each sample once: in the context's callback thread when the sample arrives, unless a take or wait
//! of the user comes first. Publishers keep the samples that are not filtered yet, whatever the reader's depth. A
//! sample that passes stays in its publisher's ring, and the reader queues its number. A ring frees samples only in
//! order, so a queued sample would pin all rejected ones after it. The callback thread then *saves* it, by copying it.
//!
//! One call filters no more samples than were unread when it began, so that a flood of rejected samples cannot block
//! it. The call might then find nothing although samples are left. This loses no wake-up: those samples came after the
//! waiting thread had set its sleep flag, so their publisher has rung the thread's doorbell.
//!
//! `queue` is the reader's state apart from the filter, with a *source* for each publisher. `passed` is the filter's
//! own queue. A sample's `Fate` says what became of it, and so whether it counts as lost.

mod passed;

use std::sync::Arc;

use shoal_message::filter::SampleFilter;
use shoal_registry::KEEP_ALL_DEPTH;
use shoal_shm::ring::SlotMeta;

use super::arrivals::AcceptedTimes;
use super::fate::{Fate, LossCause};
use super::sources::{SourceId, SourceStatus};
use super::take::{Location, ReadOne, SampleQueue, Taken};
use super::{bounds, keyed};
use crate::values::clock::mono_ns;
use crate::values::error::Result;
use crate::values::messages::AttachmentHeader;
use passed::{Passed, PassedQueue};

/// A reader's filter, and the samples that have passed it and were not taken yet.
pub(super) struct Filtered {
    /// `None`: the user has removed the filter, and every sample passes.
    filter: Option<Arc<dyn SampleFilter>>,
    passed: PassedQueue,
    pub(super) times: AcceptedTimes,
    /// All samples with the fate [`Fate::Unfiltered`] were sent before this time, in ns of CLOCK_MONOTONIC.
    gap_end: u64,
}

impl Filtered {
    pub(super) fn new(filter: Arc<dyn SampleFilter>) -> Self {
        Self { filter: Some(filter), passed: PassedQueue::default(), times: AcceptedTimes::default(), gap_end: 0 }
    }

    /// Replaces the filter. The new filter also decides about the samples that have passed the old one.
    pub(super) fn set(&mut self, filter: Option<Arc<dyn SampleFilter>>) {
        self.passed.set_stale(filter.is_some());
        self.filter = filter;
    }

    /// Whether the filter was removed, and all samples that passed it were taken.
    pub(super) fn is_over(&self) -> bool {
        self.filter.is_none() && self.passed.len() == 0
    }

    /// Drops the queued samples of one source.
    pub(super) fn forget(&mut self, queue: &mut SampleQueue, source: SourceId) {
        self.passed.forget(&mut queue.sources, source);
    }

    /// Whether a take would find a sample, or report an error.
    #[cold]
    #[inline(never)]
    pub(super) fn has_data(&mut self, queue: &mut SampleQueue) -> bool {
        let found = self.after_filtering(queue, Self::front);
        queue.prune();
        !matches!(found, Ok(None))
    }

    /// Filters the unread samples for a callback or an event. Returns how many samples the user can take.
    pub(super) fn count(&mut self, queue: &mut SampleQueue) -> u64 {
        // An error is not reported here. It only makes the count incomplete, and the next take reports it.
        queue.counter.is_incomplete = !self.filter_unread(queue).unwrap_or(false);
        // If no sample passes, the user may never take. So tell the publishers here that their samples are read, and
        // that they may reuse the memory.
        queue.prune();
        self.passed.len()
    }

    /// Filters the unread samples, and saves the queued ones if they pin rejected samples in a ring.
    pub(super) fn filter_and_save(&mut self, queue: &mut SampleQueue) {
        self.count(queue);
        // Credit and bounds are measured by what the publishers still keep, so readers with those do not save.
        if queue.credit.is_none() && !queue.sources.window.is_bounded {
            self.passed.save(&mut queue.sources, &mut queue.samples);
        }
    }

    /// Takes the oldest sample that passes.
    #[cold]
    #[inline(never)]
    pub(super) fn take(&mut self, queue: &mut SampleQueue, read: ReadOne<'_>) -> Result<Option<Taken>> {
        self.after_filtering(queue, |filtered, queue| filtered.take_passed(queue, read))
    }

    /// Filters the unread samples, and calls `find`. If filtering stopped early and `find` found nothing, tries once
    /// more: the queue was full of samples that are gone.
    fn after_filtering<T>(
        &mut self,
        queue: &mut SampleQueue,
        mut find: impl FnMut(&mut Self, &mut SampleQueue) -> Result<Option<T>>,
    ) -> Result<Option<T>> {
        let is_complete = self.filter_unread(queue)?;
        let found = find(self, queue)?;
        if found.is_some() || is_complete {
            return Ok(found);
        }
        self.filter_unread(queue)?;
        find(self, queue)
    }

    fn take_passed(&mut self, queue: &mut SampleQueue, read: ReadOne<'_>) -> Result<Option<Taken>> {
        while let Some((index, sequence)) = self.front(queue)? {
            let location = match self.passed.front().and_then(Passed::copy) {
                Some((meta, message)) => Location::Copy(meta, message),
                None => Location::Source(&mut queue.samples, &queue.sources, &queue.sources[index], sequence),
            };
            let Some(read) = read(location)? else {
                self.remove_unreadable(queue, index, sequence);
                continue;
            };
            if read.is_ok() {
                queue.hold_credit(index, sequence);
            }
            let fate =
                read.as_ref().map_or_else(|error| Fate::of_refused(error, &queue.sources.setup), |_| Fate::Delivered);
            self.passed.remove(0, &mut queue.sources, fate);
            if fate == Fate::Delivered {
                return read.map(|meta| Some(queue.describe(index, sequence, meta)));
            }
        }
        Ok(None)
    }

    /// Filters the samples that are unread now. Returns false if it stopped early.
    fn filter_unread(&mut self, queue: &mut SampleQueue) -> Result<bool> {
        queue.poll();
        queue.prune();
        self.passed.find_keys(&mut queue.sources, &mut queue.samples);
        let unread = queue.sources.find_ready().total;
        let is_complete = queue.for_oldest(unread, |_, _| true, |queue, index, _| self.filter_next(queue, index))?;
        if queue.sources.counts.fates().unfiltered > 0 {
            self.resolve_unfiltered(queue);
        }
        Ok(is_complete)
    }

    /// Filters the next sample of a source. Returns false if the queue is full, so that the sample stays with its
    /// publisher.
    fn filter_next(&mut self, queue: &mut SampleQueue, index: usize) -> Result<bool> {
        let (queued, depth) = (self.passed.len(), queue.sources.window.depth);
        // The queue may exceed the depth (with keys, or for a reader that must not skip), but not without limit.
        let is_on_disk = queue.sources.window.reads_whole_journal(&queue.sources[index]);
        if queued > depth.max(KEEP_ALL_DEPTH.into()) || (queued >= depth && is_on_disk) {
            return Ok(false);
        }
        let sequence = queue.sources[index].watermark() + 1;
        if queue.skip_duplicates(index) {
            return Ok(true);
        }
        let Some((meta, passes)) = self.evaluate(queue, index, sequence)? else {
            queue.skip_unreadable(index, sequence)?;
            return Ok(true);
        };
        queue.duplicates.record(&mut queue.sources, index, &meta);
        // If the preceding samples were overwritten unfiltered, they were all sent before this one.
        if queue.sources.end_gap(index) {
            self.gap_end = self.gap_end.max(meta.sent_at);
        }
        // The sample is new unless it was counted as arrived before, for the user's callback.
        let is_new = queue.sources.count_to(index, sequence) > 0;
        if passes {
            queue.sources.setup.arrived.add(is_new.into());
            self.times.add(meta.sent_at, &queue.sources.setup);
            let SampleQueue { sources, samples, .. } = queue;
            let is_keyed = sources.reads_by_key(&sources[index]);
            let key = is_keyed.then(|| keyed::key_of(sources, samples, &sources[index], sequence));
            self.passed.push(sources, index, meta.sent_at, key);
        } else {
            self.passed.reject(&mut queue.sources, index);
        }
        queue.skip_replaced(index);
        Ok(true)
    }

    /// Gives a final fate to the samples that were overwritten before the filter saw them. They count as replaced if
    /// newer samples fill the queue anyway, and otherwise as lost.
    #[cold]
    fn resolve_unfiltered(&mut self, queue: &mut SampleQueue) {
        let sources = &mut queue.sources;
        // `count` and not `any`, because each source's flag has to be reset.
        let has_open_gap = (0..sources.len()).filter(|index| sources.end_gap(*index)).count() > 0;
        let is_newer = self.passed.front().is_some_and(|oldest| oldest.sent_at >= self.gap_end);
        let is_replaced = is_newer && self.passed.len() >= sources.window.depth && !has_open_gap && !sources.has_keys;
        let fate = if is_replaced { sources.window.fate_of_surplus() } else { Fate::Lost(LossCause::Unfiltered) };
        sources.counts.resolve_unfiltered(fate);
    }

    /// The header of a sample in shared memory, and whether the sample passes. `None`: the sample is gone.
    fn evaluate(&self, queue: &mut SampleQueue, index: usize, sequence: u64) -> Result<Option<(SlotMeta, bool)>> {
        let SampleQueue { sources, samples, .. } = queue;
        let evaluate = samples.visit(sources, &sources[index], sequence, |meta, message| {
            (meta, self.filter.as_ref().is_none_or(|filter| filter.accepts(message)))
        })?;
        if evaluate.is_some() {
            return Ok(evaluate);
        }
        // A sample with only an attachment passes here. The take builds its message, and filters it then.
        let lacks_message = |meta: &SlotMeta| AttachmentHeader::of(meta).is_some_and(|header| !header.has_message);
        Ok(samples.meta(sources, &sources[index], sequence)?.filter(lacks_message).map(|meta| (meta, true)))
    }

    /// The index of the source, and the number, of the oldest sample that has passed and can still be taken.
    fn front(&mut self, queue: &mut SampleQueue) -> Result<Option<(usize, u64)>> {
        while let Some(oldest) = self.passed.front() {
            let (sources, sequence) = (&queue.sources, oldest.sequence);
            let Some(index) = sources.find(oldest.source).filter(|it| sources[*it].status != SourceStatus::Shed) else {
                self.passed.remove(0, &mut queue.sources, Fate::NotExpected);
                continue;
            };
            if sources[index].lifespan.is_some_and(|lifespan| oldest.sent_at.saturating_add(lifespan) <= mono_ns()) {
                self.passed.remove(0, &mut queue.sources, Fate::Expired);
                continue;
            }
            // `None`: the sample is gone, or exceeds the bounds. A stale sample has passed only an earlier filter.
            let passes = match (&self.filter, oldest.copy()) {
                _ if bounds::has_left_window(sources, &sources[index], sequence) => None,
                (Some(filter), Some((_, message))) if oldest.is_stale => Some(filter.accepts(message)),
                (Some(_), None) if oldest.is_stale => self.evaluate(queue, index, sequence)?.map(|(_, passes)| passes),
                _ => Some(true),
            };
            match passes {
                Some(true) => {
                    self.passed.confirm_front();
                    return Ok(Some((index, sequence)));
                }
                Some(false) => self.passed.remove(0, &mut queue.sources, Fate::Rejected),
                None => self.remove_unreadable(queue, index, sequence),
            }
        }
        Ok(None)
    }

    /// Removes the oldest sample that has passed, which its source at `index` no longer has.
    fn remove_unreadable(&mut self, queue: &mut SampleQueue, index: usize, sequence: u64) {
        if queue.sources.head(&queue.sources[index]).is_none() {
            // The publisher is gone with this sample, so its stream counts as broken.
            queue.sources.counts.has_cut_stream.set(true);
        }
        let is_replaced = bounds::has_left_window(&queue.sources, &queue.sources[index], sequence);
        let cause = queue.samples.cause_of_miss(&queue.sources, &queue.sources[index]);
        let fate = if is_replaced { queue.sources.window.fate_of_surplus() } else { Fate::Lost(cause) };
        self.passed.remove(0, &mut queue.sources, fate);
    }
}
