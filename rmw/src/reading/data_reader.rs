//! The data reader: the reading half of a subscription, a service or a [`Relay`](crate::tools::Relay).
//!
//! A reader pulls its samples. A data writer only sets a [mark](shoal_shm::unread); the reader then loads that writer's
//! head from the registry, and reads its ring. History and live samples share one ring, so each sample comes once.
//!
//! A plain take uses four modules: `sources` tracks how far each data writer (a *source*) has been read, `take` chooses
//! the next sample, `samples` reads it, and `fate` counts it. Each extension is a module with its own data. This file
//! has the lock and the basic calls, `state` has what the lock protects, and `extensions` has the extensions' calls.

pub(crate) mod arrivals;
pub(crate) mod bounds;
pub(crate) mod callbacks;
mod discovery;
mod duplicates;
pub(crate) mod extensions;
pub(crate) mod fate;
mod filter;
mod hooks;
mod journal;
mod key_index;
mod keyed;
mod loans;
mod orphaned_journals;
mod rejoining;
pub(crate) mod relay;
mod remote_losses;
mod samples;
pub(crate) mod setup;
pub(crate) mod sources;
mod state;
pub(crate) mod streams;
pub(crate) mod take;
#[cfg(test)]
mod tests;
pub(crate) mod work;

use std::sync::Arc;

use shoal_message::filter::SampleFilter;
use shoal_registry::{Qos, Registry, SlotId};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::futex::Deadline;
use shoal_shm::sync::Ordering;
use shoal_shm::unread;

use crate::domain::context::Context;
use crate::domain::endpoint_lock::EndpointLock;
use crate::domain::losses::Losses;
use crate::domain::matching::{Channel, is_lossless};
use crate::domain::memory::closed_writers::WriterMemory;
use crate::domain::wakeup::unread_marks::SWEEP_PERIOD;
use crate::reading::loan::Holder;
use crate::values::error::Result;
use crate::values::messages::{AttachmentSink, BufferSink, Sink};
use crate::values::options::Limits;
use arrivals::Arrivals;
use fate::Fates;
use samples::ReadResult;
use setup::{ReaderSetup, UnreadSamples};
use sources::{Overflow, Sources};
use state::{ReaderState, TakeMode, invalid};
use take::{Location, SampleQueue, Taken};
use work::Work;

/// A reader of the data writers of one topic. Clones are the same reader, which leaves the graph with the last clone.
#[derive(Clone)]
pub(crate) struct DataReader {
    setup: Arc<ReaderSetup>,
    state: Arc<EndpointLock<ReaderState>>,
}

impl DataReader {
    /// Joins the topic. The caller has claimed the registry slot, and makes it visible in the graph after this call.
    /// With that order, each sample either is history that the reader finds now, or is sent by a data writer that has
    /// already found the reader.
    pub(crate) fn join(
        mut setup: ReaderSetup,
        filter: Option<Arc<dyn SampleFilter>>,
        limits: Option<Limits>,
    ) -> Result<Self> {
        // Bounds count the samples of all keys together.
        setup.has_key_history &= limits.is_none();
        let setup = Arc::new(setup);
        setup.context.check()?;
        let is_subscription = setup.is_subscription();
        let needs_acks = is_lossless(&setup.qos) || limits.is_some_and(|limits| limits.waits);
        let mut queue = SampleQueue::new(Sources::new(setup.clone(), needs_acks));
        if let Some(limits) = limits {
            queue.bounds.set(&mut queue.sources, limits, Overflow::Lose);
        }
        let mut state = ReaderState::new(queue);
        state.set_filter(filter)?;
        // Find the topic's data writers, and decide how much history the reader gets from each.
        state.queue.scan().join();
        if state.queue.sources.has_remote {
            state.queue.sources.count_lost_on_the_way(sources::ALL_CLASSES);
        }
        // Add the journals whose publishers have all gone. If a tool such as the recorder has several subscriptions of
        // one topic (a *tap*), only the first one reads them.
        if is_subscription && setup.tap.earlier.is_empty() {
            orphaned_journals::add_all(&mut state.queue)?;
        }
        // No data writer has marked the reader for the history, so tell the takes which sources to check.
        for index in 0..state.queue.sources.len() {
            state.queue.sources.activate_if_behind(index);
        }
        Ok(Self { setup, state: Arc::new(EndpointLock::new(state)) })
    }

    /// Takes the oldest unread sample, if there is one. The sample is consumed even if the sink fails. A sample that
    /// the sink cannot deserialize counts as lost, and the sink gets the next sample.
    #[inline(always)]
    pub(crate) fn take(&self, sink: Sink<'_>) -> Result<Option<Taken>> {
        self.take_with(&mut |location| match location {
            Location::Source(samples, sources, source, sequence) => samples.read(sources, source, sequence, sink),
            Location::Copy(meta, message) => Ok(Some(sink(message).map(|()| meta))),
        })
    }

