//! Puts a thread to sleep whose wait has found nothing ready: registers it for wake-ups, parks it, and computes its
//! timeout. It also decides how a shutdown ends the wait.
//!
//! The *items* are the subscriptions, guard conditions and so on of the wait. A cached wait *skips* the idle items, and
//! checks only the *active* ones. If active items belong to other contexts (`others`), the thread parks in those too.

use std::sync::Arc;
use std::time::Duration;

use shoal_shm::doorbell::Parked;
use shoal_shm::futex::{Deadline, wait_any};

use crate::domain::context::Context;
use crate::domain::wakeup::unread_marks::SWEEP_PERIOD;
use crate::values::error::Result;
use crate::waiting::interrupt_mode::InterruptMode;
use crate::waiting::items::Items;
use crate::waiting::waitable::{Item, Waitable};

/// How long a wait without a timeout continues after a shutdown, so that a guard condition can report the shutdown.
pub(super) const SHUTDOWN_TRIGGER_TIMEOUT: Duration = Duration::from_secs(1);

/// A waiting thread that is registered for wake-ups at its items.
pub(super) struct Sleeper<'a> {
    mode: InterruptMode,
    context: &'a Arc<Context>,
    /// When the wait times out.
    pub(super) deadline: Option<Deadline>,
    /// Whether reaching `deadline` counts as `Ready` instead of a timeout. Set if a shutdown gave the wait its
    /// deadline.
    pub(super) ends_as_ready: bool,
    /// Whether the items include guard conditions. Executors learn of a shutdown through a guard condition that is
    /// triggered after the shutdown. They treat the time-out of a wait without a timeout as an error, so a shutdown
    /// alone must not end the wait.
    has_guards: bool,
    has_seen_shutdown: bool,
}

/// Registers the thread for wake-ups at the active items. Returns whether a user's guard condition is among the items.
#[inline(never)]
fn listen(context: &Arc<Context>, items: &mut impl Items) -> bool {
    let doorbell = items.doorbell();
    let (items, others) = items.with_others();
    let mut waits_for_graph = false;
    let mut has_guards = false;
    for item in items.iter().map(Item::waitable) {
        item.listen(doorbell);
        if let Some(registry) = item.context_registry() {
            others.add(registry, context);
        }
        let Waitable::Guard(guard) = item else { continue };
        waits_for_graph |= guard.is_graph();
        has_guards |= !guard.is_graph();
        if let Some(other) = guard.other_context(context) {
            others.add(other.registry(), context);
            others.contexts.push(other);
        }
    }
    if waits_for_graph {
        context.registry().watch_graph();
        for registry in &others.registries {
            registry.watch_graph();
        }
    }
    has_guards
}

impl<'a> Sleeper<'a> {
    #[inline(always)]
    pub(super) fn new(
        mode: InterruptMode,
        context: &'a Arc<Context>,
        items: &mut impl Items,
        deadline: Option<Deadline>,
    ) -> Self {
        let has_active_guard = !items.active().is_empty() && listen(context, items);
        let has_guards = has_active_guard || items.skips_guard();
        Sleeper { mode, context, deadline, ends_as_ready: false, has_guards, has_seen_shutdown: false }
    }

    /// Reacts to a shutdown. A wait without guard conditions ends at the shutdown's deadline. A wait with guard
    /// conditions normally ends by a trigger, but gets a time limit if it has none: rclpy's SIGTERM handler triggers
    /// first and then shuts down, so a thread that is already back in its wait gets no second trigger. Executors check
    /// the context after each wait, so returning without a ready item is enough to inform them.
    ///
    /// # Errors
    /// The domain's registry file was truncated, so no other process could end this wait any more.
    #[cold]
    pub(super) fn on_context_ended(&mut self, now: Deadline) -> Result<()> {
        let Some(end) = self.context.shutdown_deadline() else { return self.context.check_intact() };
        self.has_seen_shutdown = true;
        if !self.has_guards {
            self.deadline = Some(self.deadline.map_or(end, |at| at.min(end)));
        } else if self.deadline.is_none() && self.mode == InterruptMode::Once {
            self.deadline = Some(now.plus(SHUTDOWN_TRIGGER_TIMEOUT));
            self.ends_as_ready = true;
        }
        self.context.check_intact()
    }

    /// Whether an item is ready, or the wait has to react to a shutdown or an interruption.
    #[inline(always)]
    fn must_stay_awake(&self, items: &impl Items) -> bool {
        (self.context.is_shut_down() && !self.has_seen_shutdown)
            || self.mode.would_interrupt()
            || (!items.active().is_empty() && is_any_ready(self.mode, items.active()))
            || items.is_skipped_item_due(self.context)
    }

    /// Parks until a doorbell rings, unless something is ready by then. The caller checks again, whatever ended the
    /// sleep.
    #[inline(always)]
    pub(super) fn sleep(&self, items: &impl Items) {
        let own = self.context.registry().park_at(items.doorbell());
        if items.others().registries.is_empty() {
            if self.may_sleep(items) {
                let end = if items.active().is_empty() { self.deadline } else { self.wake_up_time(items.active()) };
                self.context.read_ahead().sleep(self.context.registry(), &own, items.doorbell(), end);
            }
        } else {
            self.sleep_in_several_contexts(own, items);
        }
    }

    #[cold]
    fn sleep_in_several_contexts(&self, own: Parked<'_>, items: &impl Items) {
        let mut parked = vec![own];
        parked.extend(items.others().registries.iter().map(|registry| registry.park()));
        if self.may_sleep(items) {
            let words: Vec<_> = parked.iter().map(Parked::word).collect();
            wait_any(&words, self.wake_up_time(items.active()));
        }
    }

    /// Whether a check would find nothing to do. If the thread has parked, anything that arrives later wakes it.
    #[inline(always)]
    pub(super) fn may_sleep(&self, items: &impl Items) -> bool {
        // Do not sleep here if the registry file was truncated, or in a lock-step run, where threads wait at a gate.
        self.context.registry().is_whole() && self.context.gate().is_none() && !self.must_stay_awake(items)
    }

    /// The earliest of the end of the wait, the next sweep for killed processes, and the times at which items may
    /// become ready by themselves. Call this after [`may_sleep`](Self::may_sleep), which updates the items' times.
    #[inline(never)]
    fn wake_up_time(&self, items: &[impl Item]) -> Option<Deadline> {
        let mut earliest = self.deadline;
        let mut include = |time: Deadline| earliest = Some(earliest.map_or(time, |earliest| earliest.min(time)));
        let mut needs_sweeps = false;
        for item in items.iter().map(Item::waitable) {
            needs_sweeps |= item.needs_sweeps();
            if let Some(time) = item.next_due_time() {
                include(Deadline::at(time));
            }
        }
        if needs_sweeps {
            include(Deadline::after(SWEEP_PERIOD));
        }
        earliest
    }
}

#[inline(never)]
fn is_any_ready(mode: InterruptMode, items: &[impl Item]) -> bool {
    items.iter().any(|item| item.waitable().is_ready(mode))
}
