//! Work queues: the reader shares their items with other readers. It claims one item at a time, and acknowledges it.
//!
//! For a queue, the watermark of the [`Source`] is the last item up to which all items are acknowledged, by any reader.
//! The queue therefore counts as unread while any work is left. That keeps the memory of a publisher that has left, and
//! delays the publisher's end-of-stream event until the last acknowledgement. The queue's shared table has a cell with
//! the state of each item. A claim expires after a time limit, its *lease*.

use std::sync::Arc;

use shoal_registry::{Registry, SlotId, SlotState, Waker};
use shoal_shm::work_cell::{Claim, ItemStatus, Table};

use super::fate::Fate;
use super::sources::{Source, SourceId, Sources};
use super::take::{SampleQueue, Taken};
use crate::domain::extensions::work_queue::open;
use crate::values::error::{Error, Result};
use crate::values::messages::Sink;

/// How many items one call may try to claim without success before it returns nothing.
const MAX_TRIES: usize = 64;

/// An item that was claimed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkItem {
    /// The index and the incarnation (reuse count) of the publisher's registry slot.
    pub publisher: (u32, u32),
    /// The publisher's sequence number for the item.
    pub sequence: u64,
    /// Distinguishes this claim from earlier and later claims of the same item.
    pub claim: u64,
}

impl WorkItem {
    fn slot(&self) -> SlotId {
        SlotId { index: self.publisher.0, incarnation: self.publisher.1 }
    }
}

/// What the user does with an item that it has claimed.
#[derive(Clone, Copy)]
pub(crate) enum ClaimEnd {
    Acknowledge,
    GiveBack,
}

/// A publisher that has sent something.
struct Producer {
    slot: SlotId,
    /// `None`: the publisher has no queue. The reader skips its samples, so that the publisher does not wait.
    table: Option<Arc<Table>>,
    /// The last item up to which all items are acknowledged.
    done: u64,
    /// For each position in the queue's window, the last [offer](Claim::offer) that was counted for a callback. An
    /// offer identifies one occasion on which an item became free to claim.
    counted: Vec<u64>,
}

/// The work queues of a reader that shares work.
#[derive(Default)]
pub(super) struct Work {
    producers: Vec<Producer>,
    /// The items that this reader has claimed, and has neither acknowledged nor given back.
    claimed: Vec<WorkItem>,
    /// When the first lease of a claimed item ends, in ns of CLOCK_MONOTONIC, as of the last search that found no item.
    pub(super) next_lease_end: Option<u64>,
    /// Like `next_lease_end`, but as of the last count for a callback. Unlike a search, a count does not stop at the
    /// first free item.
    pub(super) next_lease_end_for_callback: Option<u64>,
    /// The index of the source at which the next search begins, so that the queues take turns.
    turn: usize,
}

impl Work {
    /// Whether an item is free to claim, or a claim would report an error.
    #[cold]
    #[inline(never)]
    pub(super) fn has_data(&mut self, queue: &mut SampleQueue) -> bool {
        queue.poll();
        self.update(queue).is_err() || self.find_free(&queue.sources).is_some()
    }

    /// Counts for a callback how often an item has become free to claim. Returns how many items are free now. An error
    /// counts as one item, because the next claim reports it.
    pub(super) fn count(&mut self, queue: &mut SampleQueue) -> u64 {
        queue.poll();
        let fails = self.update(queue).is_err();
        let SampleQueue { sources, counter, .. } = queue;
        // A lasting error counts as an arrival only once.
        sources.setup.arrived.add(u64::from(fails && !counter.is_incomplete));
        counter.is_incomplete = fails;
        let mut available = u64::from(fails);
        let mut next = None;
        for Producer { slot, table, counted, .. } in &mut self.producers {
            let (Some(table), Some(index)) = (table, sources.find(SourceId::Writer(*slot))) else { continue };
            counted.resize(table.window() as usize, 0);
            for (item, free) in free_items(sources, &sources[index], table, &mut next) {
                let before = std::mem::replace(&mut counted[(item % table.window()) as usize], free.offer());
                sources.setup.arrived.add(u64::from(before != free.offer()));
                available += 1;
            }
        }
        self.next_lease_end_for_callback = next;
        available
    }

    /// Claims the oldest free item, and reads it. An item that cannot be deserialized is acknowledged. If the sink
    /// fails for another reason, the item is given back.
    pub(super) fn claim(&mut self, queue: &mut SampleQueue, sink: Sink<'_>) -> Result<Option<(Taken, WorkItem)>> {
        for _ in 0..MAX_TRIES {
            queue.poll();
            queue.scan().if_changed();
            let updated = self.update(queue);
            let Some((index, sequence, free)) = self.find_free(&queue.sources) else {
                return updated.map(|()| None).map_err(|(index, error)| ignore_if_damaged(queue, index, error));
            };
            if let Some(claimed) = self.try_claim(queue, index, sequence, free, sink)? {
                return Ok(Some(claimed));
            }
        }
        Ok(None)
    }

