//! The notifier's state: the callbacks of a context, how many arrivals each has reported, and which is being called.
//!
//! An arrival is a message or an event. A thread first *counts* an entry's arrivals, and then calls the callback with
//! the number of unreported ones. Only one thread at a time does either, and `State::busy` records which.

use std::sync::Arc;
use std::thread::ThreadId;

use shoal_registry::{Registry, SlotId};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::sync::{AtomicBool, Ordering};
use shoal_shm::unread::{Groups, group_of};

use super::call_queue::Call;
use super::entries::{Entries, Entry, first_key};
use crate::domain::callbacks::interface::{ArrivalCount, Callback, CallbackId, CallbackKey, CallbackKind, NewCallback};

fn this_thread() -> ThreadId {
    thread_local! {
        static ID: ThreadId = std::thread::current().id();
    }
    ID.with(|id| *id)
}

#[derive(Default)]
pub(super) struct State {
    pub(super) entries: Entries,
    /// The groups that the callback thread has to check, besides those in the ready mask.
    pub(super) unchecked: Groups,
    last_key_suffix: u32,
    /// Each call of `set`, which installs or clears a callback, gets the next serial number.
    pub(super) last_serial: u64,
    /// The context's callback thread, once it is started.
    pub(super) thread: Option<ThreadId>,
    pub(super) ended: bool,
    pub(super) stopping: bool,
    /// Set by a shutdown, which takes no lock.
    pub(super) is_muted: Arc<AtomicBool>,
    pub(super) busy: Option<Busy>,
    /// How many calls senders have deferred to the callback thread, and how many of those it has begun. While they
    /// differ, no sender makes a call itself, which would overtake an earlier one.
    pub(super) deferred: u64,
    pub(super) caught_up: u64,
    /// Whether a thread waits to report an event until the event's callback has run, and has to be woken after that
    /// call.
    pub(super) has_event_waiter: bool,
}

/// The entry for which a thread is counting new messages or events, or running the callback.
#[derive(Clone, Copy)]
pub(super) struct Busy {
    pub(super) key: CallbackKey,
    /// The serial number of the `set` call whose callback is running. `None` while the thread only counts.
    pub(super) call: Option<u64>,
    pub(super) thread: ThreadId,
}

/// A call of a callback that this thread has to make now. `State::busy` already records it.
pub(super) struct DueCall {
    pub(super) callback: Callback,
    pub(super) count: usize,
}

impl State {
    pub(super) fn new_key(&mut self, slot: SlotId, kind: CallbackKind) -> CallbackKey {
        if kind == CallbackKind::Messages {
            return first_key(slot);
        }
        self.last_key_suffix = self.last_key_suffix.checked_add(1).unwrap_or(1);
        first_key(slot) | u64::from(self.last_key_suffix)
    }

    /// Whether the calling thread is the notifier's, or is in a call.
    pub(super) fn is_notifier_or_busy_thread(&self) -> bool {
        let this = this_thread();
        self.thread == Some(this) || self.busy.is_some_and(|busy| busy.thread == this)
    }

    pub(super) fn is_thread_in_call(&self) -> bool {
        self.busy.is_some_and(|busy| busy.call.is_some() && self.thread == Some(busy.thread))
    }

    /// The callbacks of an endpoint that an arriving message may make due.
    pub(super) fn triggered_by_messages(&self, slot: SlotId) -> impl Iterator<Item = &Entry> {
        let entries = self.entries.of_group(group_of(slot.index)).iter();
        entries.filter(move |entry| {
            entry.id.slot.index == slot.index && entry.callback.is_some() && entry.id.kind != CallbackKind::Peers
        })
    }

    /// Makes the callback thread check an endpoint in its next round.
    pub(super) fn recheck(&mut self, slot: SlotId) {
        self.unchecked.insert(group_of(slot.index));
    }

    /// Makes senders to an endpoint wake the callback thread if a callback of the endpoint needs that, and not wake it
    /// otherwise.
    pub(super) fn update_doorbell(&self, registry: &Registry, slot: SlotId) {
        match self.triggered_by_messages(slot).next() {
            Some(_) => registry.own(slot).listen(DoorbellId::CALLBACKS),
            None => registry.own(slot).stop_listening(DoorbellId::CALLBACKS),
        }
    }

    /// Records that this thread is counting the arrivals (messages or events) of an entry.
    pub(super) fn begin_count(&mut self, key: CallbackKey) {
        self.busy = Some(Busy { key, call: None, thread: this_thread() });
    }

    /// Whether an entry that was just counted has something to report to its current callback.
    pub(super) fn is_due(&self, key: CallbackKey, arrived: u64) -> bool {
        let entry = self.entries.get(key).filter(|entry| entry.callback.is_some());
        !self.is_muted.load(Ordering::Relaxed) && entry.is_some_and(|entry| arrived > entry.reported)
    }

    /// If a call is due for the entry, records in `busy` that this thread makes the call, and returns the call.
    pub(super) fn begin(&mut self, key: CallbackKey, arrived: u64) -> Option<DueCall> {
        if !self.is_due(key, arrived) {
            return None;
        }
        let entry = self.entries.get_mut(key)?;
        let callback = entry.callback.clone()?;
        let count = arrived - entry.reported;
        entry.reported = arrived;
        self.busy = Some(Busy { key, call: Some(entry.serial), thread: this_thread() });
        Some(DueCall { callback, count: usize::try_from(count).unwrap_or(usize::MAX) })
    }

    /// Like [`begin`](Self::begin), for a call from the call queue. The key may belong to another entity by now.
    pub(super) fn begin_if_still_set(&mut self, call: Call) -> Option<DueCall> {
        self.entries.get(call.key).filter(|entry| entry.serial == call.serial)?;
        self.begin(call.key, call.total)
    }

    /// Sets or clears a callback, and returns the earlier one. If there was no callback, the arrivals that can no
    /// longer be taken (`gone`) count as reported.
    pub(super) fn install(
        &mut self,
        id: CallbackId,
        serial: u64,
        arrivals: ArrivalCount,
        new: Option<NewCallback>,
    ) -> Option<Callback> {
        let gone = arrivals.arrived.saturating_sub(arrivals.available);
        let Some((callback, source)) = new else {
            let entry = self.entries.get_mut(id.key)?;
            entry.serial = serial;
            return entry.callback.take();
        };
        self.recheck(id.slot);
        let fresh = || Entry { id, source, callback: None, serial, reported: gone };
        let entry = self.entries.get_or_insert_with(id.key, fresh);
        if entry.callback.is_none() {
            entry.reported = entry.reported.max(gone);
        }
        entry.serial = serial;
        entry.callback.replace(callback)
    }
}
