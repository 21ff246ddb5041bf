//! The interface to callbacks for the lower layers: what a callback counts, and what a context needs from the notifier.
//!
//! The notifier (`waiting/notify`) calls the user's callbacks. The notifier is in the highest layer, so a context holds
//! it through the trait [`Callbacks`].

use std::sync::{Arc, Weak};
use std::time::Duration;

use shoal_registry::{Registry, SlotId};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::sync::{AtomicU64, Ordering};
use shoal_shm::unread;

use crate::values::clock::mono_ns;
use crate::values::error::Result;

/// Called with the number of new messages (requests, responses, events) since the last call.
///
/// Calls come one at a time. A thread that sends a message to its own context makes the call for it. The thread that
/// sets a callback makes the call for the messages that were already waiting. A thread of the context makes all other
/// calls. Callers hold no lock of this crate, so a callback may take, send, set and clear callbacks, and drop entities,
/// including its own.
pub type Callback = Arc<dyn Fn(usize) + Send + Sync>;

/// How many messages or events have arrived, and how many of them can still be taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ArrivalCount {
    /// How many have arrived in total. This number only grows.
    pub(crate) arrived: u64,
    /// How many of the arrivals can still be taken.
    pub(crate) available: u64,
}

/// What a thread that makes calls learns from counting an entity's arrivals.
pub(crate) struct ThreadCount {
    /// How many have arrived in total.
    pub(crate) arrived: u64,
    /// Whether an arrival may have another cause than a message to the endpoint or a change of the graph. The callback
    /// thread then counts the entity after each wake-up.
    pub(crate) needs_polling: bool,
}

/// How many messages have arrived at a reader. A thread adds a message under the reader's lock, before it clears the
/// message's unread mark. So the total of a reader without marks is up to date, and can be read without the lock.
///
/// An events executor takes once for each arrival that the callback reports. If that take fails and the sample stays
/// unread, the executor would lag by one sample forever. To prevent that, each failed take is later added to the total
/// as one more arrival (a repeat).
#[derive(Default)]
pub(crate) struct ArrivalTotal {
    total: AtomicU64,
    /// How many failed takes have not been repeated yet.
    pending_repeats: AtomicU64,
    /// When the next repeat is due, in ns of CLOCK_MONOTONIC.
    repeat_at: AtomicU64,
    /// The reader's `progress` at the last failed take.
    progress_at_failure: AtomicU64,
}

/// The time between two repeats, in nanoseconds. It is long because an executor logs each take that fails.
const REPEAT_PERIOD_NS: u64 = 1_000_000_000;

impl ArrivalTotal {
    pub(crate) fn get(&self) -> u64 {
        self.total.load(Ordering::Relaxed)
    }

    pub(crate) fn add(&self, count: u64) {
        self.total.store(self.get().saturating_add(count), Ordering::Relaxed);
    }

    /// Schedules a repeat. `progress` is a number that each successful take changes. The caller holds the reader's
    /// lock.
    #[cold]
    pub(crate) fn record_failed_take(&self, registry: &Registry, progress: u64) {
        self.progress_at_failure.store(progress, Ordering::Relaxed);
        if self.pending_repeats.fetch_add(1, Ordering::Relaxed) == 0 {
            self.repeat_at.store(mono_ns() + REPEAT_PERIOD_NS, Ordering::Relaxed);
            // Wake the callback thread, so that it sets its timeout to `repeat_at`.
            recheck_all(registry);
        }
    }

    /// When [`repeat_if_due`](Self::repeat_if_due) has something to do.
    pub(crate) fn next_repetition(&self) -> Option<u64> {
        (self.pending_repeats.load(Ordering::Relaxed) > 0).then(|| self.repeat_at.load(Ordering::Relaxed))
    }

    /// Adds one due repeat to the total, or all if a take has succeeded since. The caller holds the reader's lock.
    pub(crate) fn repeat_if_due(&self, progress: u64) {
        if self.next_repetition().is_none_or(|time| mono_ns() < time) {
            return;
        }
        let has_recovered = progress != self.progress_at_failure.load(Ordering::Relaxed);
        let count = if has_recovered { self.pending_repeats.load(Ordering::Relaxed) } else { 1 };
        self.pending_repeats.fetch_sub(count, Ordering::Relaxed);
        self.repeat_at.store(mono_ns() + REPEAT_PERIOD_NS, Ordering::Relaxed);
        self.add(count);
    }

    /// The total, if the reader has no unread marks. The total is stored before the marks are cleared and loaded after
    /// they are read, which is the order that [`unread::is_idle`] proves correct. Pending repeats are ignored: a reader
    /// without marks has nothing to take, so they can wait for its next sample.
    pub(crate) fn if_drained(&self, registry: &Registry, reader: SlotId) -> Option<u64> {
        let cell = registry.graph().hot(reader.index)?;
        unread::is_idle(cell.pending(), cell.draining(), []).then(|| self.get())
    }
}

/// Wakes the context's callback thread. The caller has recorded which endpoint the thread has to check.
pub(crate) fn wake_thread(registry: &Registry) {
    registry.doorbell().at(DoorbellId::CALLBACKS).wake();
}

/// Makes the context's callback thread check all endpoints, after a change that no sender announces. Takes no lock.
pub(crate) fn recheck_all(registry: &Registry) {
    registry.ready_mask().set_all();
    wake_thread(registry);
}

