//! Waiting: a thread checks all its items, and then sleeps on one futex word. That word is a
//! [`Doorbell`](shoal_shm::doorbell::Doorbell). The end of a [stream](crate::StreamWriter) can end a wait, too.
//!
//! 1. A waiter marks itself as parked, executes a fence, checks every item, and only then sleeps on the word's value.
//! 2. The thread that makes an item ready marks it, executes a fence, and checks whether a waiter is parked.
//!
//! So one of the two sees the other. A wait consumes only what it reports, such as a trigger, and only when it returns.
//! It checks its *active* items directly; a [cache](super::cache) may *skip* the others with a cheaper test.

use std::sync::Arc;
use std::time::{Duration, Instant};

use shoal_shm::futex::Deadline;
use shoal_shm::timeline::Step;
use shoal_shm::wait::{Outcome, yield_unless_real_time};

use crate::domain::context::Context;
use crate::domain::lock_step::gate::Gate;
use crate::domain::wakeup::adaptive_spin::{self, SlowWait};
use crate::values::error::{Error, Result};
use crate::waiting::interrupt_mode::InterruptMode;
use crate::waiting::items::{AllActive, Items, OtherContexts};
use crate::waiting::sleeper::{SHUTDOWN_TRIGGER_TIMEOUT, Sleeper};
use crate::waiting::waitable::{Item, Waitable, collect_ready};
use crate::waiting::{busy_loop, lock_step};

/// How often [`wait_without_context`] polls the guard conditions.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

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

/// Like [`wait`], with a choice of what an interruption does. [`Outcome::Interrupted`] takes precedence over ready
/// items, and consumes nothing. Ready items take precedence over the end of a stream.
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
    if ready.len() < items.len() {
        return Err(too_few_results(items.len(), ready.len()));
    }
    let outcome = wait_for(mode, context, &mut AllActive { items, ready, others: OtherContexts::default() }, timeout)?;
    record_return(context, timeout, false);
    Ok(outcome)
}

/// Records the return of a wait in the timeline, from which `shoal` computes callback times. `has_takes`: the caller
/// has messages to take besides its other work. If it only has takes, it need not call this.
#[inline(never)]
pub(super) fn record_return(context: &Context, timeout: Option<Duration>, has_takes: bool) {
    if has_takes {
        context.registry().timeline().record(Step::Both, 0, 0);
    } else if timeout != Some(Duration::ZERO) {
        context.registry().timeline().record(Step::Return, 0, Deadline::now().nanos());
    }
}

#[inline(always)]
pub(super) fn wait_for(
    mode: InterruptMode,
    context: &Arc<Context>,
    items: &mut impl Items,
    timeout: Option<Duration>,
) -> Result<Outcome> {
    context.check_not_forked()?;
    if mode == InterruptMode::UntilResumed {
        // This mode also reports the ends of streams, so the subscriptions must track them.
        for item in items.active() {
            item.waitable().watch_streams();
        }
    }
    let mut limit = TimeLimit { timeout, end: None };
    // A busy executor finds work at once. It then reads no clock, and does not prepare to sleep.
    let mut sleeper = None;
    let mut slow_wait: Option<SlowWait> = None;
    let outcome = loop {
        if let Some(outcome) = check(mode, context, items, &mut limit) {
            break outcome;
        }
        let now = Deadline::now();
        let sleeper = sleeper.get_or_insert_with(|| Sleeper::new(mode, context, items, limit.end(now)));
        if !context.is_usable() {
            sleeper.on_context_ended(now)?;
        }
        if sleeper.deadline.is_some_and(|end| end <= now) {
            if slow_wait.is_none() {
                context.registry().timeline().record(Step::Poll, items.wait_set(), now.nanos());
            }
            adaptive_spin::end_wait(slow_wait, false);
            return Ok(if sleeper.ends_as_ready { Outcome::Ready } else { Outcome::TimedOut });
        }
        let slow_wait = slow_wait.get_or_insert_with(|| {
            context.registry().timeline().record(Step::Wait, items.wait_set(), now.nanos());
            SlowWait::begin_at(now)
        });
        // Spin for a moment if that is likely to be cheaper than sleeping. Either way, the loop checks again.
        if !slow_wait.poll(sleeper.deadline, || !sleeper.may_sleep(items)) {
            sleeper.sleep(items);
        }
    };
    if slow_wait.is_some() {
        adaptive_spin::end_wait(slow_wait, outcome != Outcome::Interrupted);
    } else {
        end_at_once(context, items, timeout);
    }
    Ok(outcome)
}

