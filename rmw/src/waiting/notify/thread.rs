//! The context's callback thread. The thread counts the arrivals of each callback's [`Entry`], and calls the callback
//! if there are new ones. One pass over the entries that may have some is a *round*. It queues the calls, which are
//! then made in the order of sending.

use std::sync::{Arc, Weak};

use shoal_registry::Registry;
use shoal_shm::background;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::futex::Deadline;
use shoal_shm::sync::MutexGuard;
use shoal_shm::unread::Groups;

use super::call_queue::{Call, CallQueue};
use super::lock_step;
use super::notifier::Notifier;
use super::state::State;
use crate::domain::callbacks::interface::CallbackKey;
use crate::domain::wakeup::unread_marks::SWEEP_PERIOD;
use crate::values::clock::mono_ns;
use crate::values::error::{Error, Result};

/// Callbacks are user code, so they get the default stack of a C program's threads.
const STACK_BYTES: usize = 8 << 20;

/// Starts the thread if there is none.
pub(super) fn start(notifier: &Arc<Notifier>, state: &mut State, registry: &Arc<Registry>) -> Result<()> {
    if state.thread.is_some() {
        return Ok(());
    }
    let failed =
        |source: std::io::Error| Error::Other(format!("cannot start the thread that runs callbacks: {source}"));
    let (notifier, registry) = (notifier.clone(), Arc::downgrade(registry));
    let builder = std::thread::Builder::new().name("shoal-notify".into()).stack_size(STACK_BYTES);
    let started = background::spawn(builder, move || run(&notifier, &registry));
    // The thread is detached. Stopping waits for it unless it is in a callback (rule 5 in the parent module).
    state.thread = Some(started.map_err(failed)?.thread().id());
    Ok(())
}

/// When dropped, records that the callback thread has ended, even after a panic.
struct ThreadExit<'a>(&'a Notifier);

impl Drop for ThreadExit<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.ended = true;
        if state.busy.is_some_and(|busy| state.thread == Some(busy.thread)) {
            state.busy = None;
        }
        self.0.changed.notify_all();
    }
}

/// What the callback thread does when its call queue is empty.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The thread has started, or has found a reason not to sleep.
    Scanning,
    /// The thread has slept. Most wake-ups bring one message, so it leaves polling and the graph to the next round.
    Woken,
    /// The thread sleeps unless a call is due.
    Parking,
}

type LockedState<'a> = MutexGuard<'a, State>;

fn run(notifier: &Notifier, registry: &Weak<Registry>) {
    let _exit = ThreadExit(notifier);
    let mut finder = CallFinder::new(notifier);
    let mut phase = Phase::Scanning;
    let state = &mut notifier.state.lock();
    while notifier.wait_until_idle(state) {
        let call = finder.call_queue.next();
        // Record how many of the calls that senders have deferred to this thread have begun.
        state.caught_up = finder.call_queue.caught_up().unwrap_or(state.caught_up);
        let due = if let Some(call) = call {
            state.begin_if_still_set(call)
        } else {
            // The registry is dropped with the context, which has stopped this thread.
            let Some(registry) = registry.upgrade() else { return };
            if phase == Phase::Parking && registry.turns().is_in_lock_step() {
                MutexGuard::unlocked(state, || lock_step::next_call(notifier, &registry))
            } else {
                phase = finder.find_calls(state, phase, &registry);
                None
            }
        };
        let Some(due) = due else { continue };
        MutexGuard::unlocked(state, || {
            let has_event_waiter = notifier.call(due);
            if has_event_waiter && let Some(registry) = registry.upgrade() {
                registry.doorbell().wake();
            }
        });
    }
}

/// What a round has found, besides the calls.
#[derive(Default)]
struct Round {
    /// Whether a call is due, even if it has to wait for the next round.
    is_any_due: bool,
    /// The next time at which something may arrive without a wake-up.
    due_time: Option<Deadline>,
    /// Whether some entry depends on the death of other processes, which only a sweep detects.
    needs_sweeps: bool,
}

impl Notifier {
    /// Waits until no other thread is counting or calling. Returns false if this thread has to end.
    fn wait_until_idle(&self, state: &mut LockedState<'_>) -> bool {
        while !state.stopping && state.busy.is_some() {
            self.changed.wait(state);
        }
        !state.stopping
    }
}

/// Finds the calls that are due. It reuses its lists, so that a round normally allocates nothing.
struct CallFinder<'a> {
    notifier: &'a Notifier,
    call_queue: CallQueue,
    /// The send times of the messages of the entry that is being counted.
    send_times: Vec<u64>,
    /// The groups with an entry that needed polling at its last count.
    polled: Groups,
    /// The generation of the graph before the last round that checked all entries.
    graph_generation: u64,
}

