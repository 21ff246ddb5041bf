//! Waiting: one look at everything, one word to sleep on.
//!
//! 1. A waiter says that it is parked, fences, looks at every item, and only then sleeps on the word's value.
//! 2. The thread that makes an item ready marks it, fences, and looks whether a waiter is parked.
//!
//! So one of the two sees the other. Nothing is consumed before the wait ends, and only what is reported is consumed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use shoal_registry::Registry;
use shoal_shm::doorbell::{DoorbellId, Parked};
use shoal_shm::futex::{wait_any, Deadline};
use shoal_shm::wait::Outcome;
use smallvec::{smallvec, SmallVec};

use crate::domain::adaptive_spin::{self, Pause};
use crate::domain::context::Context;
use crate::domain::marks::LOOK_FOR_THE_DEAD;
use crate::entities::client::Client;
use crate::entities::events::Event;
use crate::entities::extensions::relay::Relay;
use crate::entities::guard_condition::GuardCondition;
use crate::entities::service::Service;
use crate::entities::subscription::Subscription;
use crate::reading::data_reader::DataReader;
use crate::values::error::{Error, Result};
use crate::waiting::interrupt_mode::InterruptMode;

/// How long a wait gives guard conditions to report a shutdown.
pub(super) const LAST_TRIGGER: Duration = Duration::from_secs(1);

