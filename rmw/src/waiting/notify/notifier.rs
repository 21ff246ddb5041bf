//! The notifier: which callback is being called, and waiting for calls to end. One call runs at a time.

use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::Arc;

use shoal_shm::doorbell::{Doorbell, Parking};
use shoal_shm::lock::fork_generation;
use shoal_shm::sync::{AtomicU32, Mutex, MutexGuard};

use super::state::{Busy, Due, State};
use crate::domain::callbacks::Key;

/// The callbacks of one context.
pub(crate) struct Notifier {
    pub(super) state: Mutex<State>,
    /// Notified when `busy` changes, and when the thread ends.
    pub(super) moved: Condvar,
}

/// A condition variable for the mutex that inherits priority. Notifying takes no lock.
#[derive(Default)]
pub(super) struct Condvar {
    doorbell: AtomicU32,
    parking: Parking,
}

impl Condvar {
    /// Unlocks the state and sleeps. The thread parks first, so each later change of the state wakes it. It may also
    /// wake without a reason.
    pub(super) fn wait(&self, state: &mut MutexGuard<'_, State>) {
        let parked = self.parking.park(Doorbell(&self.doorbell));
        MutexGuard::unlocked(state, move || parked.sleep(None));
    }

    pub(super) fn notify_all(&self) {
        Doorbell(&self.doorbell).wake();
    }
}

impl Notifier {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { state: Mutex::new(State::default()), moved: Condvar::default() })
    }

    /// Makes the thread end once its doorbell rings. No call begins after this, but one may be under way.
    pub(super) fn stop_calls(&self) {
        self.state.lock().stopping = true;
        self.moved.notify_all();
    }

    /// Ends the counting of an entry that stands in `busy`. If a call is due and is to `begin`, it takes the entry's
    /// place there; otherwise other threads go on. The boolean says whether a call is due.
    pub(super) fn conclude(&self, key: Key, arrived: u64, begin: bool) -> (bool, Option<Due>) {
        let mut state = self.state.lock();
        let is_due = state.is_due(key, arrived);
        let due = if begin { state.begin(key, arrived) } else { None };
        if due.is_none() {
            state.busy = None;
            drop(state);
            self.moved.notify_all();
        }
        (is_due, due)
    }

    /// Makes a call that stands in `busy`. True: a wait was held back for a call, and has to be woken. Not after a
    /// stop, which has not waited for this call: the registry may be gone.
    pub(super) fn call(&self, due: Due) -> bool {
        let Due { callback, count } = due;
        let fork = fork_generation();
        // The panic hook has printed a panic; the other callbacks go on. What the callback owns is dropped before the
        // thread that cleared it goes on.
        let _ = catch_unwind(AssertUnwindSafe(|| callback(count)));
        let _ = catch_unwind(AssertUnwindSafe(|| drop(callback)));
        if fork != fork_generation() {
            return false;
        }
        let mut state = self.state.lock();
        state.busy = None;
        let awaited = std::mem::take(&mut state.awaited) && !state.stopping;
        drop(state);
        self.moved.notify_all();
        awaited
    }

    pub(super) fn wait_while(&self, state: &mut MutexGuard<'_, State>, runs: impl Fn(Busy) -> bool) {
        while !state.is_own_thread() && state.busy.is_some_and(&runs) {
            self.moved.wait(state);
        }
    }
}