impl<'a> CallFinder<'a> {
    fn new(notifier: &'a Notifier) -> Self {
        let call_queue = CallQueue::default();
        Self { notifier, call_queue, send_times: Vec::new(), polled: Groups::default(), graph_generation: 0 }
    }

    /// Fills the call queue or sleeps, and returns the next phase. This runs no callback: the caller holds a reference
    /// to the registry, and must not hold it during a callback.
    fn find_calls(&mut self, state: &mut LockedState<'_>, phase: Phase, registry: &Registry) -> Phase {
        match phase {
            Phase::Woken => {
                self.round(state, phase, registry);
                Phase::Parking
            }
            Phase::Scanning if self.round(state, phase, registry).is_any_due => Phase::Scanning,
            Phase::Scanning => Phase::Parking,
            Phase::Parking if self.sleep(state, registry) => Phase::Woken,
            Phase::Parking => Phase::Scanning,
        }
    }

    /// Sleeps until another thread wakes this one, unless a call is due by then. Returns whether it slept.
    fn sleep(&mut self, state: &mut LockedState<'_>, registry: &Registry) -> bool {
        let parked = registry.park_at(DoorbellId::CALLBACKS);
        // Anything that arrives after this round wakes the thread.
        let Round { is_any_due, due_time, needs_sweeps } = self.round(state, Phase::Parking, registry);
        if is_any_due || state.stopping || registry.turns().is_in_lock_step() {
            return false;
        }
        let next_sweep = needs_sweeps.then(|| Deadline::after(SWEEP_PERIOD));
        let end = due_time.into_iter().chain(next_sweep).min();
        MutexGuard::unlocked(state, || {
            self.notifier.read_ahead.sleep(registry, &parked, DoorbellId::CALLBACKS, end);
            drop(parked);
            registry.file_check().check_alert();
            if needs_sweeps {
                registry.sweep();
            }
        });
        true
    }

    /// Counts the arrivals of the entries that may have new ones, and puts their calls into the call queue.
    fn round(&mut self, state: &mut LockedState<'_>, phase: Phase, registry: &Registry) -> Round {
        // The round begins before the bits are taken, so they cover each send that had returned by then.
        self.call_queue.begin_round(state.deferred, mono_ns());
        let mut groups = std::mem::take(&mut state.unchecked) | registry.ready_mask().take();
        if phase != Phase::Woken {
            let generation = registry.graph().graph_generation();
            let has_graph_changed = std::mem::replace(&mut self.graph_generation, generation) != generation;
            groups = groups | if has_graph_changed { state.entries.used_groups() } else { self.polled };
        }
        let mut round = Round::default();
        groups.for_each(|group| {
            self.polled.remove(group);
            // The lock is released during each count, so the entries may change. Hence the loop resumes by key.
            let mut next_key = 0;
            while let Some(key) = self.count_next(state, group, next_key, phase, &mut round) {
                next_key = key + 1;
            }
        });
        self.call_queue.sort();
        round
    }

    /// Counts the first entry of a group that needs it, from `first_key` on. Returns that entry's key.
    fn count_next(
        &mut self,
        state: &mut LockedState<'_>,
        group: usize,
        first_key: CallbackKey,
        phase: Phase,
        round: &mut Round,
    ) -> Option<CallbackKey> {
        if !self.notifier.wait_until_idle(state) {
            return None;
        }
        let entry = state.entries.of_group(group).iter().find(|it| it.id.key >= first_key && it.needs_count())?;
        let (key, source, serial, reported) = (entry.id.key, entry.source.clone(), entry.serial, entry.reported);
        state.begin_count(key);
        self.send_times.clear();
        let count = MutexGuard::unlocked(state, || {
            let count = source.count_with_send_times(reported, &mut self.send_times);
            if count.needs_polling && phase == Phase::Parking {
                round.due_time = round.due_time.into_iter().chain(source.next_due_time().map(Deadline::at)).min();
                round.needs_sweeps |= source.needs_sweeps();
            }
            // Drop `source` before a thread that waits for `busy` continues, so that ours is never the last reference,
            // whose drop would destroy the entity in this thread.
            drop(source);
            count
        });
        state.busy = None;
        self.notifier.changed.notify_all();
        if count.needs_polling {
            self.polled.insert(group);
        }
        if state.is_due(key, count.arrived) && count.arrived > reported {
            round.is_any_due = true;
            if !self.call_queue.add(reported, Call { key, serial, total: count.arrived }, &mut self.send_times) {
                state.unchecked.insert(group);
            }
        }
        Some(key)
    }
}
