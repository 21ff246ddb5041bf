//! What the callback thread does with a reader: it counts new samples for the user's callback, and runs the content
//! filter. A *count* finds out how many samples have arrived. It is *incomplete* if it stops early, for example at a
//! sample that cannot be mapped now, and is then repeated. [`Countable`] documents the methods.

use std::sync::{Arc, Weak};

use super::state::ReaderState;
use super::take::SampleQueue;
use super::{DataReader, arrivals};
use crate::domain::callbacks::interface::{
    ArrivalCount, COUNT_LOCK_TIMEOUT, Countable, QueueDepth, ThreadCount, mapping_retry_time,
};
use crate::domain::endpoint_lock::EndpointLock;

impl DataReader {
    fn needs_polling(&self, state: &ReaderState) -> bool {
        state.queue.counter.is_incomplete
            || self.slot_if_marks_suffice().is_none()
            || self.setup.arrived.next_repetition().is_some()
    }

    /// When the callback thread has to count again even without a wake-up, in ns of CLOCK_MONOTONIC.
    fn next_count(&self) -> Option<u64> {
        let recount = self.state.lock_to_run().queue.counter.is_incomplete.then(mapping_retry_time);
        let lease_end = self.with_work(|_, work| work.next_lease_end_for_callback);
        [self.next_retry(), lease_end, recount].into_iter().flatten().min()
    }
}

impl Countable for DataReader {
    fn count_arrivals(&self) -> ArrivalCount {
        self.state.lock_to_run().count_arrivals(self.context())
    }

    fn count_with_send_times(&self, reported: u64, times: &mut Vec<u64>) -> ThreadCount {
        let state = &mut *self.state.lock_to_run();
        let ArrivalCount { arrived, available } = state.count_arrivals(self.context());
        let SampleQueue { sources, samples, .. } = &mut state.queue;
        arrivals::add_send_times(sources, samples, available.min(arrived.saturating_sub(reported)), times);
        ThreadCount { arrived, needs_polling: self.needs_polling(state) }
    }

    fn try_count_arrivals(&self) -> Option<ThreadCount> {
        let state = &mut *self.state.try_lock_to_run(COUNT_LOCK_TIMEOUT)?;
        let arrived = state.count_arrivals(self.context()).arrived;
        Some(ThreadCount { arrived, needs_polling: self.needs_polling(state) })
    }

    fn total_if_idle(&self) -> Option<u64> {
        let total = self.setup.arrived.if_drained(self.context().registry(), self.slot())?;
        self.slot_if_marks_suffice().map(|_| total)
    }

    fn next_due_time(&self) -> Option<u64> {
        self.next_count().into_iter().chain(self.setup.arrived.next_repetition()).min()
    }

    fn needs_sweeps(&self) -> bool {
        self.has_open_work()
    }

    fn clear_stale_marks(&self) {
        // This check clears the marks of all classes without unread samples.
        self.has_data();
    }

    fn queue_depth(&self) -> Option<Weak<dyn QueueDepth>> {
        let state: Weak<EndpointLock<ReaderState>> = Arc::downgrade(&self.state);
        self.setup.is_subscription().then_some(state as Weak<dyn QueueDepth>)
    }
}

/// Makes the callback thread filter the samples of a reader as they arrive. It counts nothing, so no call is ever due.
pub(crate) struct BackgroundFilter(pub(crate) DataReader);

impl Countable for BackgroundFilter {
    fn count_arrivals(&self) -> ArrivalCount {
        // Do not filter during a lock-step run: its player gives turns only to contexts that have unread samples.
        let context = self.0.context();
        if context.is_usable() && !context.registry().turns().is_in_lock_step() {
            self.0.state.lock().run_filter();
            self.0.log_losses_later();
        }
        ArrivalCount::default()
    }

    fn next_due_time(&self) -> Option<u64> {
        let due = self.0.next_count()?;
        self.0.context().check().is_ok().then_some(due)
    }
}
