//! Waiting: a thread checks all its items, and then sleeps on one futex word. That word is a
//! [`Doorbell`](shoal_shm::doorbell::Doorbell). The end of a [stream](crate::StreamWriter) can end a wait, too.
//!
//! 1. A waiter marks itself as parked, executes a fence, checks every item, and only then sleeps on the word's value.
//! 2. The thread that makes an item ready marks it, executes a fence, and checks whether a waiter is parked.
//!
//! So one of the two sees the other. Nothing is consumed before the wait ends, and only what is reported is consumed.

use std::sync::Arc;
use std::time::Duration;

use shoal_shm::futex::Deadline;
use shoal_shm::wait::Outcome;

use crate::domain::adaptive_spin::{self, SlowWait};
use crate::domain::context::Context;
use crate::values::error::{Error, Result};
use crate::waiting::interrupt_mode::InterruptMode;
use crate::waiting::lock_step;
use crate::waiting::sleeper::Sleeper;
use crate::waiting::waitable::{collect_ready, Waitable};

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
    let at = timeout.map(|timeout| if timeout.is_zero() { Deadline::at(0) } else { Deadline::after(timeout) });
    if mode == InterruptMode::UntilResumed {
        // A caller that asks why a wait ended wants to know of streams that end.
        for item in items {
            item.watch_streams();
        }
    }
    // A busy executor finds work at once, and need not prepare to sleep.
    match step_or_collect(mode, context, items, ready, timeout, at) {
        Some(outcome) => {
            lock_step::announce(items);
            adaptive_spin::end_wait(None, true);
            Ok(outcome)
        }
        None => wait_slow(mode, context, items, ready, timeout, at),
    }
}

/// The rest of a wait whose first check has found nothing ready.
fn wait_slow(
    mode: InterruptMode,
    context: &Arc<Context>,
    items: &[Waitable<'_>],
    ready: &mut [bool],
    timeout: Option<Duration>,
    at: Option<Deadline>,
) -> Result<Outcome> {
    let mut sleeper = Sleeper::new(mode, context, items, at);
    let mut pause: Option<SlowWait> = None;
    loop {
        if !sleeper.was_cut_short() {
            // Fail if the domain's registry file was truncated, because no other process could end this wait any more.
            context.check_whole()?;
        }
        let now = Deadline::now();
        sleeper.check_shutdown(now);
        if sleeper.was_cut_short() || sleeper.at.is_some_and(|end| end <= now) {
            adaptive_spin::end_wait(pause, false);
            return Ok(if sleeper.ends_as_ready { Outcome::Ready } else { Outcome::TimedOut });
        }
        let is_over = || sleeper.at.is_some_and(Deadline::passed) || sleeper.must_stay_awake();
        let found = pause.is_none() && pause.insert(SlowWait::begin_at(now)).poll(is_over);
        if !found {
            sleeper.sleep();
        }
        if let Some(outcome) = step_or_collect(mode, context, items, ready, timeout, at) {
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
    timeout: Option<Duration>,
    at: Option<Deadline>,
) -> Option<Outcome> {
    context.registry().heed_alert();
    if let Some(gate) = context.gate() {
        if let Some(outcome) = lock_step::wait(gate, mode, context, items, ready, timeout.zip(at)) {
            return Some(outcome);
        }
    }
    sweep_and_collect(mode, items, ready)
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
