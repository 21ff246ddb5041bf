//! Taking a sample: the unread samples of all [`Source`]s form one queue, in the order in which they were sent.
//!
//! A source is a data writer or a journal that the reader reads. To take or skip a sample, the queue advances the
//! source's watermark, and counts the sample with its `Fate`. Start at `try_take`.
//!
//! The queue skips expired samples, and what KEEP_LAST does not keep: `window.size` limits the unread samples of each
//! source, and `window.depth` those of all sources together. The queue checks only the *active* classes, whose marks
//! the reader has seen. "Copies" are duplicates that a bridge has sent.
//!
//! Extensions that modify a take are fields of the queue. `Hooks` are flags that let a take bypass their code if the
//! reader uses none. A filter, a work queue and a relay have their own take, built on the queue.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Instant;

use shoal_registry::TakeCounts;
use shoal_shm::bits::bits;
use shoal_shm::ring::SlotMeta;
use shoal_shm::sync::Ordering;
use shoal_shm::unread;

use super::arrivals::{self, ArrivalCounter};
use super::bounds::{self, BoundsCheck};
use super::discovery::Scan;
use super::duplicates::DuplicateFilter;
use super::fate::{Fate, LossCause};
use super::hooks::Hooks;
use super::samples::{ReadResult, Samples};
use super::sources::{JournalLink, Overflow, SendTime, Source, SourceId, Sources, Unread};
use super::streams::{HeldCredit, Streams};
use super::{journal, keyed};
use crate::values::clock::{mono_ns, wall_at};
use crate::values::error::{Error, Result};
use crate::values::messages::{Incoming, Related};

/// A take gives up after this many unreadable samples, plus as many as the reader keeps of one source.
const EXTRA_TRIES: u64 = 64;

