//! The notifier's implementation of [`Callbacks`], which entities, senders and the context use.
//!
//! One thread at a time counts the arrivals for a callback or calls it, and `State::busy` records which. That is the
//! context's callback thread, a thread that sets a callback, or a sender in the same context. The [parent
//! module](super) has the rules.

use std::sync::Arc;

use shoal_registry::{Registry, SlotId};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::sync::Ordering;

use super::entries::first_key;
use super::notifier::Notifier;
use super::thread;
use crate::domain::callbacks::interface::{CallbackId, CallbackKey, CallbackKind, Callbacks, NewCallback, wake_thread};
use crate::values::error::Result;

impl Notifier {
    /// Whether the callback thread would find work in an entry that was just set. A message may have arrived from a
    /// writer that did not yet know to wake that thread. See "Setting a callback" in the parent module.
    fn needs_thread(&self, key: CallbackKey, registry: &Registry) -> bool {
        let _parked = registry.park_at(DoorbellId::CALLBACKS);
        let state = self.state.lock();
        let Some(entry) = state.entries.get(key).filter(|entry| entry.needs_count()) else { return false };
        let source = entry.source.clone();
        drop(state);
        let arrived = source.count_arrivals().arrived;
        source.next_due_time().is_some() || source.needs_sweeps() || self.state.lock().is_due(key, arrived)
    }
}

impl Callbacks for Notifier {
    fn new_id(&self, slot: SlotId, kind: CallbackKind) -> CallbackId {
        CallbackId { slot, kind, key: self.state.lock().new_key(slot, kind) }
    }

    fn set(self: Arc<Self>, id: CallbackId, registry: &Arc<Registry>, new: Option<NewCallback>) -> Result<()> {
        let key = id.key;
        // Count before taking our lock: counting takes the reader's lock, which must never be taken after ours.
        let arrivals = new.as_ref().map(|(_, source)| source.count_arrivals()).unwrap_or_default();
        let mut state = self.state.lock();
        // Wait until no other thread is counting, which is short. This thread has to make the new callback's first
        // call, and cannot while the context's thread is counting.
        self.wait_while(&mut state, |busy| busy.call.is_none());
        if new.is_some() {
            thread::start(&self, &mut state, registry)?;
        }
        state.last_serial += 1;
        let serial = state.last_serial;
        let old = state.install(id, serial, arrivals, new);
        state.update_doorbell(registry, id.slot);
        // Report the messages that are already waiting. If a call is running, the callback thread does that later.
        let backlog = if state.busy.is_none() { state.begin(key, arrivals.arrived) } else { None };
        // Wait until the callback that was replaced has returned.
        self.wait_while(&mut state, |busy| busy.key == key && busy.call.is_some_and(|call| call < serial));
        drop(state);
        // Drop the old callback without our lock: it may own anything, and dropping that may call into this crate.
        drop(old);
        // `call` runs the callback. It returns true if a wait has held back an event until now, and has to be woken.
        if backlog.is_some_and(|backlog| self.call(backlog)) {
            registry.doorbell().wake();
        }
        if registry.is_forked() {
            // The callback has forked, and returned in the child.
            return Ok(());
        }
        // In a lock-step run the callback thread must tell the scheduler which endpoints have callbacks now.
        if self.needs_thread(key, registry) || registry.turns().is_in_lock_step() {
            wake_thread(registry);
        }
        Ok(())
    }

    fn forget(&self, id: CallbackId, registry: &Registry) {
        let mut state = self.state.lock();
        let gone = state.entries.remove(id.key);
        if gone.is_some() {
            state.update_doorbell(registry, id.slot);
        }
        self.wait_while(&mut state, |busy| busy.key == id.key);
        drop(state);
        drop(gone);
    }

    fn has_pending_call(&self, id: CallbackId, registry: &Registry, arrived: u64) -> bool {
        let mut state = self.state.lock();
        let is_called = state.busy.is_some_and(|busy| busy.key == id.key && busy.call.is_some());
        if state.is_notifier_or_busy_thread() || !(is_called || state.is_due(id.key, arrived)) {
            return false;
        }
        let is_first = !state.has_event_waiter;
        state.has_event_waiter = true;
        state.recheck(id.slot);
        drop(state);
        if is_first {
            // This thread found the arrivals by polling, so the notifier's thread may not have been woken for them.
            wake_thread(registry);
        }
        true
    }

    fn is_called(&self, id: CallbackId) -> bool {
        let state = self.state.lock();
        !state.is_notifier_or_busy_thread() && state.busy.is_some_and(|busy| busy.key == id.key && busy.call.is_some())
    }

    /// Runs the message callback of `to` in the sending thread. Returns false if the callback thread has to be woken.
    fn call_for(&self, registry: &Registry, to: SlotId) -> bool {
        if registry.turns().is_in_lock_step() {
            // In a lock-step run the callback thread makes all calls, in the order that the run chooses.
            return false;
        }
        let mut state = self.state.lock();
        let mut messages = None;
        let mut has_event_callbacks = false;
        for entry in state.triggered_by_messages(to) {
            match entry.id.kind {
                CallbackKind::Messages => messages = Some(entry.source.clone()),
                CallbackKind::StreamState | CallbackKind::Peers => has_event_callbacks = true,
            }
        }
        let Some(source) = messages else { return !has_event_callbacks };
        // Defer to the callback thread if a call is running, or if this call would overtake a deferred one.
        if state.busy.is_some() || state.deferred != state.caught_up {
            state.deferred += 1;
            return false;
        }
        let key = first_key(to);
        state.begin_count(key);
        drop(state);
        let counted = source.try_count_arrivals();
        // Drop `source` before a thread that waits for `busy` continues, so that ours is never the last reference,
        // whose drop would destroy the entity in this thread.
        drop(source);
        // `None`: another thread holds the entity's lock, so the callback thread has to count.
        if counted.is_none() {
            self.state.lock().deferred += 1;
        }
        let (arrived, needs_polling) = counted.map_or((0, true), |count| (count.arrived, count.needs_polling));
        if self.begin_call(key, arrived).is_some_and(|due| self.call(due)) {
            registry.doorbell().wake();
        }
        // Only the callback thread handles event callbacks and timed checks.
        !has_event_callbacks && !needs_polling
    }

    fn mute(&self) {
        self.is_muted.store(true, Ordering::Relaxed);
    }

    fn stop(&self, registry: &Registry) {
        self.mute();
        self.request_end();
        let state = self.state.lock();
        if state.thread.is_none() || state.is_notifier_or_busy_thread() {
            return;
        }
        drop(state);
        wake_thread(registry);
        let mut state = self.state.lock();
        // If the registry file was truncated, the wake-up may never reach the thread. Do not wait for the thread then.
        while !state.ended && !state.is_thread_in_call() && registry.is_whole() {
            self.changed.wait(&mut state);
        }
    }
}
