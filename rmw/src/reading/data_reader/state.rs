//! The state under a data reader's lock. It passes each call on to one of three [`TakeMode`]s: directly to the queue of
//! samples, through a content filter, or to work queues.
//!
//! The *sources* are the data writers and journals that the reader reads. The queue has three recurring steps. `poll`
//! takes the unread marks, and makes their classes *active*. `scan` searches the registry for data writers. `prune`
//! skips unwanted samples, and deactivates the classes that have nothing unread.

use std::sync::Arc;

use shoal_message::filter::SampleFilter;
use shoal_registry::KEEP_ALL_DEPTH;
use shoal_shm::sync::Ordering;

use super::arrivals::{self, Arrivals};
use super::filter::Filtered;
use super::hooks::Hooks;
use super::samples::ReadResult;
use super::take::{Location, ReadOne, SampleQueue, Taken};
use super::work::Work;
use super::{bounds, rejoining};
use crate::domain::callbacks::interface::{ArrivalCount, QueueDepth, recheck_all};
use crate::domain::context::Context;
use crate::domain::endpoint_lock::{EndpointLock, Invalidate};
use crate::domain::notes::write_demand;
use crate::values::error::{Error, Result};
use crate::values::options::Demand;

pub(super) struct ReaderState {
    pub(super) queue: SampleQueue,
    pub(super) take_mode: TakeMode,
    /// The reader has published a [`Demand`], which tells network bridges that it has a filter or consumes work queues.
    has_demand: bool,
    /// A lower bound for the reader's history depth. A lock-step run (a deterministic replay) raises it, so that no
    /// sample is skipped.
    min_depth: u32,
}

/// How samples reach the user.
#[repr(u8)]
pub(super) enum TakeMode {
    Direct,
    Filtered(Filtered),
    /// The user claims items of work queues.
    Work(Work),
}

impl ReaderState {
    pub(super) fn new(queue: SampleQueue) -> Self {
        Self { queue, take_mode: TakeMode::Direct, has_demand: false, min_depth: 1 }
    }

    /// Caches what takes and waits need, until the reader or its data writers change.
    #[cold]
    fn refresh(&mut self) {
        self.queue.refresh();
        // If no extension skips samples, a wait can compare heads with watermarks without taking the reader's lock.
        if matches!(self.take_mode, TakeMode::Direct) && !self.queue.sources.hooks.has(Hooks::SKIPS) {
            self.queue.sources.share_watermarks();
        }
    }