    /// Works like [`take`](Self::take), and lets the reader read the next long message ahead.
    #[inline(always)]
    pub(crate) fn take_decoded(&self, sink: BufferSink<'_>) -> Result<Option<Taken>> {
        self.take_with(&mut |location| match location {
            Location::Source(samples, sources, source, sequence) => samples.decode(sources, source, sequence, sink),
            Location::Copy(meta, message) => Ok(Some(sink(message, None).map(|()| meta))),
        })
    }

    /// Works like [`take`](Self::take), but zero-copy if possible, for samples of at least `min_size` bytes.
    pub(crate) fn take_held(&self, min_size: Option<usize>, holder: Holder<'_>) -> Result<Option<Taken>> {
        self.take_with(&mut |location| loans::lend(location, min_size, holder))
    }

    /// Works like [`take_held`](Self::take_held), but first offers the sample's attachment to `sink`.
    pub(crate) fn take_attached(
        &self,
        sink: AttachmentSink<'_>,
        min_size: Option<usize>,
        holder: Holder<'_>,
    ) -> Result<Option<Taken>> {
        self.take_with(&mut |mut location| {
            if let Location::Source(samples, sources, source, sequence) = &mut location {
                let taken = loans::read_attachment(samples, sources, source, *sequence, sink)?;
                if taken.is_some() {
                    return Ok(taken);
                }
            }
            loans::lend(location, min_size, holder)
        })
    }