    /// Ends a claim. Returns false if another consumer has the item by now, or if the claim was ended before.
    pub(super) fn end_claim(&mut self, sources: &Sources, item: &WorkItem, end: ClaimEnd) -> Result<bool> {
        let Some(position) = self.claimed.iter().position(|claimed| claimed == item) else { return Ok(false) };
        self.claimed.swap_remove(position);
        let Some(table) = self.table(item.slot()) else { return Ok(false) };
        let has_ended = match end {
            ClaimEnd::Acknowledge => acknowledge(sources, table, item),
            ClaimEnd::GiveBack => give_back(&sources.registry, table, item),
        };
        if !has_ended {
            table.check(item.sequence)?;
        }
        Ok(has_ended)
    }

    /// Gives back all claimed items, because the reader is leaving.
    pub(super) fn give_back_all(&self, registry: &Registry) {
        for item in &self.claimed {
            if let Some(table) = self.table(item.slot()) {
                give_back(registry, table, item);
            }
        }
    }

    /// Moves the watermarks to what the consumers have acknowledged, and records which sources have nothing unread. An
    /// error comes with the index of a source whose table is damaged, or cannot be mapped now.
    pub(super) fn update(&mut self, queue: &mut SampleQueue) -> std::result::Result<(), (usize, Error)> {
        self.producers.retain(|producer| queue.sources.find(SourceId::Writer(producer.slot)).is_some());
        let mut result = Ok(());
        for index in 0..queue.sources.len() {
            result = result.and(self.update_source(&mut queue.sources, index).map_err(|error| (index, error)));
        }
        queue.prune();
        result
    }

    fn update_source(&mut self, sources: &mut Sources, index: usize) -> Result<()> {
        let source = &sources[index];
        // Skip a publisher that has sent nothing: the table of its work queue is sure to exist only after the first
        // item.
        let Some(head) = sources.head(source).filter(|head| *head > 0 && !source.is_ignored()) else { return Ok(()) };
        let result = match self.producer(&sources.registry, source) {
            Ok(Some(Producer { table: Some(table), done, .. })) => {
                // Items that were sent before this reader joined are work, too. So the watermark may move back.
                *done = table.done_up_to(*done, head);
                sources.follow_queue(index, *done);
                if *done < head { table.check(*done + 1).map_err(Error::from) } else { Ok(()) }
            }
            Ok(_) => {
                if head > source.watermark() {
                    sources.advance(index, head, Fate::NotExpected);
                }
                Ok(())
            }
            Err(error) => {
                // Without the table, no item is known to be acknowledged.
                sources.follow_queue(index, 0);
                Err(error)
            }
        };
        sources.activate_if_behind(index);
        result
    }

    /// The entry for a source. The first call opens the table of its queue. `None`: the source is only a journal.
    fn producer(&mut self, registry: &Registry, source: &Source) -> Result<Option<&mut Producer>> {
        let Some(slot) = source.id.slot() else { return Ok(None) };
        if !self.producers.iter().any(|producer| producer.slot == slot) {
            let table = open(registry.dir(), source.context_id, source.endpoint)?.map(Arc::new);
            self.producers.push(Producer { slot, table, done: 0, counted: Vec::new() });
        }
        Ok(self.producers.iter_mut().find(|producer| producer.slot == slot))
    }

    fn table(&self, slot: SlotId) -> Option<&Arc<Table>> {
        self.producers.iter().find(|producer| producer.slot == slot)?.table.as_ref()
    }

    /// Searches for an item that is free to claim. Returns its source, its number, and the content of its cell.
    fn find_free(&mut self, sources: &Sources) -> Option<(usize, u64, Claim)> {
        let mut next = None;
        for index in (0..sources.len()).map(|index| (index + self.turn) % sources.len()) {
            let Some(table) = sources[index].id.slot().and_then(|slot| self.table(slot)) else { continue };
            if let Some((item, free)) = free_items(sources, &sources[index], table, &mut next).next() {
                return Some((index, item, free));
            }
        }
        // Store the time only here, because only a complete search has seen all leases. Another thread may be about to
        // sleep until the first one ends.
        self.next_lease_end = next;
        None
    }