/// A callback to install, and the entity whose arrivals it reports.
pub(crate) type NewCallback = (Callback, Arc<dyn Countable>);

/// An entity whose arrivals (messages, requests, responses or events) are counted for a callback.
pub(crate) trait Countable: Send + Sync {
    /// Checks for arrivals and counts them. An implementation may take its own locks, but must not take a lock of
    /// [`Callbacks`] or call a callback.
    fn count_arrivals(&self) -> ArrivalCount;

    /// Counts for the callback thread. Appends to `times` the send times of the unread messages that follow the first
    /// `reported` arrivals, in ns of CLOCK_MONOTONIC and in any order. It may also add the times of older messages.
    fn count_with_send_times(&self, _reported: u64, _times: &mut Vec<u64>) -> ThreadCount {
        ThreadCount { arrived: self.count_arrivals().arrived, needs_polling: true }
    }

    /// Like [`count_arrivals`](Self::count_arrivals), for a thread that must not block for long. `None` if another
    /// thread holds the entity's lock.
    fn try_count_arrivals(&self) -> Option<ThreadCount> {
        Some(ThreadCount { arrived: self.count_arrivals().arrived, needs_polling: true })
    }

    /// The total of arrivals, if the entity is idle: it has no uncounted arrival, and neither the passing of time nor
    /// the death of a peer can cause one. An implementation takes no lock.
    fn total_if_idle(&self) -> Option<u64> {
        None
    }

    /// The next time at which something may arrive without a wake-up, in ns of CLOCK_MONOTONIC.
    fn next_due_time(&self) -> Option<u64> {
        None
    }

    /// Whether the count depends on the death of other processes. A killed process sends no wake-up, so the waiting
    /// thread must check for dead processes periodically.
    fn needs_sweeps(&self) -> bool {
        false
    }

    /// Clears the marks of data writers that have nothing left to take. A lock-step run, which lets one thread of the
    /// domain work at a time, chooses the next thread by those marks.
    fn clear_stale_marks(&self) {}

    /// The queue of a subscription. `None` for all other entities.
    fn queue_depth(&self) -> Option<Weak<dyn QueueDepth>> {
        None
    }
}

/// The queue of a subscription, which a lock-step run makes deeper.
pub(crate) trait QueueDepth: Send + Sync {
    /// While `on`, the subscription keeps all unread messages, whatever depth its QoS has. The user's limits on how far
    /// the subscription may lag still apply.
    fn set_keeps_all(&self, on: bool);
}

/// How long a sender waits for the lock of a reader in its own context, to count that reader's arrivals. Another thread
/// may hold that lock while it takes a long message.
pub(crate) const COUNT_LOCK_TIMEOUT: Duration = Duration::from_micros(50);

/// When to retry a mapping that failed for lack of descriptors or memory, in ns of CLOCK_MONOTONIC. No wake-up signals
/// that a retry would succeed.
pub(crate) fn mapping_retry_time() -> u64 {
    mono_ns() + 100_000_000
}

/// What a callback reports about its endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallbackKind {
    /// Messages that were sent to the endpoint. Each endpoint has at most one such callback.
    Messages,
    /// Other state that an arriving message may change, such as a missed deadline or a publisher's end of stream.
    StreamState,
    /// Changes that do not depend on messages, such as matched peers.
    Peers,
}

/// A callback's number in its context.
pub(crate) type CallbackKey = u64;

/// Identifies one callback of an endpoint within its context. The identity stays the same when the callback is
/// replaced.
#[derive(Clone, Copy)]
pub(crate) struct CallbackId {
    pub(crate) slot: SlotId,
    pub(crate) kind: CallbackKind,
    pub(crate) key: CallbackKey,
}

/// Keeps the callbacks of one context, and calls them.
pub(crate) trait Callbacks: Send + Sync {
    /// Allocates the identity for one callback of an endpoint.
    fn new_id(&self, slot: SlotId, kind: CallbackKind) -> CallbackId;

    /// Installs, replaces or clears a callback. Returns once the arrivals that were already waiting are reported, and
    /// no call of an older callback runs.
    fn set(self: Arc<Self>, id: CallbackId, registry: &Arc<Registry>, new: Option<NewCallback>) -> Result<()>;

    /// Removes a callback permanently. Returns once no thread is counting for the callback or calling it.
    fn forget(&self, id: CallbackId, registry: &Registry);

    /// Whether the callback has not yet been called for all `arrived` arrivals, or is being called now. If so, the
    /// context's waits are woken after the callback returns.
    fn has_pending_call(&self, id: CallbackId, registry: &Registry, arrived: u64) -> bool;

    /// Whether another thread is in a call of the callback. After a shutdown no call begins.
    fn is_called(&self, id: CallbackId) -> bool;

    /// Calls the callback that is due because this thread has sent to the endpoint `to`. Returns false if the context's
    /// callback thread must be woken to handle it.
    fn call_for(&self, registry: &Registry, to: SlotId) -> bool;

    /// Prevents further calls of callbacks. A callback may still be running when this returns. Async-signal-safe.
    fn mute(&self);

    /// Prevents further calls of callbacks, and waits for the context's callback thread to end, unless that thread is
    /// in a call.
    fn stop(&self, registry: &Registry);
}
