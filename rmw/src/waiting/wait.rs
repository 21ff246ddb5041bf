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
use shoal_shm::wait::{give_way, Outcome};

use crate::domain::adaptive_spin::{self, SlowWait};
use crate::domain::context::Context;
use crate::domain::lock_step::gate::Gate;
use crate::values::error::{Error, Result};
use crate::waiting::busy_loop;
use crate::waiting::interrupt_mode::InterruptMode;
use crate::waiting::items::{AllActive, Items};
use crate::waiting::lock_step;
use crate::waiting::sleeper::Sleeper;
use crate::waiting::waitable::{collect_ready, Item, Waitable};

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
    if ready.len() < items.len() {
        return Err(too_few_results(items.len(), ready.len()));
    }
    wait_for(mode, context, &mut AllActive { items, ready }, timeout)
}

#[inline]
pub(super) fn wait_for(
    mode: InterruptMode,
    context: &Arc<Context>,
    items: &mut impl Items,
    timeout: Option<Duration>,
) -> Result<Outcome> {
    context.check_not_forked()?;
    if mode == InterruptMode::UntilResumed {
        // A caller that asks why a wait ended wants to know of streams that end.
        for item in items.active() {
            item.waitable().watch_streams();
        }
    }
    let mut wait = Wait { mode, context, items, timeout, start: None };
    // A busy executor finds work at once, and need not prepare to sleep.
    if let Some(outcome) = wait.check() {
        lock_step::announce(items.active(), items.doorbell());
        adaptive_spin::end_wait(None, true);
        if busy_loop::is_examined() {
            give_way_if_stuck(context, items);
        }
        return Ok(outcome);
    }
    wait.poll_and_sleep()
}

#[inline(never)]
fn give_way_if_stuck(context: &Context, items: &mut impl Items) {
    let progress = items.progress_of_skipped(context);
    let (items, ready) = items.with_results();
    if busy_loop::is_stuck(progress, items, ready) {
        give_way();
    }
}

#[cold]
fn too_few_results(items: usize, room: usize) -> Error {
    Error::InvalidArgument(format!("the wait has {items} items, but the array of results has room for {room}"))
}

/// A wait in progress.
struct Wait<'w, I> {
    mode: InterruptMode,
    context: &'w Arc<Context>,
    items: &'w mut I,
    timeout: Option<Duration>,
    /// When the wait first needed the time. A wait that finds work at once reads no clock.
    start: Option<Deadline>,
}

impl<I: Items> Wait<'_, I> {
    /// The rest of a wait whose first check has found nothing ready.
    fn poll_and_sleep(&mut self) -> Result<Outcome> {
        let mut now = Deadline::now();
        let start = *self.start.get_or_insert(now);
        let end = self.timeout.map(|timeout| start.plus(timeout));
        let mut sleeper = Sleeper::new(self.mode, self.context, self.items, end);
        let mut pause: Option<SlowWait> = None;
        loop {
            if !self.context.is_usable() {
                sleeper.note_end_of_context(now)?;
            }
            if sleeper.at.is_some_and(|end| end <= now) {
                adaptive_spin::end_wait(pause, false);
                return Ok(if sleeper.ends_as_ready { Outcome::Ready } else { Outcome::TimedOut });
            }
            let mut outcome = None;
            let is_over = || {
                outcome = self.check();
                outcome.is_some()
            };
            let has_ended = pause.is_none() && pause.insert(SlowWait::begin_at(now)).poll(sleeper.at, is_over);
            if !has_ended {
                sleeper.sleep(self.items);
            }
            if let Some(outcome) = outcome.or_else(|| self.check()) {
                adaptive_spin::end_wait(pause, outcome != Outcome::Interrupted);
                return Ok(outcome);
            }
            now = Deadline::now();
        }
    }

    /// Reports an interruption, or the items that are ready. During a lock-step run (in which one thread of the domain
    /// works at a time), this first waits for the thread's turn.
    #[inline(never)]
    fn check(&mut self) -> Option<Outcome> {
        let Wait { mode, context, .. } = *self;
        context.registry().file_check().heed_alert();
        if let Some(outcome) = context.gate().and_then(|gate| self.wait_for_turn(gate)) {
            return Some(outcome);
        }
        if mode.is_interrupted() {
            self.items.with_results().1.fill(false);
            return Some(Outcome::Interrupted);
        }
        let of_skipped = self.items.collect_skipped(context).then_some(Outcome::Ready);
        if self.items.active().is_empty() {
            return of_skipped;
        }
        self.ask_active_items().or(of_skipped)
    }

    #[inline(never)]
    fn ask_active_items(&mut self) -> Option<Outcome> {
        let (items, ready) = self.items.with_results();
        if items.iter().any(|item| item.waitable().needs_sweeps()) {
            sweep(items);
        }
        collect_ready(self.mode, items, ready)
    }

    #[cold]
    fn wait_for_turn(&mut self, gate: &Gate) -> Option<Outcome> {
        let start = *self.start.get_or_insert_with(Deadline::now);
        let limit = self.timeout.map(|timeout| (timeout, start.plus(timeout)));
        self.items.activate_all();
        let (items, ready) = self.items.with_results();
        lock_step::wait(gate, self.mode, self.context, items, ready, limit)
    }
}

/// Checks for killed processes in the domains of the items that depend on them.
#[cold]
#[inline(never)]
fn sweep(items: &[impl Item]) {
    let mut swept = std::ptr::null();
    for registry in
        items.iter().map(Item::waitable).filter(Waitable::needs_sweeps).filter_map(|item| item.context_registry())
    {
        if std::mem::replace(&mut swept, Arc::as_ptr(registry)) != Arc::as_ptr(registry) {
            registry.sweep();
        }
    }
}
