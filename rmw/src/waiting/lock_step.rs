//! A wait during a lock-step run, in which a player (the process that replays a bag) lets one thread work at a time.
//! The thread sleeps in its context's *gate* until it is chosen. The gate then passes a `Scope`, which names at most
//! one endpoint. The wait reports no other endpoint of that context, even if more are ready.

use std::sync::Arc;
use std::time::{Duration, Instant};

use shoal_registry::SlotId;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::futex::Deadline;
use shoal_shm::wait::Outcome;
use smallvec::SmallVec;

use crate::domain::callbacks::interface::Countable;
use crate::domain::context::Context;
use crate::domain::lock_step::countdown::TimedWait;
use crate::domain::lock_step::gate::{Gate, GateResult, Scope, Waiter};
use crate::domain::lock_step::thread::Awaited;
use crate::entities::events::status::EventKind;
use crate::waiting::interrupt_mode::InterruptMode;
use crate::waiting::waitable::{Item, Waitable, collect_ready};

/// Registers the thread as a waiter on each endpoint, even if it finds work and never sleeps. A run that begins later
/// can then tell that an executor serves these endpoints. After the first wait it is one load for each endpoint.
#[inline]
pub(super) fn announce(items: &[impl Item], doorbell: DoorbellId) {
    for item in items.iter().map(Item::waitable) {
        if matches!(item, Waitable::Subscription(_) | Waitable::Service(_) | Waitable::Client(_)) {
            item.listen(doorbell);
        }
    }
}

/// Waits until an item may be reported, or until the wait times out. `limit` is the caller's timeout and its deadline.
/// `None`: the run is over, or the wait was interrupted or shut down; the caller goes on as usual.
#[cold]
pub(super) fn wait(
    gate: &Gate,
    mode: InterruptMode,
    context: &Context,
    items: &[impl Item],
    ready: &mut [bool],
    limit: Option<(Duration, Deadline)>,
) -> Option<Outcome> {
    let items: &[_] = &items.iter().map(Item::waitable).collect::<Vec<_>>();
    let timed = limit.map(|(timeout, end)| {
        let waited = timeout.saturating_sub(end.remaining());
        let now = Instant::now();
        TimedWait { timeout, began: now.checked_sub(waited).unwrap_or(now) }
    });
    // Register this thread as a waiter on each item. The process that drives the run gives turns only for endpoints
    // that have a waiter.
    for item in items {
        item.listen(DoorbellId::of_thread());
    }
    ready.fill(false);
    match gate.pass(context.registry(), &mut GatedWait { mode, context, items, ready, timed }) {
        GateResult::Found(outcome) => Some(outcome),
        GateResult::TimedOut => Some(Outcome::TimedOut),
        GateResult::Released => None,
    }
}

/// Whether changes of the graph make the item ready. Such an item is reported only in a turn, because a node may react
/// to it by subscribing.
fn follows_graph(item: &Waitable<'_>) -> bool {
    item.is_graph() || matches!(item, Waitable::Event(event) if event.kind() == EventKind::Matched)
}

struct GatedWait<'a> {
    mode: InterruptMode,
    context: &'a Context,
    items: &'a [Waitable<'a>],
    ready: &'a mut [bool],
    timed: Option<TimedWait>,
}

impl GatedWait<'_> {
    /// The slot of a subscription, service or client of the waiting context.
    fn endpoint(&self, item: &Waitable<'_>) -> Option<SlotId> {
        let slot = match item {
            Waitable::Subscription(subscription) => subscription.data_reader().slot(),
            Waitable::Service(service) => service.slot(),
            Waitable::Client(client) => client.slot(),
            Waitable::Relay(_) | Waitable::Guard(_) | Waitable::Event(_) => return None,
        };
        item.context_registry().is_some_and(|own| Arc::ptr_eq(own, self.context.registry())).then_some(slot)
    }

    /// An endpoint is reported only if the turn is for it. Other items always are, except graph changes between turns.
    fn may_report(&self, item: &Waitable<'_>, scope: Scope) -> bool {
        match self.endpoint(item) {
            Some(slot) => scope == Scope::Turn(Some(slot)),
            None => scope != Scope::BetweenTurns || !follows_graph(item),
        }
    }
}

impl Waiter for GatedWait<'_> {
    type Found = Outcome;

    fn doorbell(&self) -> DoorbellId {
        DoorbellId::of_thread()
    }

    fn deadline(&self) -> Option<Instant> {
        self.timed?.end()
    }

    fn interest(&self) -> Awaited {
        let is_poll = self.deadline().is_some_and(|at| at <= Instant::now());
        let mut interest = Awaited { timed: self.timed, is_poll, ..Awaited::default() };
        let generation = self.context.registry().graph().graph_generation();
        for item in self.items {
            match (item, self.endpoint(item)) {
                (Waitable::Subscription(subscription), Some(slot)) => {
                    interest.endpoints.push((slot, subscription.data_reader().queue_depth()));
                }
                (_, Some(slot)) => interest.endpoints.push((slot, None)),
                _ if follows_graph(item) => {
                    // If the item is ready, record an older generation, so that the schedule sees a change at once.
                    let known = generation.wrapping_sub(item.is_ready(self.mode).into());
                    interest.graph = Some(interest.graph.map_or(known, |other| other.min(known)));
                }
                (Waitable::Guard(guard), _) => interest.triggers.push(guard.shared_trigger().clone()),
                _ => {}
            }
        }
        interest
    }

    fn must_leave(&self) -> bool {
        self.context.check().is_err() || self.mode.would_interrupt()
    }

    fn collect(&mut self, scope: Scope) -> Option<Outcome> {
        let allowed = self.items.iter().copied().enumerate().filter(|(_, item)| self.may_report(item, scope));
        let (indices, items): (SmallVec<_, 16>, SmallVec<_, 16>) = allowed.unzip();
        let mut ready: SmallVec<bool, 16> = std::iter::repeat_n(false, items.len()).collect();
        let outcome = collect_ready(self.mode, &items, &mut ready)?;
        for (index, ready) in indices.into_iter().zip(ready) {
            self.ready[index] = ready;
        }
        Some(outcome)
    }
}
