//! The notifier's state: the callbacks of a context, how many arrivals each has reported, and which is being called.
//!
//! An arrival is a message or an event. A thread first *counts* an entry's arrivals, and then calls the callback with
//! the number of unreported ones. Only one thread at a time does either, and `State::busy` records which.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::ThreadId;

use shoal_registry::{KnownCell, Registry, SlotId};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::sync::{AtomicBool, Ordering};
use shoal_shm::unread;

use super::call_queue::Call;
use crate::domain::callbacks::interface::{
    ArrivalCount, Callback, CallbackId, CallbackKey, CallbackKind, Countable, NewCallback,
};

/// The first key of an endpoint, which is the key of its message callback. Keys are
/// `{slot index of the endpoint | which callback}`, so the keys of one endpoint are adjacent.
pub(super) fn first_key(slot: SlotId) -> CallbackKey {
    u64::from(slot.index) << 32
}

#[derive(Default)]
pub(super) struct State {
    pub(super) entries: BTreeMap<CallbackKey, Entry>,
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

pub(super) struct Entry {
    pub(super) source: Arc<dyn Countable>,
    pub(super) callback: Option<Callback>,
    pub(super) slot: SlotId,
    pub(super) kind: CallbackKind,
    /// The serial number of the `set` call that installed or cleared the current callback.
    pub(super) serial: u64,
    /// How many arrivals were reported, or were already consumed before there was a callback.
    pub(super) reported: u64,
}

impl Entry {
    /// Whether a count could find something to report.
    pub(super) fn needs_count(&self) -> bool {
        self.callback.is_some() && self.source.total_if_idle().is_none_or(|total| total > self.reported)
    }

    /// Whether this is the message callback of a reader with unread samples. That is quicker to find out than
    /// [`needs_count`](Self::needs_count).
    pub(super) fn has_unread(&self, registry: &Registry) -> bool {
        let cell = || registry.slot_words().cell(KnownCell::new(self.slot.index));
        self.kind == CallbackKind::Messages
            && unread::classes(cell().pending(), cell().draining()) != 0
            && self.callback.is_some()
    }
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
        let this = std::thread::current().id();
        self.thread == Some(this) || self.busy.is_some_and(|busy| busy.thread == this)
    }

    pub(super) fn is_thread_in_call(&self) -> bool {
        self.busy.is_some_and(|busy| busy.call.is_some() && self.thread == Some(busy.thread))
    }

    /// The callbacks of an endpoint that an arriving message may make due.
    pub(super) fn triggered_by_messages(&self, slot: SlotId) -> impl Iterator<Item = &Entry> {
        let entries =
            self.entries.range(first_key(slot)..=first_key(slot) | CallbackKey::from(u32::MAX)).map(|(_, entry)| entry);
        entries.filter(|entry| entry.callback.is_some() && entry.kind != CallbackKind::Peers)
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
        self.busy = Some(Busy { key, call: None, thread: std::thread::current().id() });
    }

    /// Whether an entry that was just counted has something to report to its current callback.
    pub(super) fn is_due(&self, key: CallbackKey, arrived: u64) -> bool {
        let entry = self.entries.get(&key).filter(|entry| entry.callback.is_some());
        !self.is_muted.load(Ordering::Relaxed) && entry.is_some_and(|entry| arrived > entry.reported)
    }

    /// If a call is due for the entry, records in `busy` that this thread makes the call, and returns the call.
    pub(super) fn begin(&mut self, key: CallbackKey, arrived: u64) -> Option<DueCall> {
        if !self.is_due(key, arrived) {
            return None;
        }
        let entry = self.entries.get_mut(&key)?;
        let callback = entry.callback.clone()?;
        let count = arrived - entry.reported;
        entry.reported = arrived;
        self.busy = Some(Busy { key, call: Some(entry.serial), thread: std::thread::current().id() });
        Some(DueCall { callback, count: usize::try_from(count).unwrap_or(usize::MAX) })
    }

    /// Like [`begin`](Self::begin), for a call from the call queue. The key may belong to another entity by now.
    pub(super) fn begin_if_still_set(&mut self, call: Call) -> Option<DueCall> {
        self.entries.get(&call.key).filter(|entry| entry.serial == call.serial)?;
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
            let entry = self.entries.get_mut(&id.key)?;
            entry.serial = serial;
            return entry.callback.take();
        };
        let fresh = || Entry { source, callback: None, slot: id.slot, kind: id.kind, serial, reported: gone };
        let entry = self.entries.entry(id.key).or_insert_with(fresh);
        if entry.callback.is_none() {
            entry.reported = entry.reported.max(gone);
        }
        entry.serial = serial;
        entry.callback.replace(callback)
    }
}
