//! The calls of a data reader beyond joining, taking and waiting. Each call locks the reader, and passes the work on to
//! the module that has the extension's state: `streams`, `bounds`, `rejoining` or `work`.

use std::sync::Arc;

use shoal_registry::{Gid, Interest};
use shoal_shm::sync::Ordering;
use shoal_shm::wait::Outcome;

use super::bounds::{self, SourceLag};
use super::sources::Overflow;
use super::state::{TakeMode, WORK_CONFLICT, invalid};
use super::streams::{StreamEvent, Streams};
use super::take::Taken;
use super::work::{ClaimEnd, Work, WorkItem};
use super::{DataReader, rejoining};
use crate::domain::callbacks::interface::{ArrivalCount, Countable};
use crate::values::error::Result;
use crate::values::messages::Sink;
use crate::values::options::{Demand, Limits};

/// Streams: their events, and the credit that the reader returns.
impl DataReader {
    /// Like [`record_streams`](Self::record_streams), on the user's request. Such a user can rejoin after shedding.
    #[cold]
    #[inline(never)]
    pub(crate) fn watch_streams(&self) {
        if !self.setup.user_asks_for_streams.swap(true, Ordering::Relaxed) {
            self.context().record_awaited_endpoint();
            // This fails only after a shutdown, when nothing is shed any more.
            let _ = self.locked(|state| {
                bounds::leave_rejoining_to_user(&mut state.queue.sources);
                Ok(())
            });
        }
        self.record_streams();
    }

    /// From now on the reader records stream events, and they wake waiting threads.
    pub(crate) fn record_streams(&self) {
        if self.context().set_reason_to_poll(&self.setup.watches_streams) {
            // First ask the data writers to set a mark when their streams end, and then check for streams that have
            // ended. In this order no end is missed.
            self.context().registry().own(self.slot()).want(Interest::ENDINGS);
            self.with_streams(|_| ());
            // Wake the sleeping threads, because they now have to check for killed processes.
            self.context().registry().doorbell().wake();
        }
    }

    pub(crate) fn watches_streams(&self) -> bool {
        self.setup.watches_streams()
    }

    /// The outcome of the oldest event that was not taken.
    pub(crate) fn stream_outcome(&self) -> Option<Outcome> {
        self.with_streams(|streams| streams.outcome())
    }

    /// Like [`stream_outcome`](Self::stream_outcome), but only while an event is queued that does not end its stream,
    /// such as the end of a day. The user has to get such an event before the samples that follow it.
    pub(crate) fn outcome_before_samples(&self) -> Option<Outcome> {
        self.with_streams(|streams| if streams.has_event_before_samples() { streams.outcome() } else { None })
    }

    /// Whether an event is queued, and one was recorded since the last report. With `report`, this call is a report.
    pub(crate) fn has_new_stream_event(&self, report: bool) -> bool {
        self.with_streams(|streams| streams.has_new_event(report))
    }

    pub(crate) fn take_stream_event(&self) -> Result<Option<StreamEvent>> {
        self.watch_streams();
        self.setup.context.check()?;
        Ok(self.with_streams(Streams::take))
    }

    /// From now on a sample that was taken counts as unread until the user reports it as [`consumed`](Self::consumed).
    pub(crate) fn hold_credit(&self) -> Result<()> {
        self.require_lossless("holds credit")?;
        self.locked(|state| {
            if matches!(state.take_mode, TakeMode::Work(_)) {
                return invalid(WORK_CONFLICT);
            }
            self.context().record_awaited_endpoint();
            state.queue.credit.get_or_insert_default();
            Ok(())
        })
    }

    /// Returns the credit of the `count` oldest samples that were taken and not consumed yet.
    pub(crate) fn consumed(&self, count: u64) -> Result<()> {
        self.locked(|state| match &mut state.queue.credit {
            Some(credit) => credit.release(&mut state.queue.sources, count),
            None => invalid("this subscription gives credit back as it takes; have it hold credit first"),
        })
    }

    /// Records any new stream events, and then calls `f`.
    #[cold]
    #[inline(never)]
    fn with_streams<R>(&self, f: impl FnOnce(&mut Streams) -> R) -> R {
        let state = &mut *self.state.lock();
        if self.setup.context.is_usable() && self.watches_streams() {
            state.record_stream_events();
            self.log_losses_later();
        }
        f(&mut state.queue.streams)
    }
}

/// Counts the stream events of a reader for a callback.
pub(crate) struct StreamEventCounter(pub(crate) DataReader);

impl Countable for StreamEventCounter {
    fn count_arrivals(&self) -> ArrivalCount {
        self.0.with_streams(|streams| streams.count())
    }

    fn needs_sweeps(&self) -> bool {
        true
    }
}

/// Bounds: how far the reader may lag, and joining its publishers again.
impl DataReader {
    pub(crate) fn set_limits(&self, limits: Limits) -> Result<()> {
        if limits.sheds {
            // The user learns from a stream event that the reader was shed.
            self.watch_streams();
        }
        self.locked(|state| {
            state.queue.bounds.set(&mut state.queue.sources, limits, Overflow::Shed);
            if limits.waits {
                // Publishers wait for this reader, so create the shared table in which it reports how far it has read.
                state.queue.sources.enable_acks();
                state.queue.sources.rebuild_acks();
            }
            state.update_window();
            Ok(())
        })
    }

