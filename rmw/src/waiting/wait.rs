//! Waiting: a thread checks all its items, and then sleeps on one futex word. That word is a *doorbell*: any process
//! can *ring* it to wake the thread. A *stream* is the sequence of one publisher's samples, and its end can end a wait,
//! too.
//!
//! 1. A waiter marks itself as parked, executes a fence, checks every item, and only then sleeps on the word's value.
//! 2. The thread that makes an item ready marks it, executes a fence, and checks whether a waiter is parked.
//!
//! So one of the two sees the other. Nothing is consumed before the wait ends, and only what is reported is consumed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use shoal_registry::Registry;
use shoal_shm::doorbell::{DoorbellId, Parked};
use shoal_shm::futex::{wait_any, Deadline};
use shoal_shm::wait::Outcome;
use smallvec::{smallvec, SmallVec};

use crate::domain::adaptive_spin::{self, SlowWait};
use crate::domain::context::Context;
use crate::domain::marks::SWEEP_PERIOD;
use crate::values::error::{Error, Result};
use crate::waiting::interrupt_mode::InterruptMode;
use crate::waiting::lock_step;
use crate::waiting::waitable::{collect_ready, Waitable};

/// How long a wait without a timeout continues after a shutdown, so that a guard condition can report the shutdown.
pub(super) const LAST_TRIGGER: Duration = Duration::from_secs(1);

/// Waits until an item is ready or the time is over. `ready[i]` says whether `items[i]` is.
///
/// `timeout`: `None` waits forever, and zero only polls. A signal neither ends nor prolongs the wait, unless its
/// handler requests an interruption. An interruption of the process ends one wait of each thread
/// ([`InterruptMode::Once`]).
///
/// A shutdown of the context ends the wait as [`Outcome::TimedOut`], unless a guard condition is among the items:
/// executors learn of a shutdown through a guard condition. If no guard condition is triggered after the shutdown, a
/// wait without a timeout ends as [`Outcome::Ready`] with no item ready.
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

/// Like [`wait`], with a choice of what an interruption does. [`Outcome::Interrupted`] comes before items that are
/// ready, and consumes nothing. The outcome of a stream comes after items that are ready.
///
/// # Errors
/// The same as for [`wait`].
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
        return Err(Error::InvalidArgument(format!(
            "the wait has {} items, but the array of results has room for {}",
            items.len(),
            ready.len()
        )));
    }
    let at = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
    if mode == InterruptMode::UntilResumed {
        // A caller that asks why a wait ended wants to know of streams that end.
        items.iter().for_each(Waitable::watch_streams);
    }
    // A busy executor finds work at once, and need not ask for wake-ups.
    match step_or_collect(mode, context, items, ready, at) {
        Some(outcome) => {
            if timeout == Some(Duration::ZERO) {
                lock_step::announce_poll(items, ready);
            }
            adaptive_spin::end_wait(None, true);
            Ok(outcome)
        }
        None => wait_slow(mode, context, items, ready, at),
    }
}

