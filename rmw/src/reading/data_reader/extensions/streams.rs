//! The events of a reader's streams, such as their ends, and the credit that the reader returns.

use shoal_registry::Interest;
use shoal_shm::sync::Ordering;
use shoal_shm::wait::Outcome;

use crate::domain::callbacks::interface::{ArrivalCount, Countable};
use crate::reading::data_reader::state::{invalid, TakeMode, ONLY_WORK};
use crate::reading::data_reader::streams::{StreamEvent, Streams};
use crate::reading::data_reader::{bounds, DataReader};
use crate::values::error::Result;

#[derive(Clone, Copy)]
pub(crate) struct ReaderStreams<'a>(pub(crate) &'a DataReader);

impl ReaderStreams<'_> {
    /// Like [`record`](Self::record), because the user has asked for the events.
    #[cold]
    #[inline(never)]
    pub(crate) fn watch(&self) {
        if !self.0.setup.user_asks_for_streams.swap(true, Ordering::Relaxed) {
            self.0.context().note_awaited_endpoint();
            // This fails only after a shutdown, when nothing is shed any more.
            let _ = self.0.locked(|state| {
                bounds::leave_rejoining_to_user(&mut state.queue.sources);
                Ok(())
            });
        }
        self.record();
    }

    /// From now on the reader records the events of streams, and those wake waiting threads.
    pub(crate) fn record(&self) {
        if self.0.context().set_reason_to_poll(&self.0.setup.watches_streams) {
            // First ask the data writers to set a mark when their streams end, and then check for streams that have
            // ended. In this order no end is missed.
            self.0.context().registry().own(self.0.slot()).want(Interest::ENDINGS);
            self.with_streams(|_| ());
            // Wake the sleeping threads, because they now have to check for killed processes.
            self.0.context().registry().doorbell().wake();
        }
    }

    pub(crate) fn are_watched(&self) -> bool {
        self.0.setup.watches_streams()
    }

    /// The outcome of the oldest event that was not taken.
    pub(crate) fn stream_outcome(&self) -> Option<Outcome> {
        self.with_streams(|streams| streams.outcome())
    }

    /// Works like [`stream_outcome`](Self::stream_outcome), but only if an event is waiting after which its stream
    /// continues. The user has to get such an event before the samples that follow it.
    pub(crate) fn outcome_before_samples(&self) -> Option<Outcome> {
        self.with_streams(|streams| streams.outcome().filter(|_| streams.has_event_before_samples()))
    }

    /// Whether an event is waiting, and one was recorded since the last call in which `report` was true.
    pub(crate) fn has_stream_news(&self, report: bool) -> bool {
        self.with_streams(|streams| streams.has_news(report))
    }

    pub(crate) fn take_stream_event(&self) -> Result<Option<StreamEvent>> {
        self.watch();
        self.0.setup.context.check()?;
        Ok(self.with_streams(Streams::take))
    }

    /// From now on a sample that was taken counts as unread until the user reports it as [`consumed`](Self::consumed).
    pub(crate) fn hold_credit(&self) -> Result<()> {
        self.0.require_lossless("holds credit")?;
        self.0.locked(|state| {
            if matches!(state.take_mode, TakeMode::Work(_)) {
                return invalid(ONLY_WORK);
            }
            self.0.context().note_awaited_endpoint();
            state.queue.credit.get_or_insert_default();
            Ok(())
        })
    }

    /// Returns the credit of the `count` oldest samples that were taken and not consumed yet.
    pub(crate) fn consumed(&self, count: u64) -> Result<()> {
        self.0.locked(|state| match &mut state.queue.credit {
            Some(credit) => credit.release(&mut state.queue.sources, count),
            None => invalid("this subscription gives credit back as it takes; have it hold credit first"),
        })
    }

    /// Records the events that are due, and then calls `f`.
    #[cold]
    #[inline(never)]
    fn with_streams<R>(&self, f: impl FnOnce(&mut Streams) -> R) -> R {
        let state = &mut *self.0.state.lock();
        if self.0.setup.context.is_usable() && self.are_watched() {
            state.record_stream_events();
            self.0.log_losses_later();
        }
        f(&mut state.queue.streams)
    }
}

/// Counts the stream events of a reader for a callback.
pub(crate) struct StreamEventCounter(pub(crate) DataReader);

impl Countable for StreamEventCounter {
    fn count_arrivals(&self) -> ArrivalCount {
        ReaderStreams(&self.0).with_streams(|streams| streams.count())
    }

    fn needs_sweeps(&self) -> bool {
        true
    }
}