    /// Takes a sample, and describes it in `taken`.
    #[inline(always)]
    pub(super) fn take(
        &mut self,
        read: &mut impl FnMut(Location<'_>) -> ReadResult,
        taken: &mut Option<Taken>,
    ) -> Result<()> {
        let result = match self.take_mode {
            TakeMode::Direct => self.queue.take(read, taken),
            TakeMode::Filtered(_) => self.take_filtered(read).map(|found| *taken = found),
            TakeMode::Work(_) => {
                return invalid("this subscription shares work: claim items instead of taking messages");
            }
        };
        if let Some(taken) = taken {
            let sources = &self.queue.sources;
            sources.registry.record_taken(&sources.own_slot, taken.meta.sent_at);
        }
        // Clear the marks of the classes that have nothing unread now. Their data writers keep the samples until then.
        if self.queue.sources.active() != 0 {
            self.queue.prune();
        }
        if taken.is_none() {
            // Report the counts now: the take may have skipped lost samples, and there might be no later take.
            self.queue.report_take_counts();
            // The user's callback has reported the sample of this failed take, and has to report it again later.
            if result.is_err() && self.queue.counter.is_on {
                let sources = &self.queue.sources;
                sources.setup.arrived.record_failed_take(&sources.registry, sources.counts.fates().delivered);
            }
        }
        if self.queue.sources.hooks == Hooks::UNDECIDED {
            self.refresh();
        }
        result
    }

    #[cold]
    fn take_filtered(&mut self, read: ReadOne<'_>) -> Result<Option<Taken>> {
        let TakeMode::Filtered(filtered) = &mut self.take_mode else { return Ok(None) };
        let taken = filtered.take(&mut self.queue, read);
        self.update_filter_mode();
        taken
    }

    #[inline]
    pub(super) fn has_data(&mut self) -> bool {
        let ReaderState { queue, take_mode, .. } = self;
        match take_mode {
            TakeMode::Direct => {
                queue.poll_and_count();
                queue.prune();
                queue.sources.active() != 0
            }
            TakeMode::Filtered(filtered) => filtered.has_data(queue),
            TakeMode::Work(work) => work.has_data(queue),
        }
    }

    /// Skips the samples that the depth has replaced so far, because a new filter would count them as lost. Call this
    /// only after the reader has joined.
    pub(super) fn skip_replaced(&mut self) {
        if matches!(self.take_mode, TakeMode::Direct) {
            self.queue.poll_and_count();
            let unread = self.queue.sources.find_ready().total;
            self.queue.discount_copies(unread);
        }
    }

    /// Lets a filter see the samples that have arrived.
    pub(super) fn run_filter(&mut self) {
        if let TakeMode::Filtered(filtered) = &mut self.take_mode {
            filtered.filter_and_save(&mut self.queue);
        }
    }

    /// Fills `arrivals` with the samples that have arrived since the last call.
    pub(super) fn read_arrivals(&mut self, arrivals: &mut Arrivals) {
        let ReaderState { queue, take_mode, .. } = self;
        queue.scan().if_changed();
        let mut accepted = None;
        if let TakeMode::Filtered(filtered) = take_mode {
            filtered.count(queue);
            accepted = Some(&mut filtered.times);
        }
        arrivals.read(&queue.sources, &mut queue.samples, accepted);
        arrivals.last_taken = queue.last_received();
    }

    /// Records the events of streams that are due.
    pub(super) fn record_stream_events(&mut self) {
        let ReaderState { queue, take_mode, .. } = self;
        match take_mode {
            TakeMode::Direct => queue.poll_and_count(),
            TakeMode::Filtered(_) | TakeMode::Work(_) => _ = queue.poll(),
        }
        queue.scan().if_changed();
        match take_mode {
            // If the update fails, the next claim reports the error.
            TakeMode::Work(work) => _ = work.update(queue),
            TakeMode::Direct | TakeMode::Filtered(_) => queue.prune(),
        }
        queue.streams.record_all(&queue.sources);
    }

    pub(super) fn set_filter(&mut self, filter: Option<Arc<dyn SampleFilter>>) -> Result<()> {
        let demand = filter.as_ref().and_then(|filter| filter.portable()).map(Demand::Filter);
        match &mut self.take_mode {
            TakeMode::Work(_) if filter.is_some() => return invalid(WORK_CONFLICT),
            TakeMode::Work(_) => return Ok(()),
            TakeMode::Filtered(filtered) => filtered.set(filter),
            TakeMode::Direct => self.take_mode = filter.map(Filtered::new).map_or(TakeMode::Direct, TakeMode::Filtered),
        }
        self.set_demand(demand);
        self.update_filter_mode();
        Ok(())
    }

    /// Returns to direct delivery when the filter was removed and the samples that passed it were taken.
    #[inline(never)]
    fn update_filter_mode(&mut self) {
        if let TakeMode::Filtered(filtered) = &self.take_mode {
            // Treat all filtered samples as counted for the user's callback. Otherwise direct delivery would later
            // report the rejected samples as new.
            let sources = &mut self.queue.sources;
            for index in 0..sources.len() {
                sources.count_to(index, sources[index].watermark());
            }
            if filtered.is_over() {
                sources.invalidate();
                self.take_mode = TakeMode::Direct;
            }
        }
        self.update_window();
    }

    /// Sets how many of each source's newest samples the reader reads: by its bounds or its depth.
    pub(super) fn update_window(&mut self) {
        let SampleQueue { sources, bounds, .. } = &mut self.queue;
        bounds.set_window(sources, sources.setup.depth_per_writer.max(self.min_depth).into());
        let has_filter = matches!(self.take_mode, TakeMode::Filtered(_));
        if has_filter {
            sources.setup.losses.expect_unwanted();
        }
        // Publishers need not keep extra samples for the filter if bounds limit all samples anyway, or if a lock-step
        // run (`min_depth` > 1) has made the window large enough for all.
        sources.set_filters_all(has_filter && !sources.window.is_bounded && self.min_depth == 1);
    }

    /// Reports to network bridges which samples the reader wants. `None`: all samples.
    pub(super) fn set_demand(&mut self, demand: Option<Demand>) {
        let setup = &self.queue.sources.setup;
        let had_demand = std::mem::replace(&mut self.has_demand, demand.is_some());
        if (had_demand || demand.is_some()) && setup.context.is_usable() {
            write_demand(setup.context.registry(), setup.slot, demand.as_ref());
        }
    }

    /// After a rejoin, wakes the callback thread to report the history. No publisher wakes it for old samples.
    pub(super) fn announce_history(&mut self) {
        if !self.queue.counter.is_on {
            return;
        }
        if matches!(self.take_mode, TakeMode::Direct) {
            arrivals::count(&mut self.queue.sources);
        }
        recheck_all(&self.queue.sources.registry);
    }

    /// Prepares for a rejoin.
    pub(super) fn for_joining(&mut self) -> rejoining::Joiner<'_> {
        bounds::leave_rejoining_to_user(&mut self.queue.sources);
        self.queue.scan().if_changed();
        let filtered = if let TakeMode::Filtered(filtered) = &mut self.take_mode { Some(filtered) } else { None };
        rejoining::Joiner { queue: &mut self.queue, filtered }
    }