/// Where a take finds its sample.
pub(super) enum Location<'a> {
    /// A source has it under this sequence number.
    Source(&'a mut Samples, &'a Sources, &'a Source, u64),
    /// The reader has its own copy.
    Copy(SlotMeta, Incoming<'a>),
}

/// Reads a sample into the user's message.
pub(super) type ReadOne<'a> = &'a mut dyn FnMut(Location<'_>) -> ReadResult;

/// A sample that was taken, without its body.
pub(crate) struct Taken {
    pub(crate) meta: SlotMeta,
    /// The data writer's number for the sample.
    pub(crate) sequence: u64,
    /// When the sample was received, in nanoseconds since 1970.
    pub(crate) received: i64,
    /// The reader's number for the sample, from 1.
    pub(crate) reception: u64,
    pub(crate) source: SourceId,
    pub(crate) endpoint: u32,
    pub(crate) context_id: u64,
}

/// The sample that a take has chosen.
struct Next {
    /// The index of its source.
    index: usize,
    sequence: u64,
    /// The active classes have nothing else to read or to count. Any later sample comes with a new mark.
    is_last: bool,
}

/// The unread samples of one reader.
pub(super) struct SampleQueue {
    pub(super) sources: Sources,
    pub(super) samples: Samples,
    pub(super) counter: ArrivalCounter,
    pub(super) bounds: BoundsCheck,
    pub(super) credit: Option<HeldCredit>,
    pub(super) duplicates: DuplicateFilter,
    pub(super) streams: Streams,
    /// The sources of [`for_oldest`](Self::for_oldest). It is kept, so that a take allocates nothing.
    by_time: BinaryHeap<Reverse<(SendTime, usize)>>,
    /// When the last sample that was taken counts as received, in ns of CLOCK_MONOTONIC.
    last_received: u64,
    last_full_scan: Option<Instant>,
}

impl SampleQueue {
    pub(super) fn new(sources: Sources) -> Self {
        Self {
            last_received: sources.setup.joined_at,
            sources,
            samples: Samples::default(),
            counter: ArrivalCounter::default(),
            bounds: BoundsCheck::default(),
            credit: None,
            duplicates: DuplicateFilter::default(),
            streams: Streams::default(),
            by_time: BinaryHeap::new(),
            last_full_scan: None,
        }
    }

    /// Decides which hooks the reader's extensions need, and reserves the memory of a take.
    pub(super) fn refresh(&mut self) {
        let sources = &self.sources;
        let reports = sources.has_remote || self.credit.is_some() || sources.setup.watches_streams();
        self.sources.hooks = Hooks::new(self.may_skip(), reports);
        self.by_time.clear();
        self.by_time.reserve(self.sources.len());
    }

    fn may_skip(&self) -> bool {
        self.sources.has_lifespan || self.sources.has_keys || self.sources.has_remote || self.bounds.is_set()
    }

    /// Takes the oldest unread sample that `read` still finds, and describes it in `taken`.
    #[inline(always)]
    pub(super) fn take(
        &mut self,
        read: &mut impl FnMut(Location<'_>) -> ReadResult,
        taken: &mut Option<Taken>,
    ) -> Result<()> {
        if self.try_take(read, taken)? {
            return Ok(());
        }
        self.take_again(read, taken)
    }

    #[cold]
    fn take_again(&mut self, mut read: ReadOne<'_>, taken: &mut Option<Taken>) -> Result<()> {
        // The loop is bounded, because a broken data writer may keep raising its newest sequence number without writing
        // a sample.
        for _ in 0..self.sources.window.size.saturating_add(EXTRA_TRIES) {
            if self.try_take(&mut read, taken)? {
                break;
            }
        }
        Ok(())
    }

    /// One attempt to take. Returns false if it has only skipped samples, so that the caller has to try again.
    #[inline(always)]
    fn try_take(
        &mut self,
        read: &mut impl FnMut(Location<'_>) -> ReadResult,
        taken: &mut Option<Taken>,
    ) -> Result<bool> {
        self.poll_and_count();
        let Some(Next { index, sequence, is_last }) = self.next() else { return Ok(true) };
        let hooks = self.sources.hooks;
        if hooks.has(Hooks::SKIPS) && self.skip_duplicates(index) {
            return Ok(false);
        }
        // Hide the sample first, or waits in other threads would keep reporting it during a long read.
        self.sources.hide_from_waits(index, sequence);
        // The inner error comes from the user's sink. `None`: the sample is gone.
        let meta = match read(Location::Source(&mut self.samples, &self.sources, &self.sources[index], sequence))? {
            Some(Ok(meta)) => meta,
            Some(Err(error)) => return self.skip_refused(index, sequence, error).map(|()| false),
            None => return self.skip_unreadable(index, sequence).map(|()| false),
        };
        if hooks.has(Hooks::REPORTS) {
            self.hold_credit(index, sequence);
        }
        self.sources.advance_hidden(index, sequence, Fate::Delivered);
        if is_last && hooks == Hooks::NONE {
            self.sources.deactivate(self.sources.active());
        }
        *taken = Some(self.describe(index, sequence, meta));
        Ok(true)
    }

    /// Moves past a sample for which the user's sink has failed. Returns the error, unless the sample counts as lost.
    #[cold]
    fn skip_refused(&mut self, index: usize, sequence: u64, error: Error) -> Result<()> {
        let fate = Fate::of_refused(&error, &self.sources.setup);
        self.sources.advance(index, sequence, fate);
        if fate == Fate::Delivered {
            return Err(error);
        }
        Ok(())
    }

    /// Activates the newly marked classes, and finds new data writers. Returns false if there was nothing to do.
    #[inline(always)]
    pub(super) fn poll(&mut self) -> bool {
        let is_marked = unread::is_marked(self.sources.own_cell().pending());
        if !is_marked && !self.sources.setup.must_retry.load(Ordering::Relaxed) {
            return false;
        }
        let classes = self.sources.take_marks();
        if self.sources.generation != Some(self.sources.setup.writers_generation()) {
            self.scan().after_marks(classes);
        }
        if self.sources.has_remote {
            self.sources.count_lost_on_the_way(classes);
        }
        true
    }

    /// Polls, and counts the new samples for the user's callback.
    #[inline(always)]
    pub(super) fn poll_and_count(&mut self) {
        if self.poll() && self.counter.is_on {
            arrivals::count(&mut self.sources);
        }
    }

    pub(super) fn scan(&mut self) -> Scan<'_> {
        let SampleQueue { sources, samples, streams, last_full_scan, .. } = self;
        Scan { sources, samples, streams, last_full: last_full_scan }
    }

    /// Chooses the next sample. First skips the samples that KEEP_LAST does not keep.
    #[inline(always)]
    fn next(&mut self) -> Option<Next> {
        self.skip_unwanted();
        let Unread { total, is_any_gone } = self.sources.find_ready();
        let index = match *self.sources.ready() {
            [] => return None,
            [only] if total == 1 || !self.sources.has_remote => only,
            _ => self.oldest_within_depth(total)?,
        };
        Some(Next { index, sequence: self.sources[index].watermark() + 1, is_last: total == 1 && !is_any_gone })
    }

    /// Of the sources with `total` unread samples, the one whose next sample was sent first. Skips the oldest samples
    /// that exceed the depth.
    #[inline(never)]
    fn oldest_within_depth(&mut self, total: u64) -> Option<usize> {
        let total = self.discount_copies(total);
        let by_key = if self.sources.has_keys { self.unread_by_key() } else { 0 };
        let surplus = total.saturating_sub(by_key).saturating_sub(self.sources.window.depth);
        if surplus > 0 && self.sources.window.skips_beyond_depth() {
            let skip = |queue: &mut Self, index: usize, time| {
                // A sample that cannot be mapped has an unknown age, so it may be one of the newest.
                if time != SendTime::Unmappable {
                    queue.sources.skip_to(index, queue.sources[index].watermark() + 1);
                    queue.skip_duplicates(index);
                    queue.sources.counts.warn_if_history_skipped(&queue.sources, index, queue.sources.window.depth);
                }
                Ok(time != SendTime::Unmappable)
            };
            // Skipping does not fail.
            let _ = self.for_oldest(surplus, |sources, source| !sources.reads_by_key(source), skip);
            self.skip_unwanted();
            self.sources.find_ready();
        }
        let SampleQueue { sources, samples, .. } = self;
        sources.ready().iter().copied().min_by_key(|index| samples.next_send_time(sources, &sources[*index]))
    }

    /// Applies the window to the [ready](Sources::ready) sources that may have copies. Returns how many of the `total`
    /// unread samples count against the depth.
    pub(super) fn discount_copies(&mut self, total: u64) -> u64 {
        let SampleQueue { sources, samples, duplicates, .. } = self;
        if !sources.has_remote || total <= sources.window.size.min(sources.window.depth) {
            return total;
        }
        let mut wanted = 0u64;
        for position in 0..sources.ready().len() {
            let index = sources.ready()[position];
            let source = &sources[index];
            let unread = if sources.may_have_copies(source) {
                duplicates.skip_excess(sources, samples, index)
            } else {
                sources.head(source).map_or(0, |head| head.saturating_sub(source.watermark()))
            };
            wanted = wanted.saturating_add(unread);
        }
        sources.find_ready();
        wanted.saturating_sub(duplicates.count_cross_source_copies(sources, samples))
    }

    /// Calls `visit` up to `count` times, each time with the source whose next sample is the oldest, among the
    /// [ready](Sources::ready) sources that `is_chosen`. `visit` advances the source's watermark, and returns whether
    /// to continue. Returns false if `visit` has stopped the loop, or has caused a scan, which invalidates the indices.
    pub(super) fn for_oldest(
        &mut self,
        count: u64,
        is_chosen: impl Fn(&Sources, &Source) -> bool,
        mut visit: impl FnMut(&mut Self, usize, SendTime) -> Result<bool>,
    ) -> Result<bool> {
        self.by_time.clear();
        for &index in self.sources.ready().iter().filter(|index| is_chosen(&self.sources, &self.sources[**index])) {
            self.by_time.push(Reverse((self.samples.next_send_time(&self.sources, &self.sources[index]), index)));
        }
        for _ in 0..count {
            let Some(Reverse((time, index))) = self.by_time.pop() else { break };
            let (id, watermark) = (self.sources[index].id, self.sources[index].watermark());
            if !visit(self, index, time)? {
                return Ok(false);
            }
            let advanced = self.sources.get(index).filter(|it| it.id == id && it.watermark() > watermark);
            let Some(source) = advanced else { return Ok(false) };
            if self.sources.is_behind(source) {
                self.by_time.push(Reverse((self.samples.next_send_time(&self.sources, source), index)));
            }
        }
        Ok(true)
    }

    /// Skips the samples that the user must not get, and deactivates the classes that have nothing unread.
    pub(super) fn prune(&mut self) {
        self.skip_unwanted();
        self.sources.deactivate_read(|sources, source| self.streams.record_events(sources, source));
    }

    /// Skips the samples that have expired, that came from another computer before, that newer samples of their keys
    /// have replaced, or that exceed the bounds.
    #[inline]
    fn skip_unwanted(&mut self) {
        if self.sources.hooks.has(Hooks::SKIPS) && self.may_skip() {
            self.skip_unwanted_slow();
        }
    }

    #[cold]
    #[inline(never)]
    fn skip_unwanted_slow(&mut self) {
        for bit in bits(self.sources.active()) {
            for index in self.sources.class(bit) {
                self.skip_replaced(index);
                self.skip_expired(index);
                self.skip_duplicates(index);
                self.bounds.enforce(&mut self.sources, &mut self.samples, &mut self.streams, &self.duplicates, index);
            }
        }
    }

    /// Moves the watermark of a source that is read by key to a sample that the user may get.
    pub(super) fn skip_replaced(&mut self, index: usize) {
        while self.sources.reads_by_key(&self.sources[index]) {
            keyed::skip_replaced(&mut self.sources, &mut self.samples, index);
            let before = self.sources[index].watermark();
            self.skip_expired(index);
            self.skip_duplicates(index);
            if self.sources[index].watermark() == before {
                break;
            }
        }
    }

    /// How many unread samples of the [ready](Sources::ready) sources are counted by key, and not against the depth.
    #[cold]
    fn unread_by_key(&self) -> u64 {
        let sources = &self.sources;
        let by_key = sources.ready().iter().map(|index| &sources[*index]).filter(|source| sources.reads_by_key(source));
        by_key.filter_map(|source| Some(sources.head(source)?.saturating_sub(source.watermark()))).sum()
    }

    fn skip_expired(&mut self, index: usize) {
        let Some(lifespan) = self.sources[index].lifespan else { return };
        let is_expired = |sent_at: u64| sent_at.saturating_add(lifespan) <= mono_ns();
        let SampleQueue { sources, samples, .. } = self;
        while sources.is_behind(&sources[index]) {
            let (source, next) = (&sources[index], sources[index].watermark() + 1);
            let sent_at = match samples.next_send_time(sources, source) {
                SendTime::At(sent_at) => Some(sent_at),
                // An expired sample that was evicted is no loss.
                SendTime::Gone => samples.slot_of(sources, source, next).map(|meta| meta.sent_at),
                SendTime::Unmappable => return,
            };
            let last = match sent_at {
                Some(sent_at) => is_expired(sent_at).then_some(next),
                None => samples.find_expired(sources, source, &is_expired),
            };
            let Some(last) = last else { return };
            sources.advance_live(index, last, Fate::Expired);
        }
    }

    /// Skips messages from another computer that the reader has already. Returns whether it skipped any.
    #[inline]
    pub(super) fn skip_duplicates(&mut self, index: usize) -> bool {
        self.sources[index].is_remote && self.duplicates.skip_known(&mut self.sources, &mut self.samples, index)
    }

    /// Moves past a sample that could not be read. If its publisher has begun a journal that the reader has not opened
    /// yet, this scans instead, which may change the indices of the sources.
    #[cold]
    pub(super) fn skip_unreadable(&mut self, index: usize, sequence: u64) -> Result<()> {
        let source = &self.sources[index];
        if journal::has_unread_notice(&self.sources, source) {
            let id = source.id;
            self.scan().all();
            return journal::check_not_postponed(&self.sources, id);
        }
        if self.sources.reads_by_key(source) {
            keyed::skip_missing(&mut self.sources, &mut self.samples, index, sequence);
            return Ok(());
        }
        // A sample is surplus if it is older than the window. In a remote publisher's history, that may be no loss.
        let is_surplus =
            self.sources.head(source).is_some_and(|head| head.saturating_sub(self.sources.window.size) >= sequence);
        if is_surplus && bounds::skippable_history(&self.sources, &mut self.samples, &self.duplicates, index).is_some()
        {
            self.sources.advance(index, sequence, Fate::NotExpected);
            return Ok(());
        }

        // The samples `sequence..=last` are missing. There can be several only if the source has a journal.
        let last = self.samples.end_of_gap(&self.sources, source, sequence);
        // If the reader's bounds demand it, a gap sheds the reader (below) and is no loss. A gap in the history (up to
        // `join_bound`) sheds no reader, because history is not guaranteed.
        let sheds = self.sources.window.overflow == Overflow::Shed;
        let fate = if sheds {
            Fate::NotExpected
        } else {
            let cause = self.samples.cause_of_miss(&self.sources, source);
            self.sources.window.fate_of_unreadable(source, self.sources.head(source), sequence, cause)
        };
        if sequence > source.join_bound {
            bounds::defer_shedding(&mut self.sources, &mut self.streams, index);
        }
        self.sources.advance(index, sequence, fate);
        if last > sequence && fate == Fate::Lost(LossCause::Journal) {
            self.sources.advance(index, last, fate);
        } else if last > sequence {
            self.sources.skip_to(index, last);
        }
        if sheds && sequence > self.sources[index].join_bound {
            bounds::shed(&mut self.sources, &mut self.streams, index);
        }
        Ok(())
    }

    /// If the user holds credit, keeps the sample that is being taken unacknowledged.
    #[inline]
    pub(super) fn hold_credit(&mut self, index: usize, sequence: u64) {
        if let Some(credit) = &mut self.credit {
            credit.hold(&mut self.sources, index, sequence);
        }
    }

    /// The metadata of a sample that was just counted as delivered.
    #[inline(always)]
    pub(super) fn describe(&mut self, index: usize, sequence: u64, meta: SlotMeta) -> Taken {
        if self.sources.hooks.has(Hooks::REPORTS) {
            self.duplicates.record(&mut self.sources, index, &meta);
        }
        let source = &self.sources[index];
        self.last_received = self.last_received.max(meta.sent_at);
        self.report_take_counts();
        // The user gets a journal's numbers. If the link to the journal is damaged, only the sample has that number.
        let sequence = match (source.journal, Related::of_sample(&meta)) {
            (JournalLink::Damaged, Related::JournalNumber(number)) => number,
            _ => sequence,
        };
        let (received, &Source { id, endpoint, context_id, .. }) = (wall_at(self.last_received), source);
        Taken {
            meta,
            sequence,
            received,
            reception: self.sources.counts.fates().delivered,
            source: id,
            endpoint,
            context_id,
        }
    }

    /// When the newest sample that was taken counts as received, in ns of CLOCK_MONOTONIC.
    pub(super) fn last_received(&self) -> Option<u64> {
        (self.sources.counts.fates().delivered > 0).then_some(self.last_received)
    }

    /// Reports to observers how many samples were taken and missed.
    #[inline(always)]
    pub(super) fn report_take_counts(&self) {
        let fates = self.sources.counts.fates();
        let counts = TakeCounts { taken: fates.delivered as u32, missed: fates.missed() as u32 };
        self.sources.registry.slot_words().reader(&self.sources.own_slot).store_take_counts(counts);
    }
}
