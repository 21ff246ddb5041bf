//! How a context's callback thread finds its next call during a lock-step run, in which one thread of the domain works
//! at a time. Like a thread in `rmw_wait`, it blocks in the context's *gate* until it is chosen to run. The gate asks
//! [`GatedCalls`] what the thread waits for (`interest`), and lets it begin a call (`collect`).

use std::time::Instant;

use shoal_registry::Registry;
use shoal_shm::doorbell::DoorbellId;

use super::entries::first_key;
use super::notifier::Notifier;
use super::state::DueCall;
use crate::domain::callbacks::interface::{CallbackKey, CallbackKind};
use crate::domain::lock_step::gate::{GateResult, Scope, Waiter};
use crate::domain::lock_step::thread::Awaited;

/// Waits for the next call that the gate allows, and begins it. `None`: the run is over, the callbacks have changed, or
/// the notifier stops.
#[cold]
pub(super) fn next_call(notifier: &Notifier, registry: &Registry) -> Option<DueCall> {
    let last_serial = notifier.state.lock().last_serial;
    match notifier.gate.pass(registry, &mut GatedCalls { notifier, last_serial }) {
        GateResult::Found(due) => Some(due),
        GateResult::TimedOut | GateResult::Released => None,
    }
}

struct GatedCalls<'a> {
    notifier: &'a Notifier,
    /// How often a callback had been set when the thread entered the gate. After a further change the thread leaves the
    /// gate, and enters it again with the new endpoints.
    last_serial: u64,
}

impl GatedCalls<'_> {
    /// Begins the call of one callback, if a call is due and no other thread is in a call.
    fn begin(&self, key: CallbackKey) -> Option<DueCall> {
        let mut state = self.notifier.state.lock();
        let entry = state.entries.get(key).filter(|entry| entry.callback.is_some() && state.busy.is_none())?;
        let source = entry.source.clone();
        // This sets `busy`, which keeps other threads out while this one counts the arrivals without the lock.
        state.begin_count(key);
        drop(state);
        source.clear_stale_marks();
        let arrived = source.count_arrivals().arrived;
        // Drop `source` before `begin_call` lets other threads go on, so that this is never the last reference, whose
        // drop would destroy the entity in this thread.
        drop(source);
        self.notifier.begin_call(key, arrived)
    }
}

impl Waiter for GatedCalls<'_> {
    type Found = DueCall;

    fn doorbell(&self) -> DoorbellId {
        DoorbellId::CALLBACKS
    }

    fn deadline(&self) -> Option<Instant> {
        None
    }

    fn interest(&self) -> Awaited {
        let state = self.notifier.state.lock();
        let entries =
            state.entries.iter().filter(|entry| entry.id.kind == CallbackKind::Messages && entry.callback.is_some());
        let endpoints = entries.map(|entry| (entry.id.slot, entry.source.queue_depth())).collect();
        Awaited { endpoints, calls_back: true, ..Awaited::default() }
    }

    fn must_leave(&self) -> bool {
        let state = self.notifier.state.lock();
        state.stopping || state.last_serial != self.last_serial
    }

    fn collect(&mut self, scope: Scope) -> Option<DueCall> {
        // In a turn, call the message callback of the chosen endpoint, which has that endpoint's first key. Between
        // turns, call only the callbacks of events.
        if let Scope::Turn(endpoint) = scope {
            return self.begin(first_key(endpoint?));
        }
        let state = self.notifier.state.lock();
        let events = state.entries.iter().filter(|entry| entry.id.kind != CallbackKind::Messages);
        let keys: Vec<CallbackKey> = events.map(|entry| entry.id.key).collect();
        drop(state);
        keys.into_iter().find_map(|key| self.begin(key))
    }
}
