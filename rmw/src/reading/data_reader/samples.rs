//! Reading one sample of a [`Source`]: from the data writer's ring buffer, or else from its journal or from its table
//! of keys. That table has a small ring for each key, with copies of the key's newest samples.
//!
//! `sequence` is always the reader's number for a sample, which is the journal's number if there is a journal.
//! `Source::in_ring` converts it to the number in the data writer's ring.

use std::collections::HashMap;

use shoal_message::cdr::MIN_ARRAY_BYTES;
use shoal_shm::ring::{self, InlineBuf, ReadError, SlotMeta};

use super::fate::LossCause;
use super::journal::Journals;
use super::key_index::{self, KeyIndex, Stored};
use super::sources::{JournalLink, SendTime, Source, SourceId, Sources};
use crate::domain::memory::peer_mappings::{AllViews, LoanViews};
use crate::domain::read_ahead::subscriber::Subscriber;
use crate::domain::wakeup::adaptive_spin::may_poll;
use crate::reading::hazard::{LazyHazard, hazard};
use crate::values::error::Result;
use crate::values::messages::{BufferSink, Incoming, Related, Sink};

/// The result of reading a sample into the user's message. An outer error: this process cannot map the sample, which
/// stays unread. `None`: the sample is gone. An inner error comes from the user's sink, and the sample is consumed.
pub(super) type ReadResult = Result<Option<Result<SlotMeta>>>;

/// The memory and the files in which a reader finds samples.
#[derive(Default)]
pub(super) struct Samples {
    /// The mappings of the data writers' memory.
    pub(super) views: AllViews,
    /// The mappings that contain messages on loan.
    pub(super) loan_views: LoanViews,
    pub(super) journals: Journals,
    /// The index of each keyed source's key table.
    keys: HashMap<SourceId, KeyIndex>,
    /// Holds the copy of a short sample. The first read allocates it: most endpoints of a system never read a sample.
    buffer: Option<Box<InlineBuf>>,
    /// Why the last failed read of a ring did not find its sample.
    last_miss: Option<ReadError>,
}

impl Samples {
    /// Reads one sample into the sink.
    #[inline(never)]
    pub(super) fn read(&mut self, sources: &Sources, source: &Source, sequence: u64, sink: Sink<'_>) -> ReadResult {
        self.visit(sources, source, sequence, |meta, message| sink(message).map(|()| meta))
    }

    /// Like [`read`](Self::read), for a sink that deserializes.
    #[inline(never)]
    pub(super) fn decode(
        &mut self,
        sources: &Sources,
        source: &Source,
        sequence: u64,
        sink: BufferSink<'_>,
    ) -> ReadResult {
        self.visit(sources, source, sequence, |meta, message| {
            if message.body.len() < MIN_ARRAY_BYTES {
                return sink(message, None).map(|()| meta);
            }
            read_long(sources, source, sequence, message, sink).map(|()| meta)
        })
    }