/// Ends a wait whose first check has found something.
#[inline(never)]
fn end_at_once(context: &Context, items: &mut impl Items, timeout: Option<Duration>) {
    let timeline = context.registry().timeline();
    if timeout == Some(Duration::ZERO) {
        timeline.record(Step::Poll, items.wait_set(), Deadline::now().nanos());
    } else {
        timeline.record(Step::Find, items.wait_set(), 0);
    }
    // Register as a waiter anyway, so that a later lock-step run sees that an executor serves these endpoints.
    lock_step::announce(items.active(), items.doorbell());
    adaptive_spin::end_wait(None, true);
    // A thread whose waits keep returning the same unread messages has to yield to the thread that takes them.
    if busy_loop::is_examined() {
        yield_if_stuck(context, items);
    }
}

#[inline(never)]
fn yield_if_stuck(context: &Context, items: &mut impl Items) {
    let progress = items.progress_of_skipped(context);
    let (items, ready) = items.with_results();
    if busy_loop::is_stuck(progress, items, ready) {
        yield_unless_real_time();
    }
}

#[cold]
fn too_few_results(items: usize, capacity: usize) -> Error {
    Error::InvalidArgument(format!("the wait has {items} items, but the array of results has room for {capacity}"))
}

/// The time-out of a wait. It counts from the moment at which the wait first needs the time.
struct TimeLimit {
    timeout: Option<Duration>,
    end: Option<Deadline>,
}

impl TimeLimit {
    #[inline]
    fn end(&mut self, now: Deadline) -> Option<Deadline> {
        let timeout = self.timeout?;
        Some(*self.end.get_or_insert_with(|| now.plus(timeout)))
    }
}

/// Reports an interruption, or the items that are ready. During a lock-step run, this first waits for the thread's
/// turn.
#[inline(always)]
fn check(mode: InterruptMode, context: &Context, items: &mut impl Items, limit: &mut TimeLimit) -> Option<Outcome> {
    // Check the domain's files if another process has found that some were removed.
    context.registry().file_check().check_alert();
    if let Some(outcome) = context.gate().and_then(|gate| wait_for_turn(gate, mode, context, items, limit)) {
        return Some(outcome);
    }
    if mode.is_interrupted() {
        items.with_results().1.fill(false);
        return Some(Outcome::Interrupted);
    }
    let skipped_outcome = items.collect_skipped(context).then_some(Outcome::Ready);
    if items.active().is_empty() {
        return skipped_outcome;
    }
    check_active_items(mode, items).or(skipped_outcome)
}

#[inline(never)]
fn check_active_items(mode: InterruptMode, items: &mut impl Items) -> Option<Outcome> {
    let (items, ready) = items.with_results();
    if items.iter().any(|item| item.waitable().needs_sweeps()) {
        sweep(items);
    }
    collect_ready(mode, items, ready)
}

#[cold]
fn wait_for_turn(
    gate: &Gate,
    mode: InterruptMode,
    context: &Context,
    items: &mut impl Items,
    limit: &mut TimeLimit,
) -> Option<Outcome> {
    let limit = limit.timeout.zip(limit.end(Deadline::now()));
    items.activate_all();
    let (items, ready) = items.with_results();
    lock_step::wait(gate, mode, context, items, ready, limit)
}

/// Checks for killed processes in the domains of the items that depend on them.
#[cold]
#[inline(never)]
fn sweep(items: &[impl Item]) {
    let mut swept = std::ptr::null();
    for registry in
        items.iter().map(Item::waitable).filter(Waitable::needs_sweeps).filter_map(|item| item.context_registry())
    {
        if swept != Arc::as_ptr(registry) {
            swept = Arc::as_ptr(registry);
            registry.sweep();
        }
    }
}

/// Like [`wait_in`], for when every context of the caller was finalized. Only guard conditions of
/// the user can still be set. There is no futex word of a context to sleep on, so this function polls the conditions. A
/// wait without a timeout ends soon, as every wait does after a shutdown.
#[cold]
pub(super) fn wait_without_context(
    mode: InterruptMode,
    items: &[impl Item],
    ready: &mut [bool],
    timeout: Option<Duration>,
) -> Outcome {
    let end = Instant::now().checked_add(timeout.unwrap_or(SHUTDOWN_TRIGGER_TIMEOUT));
    loop {
        if mode.is_interrupted() {
            ready.fill(false);
            return Outcome::Interrupted;
        }
        if let Some(outcome) = collect_ready(mode, items, ready) {
            return outcome;
        }
        let left = end.map_or(POLL_INTERVAL, |end| end.saturating_duration_since(Instant::now()));
        if items.is_empty() || left.is_zero() {
            return if timeout.is_none() && !items.is_empty() { Outcome::Ready } else { Outcome::TimedOut };
        }
        std::thread::sleep(left.min(POLL_INTERVAL));
    }
}