    #[inline(always)]
    fn take_with(&self, read: &mut impl FnMut(Location<'_>) -> ReadResult) -> Result<Option<Taken>> {
        self.setup.context.on_take(self.setup.slot);
        let mut taken = None;
        let result = self.setup.context.lock_to_run(&self.state)?.take(read, &mut taken);
        self.log_losses();
        result.map(|()| taken)
    }

    #[inline]
    fn log_losses(&self) {
        self.setup.losses.log(self.context().loss_log());
    }

    /// Defers the logging of losses. For callers that may hold locks, and cannot rely on a later take to log them.
    fn log_losses_later(&self) {
        self.setup.losses.log_later(self.context().loss_log());
    }

    pub(crate) fn losses(&self) -> &Arc<Losses> {
        &self.setup.losses
    }

    /// Whether a take would find a sample now. An executor calls this for hundreds of readers in each wait, and nearly
    /// all are idle, so an idle reader is not locked.
    #[inline]
    pub(crate) fn has_data(&self) -> bool {
        let ReaderSetup { context, slot, departures, shares_work, must_retry, .. } = &*self.setup;
        let registry: &Registry = context.registry();
        let Some(own) = registry.graph().hot(slot.index) else { return false };
        // Unmap only if a context has left the domain since the last check.
        departures.refresh(registry.graph().departures(), || self.unmap_departed());
        !unread::is_idle(own.pending(), own.draining(), [shares_work, must_retry]) && self.has_data_slow()
    }

    /// The index of the reader's slot, if a wait can skip the reader while that slot has no mark. `None`: always poll.
    pub(crate) fn slot_if_marks_suffice(&self) -> Option<u32> {
        let ReaderSetup { slot, watches_streams, shares_work, must_retry, .. } = &*self.setup;
        let must_poll = [watches_streams, shares_work, must_retry].iter().any(|flag| flag.load(Ordering::Relaxed));
        (!must_poll).then_some(slot.index)
    }

    pub(crate) fn unread_samples(&self) -> &Arc<UnreadSamples> {
        &self.setup.unread
    }

    #[inline(never)]
    fn has_data_slow(&self) -> bool {
        let has_data = self.setup.context.lock_to_run(&self.state).is_ok_and(|mut state| state.has_data());
        if !has_data {
            // Log the losses that this check has found, because without data no take follows that would log them.
            self.log_losses();
        }
        has_data
    }

    /// Unmaps the memory of publishers that have gone. The kernel frees a removed file only when nobody maps it.
    #[cold]
    fn unmap_departed(&self) {
        if !self.setup.context.is_usable() {
            return;
        }
        let queue = &mut self.state.lock().queue;
        if !queue.samples.views.is_empty() {
            queue.scan().if_changed();
            self.log_losses_later();
        }
    }

    /// Calls `f` under the reader's lock, unless the context was shut down.
    fn locked<R>(&self, f: impl FnOnce(&mut ReaderState) -> Result<R>) -> Result<R> {
        self.setup.context.check()?;
        f(&mut self.state.lock())
    }

    /// Works like [`locked`](Self::locked), after it has brought the list of sources up to date.
    fn scanned<R>(&self, f: impl FnOnce(&mut SampleQueue) -> R) -> Result<R> {
        self.locked(|state| {
            state.queue.scan().if_changed();
            Ok(f(&mut state.queue))
        })
    }

    /// Makes data writers wake the threads on `doorbell`, a futex word, when they send. The caller then announces that
    /// it will sleep there, and checks for data.
    pub(crate) fn listen(&self, doorbell: DoorbellId) {
        self.context().registry().own(self.slot()).listen(doorbell);
    }

    /// When a wait has to check the reader again without a wake-up, in ns of CLOCK_MONOTONIC.
    #[inline]
    pub(crate) fn next_due_time(&self) -> Option<u64> {
        if self.setup.shares_work.load(Ordering::Relaxed) || self.setup.must_retry.load(Ordering::Relaxed) {
            return self.next_due_time_slow();
        }
        None
    }

    #[cold]
    fn next_due_time_slow(&self) -> Option<u64> {
        self.with_work(|_, work| work.next_lease_end).into_iter().chain(self.next_retry()).min()
    }

    fn next_retry(&self) -> Option<u64> {
        self.setup.must_retry.load(Ordering::Relaxed).then(|| Deadline::after(SWEEP_PERIOD).nanos())
    }

    /// How many samples the reader should have received and did not.
    pub(crate) fn lost(&self) -> u64 {
        self.fates().lost
    }

    /// What has become of the samples so far.
    pub(crate) fn fates(&self) -> Fates {
        *self.state.lock_to_run().queue.sources.counts.fates()
    }

    /// Fills `arrivals` with the samples that have arrived since the last call.
    pub(crate) fn read_arrivals(&self, arrivals: &mut Arrivals) {
        arrivals.clear();
        // After a shutdown nothing arrives.
        if let Ok(mut state) = self.setup.context.lock_to_run(&self.state) {
            state.read_arrivals(arrivals);
            self.log_losses_later();
        }
    }

    /// Leaves the graph, but keeps the registry slot until the samples in `memory` have been read.
    pub(crate) fn retire(&self, memory: WriterMemory) {
        self.setup.is_retired.store(true, Ordering::Relaxed);
        self.context().close_writer(self.slot(), memory);
    }

    pub(crate) fn context(&self) -> &Arc<Context> {
        &self.setup.context
    }

    pub(crate) fn slot(&self) -> SlotId {
        self.setup.slot
    }

    pub(crate) fn channel(&self) -> Channel {
        self.setup.channel
    }

    pub(crate) fn qos(&self) -> &Qos {
        &self.setup.qos
    }

    /// Replaces the filter. This also works after a shutdown.
    pub(crate) fn set_filter(&self, filter: Option<Arc<dyn SampleFilter>>) -> Result<()> {
        let state = &mut *self.state.lock();
        if self.setup.context.is_usable() {
            state.skip_replaced();
            // The old filter decides about all samples that have arrived, also if the callback thread is late.
            state.run_filter();
        }
        state.set_filter(filter)
    }

    /// Warns once that the bounds on bytes and age do not apply to samples that have passed the filter.
    pub(crate) fn warn_of_bounds_with_filter(&self) {
        if !self.state.lock().queue.bounds.take_filter_warning() {
            return;
        }
        if let Some(own) = self.context().registry().graph().detail(self.slot()) {
            log::warn!(
                "a subscription of {} has a content filter, so its bounds on bytes and age do not apply to the messages \
                 that the filter has accepted. Limit those with `messages`, or with a lifespan",
                own.name
            );
        }
    }

    fn require_lossless(&self, feature: &str) -> Result<()> {
        let Qos { reliability, history, .. } = self.qos();
        if is_lossless(self.qos()) {
            Ok(())
        } else {
            invalid(&format!(
                "only a subscription that is reliable and KEEP_ALL {feature}; this one is {reliability:?} and \
                 {history:?}"
            ))
        }
    }

    /// Whether some work items were unacknowledged at the last check. If so, waits have to check for killed consumers.
    #[inline]
    pub(crate) fn has_open_work(&self) -> bool {
        self.setup.shares_work.load(Ordering::Relaxed)
            && self.with_work(|sources, _| (sources.active() != 0).then_some(())).is_some()
    }

    /// Reads the state of the work queues. After a shutdown this returns `None`: the expiry time of a claim would never
    /// be updated again, and would keep a waiting thread awake.
    #[cold]
    #[inline(never)]
    fn with_work<R>(&self, f: impl FnOnce(&Sources, &Work) -> Option<R>) -> Option<R> {
        if !self.setup.shares_work.load(Ordering::Relaxed) || self.context().check().is_err() {
            return None;
        }
        let state = self.state.lock();
        let TakeMode::Work(work) = &state.take_mode else { return None };
        f(&state.queue.sources, work)
    }
}