/// The rest of a wait whose first check has found nothing ready.
fn wait_slow(
    mode: InterruptMode,
    context: &Arc<Context>,
    items: &[Waitable<'_>],
    ready: &mut [bool],
    at: Option<Instant>,
) -> Result<Outcome> {
    let homes: SmallVec<[Arc<Context>; 1]> = items.iter().filter_map(|item| item.home_beside(context)).collect();
    let watched = watched_registries(context, &homes, items);
    ask_to_be_rung(&watched, items);
    let mut ends = EndConditions::new(mode, context, items, at);
    let mut pause: Option<SlowWait> = None;
    loop {
        if !ends.was_cut_short() {
            // Fail if the domain's registry file was truncated, because no other process could end this wait any more.
            context.check_whole()?;
        }
        ends.check_shutdown();
        if ends.are_met() {
            adaptive_spin::end_wait(pause, false);
            return Ok(if ends.ends_as_ready { Outcome::Ready } else { Outcome::TimedOut });
        }
        let found = pause.is_none() && pause.insert(SlowWait::begin()).poll(|| ends.is_over(items));
        if !found {
            sleep(&watched, items, &ends);
        }
        if let Some(outcome) = step_or_collect(mode, context, items, ready, at) {
            adaptive_spin::end_wait(pause, outcome != Outcome::Interrupted);
            return Ok(outcome);
        }
    }
}

/// During a lock-step run (in which one thread of the domain works at a time), waits for the thread's turn. Otherwise
/// as [`sweep_and_collect`].
#[inline]
fn step_or_collect(
    mode: InterruptMode,
    context: &Context,
    items: &[Waitable<'_>],
    ready: &mut [bool],
    at: Option<Instant>,
) -> Option<Outcome> {
    context.registry().heed_alert();
    let stepped = context.gate().and_then(|gate| lock_step::wait(gate, mode, context, items, ready, at));
    stepped.or_else(|| sweep_and_collect(mode, items, ready))
}

/// Like [`collect_ready`], but first checks for an interruption, and sweeps for killed processes if an item depends on
/// them.
fn sweep_and_collect(mode: InterruptMode, items: &[Waitable<'_>], ready: &mut [bool]) -> Option<Outcome> {
    if mode.is_interrupted() {
        ready.fill(false);
        return Some(Outcome::Interrupted);
    }
    let mut swept = std::ptr::null();
    for registry in items.iter().filter(|item| item.needs_sweeps()).filter_map(Waitable::context_registry) {
        if std::mem::replace(&mut swept, Arc::as_ptr(registry)) != Arc::as_ptr(registry) {
            registry.sweep();
        }
    }
    collect_ready(mode, items, ready)
}

/// Asks for wake-ups for the items, and for the graph if the caller waits for it.
fn ask_to_be_rung(watched: &[&Arc<Registry>], items: &[Waitable<'_>]) {
    let doorbell = DoorbellId::of_thread();
    items.iter().for_each(|item| item.listen(doorbell));
    if items.iter().any(Waitable::is_graph) {
        watched.iter().for_each(|registry| registry.watch_graph());
    }
}

/// The conditions that end a wait although no item is ready.
struct EndConditions<'a> {
    at: Option<Instant>,
    context: &'a Context,
    /// Whether the items include guard conditions. Executors learn of a shutdown through a guard condition that is
    /// triggered after the shutdown. They treat the time-out of an endless wait as an error, so a shutdown alone must
    /// not end the wait.
    guarded: bool,
    mode: InterruptMode,
    /// Whether the context was shut down during an endless wait. `at` then says how long to wait for the guard
    /// conditions.
    ends_as_ready: bool,
}

impl<'a> EndConditions<'a> {
    fn new(mode: InterruptMode, context: &'a Context, items: &[Waitable<'_>], at: Option<Instant>) -> Self {
        let guarded = items.iter().any(|item| matches!(item, Waitable::Guard(guard) if !guard.is_graph()));
        Self { at, context, guarded, mode, ends_as_ready: false }
    }

    /// After a shutdown, gives an endless wait a time limit. rclpy's handler of SIGTERM triggers a guard condition
    /// first, and then shuts down. A thread that is back in its wait in between misses the trigger. Executors check the
    /// context after each wait, so ending the wait without a ready item is enough to inform them.
    fn check_shutdown(&mut self) {
        if self.has_unseen_shutdown() {
            (self.at, self.ends_as_ready) = (Some(Instant::now() + LAST_TRIGGER), true);
        }
    }

    fn has_unseen_shutdown(&self) -> bool {
        self.guarded && self.at.is_none() && self.mode == InterruptMode::Once && self.context.is_shut_down()
    }

    fn are_met(&self) -> bool {
        self.was_cut_short() || self.at.is_some_and(|end| end <= Instant::now())
    }

    /// Whether the thread has to stop polling.
    fn is_over(&self, items: &[Waitable<'_>]) -> bool {
        self.are_met()
            || self.has_unseen_shutdown()
            || self.mode.would_interrupt()
            || items.iter().any(|item| item.is_ready(self.mode))
    }

    /// Whether a shutdown of the context ends this wait at once. That is so if the wait has no guard conditions.
    fn was_cut_short(&self) -> bool {
        !self.guarded && self.context.is_shut_down()
    }
}

/// The registries whose doorbells can end the wait. There is one, unless the items belong to several contexts.
fn watched_registries<'a>(
    context: &'a Arc<Context>,
    homes: &'a [Arc<Context>],
    items: &'a [Waitable<'_>],
) -> SmallVec<[&'a Arc<Registry>; 1]> {
    let mut watched: SmallVec<[&Arc<Registry>; 1]> = smallvec![context.registry()];
    let homes = homes.iter().map(|home| home.registry());
    for registry in homes.chain(items.iter().filter_map(Waitable::context_registry)) {
        if !watched.iter().any(|known| Arc::ptr_eq(known, registry)) {
            watched.push(registry);
        }
    }
    watched
}

/// When to wake up: the earliest of the end of the wait, the next sweep for killed processes, and the times at which
/// items may become ready by themselves.
fn nearest(end: Option<Instant>, items: &[Waitable<'_>]) -> Option<Deadline> {
    let next_sweep = items.iter().any(Waitable::needs_sweeps).then(|| Deadline::after(SWEEP_PERIOD));
    let end = end.map(|end| Deadline::after(end.saturating_duration_since(Instant::now())));
    let expected = items.iter().filter_map(Waitable::next_moment).min().map(Deadline::at);
    [next_sweep, end, expected].into_iter().flatten().min()
}

/// Parks until a doorbell rings, unless something is ready by then.
fn sleep(watched: &[&Arc<Registry>], items: &[Waitable<'_>], ends: &EndConditions<'_>) {
    let parked: SmallVec<[Parked<'_>; 1]> = watched.iter().map(|registry| registry.park()).collect();
    // Check once more now that the thread is parked: anything that arrives after this check wakes the thread.
    let whole = ends.context.check_whole().is_ok();
    if whole
        && ends.context.gate().is_none()
        && !ends.was_cut_short()
        && !ends.has_unseen_shutdown()
        && !ends.mode.would_interrupt()
        && !items.iter().any(|item| item.is_ready(ends.mode))
    {
        let words: SmallVec<[_; 1]> = parked.iter().map(Parked::word).collect();
        // Compute the deadline after the check above, because that check updates the items' next times. The caller
        // checks again, whatever ended the sleep.
        let _ = wait_any(&words, nearest(ends.at, items));
    }
}
