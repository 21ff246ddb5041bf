//! The notifier, which calls the user's callbacks of one context, one at a time. A thread first counts a callback's new
//! messages or events, and then calls it. `State::busy` records that thread, and other threads wait until it is
//! cleared.
//!
//! [`Context::new`] is here because it creates the notifier, which is in a higher layer than the context.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use shoal_shm::doorbell::{Doorbell, Parking};
use shoal_shm::lock::fork_generation;
use shoal_shm::sync::{AtomicBool, AtomicU32, Mutex, MutexGuard};

use super::state::{Busy, DueCall, State};
use crate::domain::callbacks::interface::CallbackKey;
use crate::domain::context::{Context, ContextOptions};
use crate::domain::lock_step::gate::Gate;
use crate::domain::read_ahead::ReadAhead;
use crate::values::error::Result;

impl Context {
    /// Joins a domain.
    ///
    /// # Errors
    /// Security is enforced, or the domain cannot be joined (another user's, another release, no memory), or
    /// the file that `SHOAL_CONFIG` names is wrong.
    pub fn new(options: ContextOptions) -> Result<Arc<Self>> {
        let notifier = Notifier::new();
        let gate = notifier.gate.clone();
        let read_ahead = notifier.read_ahead.clone();
        Self::join(options, notifier, gate, read_ahead)
    }
}

/// The callbacks of one context.
pub(super) struct Notifier {
    pub(super) state: Mutex<State>,
    /// The same flag as [`State::is_muted`], so that a shutdown can set it without the lock.
    pub(super) is_muted: Arc<AtomicBool>,
    /// Notified when `busy` changes, and when the notifier's thread ends.
    pub(super) changed: Condvar,
    /// Where the context's threads wait for their turn in a lock-step run.
    pub(super) gate: Arc<Gate>,
    pub(super) read_ahead: Arc<ReadAhead>,
}

/// A condition variable that works with the priority-inheritance mutex of `Notifier::state`. Notifying takes no lock.
#[derive(Default)]
pub(super) struct Condvar {
    doorbell: AtomicU32,
    parking: Parking,
}

impl Condvar {
    /// Unlocks the state and sleeps. The thread registers as a sleeper before it unlocks, so each later change of the
    /// state wakes it. It may also wake without a reason.
    pub(super) fn wait(&self, state: &mut MutexGuard<'_, State>) {
        let parked = self.parking.park(Doorbell(&self.doorbell));
        MutexGuard::unlocked(state, move || parked.sleep(None));
    }

    pub(super) fn notify_all(&self) {
        Doorbell(&self.doorbell).wake();
    }
}

impl Notifier {
    fn new() -> Arc<Self> {
        let state = State::default();
        let is_muted = state.is_muted.clone();
        Arc::new(Self {
            state: Mutex::new(state),
            is_muted,
            changed: Condvar::default(),
            gate: Arc::default(),
            read_ahead: Arc::default(),
        })
    }

    /// Makes the notifier's thread exit when it is next woken.
    pub(super) fn request_end(&self) {
        self.state.lock().stopping = true;
        self.changed.notify_all();
    }

    /// Ends the counting of arrivals for the callback in `busy`. If a call is due, `busy` then records that call, which
    /// is returned. Otherwise other threads may continue.
    pub(super) fn begin_call(&self, key: CallbackKey, arrived: u64) -> Option<DueCall> {
        let mut state = self.state.lock();
        let due = state.begin(key, arrived);
        if due.is_none() {
            state.busy = None;
            drop(state);
            self.changed.notify_all();
        }
        due
    }

    /// Makes the call that `busy` records. Returns true if another thread waits to report an event until the event's
    /// callback has run, and must be woken now. Returns false after a stop, because the stop did not wait for this call
    /// and the registry may be gone.
    pub(super) fn call(&self, due: DueCall) -> bool {
        let DueCall { callback, count } = due;
        let fork = fork_generation();
        // If the callback panics, the panic hook prints the message and the other callbacks keep working. Drop the
        // callback before `busy` is cleared, so that a thread that has removed the callback continues only after it is
        // gone.
        let _ = catch_unwind(AssertUnwindSafe(|| callback(count)));
        let _ = catch_unwind(AssertUnwindSafe(|| drop(callback)));
        // If the callback has forked and this is the child, the lock may be held forever.
        if fork != fork_generation() {
            return false;
        }
        let mut state = self.state.lock();
        state.busy = None;
        let has_event_waiter = std::mem::take(&mut state.has_event_waiter) && !state.stopping;
        drop(state);
        self.changed.notify_all();
        has_event_waiter
    }

    /// Waits while `busy` satisfies `runs`. The callback thread and the busy thread never wait, to avoid deadlock.
    pub(super) fn wait_while(&self, state: &mut MutexGuard<'_, State>, runs: impl Fn(Busy) -> bool) {
        while !state.is_notifier_or_busy_thread() && state.busy.is_some_and(&runs) {
            self.changed.wait(state);
        }
    }
}