    /// How far the reader is behind each publisher that it reads.
    pub(crate) fn lag(&self) -> Result<Vec<SourceLag>> {
        self.scanned(|queue| {
            bounds::leave_rejoining_to_user(&mut queue.sources);
            bounds::lag(&queue.sources, &mut queue.samples)
        })
    }

    /// The publisher's newest sample when the reader joined. `None`: the reader does not read this publisher.
    pub(crate) fn join_bound(&self, publisher: &Gid) -> Result<Option<u64>> {
        self.scanned(|queue| rejoining::find(&queue.sources, publisher).map(|index| queue.sources[index].join_bound))
    }

    /// Joins a publisher again. Returns the new [`join_bound`](Self::join_bound).
    pub(crate) fn rejoin(&self, publisher: &Gid) -> Result<Option<u64>> {
        self.locked(|state| {
            let bound = rejoining::rejoin(state.for_joining(), publisher);
            state.announce_history();
            Ok(bound)
        })
    }

    /// Makes each reader join all of its publishers again, atomically for the publishers of each process.
    pub(crate) fn join_many(mut readers: Vec<&DataReader>) -> Result<()> {
        // All calls lock the readers in the same order, so that two calls cannot deadlock.
        readers.sort_by_key(|reader| Arc::as_ptr(&reader.state));
        readers.dedup_by_key(|reader| Arc::as_ptr(&reader.state));
        readers.iter().try_for_each(|reader| reader.context().check())?;
        let mut states: Vec<_> = readers.iter().map(|reader| reader.state.lock()).collect();
        rejoining::join_many(states.iter_mut().map(|state| state.for_joining()).collect())?;
        for state in &mut states {
            state.announce_history();
        }
        Ok(())
    }
}

/// Work queues, which give each item to the one reader that claims it.
impl DataReader {
    /// From now on the user claims items instead of taking samples.
    pub(crate) fn share_work(&self) -> Result<()> {
        self.require_lossless("shares work")?;
        self.locked(|state| {
            if matches!(state.take_mode, TakeMode::Filtered(_)) || state.queue.credit.is_some() {
                return invalid(WORK_CONFLICT);
            }
            if self.context().set_reason_to_poll(&self.setup.shares_work) {
                self.context().record_awaited_endpoint();
                state.take_mode = TakeMode::Work(Work::default());
                state.queue.bounds.is_suspended = true;
                state.set_demand(Some(Demand::Work));
            }
            // Wake the sleeping threads, because they now have to check for killed processes and for claims that
            // expire.
            self.context().registry().doorbell().wake();
            Ok(())
        })
    }

    /// Claims the oldest free item, and reads it.
    pub(crate) fn claim(&self, sink: Sink<'_>) -> Result<Option<(Taken, WorkItem)>> {
        let claimed = self.locked(|state| match &mut state.take_mode {
            TakeMode::Work(work) => work.claim(&mut state.queue, sink),
            _ => invalid("this subscription takes messages; have it share work first"),
        });
        self.log_losses();
        claimed
    }

    /// Ends a claim. Returns false if another consumer has the item by now, or if the claim was ended before.
    pub(crate) fn end_claim(&self, item: &WorkItem, end: ClaimEnd) -> Result<bool> {
        self.locked(|state| match &mut state.take_mode {
            TakeMode::Work(work) => work.end_claim(&state.queue.sources, item, end),
            _ => Ok(false),
        })
    }
}

/// How a message relates to its publisher.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// The message was sent before the subscription joined.
    pub is_history: bool,
    /// How many messages the publisher keeps for late joiners, if it is TRANSIENT_LOCAL.
    pub latched: Option<u32>,
    /// The publisher keeps that many messages of each key.
    pub is_keyed: bool,
    /// Late joiners can also read the older messages, from a journal.
    pub is_journaled: bool,
    /// The age in ns at which the publisher's messages expire.
    pub lifespan: Option<u64>,
}

/// Taps, which read every publisher of a topic from its first message.
impl DataReader {
    /// Describes the publisher of a sample that the reader has just taken.
    pub(crate) fn origin(&self, taken: &Taken) -> Origin {
        let sources = &self.state.lock_to_run().queue.sources;
        let Some(index) = sources.find(taken.source) else { return Origin::default() };
        let source = &sources[index];
        Origin {
            is_history: taken.sequence <= source.join_bound,
            latched: source.latched,
            is_keyed: source.is_keyed,
            is_journaled: source.journal_id().is_some(),
            lifespan: source.lifespan,
        }
    }

    /// How many samples were replaced, lost or expired before the user took them.
    pub(crate) fn skipped(&self) -> u64 {
        // The scan finds the publishers that have gone. After a shutdown the count no longer changes.
        let _ = self.scanned(|_| ());
        let fates = self.fates();
        fates.missed().saturating_add(fates.expired)
    }
}
