//! The items of a wait: when each is ready, and who wakes a thread that waits for it.
//!
//! A subscription may have *stream events*, such as the end of a publisher's stream. With `InterruptMode::Once`, a new
//! event makes the subscription ready for one wait. With `UntilResumed`, waits report the event until it is taken.

use std::sync::Arc;

use shoal_registry::Registry;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::wait::Outcome;

use crate::entities::client::Client;
use crate::entities::events::Event;
use crate::entities::extensions::relay::Relay;
use crate::entities::guard_condition::GuardCondition;
use crate::entities::service::Service;
use crate::entities::subscription::Subscription;
use crate::reading::data_reader::DataReader;
use crate::waiting::interrupt_mode::InterruptMode;

/// An item that a wait can wait for.
#[derive(Clone, Copy)]
#[repr(u8)]
pub enum Waitable<'a> {
    /// A sample can be taken.
    Subscription(&'a Subscription),
    /// A publisher that the relay reads has a new sample or state.
    Relay(&'a Relay),
    /// A request can be taken.
    Service(&'a Service),
    /// A response can be taken.
    Client(&'a Client),
    /// The guard condition is triggered. The wait clears the condition when it reports it. The exception is a stream's
    /// flow-control condition, which stays set as long as the publisher may send more chunks.
    Guard(&'a GuardCondition),
    /// The event has a status change that was not taken yet. If the event has a callback, the callback was called for
    /// that change and has returned.
    Event(Event<'a>),
}

/// An element of a wait's list.
pub(super) trait Item {
    fn waitable(&self) -> Waitable<'_>;
}

impl Item for Waitable<'_> {
    fn waitable(&self) -> Waitable<'_> {
        *self
    }
}

/// The result of checking one item.
#[derive(Clone, Copy)]
enum Report {
    Nothing,
    Ready,
    /// An event of a stream, such as its end. The wait reports the event before the user takes anything.
    Stream(Outcome),
}

impl<'a> Waitable<'a> {
    pub(super) fn is_ready(&self, mode: InterruptMode) -> bool {
        match self {
            Waitable::Subscription(subscription) => {
                subscription.has_data()
                    || reader_with_streams(subscription).is_some_and(|reader| match mode {
                        InterruptMode::Once => reader.has_new_stream_event(false),
                        InterruptMode::UntilResumed => reader.stream_outcome().is_some(),
                    })
            }
            Waitable::Relay(relay) => relay.has_changes(),
            Waitable::Service(service) => service.has_data(),
            Waitable::Client(client) => client.has_data(),
            Waitable::Guard(guard) => guard.is_set(),
            Waitable::Event(event) => event.ends_a_wait(),
        }
    }

    /// Like `is_ready`, but consumes a trigger or a new stream event, so that it is reported only once.
    #[inline(always)]
    fn report(&self, mode: InterruptMode) -> Report {
        let ready = match self {
            Waitable::Guard(guard) => guard.consume(),
            Waitable::Subscription(subscription) => match reader_with_streams(subscription) {
                Some(reader) if mode == InterruptMode::UntilResumed => return report_stream(subscription, reader),
                Some(reader) if !subscription.has_data() => reader.has_new_stream_event(true),
                Some(_) => true,
                None => subscription.has_data(),
            },
            other => other.is_ready(mode),
        };
        if ready { Report::Ready } else { Report::Nothing }
    }

    /// The registry of the item's context. `None` for a user's guard condition, which may have outlived its context.
    pub(super) fn context_registry(&self) -> Option<&'a Arc<Registry>> {
        match *self {
            Waitable::Subscription(subscription) => Some(subscription.registry()),
            Waitable::Relay(relay) => Some(relay.data_reader().context().registry()),
            Waitable::Service(service) => Some(service.registry()),
            Waitable::Client(client) => Some(client.registry()),
            Waitable::Guard(guard) => guard.registry(),
            Waitable::Event(event) => Some(event.registry()),
        }
    }

    /// Makes senders to this item wake the threads that sleep on `doorbell`, a futex word.
    #[inline(always)]
    pub(super) fn listen(&self, doorbell: DoorbellId) {
        match self {
            Waitable::Subscription(subscription) => subscription.listen(doorbell),
            Waitable::Relay(relay) => relay.data_reader().listen(doorbell),
            Waitable::Service(service) => service.listen(doorbell),
            Waitable::Client(client) => client.listen(doorbell),
            Waitable::Event(event) => event.listen(doorbell),
            Waitable::Guard(guard) => guard.shared_trigger().listen(doorbell),
        }
    }

    pub(super) fn watch_streams(&self) {
        if let Waitable::Subscription(subscription) = self {
            subscription.data_reader().watch_streams();
        }
    }

    pub(super) fn is_graph(&self) -> bool {
        matches!(self, Waitable::Guard(guard) if guard.is_graph())
    }

    /// Whether the item depends on the death of other processes. A killed process sends no wake-up, so the wait must
    /// check for dead processes periodically.
    #[inline]
    pub(super) fn needs_sweeps(&self) -> bool {
        match self {
            Waitable::Event(event) => event.needs_sweeps(),
            Waitable::Subscription(subscription) => {
                reader_with_streams(subscription).is_some() || subscription.data_reader().has_open_work()
            }
            Waitable::Guard(guard) => guard.needs_sweeps(),
            Waitable::Relay(_) | Waitable::Service(_) | Waitable::Client(_) => false,
        }
    }

    /// The next time at which the item may become ready without a wake-up, in ns of CLOCK_MONOTONIC.
    #[inline]
    pub(super) fn next_due_time(&self) -> Option<u64> {
        match self {
            Waitable::Event(event) => event.next_due_time(),
            Waitable::Subscription(subscription) => subscription.data_reader().next_due_time(),
            _ => None,
        }
    }
}

/// The data reader of a subscription, if the user watches for the ends of its streams.
fn reader_with_streams(subscription: &Subscription) -> Option<&DataReader> {
    Some(subscription.data_reader()).filter(|reader| reader.watches_streams())
}

/// Checks a subscription for a caller that handles streams: the result is samples, a stream event, or nothing.
#[cold]
fn report_stream(subscription: &Subscription, reader: &DataReader) -> Report {
    // Check for samples first, so that the next call also sees an end of day that precedes these samples.
    let has_data = subscription.has_data();
    match reader.outcome_before_samples() {
        Some(outcome) => Report::Stream(outcome),
        None if has_data => Report::Ready,
        None => reader.stream_outcome().map_or(Report::Nothing, Report::Stream),
    }
}

/// Reports which items are ready, and consumes what it reports. Ready samples take priority over stream events, except
/// for events after which the stream continues.
#[inline(always)]
pub(super) fn collect_ready(mode: InterruptMode, items: &[impl Item], ready: &mut [bool]) -> Option<Outcome> {
    let mut found: Option<Outcome> = None;
    for (item, ready) in items.iter().zip(ready.iter_mut()) {
        let report = item.waitable().report(mode);
        *ready = !matches!(report, Report::Nothing);
        match report {
            Report::Nothing => {}
            Report::Ready => found = found.filter(|outcome| outcome.stream_continues()).or(Some(Outcome::Ready)),
            Report::Stream(outcome) if outcome.stream_continues() => found = Some(outcome),
            Report::Stream(outcome) => found = found.or(Some(outcome)),
        }
    }
    found
}
