//! The context's callback thread. The thread counts the arrivals of each callback's [`Entry`], and calls the callback
//! if there are new ones. One pass over the entries is a *round*. It queues the calls, which are then made in the order
//! of sending.

use std::sync::{Arc, Weak};

use shoal_registry::Registry;
use shoal_shm::background;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::futex::Deadline;
use shoal_shm::sync::MutexGuard;

use super::call_queue::{Call, CallQueue};
use super::lock_step;
use super::notifier::Notifier;
use super::state::{Entry, State};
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
    /// The thread has started, or has found a reason not to sleep. It checks all entries.
    Scanning,
    /// The thread has slept. Most wake-ups bring one message, so it checks only the readers with unread samples.
    Woken,
    /// The thread checks all entries, and sleeps unless a call is due.
    Parking,
}

fn run(notifier: &Notifier, registry: &Weak<Registry>) {
    let _exit = ThreadExit(notifier);
    let mut finder = CallFinder { notifier, call_queue: CallQueue::default(), send_times: Vec::new() };
    let mut phase = Phase::Scanning;
    while let Some(mut state) = notifier.lock_when_idle() {
        let call = finder.call_queue.next();
        // Record how many of the calls that senders have deferred to this thread have begun.
        state.caught_up = finder.call_queue.caught_up().unwrap_or(state.caught_up);
        let due = if let Some(call) = call {
            let due = state.begin_if_still_set(call);
            drop(state);
            due
        } else {
            drop(state);
            // The registry is dropped with the context, which has stopped this thread.
            let Some(registry) = registry.upgrade() else { return };
            if phase == Phase::Parking && registry.turns().is_in_lock_step() {
                lock_step::next_call(notifier, &registry)
            } else {
                phase = finder.find_calls(phase, &registry);
                None
            }
        };
        let has_event_waiter = due.is_some_and(|due| notifier.call(due));
        if has_event_waiter && let Some(registry) = registry.upgrade() {
            registry.doorbell().wake();
        }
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
    /// Waits until no other thread is counting or calling. `None` if this thread has to end.
    fn lock_when_idle(&self) -> Option<MutexGuard<'_, State>> {
        let mut state = self.state.lock();
        while !state.stopping && state.busy.is_some() {
            self.changed.wait(&mut state);
        }
        (!state.stopping).then_some(state)
    }
}

/// Finds the calls that are due. It reuses its lists, so that a round normally allocates nothing.
struct CallFinder<'a> {
    notifier: &'a Notifier,
    call_queue: CallQueue,
    /// The send times of the messages of the entry that is being counted.
    send_times: Vec<u64>,
}

impl CallFinder<'_> {
    /// Fills the call queue or sleeps, and returns the next phase. This runs no callback: the caller holds a reference
    /// to the registry, and must not hold it during a callback.
    fn find_calls(&mut self, phase: Phase, registry: &Registry) -> Phase {
        match phase {
            Phase::Woken => {
                self.round(phase, |entry| entry.has_unread(registry));
                Phase::Parking
            }
            Phase::Scanning if self.round(phase, Entry::needs_count).is_any_due => Phase::Scanning,
            Phase::Scanning => Phase::Parking,
            Phase::Parking if self.sleep(registry) => Phase::Woken,
            Phase::Parking => Phase::Scanning,
        }
    }

    /// Sleeps until another thread wakes this one, unless a call is due by then. Returns whether it slept.
    fn sleep(&mut self, registry: &Registry) -> bool {
        let parked = registry.park_at(DoorbellId::CALLBACKS);
        // Anything that arrives after this round wakes the thread.
        let Round { is_any_due, due_time, needs_sweeps } = self.round(Phase::Parking, Entry::needs_count);
        if is_any_due || self.notifier.state.lock().stopping || registry.turns().is_in_lock_step() {
            return false;
        }
        let next_sweep = needs_sweeps.then(|| Deadline::after(SWEEP_PERIOD));
        self.notifier.read_ahead.sleep(
            registry,
            &parked,
            DoorbellId::CALLBACKS,
            due_time.into_iter().chain(next_sweep).min(),
        );
        drop(parked);
        registry.file_check().check_alert();
        if needs_sweeps {
            registry.sweep();
        }
        true
    }

    /// Counts the arrivals of the entries that `is_chosen` accepts, and puts their calls into the call queue.
    fn round(&mut self, phase: Phase, is_chosen: impl Fn(&Entry) -> bool) -> Round {
        let mut round = Round::default();
        let deferred = self.notifier.state.lock().deferred;
        self.call_queue.begin_round(deferred, mono_ns());
        // The lock is released during each count, so the entries may change. Hence the loop resumes by key.
        let mut next_key = 0;
        while let Some(mut state) = self.notifier.lock_when_idle() {
            let Some((&key, entry)) = state.entries.range(next_key..).find(|(_, entry)| is_chosen(entry)) else {
                break;
            };
            let (source, serial, reported) = (entry.source.clone(), entry.serial, entry.reported);
            next_key = key + 1;
            state.begin_count(key);
            drop(state);
            self.send_times.clear();
            let total = source.count_with_send_times(reported, &mut self.send_times);
            if phase == Phase::Parking {
                round.due_time = round.due_time.into_iter().chain(source.next_due_time().map(Deadline::at)).min();
                round.needs_sweeps |= source.needs_sweeps();
            }
            // Drop `source` before a thread that waits for `busy` continues, so that ours is never the last reference,
            // whose drop would destroy the entity in this thread.
            drop(source);
            if self.notifier.end_count(key, total) && total > reported {
                round.is_any_due = true;
                self.call_queue.add(reported, Call { key, serial, total }, &mut self.send_times);
            }
        }
        self.call_queue.sort();
        round
    }
}