    /// `Ok(None)`: another consumer was faster, or the item cannot be read.
    fn try_claim(
        &mut self,
        queue: &mut SampleQueue,
        index: usize,
        sequence: u64,
        free: Claim,
        sink: Sink<'_>,
    ) -> Result<Option<(Taken, WorkItem)>> {
        let (sources, slot) = (&queue.sources, queue.sources[index].id.slot());
        let producer = self.producers.iter_mut().find(|producer| Some(producer.slot) == slot);
        let Some(Producer { slot, table: Some(table), counted, .. }) = producer else { return Ok(None) };
        let claim = table
            .cell(sequence)
            .and_then(|cell| cell.take(free, sequence, sources.registry.consumers().member(), table.clock()));
        let Some(claim) = claim else { return Ok(None) };
        let item = WorkItem { publisher: (slot.index, slot.incarnation), sequence, claim: claim.word() };
        let read = queue.samples.read(sources, &sources[index], sequence, sink).and_then(Option::transpose);
        match read {
            Ok(Some(meta)) => {
                self.claimed.push(item);
                self.turn = index + 1;
                queue.sources.counts.add(1, Fate::Delivered);
                Ok(Some((queue.describe(index, sequence, meta), item)))
            }
            // The item cannot be deserialized, or is gone. Acknowledge it: no other consumer could read it either.
            Err(error @ Error::Decode(_)) => {
                acknowledge(sources, table, &item);
                queue.sources.counts.add(1, Fate::of_refused(&error, &queue.sources.setup));
                Ok(None)
            }
            Ok(None) => {
                acknowledge(sources, table, &item);
                let cause = queue.samples.cause_of_miss(sources, &sources[index]);
                queue.sources.counts.add(1, Fate::Lost(cause));
                Ok(None)
            }
            Err(error) => {
                if give_back(&sources.registry, table, &item) {
                    // The item that was given back must not count as a new arrival. Otherwise a callback that claims
                    // items would be called again for its own failure.
                    if let Some(offer) = counted.iter_mut().find(|offer| **offer == free.offer()) {
                        *offer = claim.offer();
                    }
                }
                Err(error)
            }
        }
    }
}

/// The items of a source that are free to claim, each with the content of its cell. For each claimed item that the
/// iterator passes, it lowers `next_lease_end` to the end of that item's lease.
fn free_items<'a>(
    sources: &'a Sources,
    source: &Source,
    table: &'a Table,
    next_lease_end: &'a mut Option<u64>,
) -> impl Iterator<Item = (u64, Claim)> + 'a {
    let (head, clock) = (sources.head(source).filter(|_| !source.is_ignored()).unwrap_or(0), table.clock());
    // Check at most one window of items, because a broken publisher may report any number as its head.
    let items = (source.watermark() + 1..=head).take(table.window() as usize);
    items.map_while(|item| Some((item, table.cell(item)?))).filter_map(move |(item, cell)| {
        match cell.status(item, clock, |member| sources.registry.consumers().is_member(member)) {
            ItemStatus::Open(free) => return Some((item, free)),
            ItemStatus::Busy(micros) => {
                let end = micros.saturating_mul(1000);
                *next_lease_end = Some(next_lease_end.map_or(end, |known| known.min(end)));
            }
            ItemStatus::Done => {}
        }
        None
    })
}

/// Acknowledges an item, and wakes the publisher if it waits for room. After the last item of a stream that has ended,
/// wakes all readers, so that they find the end. Returns false if the claim was lost.
fn acknowledge(sources: &Sources, table: &Table, item: &WorkItem) -> bool {
    if !table.cell(item.sequence).is_some_and(|cell| cell.ack(Claim::from_word(item.claim))) {
        return false;
    }
    let (registry, slot) = (&sources.registry, item.slot());
    let Some(source) = sources.find(SourceId::Writer(slot)).map(|index| &sources[index]) else { return true };
    Waker::wake_if_awaited(registry.graph(), slot, item.sequence);
    // If two consumers acknowledge the last two items at once, at least one of them sees both acknowledgements here. If
    // an acknowledgement races with the end of the stream, the later of the two sees the other.
    if sources.head(source).is_some_and(|head| table.done_up_to(source.watermark(), head) >= head)
        && (registry.graph().slot_state(slot) == Some(SlotState::Closed)
            || registry.endings().ending(slot, source.context_id).is_some())
    {
        registry.consumers().mark_readers(slot);
    }
    true
}

/// Makes an item free again, and wakes all consumers. Returns false if the claim was lost.
fn give_back(registry: &Registry, table: &Table, item: &WorkItem) -> bool {
    let is_free = table.cell(item.sequence).is_some_and(|cell| cell.give_back(Claim::from_word(item.claim)));
    if is_free {
        registry.consumers().mark_readers(item.slot());
    }
    is_free
}

/// Stops reading a damaged queue, so that the user gets its error only once. Returns the error.
fn ignore_if_damaged(queue: &mut SampleQueue, index: usize, error: Error) -> Error {
    if matches!(error, Error::DamagedQueue { .. }) {
        queue.sources.ignore(index);
        queue.prune();
        // The next count has to check whether another queue is damaged.
        queue.counter.is_incomplete = false;
        queue.sources.registry.doorbell().wake();
    }
    error
}