/// Something a wait can end for.
#[derive(Clone, Copy)]
pub enum Waitable<'a> {
    /// A sample can be taken.
    Subscription(&'a Subscription),
    /// A publisher has something new.
    Relay(&'a Relay),
    /// A request can be taken.
    Service(&'a Service),
    /// A response can be taken.
    Client(&'a Client),
    /// The condition is set. The wait clears it when it reports it, except for the credit of a stream, which stays as
    /// long as there is some.
    Guard(&'a GuardCondition),
    /// Something happened that was not taken yet. If the event has a callback, this was called for it and has returned.
    Event(Event<'a>),
}

/// The result of a look at one item.
#[derive(Clone, Copy)]
enum Report {
    Nothing,
    Ready,
    /// An event of a stream. The user is told of it before anything is taken.
    Stream(Outcome),
}

impl Waitable<'_> {
    fn is_ready(&self, mode: InterruptMode) -> bool {
        match self {
            Waitable::Subscription(subscription) => {
                subscription.has_data()
                    || streams_of(subscription).is_some_and(|data_reader| match mode {
                        InterruptMode::Once => data_reader.has_stream_news(false),
                        InterruptMode::UntilResumed => data_reader.stream_outcome().is_some(),
                    })
            }
            Waitable::Relay(relay) => relay.has_news(),
            Waitable::Service(service) => service.has_data(),
            Waitable::Client(client) => client.has_data(),
            Waitable::Guard(guard) => guard.is_set(),
            Waitable::Event(event) => event.ends_a_wait(),
        }
    }

    fn report(&self, mode: InterruptMode) -> Report {
        let ready = match self {
            Waitable::Guard(guard) => guard.consume(),
            Waitable::Subscription(subscription) => match streams_of(subscription) {
                Some(data_reader) if mode == InterruptMode::UntilResumed => {
                    return look_at_stream(subscription, data_reader)
                }
                Some(data_reader) if !subscription.has_data() => data_reader.has_stream_news(true),
                Some(_) => true,
                None => subscription.has_data(),
            },
            other => other.is_ready(mode),
        };
        if ready {
            Report::Ready
        } else {
            Report::Nothing
        }
    }

    /// The registry of the item's context. `None` for a user's guard condition, which may have outlived its context.
    fn context_registry(&self) -> Option<&Arc<Registry>> {
        match self {
            Waitable::Subscription(subscription) => Some(subscription.registry()),
            Waitable::Relay(relay) => Some(relay.data_reader().context().registry()),
            Waitable::Service(service) => Some(service.registry()),
            Waitable::Client(client) => Some(client.registry()),
            Waitable::Guard(guard) => guard.registry(),
            Waitable::Event(event) => Some(event.registry()),
        }
    }

    /// Makes senders to this item ring a doorbell.
    fn listen(&self, doorbell: DoorbellId) {
        match self {
            Waitable::Subscription(subscription) => subscription.listen(doorbell),
            Waitable::Relay(relay) => relay.data_reader().listen(doorbell),
            Waitable::Service(service) => service.listen(doorbell),
            Waitable::Client(client) => client.listen(doorbell),
            Waitable::Event(event) => event.listen(doorbell),
            // A thread that sets a condition rings all doorbells.
            Waitable::Guard(_) => {}
        }
    }

    /// Whether it depends on processes that may be killed. Those send no wake-up.
    fn needs_the_living(&self) -> bool {
        match self {
            Waitable::Event(event) => event.depends_on_the_living(),
            Waitable::Subscription(subscription) => {
                streams_of(subscription).is_some() || subscription.data_reader().has_open_work()
            }
            Waitable::Guard(guard) => guard.needs_the_living(),
            Waitable::Relay(_) | Waitable::Service(_) | Waitable::Client(_) => false,
        }
    }

    /// When it may become ready without a wake-up, in ns of CLOCK_MONOTONIC.
    fn next_moment(&self) -> Option<u64> {
        match self {
            Waitable::Event(event) => event.next_moment(),
            Waitable::Subscription(subscription) => subscription.data_reader().next_moment(),
            _ => None,
        }
    }
}

/// The reader of a subscription whose user wants to know how streams end.
fn streams_of(subscription: &Subscription) -> Option<&DataReader> {
    Some(&**subscription.data_reader()).filter(|data_reader| data_reader.watches_streams())
}

/// Waits until an item is ready or the time is over. `ready[i]` says whether `items[i]` is.
///
/// `timeout`: `None` waits for ever, zero only looks. A signal that interrupts nothing neither ends nor prolongs the
/// wait. An interruption of the process ends one wait of each thread ([`InterruptMode::Once`]).
///
/// A shutdown of the context ends the wait as [`Outcome::TimedOut`], unless a guard condition is among the items:
/// executors are told of a shutdown by one. If no guard condition is triggered after the shutdown, a wait for ever ends
/// as [`Outcome::Ready`] with no item ready.
///
/// # Errors
/// The context belongs to the parent of this forked process, its registry has lost pages ([`Error::Damaged`]), or
/// `ready` is shorter than `items`.
pub fn wait(
    context: &Arc<Context>,
    items: &[Waitable<'_>],
    ready: &mut [bool],
    timeout: Option<Duration>,
) -> Result<Outcome> {
    wait_in(InterruptMode::Once, context, items, ready, timeout)
}

/// As [`wait`], with a choice of what an interruption does. [`Outcome::Interrupted`] comes before items that are ready,
/// and consumes nothing. The outcome of a stream comes after items that are ready.
///
/// # Errors
/// As [`wait`].
pub fn wait_in(
    mode: InterruptMode,
    context: &Arc<Context>,
    items: &[Waitable<'_>],
    ready: &mut [bool],
    timeout: Option<Duration>,
) -> Result<Outcome> {
    if context.registry().is_forked() {
        return Err(Error::Forked);
    }
    if ready.len() < items.len() {
        return Err(Error::InvalidArgument(format!("{} items, but room for {} answers", items.len(), ready.len())));
    }
    context.collect_drained();
    let at = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
    let needs = Needs::ask_to_be_rung(mode, context, items);
    let mut ends = Ends { at, context, guarded: needs.guard, mode, forsaken: false };
    let watched = needs.registries();
    if needs.graph {
        watched.iter().for_each(|registry| registry.watch_graph());
    }
    let mut pause: Option<Pause> = None;
    loop {
        if mode.is_interrupted() {
            ready.fill(false);
            return Ok(Outcome::Interrupted);
        }
        if items.iter().any(Waitable::needs_the_living) {
            watched.iter().for_each(|registry| registry.sweep());
        }
        if let Some(outcome) = look(mode, items, ready) {
            adaptive_spin::end_wait(pause, true);
            return Ok(outcome);
        }
        if !ends.was_cut_short() {
            // If pages of the registry are gone, no other process could end this wait any more.
            context.check_whole()?;
        }
        ends.look_for_a_shutdown();
        if ends.have_come() {
            adaptive_spin::end_wait(pause, false);
            return Ok(if ends.forsaken { Outcome::Ready } else { Outcome::TimedOut });
        }
        let found = pause.is_none() && pause.insert(Pause::begin()).look(|| ends.is_over(items));
        if !found {
            sleep(&watched, items, &ends);
        }
    }
}

/// What the items of one wait need. An executor of 50 nodes waits for a thousand items, so one pass finds all of it.
struct Needs<'a> {
    /// The registries of the wait's context and of the items. There is one, unless they belong to several contexts.
    registries: SmallVec<[&'a Arc<Registry>; 1]>,
    /// Other contexts, whose doorbells the user's guard conditions ring.
    homes: SmallVec<[Arc<Context>; 1]>,
    /// An item stands for the graph.
    graph: bool,
    /// Another guard condition is among the items.
    guard: bool,
}

impl<'a> Needs<'a> {
    /// Asks for wake-ups for the items, and for the ends of streams if the caller waits for these.
    fn ask_to_be_rung(mode: InterruptMode, context: &'a Arc<Context>, items: &'a [Waitable<'_>]) -> Self {
        let registries = smallvec![context.registry()];
        let mut needs = Needs { registries, homes: SmallVec::new(), graph: false, guard: false };
        let doorbell = DoorbellId::of_thread();
        for item in items {
            item.listen(doorbell);
            if let Some(registry) = item.context_registry() {
                add_once(&mut needs.registries, registry);
            }
            match item {
                Waitable::Guard(guard) if guard.is_graph() => needs.graph = true,
                Waitable::Guard(guard) => {
                    needs.guard = true;
                    if let Some(home) = guard.home_beside(context) {
                        needs.homes.push(home);
                    }
                }
                // A caller that asks why a wait ended wants to know of streams that end.
                Waitable::Subscription(subscription) if mode == InterruptMode::UntilResumed => {
                    subscription.data_reader().watch_streams();
                }
                _ => {}
            }
        }
        needs
    }

    /// The registries whose doorbells can end the wait.
    fn registries(&self) -> SmallVec<[&Arc<Registry>; 1]> {
        let mut all: SmallVec<[&Arc<Registry>; 1]> = SmallVec::from_slice(&self.registries);
        self.homes.iter().for_each(|home| add_once(&mut all, home.registry()));
        all
    }
}

fn add_once<'a>(registries: &mut SmallVec<[&'a Arc<Registry>; 1]>, registry: &'a Arc<Registry>) {
    if !registries.iter().any(|known| Arc::ptr_eq(known, registry)) {
        registries.push(registry);
    }
}

/// What ends a wait although no item is ready.
struct Ends<'a> {
    at: Option<Instant>,
    context: &'a Context,
    /// The items include guard conditions. Executors learn of a shutdown by one, which is triggered after the shutdown.
    /// They treat the time-out of an endless wait as an error, so a shutdown alone must not end the wait.
    guarded: bool,
    mode: InterruptMode,
    /// The context was shut down during an endless wait. `at` says how long to wait for the guard conditions.
    forsaken: bool,
}

impl Ends<'_> {
    /// rclpy's handler of SIGTERM triggers a guard condition first, and then shuts down. A thread that is back in its
    /// wait in between misses the trigger. Executors look at the context after each wait, so a wait that ends without
    /// an item tells them.
    fn look_for_a_shutdown(&mut self) {
        if self.has_news_of_a_shutdown() {
            (self.at, self.forsaken) = (Some(Instant::now() + LAST_TRIGGER), true);
        }
    }

    fn has_news_of_a_shutdown(&self) -> bool {
        self.guarded && self.at.is_none() && self.mode == InterruptMode::Once && self.context.is_shut_down()
    }

    fn have_come(&self) -> bool {
        self.was_cut_short() || self.at.is_some_and(|end| end <= Instant::now())
    }

    /// Whether the thread has to stop polling.
    fn is_over(&self, items: &[Waitable<'_>]) -> bool {
        self.have_come()
            || self.has_news_of_a_shutdown()
            || self.mode.would_interrupt()
            || items.iter().any(|item| item.is_ready(self.mode))
    }

    /// The context was shut down, which wakes all its waits.
    fn was_cut_short(&self) -> bool {
        !self.guarded && self.context.is_shut_down()
    }
}

/// What a caller that knows of streams finds at a subscription: samples, or an event.
fn look_at_stream(subscription: &Subscription, data_reader: &DataReader) -> Report {
    // Ask for samples first. Then the look below also finds the end of a day that comes before these samples.
    let has_data = subscription.has_data();
    match data_reader.outcome_before_samples() {
        Some(outcome) => Report::Stream(outcome),
        None if has_data => Report::Ready,
        None => data_reader.stream_outcome().map_or(Report::Nothing, Report::Stream),
    }
}

/// Reports which items are ready, and consumes what it reports. Samples come before events of streams, except for
/// events behind which samples follow.
pub(super) fn look(mode: InterruptMode, items: &[Waitable<'_>], ready: &mut [bool]) -> Option<Outcome> {
    let mut found: Option<Outcome> = None;
    for (item, ready) in items.iter().zip(ready.iter_mut()) {
        let report = item.report(mode);
        *ready = !matches!(report, Report::Nothing);
        match report {
            Report::Nothing => {}
            Report::Ready => found = found.filter(|outcome| outcome.goes_on()).or(Some(Outcome::Ready)),
            Report::Stream(outcome) if outcome.goes_on() => found = Some(outcome),
            Report::Stream(outcome) => found = found.or(Some(outcome)),
        }
    }
    found
}

/// The earliest of: the end of the wait, the next look for killed processes, and what the items expect.
fn nearest(end: Option<Instant>, items: &[Waitable<'_>]) -> Option<Deadline> {
    let look_again = items.iter().any(Waitable::needs_the_living).then(|| Deadline::after(LOOK_FOR_THE_DEAD));
    let end = end.map(|end| Deadline::after(end.saturating_duration_since(Instant::now())));
    let expected = items.iter().filter_map(Waitable::next_moment).min().map(Deadline::at);
    [look_again, end, expected].into_iter().flatten().min()
}

/// Parks until a doorbell rings, unless something is ready by then.
fn sleep(watched: &[&Arc<Registry>], items: &[Waitable<'_>], ends: &Ends<'_>) {
    let parked: SmallVec<[Parked<'_>; 1]> = watched.iter().map(|registry| registry.park()).collect();
    // One more look, now that the thread is parked: whatever comes after this look wakes it.
    let whole = ends.context.check_whole().is_ok();
    if whole
        && !ends.was_cut_short()
        && !ends.has_news_of_a_shutdown()
        && !ends.mode.would_interrupt()
        && !items.iter().any(|item| item.is_ready(ends.mode))
    {
        let words: SmallVec<[_; 1]> = parked.iter().map(Parked::word).collect();
        // Compute the deadline after the look above, because that updates what the items expect. The caller looks
        // again, whatever ended the sleep.
        let _ = wait_any(&words, nearest(ends.at, items));
    }
}
