//! The context's callback thread. Each callback has an *entry*. The thread *counts* an entry (asks how many messages or
//! events have arrived), and calls the callback if there are new ones.

use std::sync::{Arc, Weak};

use shoal_registry::Registry;
use shoal_shm::background;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::futex::Deadline;

use super::lock_step;
use super::notifier::Notifier;
use super::state::{Due, State};
use crate::domain::callbacks::interface::{Countable, Key};
use crate::domain::wakeup::unread_marks::SWEEP_PERIOD;
use crate::values::error::{Error, Result};

/// The stack size of the callback thread. Callbacks are user code, so they get the default stack of a C program's
/// threads.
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
        self.0.moved.notify_all();
    }
}

/// What the callback thread did last. That decides whether it checks the entries before it prepares to sleep.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The thread has started, has made a call, or has found a reason not to sleep. More calls may be due.
    Busy,
    /// The thread has slept.
    Woken,
    /// The thread has made the first call after a sleep. Most wake-ups bring one message, so the round that precedes
    /// each sleep is enough.
    CalledOnce,
    /// A lock-step run chooses the calls.
    LockStep,
}

fn run(notifier: &Notifier, registry: &Weak<Registry>) {
    let _exit = ThreadExit(notifier);
    let mut phase = Phase::Busy;
    while notifier.comes_to_its_turn() {
        let mut due = match phase {
            Phase::Busy | Phase::Woken => notifier.round(true).due,
            Phase::CalledOnce | Phase::LockStep => None,
        };
        if due.is_some() {
            phase = if phase == Phase::Woken { Phase::CalledOnce } else { Phase::Busy };
        } else {
            // The registry is dropped with the context, which has stopped this thread.
            let Some(registry) = registry.upgrade() else { return };
            if registry.turns().is_in_lock_step() {
                phase = Phase::LockStep;
                due = lock_step::next_call(notifier, &registry);
            } else {
                phase = if notifier.sleep(&registry) { Phase::Woken } else { Phase::Busy };
            }
        }
        let awaited = due.is_some_and(|due| notifier.call(due));
        if let Some(registry) = awaited.then(|| registry.upgrade()).flatten() {
            registry.doorbell().wake();
        }
    }
}

/// The result of one round of checking the entries.
#[derive(Default)]
struct Round {
    /// Whether a call is due, or another thread is counting an entry or running a callback.
    any: bool,
    /// The call that is due, if the round was asked to begin it.
    due: Option<Due>,
    /// The next time at which something may arrive without a wake-up.
    moment: Option<Deadline>,
    /// Whether some entry depends on the death of other processes, which only a sweep detects.
    needs_sweeps: bool,
}

impl Notifier {
    /// Waits until no other thread is counting or calling. Returns false if this thread has to end.
    fn comes_to_its_turn(&self) -> bool {
        let mut state = self.state.lock();
        while !state.stopping && state.busy.is_some() {
            self.moved.wait(&mut state);
        }
        !state.stopping
    }

    fn is_stopping(&self) -> bool {
        self.state.lock().stopping
    }

    /// Sleeps until another thread wakes this one, unless a call is due by then. This function runs no callback itself:
    /// the caller holds a reference to the registry, and must not hold it during a callback. Returns whether it slept.
    fn sleep(&self, registry: &Registry) -> bool {
        let parked = registry.park_at(DoorbellId::CALLBACKS);
        // Check once more now that the thread is registered as a sleeper: anything that arrives after this check wakes
        // the thread.
        let Round { any, moment, needs_sweeps, .. } = self.round(false);
        if any || self.is_stopping() || registry.turns().is_in_lock_step() {
            return false;
        }
        let next_sweep = needs_sweeps.then(|| Deadline::after(SWEEP_PERIOD));
        // The caller checks again, whatever ended the sleep.
        let _ = parked.sleep(moment.into_iter().chain(next_sweep).min());
        drop(parked);
        registry.file_check().heed_alert();
        if needs_sweeps {
            registry.sweep();
        }
        // This starves no entry, because the thread has checked all of them before it slept.
        self.state.lock().skip_to_marked(registry);
        true
    }

    /// Checks the entries in turn, up to the first one whose call is due. If `begin` is true, also begins that call.
    fn round(&self, begin: bool) -> Round {
        let mut round = Round::default();
        let mut unchecked = self.state.lock().entries.len();
        while !round.any {
            let Some((key, source)) = self.pick(&mut unchecked, &mut round) else { break };
            self.count(key, source, begin, &mut round);
        }
        round
    }

    fn count(&self, key: Key, source: Arc<dyn Countable>, begin: bool, round: &mut Round) {
        let arrived = source.count_arrivals().arrived;
        round.moment = round.moment.into_iter().chain(source.next_moment().map(Deadline::at)).min();
        round.needs_sweeps |= source.needs_sweeps();
        // Drop `source` before a thread that waits for `busy` continues, so that ours is never the last reference,
        // whose drop would destroy the entity in this thread.
        drop(source);
        let (any, due) = self.conclude(key, arrived, begin);
        if any && !begin {
            // The next round makes this call first.
            self.state.lock().turn = key;
        }
        round.any = any;
        round.due = due;
    }

    /// Picks the next of the `unchecked` entries that is not idle, and records that this thread counts it. `None` if
    /// there is no such entry, or if another thread is counting an entry or running a callback.
    fn pick(&self, unchecked: &mut usize, round: &mut Round) -> Option<(Key, Arc<dyn Countable>)> {
        let mut state = self.state.lock();
        if state.busy.is_some() {
            round.any = true;
            return None;
        }
        let (key, source) = state.next_to_count(unchecked)?;
        state.begin_count(key);
        Some((key, source))
    }
}