    /// Calls `visitor` with one sample. `Ok(None)`: the sample was overwritten, or its memory is damaged.
    ///
    /// # Errors
    /// This process cannot map the sample now.
    #[inline(always)]
    pub(super) fn visit<R>(
        &mut self,
        sources: &Sources,
        source: &Source,
        sequence: u64,
        visitor: impl FnOnce(SlotMeta, Incoming<'_>) -> R,
    ) -> Result<Option<R>> {
        let mut visitor = Some(visitor);
        if let Some(cell) = sources.cell(source) {
            let hazard = LazyHazard::new(&sources.registry);
            let memory = self.views.memory(source.context_id, sources.setup.context.peers());
            let (number, buffer) = (source.in_ring(sequence), self.buffer.get_or_insert_default());
            let found = ring::read(&memory, cell.ring(), source.context, number, &hazard, buffer, |meta, body| {
                let visitor = visitor.take().filter(|_| is_wanted_sample(sources, source, &meta, sequence))?;
                Some(visitor(meta, Incoming::of(&meta, body)))
            });
            let miss = match found {
                Ok(found) => return memory.check_not_truncated().map(|()| found),
                Err(miss) => *self.last_miss.insert(miss),
            };
            // A data writer never frees a segment that a hazard protects, so someone else has removed the file.
            if matches!(miss, ReadError::Invalid(_)) && memory.is_missing() && is_registered(sources, source) {
                sources.registry.file_check().report_removed_segment(source.context_id);
            } else {
                memory.check_mapped()?;
            }
            hazard.check_acquired()?;
        }
        visitor.map_or(Ok(None), |visitor| self.visit_outside_ring(sources, source, sequence, visitor))
    }

    /// Works like [`visit`](Self::visit), for a sample that the ring no longer has.
    #[cold]
    fn visit_outside_ring<R>(
        &mut self,
        sources: &Sources,
        source: &Source,
        sequence: u64,
        visitor: impl FnOnce(SlotMeta, Incoming<'_>) -> R,
    ) -> Result<Option<R>> {
        let mut visitor = Some(visitor);
        if let (Some(stored), Some(table)) = (self.stored(sources, source, sequence)?, sources.key_table(source)) {
            let hazard = hazard(&sources.registry)?;
            let memory = self.views.memory(source.context_id, sources.setup.context.peers());
            let buffer = self.buffer.get_or_insert_default();
            let found = key_index::with_entry(&memory, table, stored.entry, |entry| {
                let read =
                    ring::read(&memory, entry.ring(), source.context, stored.number, &hazard, buffer, |meta, body| {
                        // The copy in a key's ring begins with the sample's number in the data writer's ring.
                        let (number, body) = body.split_word()?;
                        let is_wanted = u64::from_le_bytes(number) == source.in_ring(sequence)
                            && entry.is_current(table)
                            && is_registered(sources, source);
                        Some(visitor.take_if(|_| is_wanted)?(meta, Incoming::of(&meta, body)))
                    });
                read.ok().flatten()
            });
            if found.is_some() {
                return Ok(found);
            }
            memory.check_mapped()?;
        }
        visitor.map_or(Ok(None), |visitor| self.journals.visit(sources, source, sequence, visitor))
    }

    /// Why the last read did not find its sample. If the data writer has left the graph, unreadable memory counts as a
    /// shortage and not as damage, because only an evictor changes that writer's files.
    #[cold]
    pub(super) fn cause_of_miss(&self, sources: &Sources, source: &Source) -> LossCause {
        if source.journal_id().is_some() {
            LossCause::Journal
        } else if self.last_miss.is_some_and(|miss| miss != ReadError::Lapped) && sources.is_in_graph(source) {
            LossCause::Damaged
        } else {
            LossCause::Shortage
        }
    }

    /// The header of a sample that is in shared memory. An error: this process cannot map the ring now.
    pub(super) fn meta(&mut self, sources: &Sources, source: &Source, sequence: u64) -> Result<Option<SlotMeta>> {
        let Some(cell) = sources.cell(source) else { return Ok(None) };
        let memory = self.views.memory(source.context_id, sources.setup.context.peers());
        match ring::read_meta(&memory, cell.ring(), source.in_ring(sequence)) {
            None => memory.check_mapped()?,
            meta => return Ok(meta),
        }
        Ok(self.stored(sources, source, sequence)?.map(|stored| stored.meta))
    }

    /// The header of a sample whose slot the ring has not yet reused, even if the sample's body is gone.
    pub(super) fn slot_of(&mut self, sources: &Sources, source: &Source, sequence: u64) -> Option<SlotMeta> {
        let cell = sources.cell(source)?;
        let memory = self.views.memory(source.context_id, sources.setup.context.peers());
        ring::preview(&memory, cell.ring(), source.in_ring(sequence)).map(|preview| preview.meta)
    }

    /// The oldest unread sample that still has its slot, if it has expired. The earlier, overwritten samples then count
    /// as expired too. Only the oldest is checked, because a bridge backdates samples, so later ones may expire first.
    pub(super) fn find_expired(
        &mut self,
        sources: &Sources,
        source: &Source,
        is_expired: &dyn Fn(u64) -> bool,
    ) -> Option<u64> {
        if sources.reads_by_key(source) || sources.cell(source)?.qos().is_journaled() {
            return None;
        }
        let mut unknown = source.watermark() + 1..sources.head(source)?.saturating_add(1);
        let mut expired = None;
        while !unknown.is_empty() {
            let middle = unknown.start + (unknown.end - unknown.start) / 2;
            if let Some(meta) = self.slot_of(sources, source, middle) {
                expired = is_expired(meta.sent_at).then_some(middle);
                unknown.end = middle;
            } else {
                unknown.start = middle + 1;
            }
        }
        expired
    }

    /// The send time of the source's first unread sample.
    pub(super) fn next_send_time(&mut self, sources: &Sources, source: &Source) -> SendTime {
        let sequence = source.watermark() + 1;
        if let Some((_, time)) = source.cached_time.get().filter(|(cached, _)| *cached == sequence) {
            return time;
        }
        let Ok(meta) = self.meta(sources, source, sequence) else { return SendTime::Unmappable };
        let time = meta.map(|meta| meta.sent_at).or_else(|| self.journals.sent_at(sources, source, sequence));
        let time = time.map_or(SendTime::Gone, SendTime::At);
        source.cached_time.set(Some((sequence, time)));
        time
    }

    /// Calls `visitor` with the number and the size of each sample above `after`, from `head` backwards, until a sample
    /// is gone or `visitor` returns a result.
    pub(super) fn find_by_size(
        &mut self,
        sources: &Sources,
        source: &Source,
        (after, head): (u64, u64),
        visitor: &mut dyn FnMut(u64, u64) -> Option<u64>,
    ) -> Option<u64> {
        let memory = self.views.memory(source.context_id, sources.setup.context.peers());
        let size_of = |sequence| ring::read_size(&memory, sources.cell(source)?.ring(), source.in_ring(sequence));
        let mut last = head;
        while last > after {
            let Some(size) = size_of(last) else { break };
            if let Some(result) = visitor(last, size.into()) {
                return Some(result);
            }
            last -= 1;
        }
        self.journals.sizes(source, after + 1, last).into_iter().rev().find_map(|(number, size)| visitor(number, size))
    }

    /// The last sample of the gap that begins with sample `missing`. The gap may be long, because a journal removes
    /// many messages at once.
    pub(super) fn end_of_gap(&mut self, sources: &Sources, source: &Source, missing: u64) -> u64 {
        let Some(mut to) = self.journals.end_of_gap(sources, source, missing) else { return missing };
        // The ring may have samples that the disk lacks. They are contiguous, so a binary search finds the first.
        let mut from = missing;
        while from < to {
            let middle = from + (to - from) / 2;
            match self.meta(sources, source, middle + 1) {
                Ok(Some(_)) => to = middle,
                _ => from = middle + 1,
            }
        }
        to
    }
}

/// The tables of the sources with keys.
impl Samples {
    pub(super) fn key_index(&self, source: &Source) -> Option<&KeyIndex> {
        self.keys.get(&source.id)
    }

    /// # Errors
    /// This process cannot map the table now.
    pub(super) fn update_key_index(&mut self, sources: &Sources, source: &Source) -> Result<()> {
        let (Some(table), Some(head)) = (sources.key_table(source), sources.head(source)) else { return Ok(()) };
        let memory = self.views.memory(source.context_id, sources.setup.context.peers());
        self.keys.entry(source.id).or_default().update(&memory, table, source.in_ring(head));
        // A sample that could not be mapped looks like one that is gone, so the list has to be made again.
        memory.check_mapped().inspect_err(|_| self.keys.entry(source.id).or_default().clear())
    }

    /// Where a sample is in its source's table. `None`: it is not there, or the source has no keys.
    pub(super) fn stored(&mut self, sources: &Sources, source: &Source, sequence: u64) -> Result<Option<Stored>> {
        if !source.is_keyed {
            return Ok(None);
        }
        let number = source.in_ring(sequence);
        if self.key_index(source).is_none_or(|index| index.complete() < number) {
            self.update_key_index(sources, source)?;
        }
        Ok(self.key_index(source).and_then(|index| index.get(number)).copied())
    }

    /// How many of the samples above `after` and up to `last` the source has dropped from its table for lack of room.
    /// The source does not say which samples it has dropped, so the count may include some that were replaced. No drop
    /// is counted twice.
    pub(super) fn new_drops(&mut self, sources: &Sources, source: &Source, after: u64, last: u64) -> u64 {
        let Some(table) = sources.key_table(source) else { return last - after };
        let memory = self.views.memory(source.context_id, sources.setup.context.peers());
        let Some(drops) = key_index::drops(&memory, table) else { return last - after };
        if !is_registered(sources, source) {
            return last - after;
        }
        // The table has only a total of its drops and the newest dropped number. `known` is the part already counted.
        let known = &mut self.keys.entry(source.id).or_default().known_drops;
        let among_these = source.in_ring(last).min(drops.newest).saturating_sub(source.in_ring(after));
        let new = drops.count.saturating_sub(*known).min(among_these);
        *known = if drops.newest <= source.in_ring(last) { drops.count } else { *known + new };
        new
    }

    pub(super) fn forget_keys(&mut self, source: &Source) {
        self.keys.remove(&source.id);
    }
}

/// Whether a sample that was found in the ring is really sample `sequence` of this source. It is not if the registry
/// slot has passed to another data writer, or if the publisher has begun a journal that the reader has not found yet,
/// which changes the numbering.
#[inline(always)]
pub(super) fn is_wanted_sample(sources: &Sources, source: &Source, meta: &SlotMeta, sequence: u64) -> bool {
    is_registered(sources, source)
        && match (Related::of_sample(meta), source.journal) {
            (Related::JournalNumber(number), JournalLink::Found { .. }) => number == sequence,
            (Related::JournalNumber(_), link) => link == JournalLink::Damaged,
            (Related::Attachment(header), _) => header.has_message,
            _ => true,
        }
}

#[inline]
fn is_registered(sources: &Sources, source: &Source) -> bool {
    source.slot.as_ref().is_some_and(|slot| sources.registry.slot_words().is_registered(slot))
}

/// Passes a long sample to the sink, with the subscription's buffer if it may read ahead.
#[cold]
fn read_long(
    sources: &Sources,
    source: &Source,
    sequence: u64,
    message: Incoming<'_>,
    sink: BufferSink<'_>,
) -> Result<()> {
    // A reader with a filter does not read ahead, because the filter may reject the next message.
    let publisher = source.id.slot().filter(|_| !sources.own_cell().qos().has_filter() && may_poll());
    let Some(publisher) = publisher else { return sink(message, None) };
    let (setup, context) = (&sources.setup, &sources.setup.context);
    let subscriber = setup.read_ahead.get_or_init(|| {
        let subscriber = Subscriber::new(setup.slot, context.peers().clone());
        context.read_ahead().add(&subscriber);
        subscriber
    });
    let result =
        subscriber.take(&sources.registry, (publisher, source.in_ring(sequence)), |buffer| sink(message, buffer));
    context.read_ahead().expire_at(subscriber.free_if_idle());
    result
}
