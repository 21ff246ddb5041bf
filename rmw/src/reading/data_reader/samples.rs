//! Reading one sample of a *source* (a data writer as this reader sees it): from the data writer's ring buffer, or else
//! from its *journal* on disk.

use shoal_shm::ring::{self, InlineBuf, SlotMeta};

use super::journal::Journals;
use super::sources::{JournalLink, SendTime, Source, Sources};
use crate::domain::peers::{AllViews, LoanViews};
use crate::reading::hazard::hazard;
use crate::values::error::Result;
use crate::values::message::{Incoming, Sink};
use crate::values::relayed::Related;

/// The result of reading a sample into the user's message. An outer error: this process cannot map the sample, which
/// stays unread. `None`: the sample is gone. An inner error comes from the user's sink, and the sample is used up.
pub(super) type ReadResult = Result<Option<Result<SlotMeta>>>;

/// The memory and the files in which a reader finds samples.
#[derive(Default)]
pub(super) struct Samples {
    /// The mappings of the data writers' memory.
    pub(super) views: AllViews,
    /// The mappings that contain messages on loan.
    pub(super) loan_views: LoanViews,
    pub(super) journals: Journals,
    /// Holds the copy of a short sample. The first read allocates it: most endpoints of a system never read a sample.
    buffer: Option<Box<InlineBuf>>,
}

impl Samples {
    /// Reads one sample into the sink.
    pub(super) fn read(&mut self, sources: &Sources, source: &Source, sequence: u64, sink: Sink<'_>) -> ReadResult {
        self.visit(sources, source, sequence, |meta, message| sink(message).map(|()| meta))
    }

    /// Calls `visitor` with one sample. `Ok(None)`: the sample was overwritten, or its memory is damaged.
    ///
    /// # Errors
    /// This process cannot map the sample now.
    pub(super) fn visit<R>(
        &mut self,
        sources: &Sources,
        source: &Source,
        sequence: u64,
        visitor: impl FnOnce(SlotMeta, Incoming<'_>) -> R,
    ) -> Result<Option<R>> {
        let mut visitor = Some(visitor);
        if let Some(cell) = sources.cell(source) {
            let hazard = hazard(&sources.registry)?;
            let memory = self.views.memory(source.context_id, sources.setup.context.peers());
            let (number, buffer) = (source.in_ring(sequence), self.buffer.get_or_insert_default());
            let found = ring::read(&memory, cell.ring(), source.context, number, &hazard, buffer, |meta, body| {
                let visitor = visitor.take().filter(|_| is_wanted_sample(sources, source, &meta, sequence))?;
                Some(visitor(meta, Incoming::of(&meta, body)))
            });
            match found {
                Ok(found) => return Ok(found),
                // A data writer keeps the segment of a sample that this reader has announced.
                Err(ring::ReadError::Invalid(_)) if memory.is_missing() && is_registered(sources, source) => {
                    sources.registry.report_removed_segment(source.context_id);
                }
                Err(_) => memory.granted()?,
            }
        }
        visitor.map_or(Ok(None), |visitor| self.journals.visit(sources, source, sequence, visitor))
    }

    /// The header of a sample that is in the ring. An error: this process cannot map the ring now.
    pub(super) fn meta(&mut self, sources: &Sources, source: &Source, sequence: u64) -> Result<Option<SlotMeta>> {
        let Some(cell) = sources.cell(source) else { return Ok(None) };
        let memory = self.views.memory(source.context_id, sources.setup.context.peers());
        match ring::read_meta(&memory, cell.ring(), source.in_ring(sequence)) {
            None => memory.granted().map(|()| None),
            meta => Ok(meta),
        }
    }

    /// The header of a sample whose slot the ring has not yet reused, even if the sample's body is gone.
    pub(super) fn slot_of(&mut self, sources: &Sources, source: &Source, sequence: u64) -> Option<SlotMeta> {
        let cell = sources.cell(source)?;
        let memory = self.views.memory(source.context_id, sources.setup.context.peers());
        ring::preview(&memory, cell.ring(), source.in_ring(sequence)).map(|preview| preview.meta)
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
        while let Some(size) = Some(last).filter(|last| *last > after).and_then(size_of) {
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

/// Whether a sample that was found in the ring is sample `sequence` of this source. The registry slot may belong to
/// another data writer by now. Or the publisher has begun a journal that the reader does not know yet, and numbers its
/// samples differently.
pub(super) fn is_wanted_sample(sources: &Sources, source: &Source, meta: &SlotMeta, sequence: u64) -> bool {
    is_registered(sources, source)
        && match (Related::of_sample(meta), source.journal) {
            (Related::JournalNumber(number), JournalLink::Found { .. }) => number == sequence,
            (Related::JournalNumber(_), link) => link == JournalLink::Damaged,
            _ => true,
        }
}

/// Whether the source still has its registry slot.
fn is_registered(sources: &Sources, source: &Source) -> bool {
    source.id.slot().and_then(|slot| sources.registry.slot_state(slot)).is_some()
}