    /// For the user's callback: how many samples have arrived in total, and how many of them can still be taken.
    pub(super) fn count_arrivals(&mut self, context: &Context) -> ArrivalCount {
        let ReaderState { queue, take_mode, .. } = self;
        // Count the samples of failed takes as arrived again. Do this even after a shutdown, or a due time in the past
        // would keep the callback thread awake.
        queue.sources.setup.arrived.repeat_if_due(queue.sources.counts.fates().delivered);
        if !context.is_usable() {
            queue.counter.is_incomplete = false;
            return ArrivalCount { arrived: queue.sources.setup.arrived.get(), available: 0 };
        }
        queue.counter.is_on = true;
        let available = match take_mode {
            TakeMode::Direct => {
                queue.counter.is_incomplete = false;
                queue.poll();
                arrivals::count(&mut queue.sources);
                let available = arrivals::available(&queue.sources, &mut queue.samples);
                if available == 0 {
                    // Clear the marks here, because no take follows that would do so.
                    queue.prune();
                }
                available
            }
            TakeMode::Filtered(filtered) => filtered.count(queue),
            TakeMode::Work(work) => work.count(queue),
        };
        if available == 0 {
            queue.sources.setup.losses.log_later(context.loss_log());
        }
        ArrivalCount { arrived: queue.sources.setup.arrived.get(), available }
    }
}

impl Invalidate for ReaderState {
    fn invalidate(&mut self) {
        self.queue.sources.invalidate();
    }
}

impl Drop for ReaderState {
    fn drop(&mut self) {
        let setup = self.queue.sources.setup.clone();
        setup.unread.end();
        if !setup.is_retired.load(Ordering::Relaxed) && setup.context.is_intact() {
            if let TakeMode::Work(work) = &self.take_mode {
                work.give_back_all(setup.context.registry());
            }
            self.set_demand(None);
            setup.context.registry().slots().withdraw(setup.slot);
            self.queue.sources.free_acks();
            setup.context.free_closed_writers();
        }
    }
}

impl QueueDepth for EndpointLock<ReaderState> {
    fn set_keeps_all(&self, on: bool) {
        let state = &mut *self.lock();
        let setup = state.queue.sources.setup.clone();
        if !setup.context.is_usable() {
            return;
        }
        state.min_depth = if on { KEEP_ALL_DEPTH } else { 1 };
        state.queue.sources.window.depth = setup.depth.max(state.min_depth).into();
        state.update_window();
    }
}

pub(super) const WORK_CONFLICT: &str =
    "a subscription that shares work neither filters nor holds credit; create another one";

#[cold]
pub(super) fn invalid<T>(why: &str) -> Result<T> {
    Err(Error::InvalidArgument(why.into()))
}
