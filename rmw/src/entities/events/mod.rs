//! QoS events: the statuses of an endpoint for matches, deadlines, liveliness and lost messages.
//!
//! No thread runs in the background. Events are computed when a thread asks for them. Ringing a doorbell wakes the
//! waiting threads.
//! - Events about peers are computed from the registry, when the topic's generation changes. An endpoint sets a flag
//!   for such events in its hot cell, and peers that come or go then ring its doorbell.
//! - Events about time are computed from the clock. A waiting thread sleeps no longer than until the next moment at
//!   which one of them could happen.
//!
//! # Adding an event
//! 1. Add a kind to `EventKind`, and a `Status` if none fits.
//! 2. Count the event in a file of this folder, and dispatch to that file in `Events::with_count`.
//! 3. If time alone can cause the event, handle it in `Events::next_due_time`. If a killed peer can cause it, handle it
//!    in `Events::needs_sweeps`. Otherwise a wait does not wake up for the event (*unchecked*).
//! 4. If peers that join or leave can cause the event, add it to `interest` in `peers`.
//! 5. Map the `RMW_EVENT_…` constant in `ffi/src/entry/event.rs`, and write its struct in `write_status`.
//! 6. Test the event in `rmw/tests/waits/events.rs`. Add it to the lists in `tests/c/rmw/events.c`, and to the events
//!    in `docs/reference/ros-semantics.md` (*unchecked*).

mod deadline;
mod liveliness;
mod match_count;
mod peers;
pub(crate) mod status;

use std::sync::Arc;

use shoal_registry::{Kind, Registry, SlotId};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::sync::Mutex;
use shoal_shm::wait::IdleStamp;

use crate::domain::callbacks::handle::CallbackHandle;
use crate::domain::callbacks::interface::{ArrivalCount, Callback, CallbackKind, Countable, ThreadCount};
use crate::domain::context::Context;
use crate::reading::data_reader::DataReader;
use crate::values::error::{Error, Result};
use crate::writing::data_writer::DataWriter;
use deadline::{OfferedDeadline, RequestedDeadline};
use liveliness::Assertions;
use peers::{Endpoint, PeerEvents};
use status::{Count, EventKind, Status};

pub(crate) use peers::PeersSeen;

/// One kind of event of one endpoint. All values for the same endpoint and kind share one status, which a take resets.
#[derive(Clone, Copy)]
pub struct Event<'a> {
    context: &'a Arc<Context>,
    events: &'a Arc<Events>,
    callbacks: &'a EventCallbacks,
    kind: EventKind,
}

pub(crate) struct Events {
    endpoint: Endpoint,
    peers: PeerEvents,
    role: Role,
}

/// The events that only publishers have, or only subscriptions.
enum Role {
    Publisher { offered: OfferedDeadline, assertions: Assertions },
    Subscription { data_reader: DataReader, requested: RequestedDeadline, lost: Mutex<Count> },
}

impl Events {
    pub(crate) fn of_publisher(topic: &str, data_writer: &DataWriter) -> Arc<Self> {
        let endpoint = Endpoint {
            registry: data_writer.context().registry().clone(),
            slot: data_writer.slot(),
            channel: data_writer.channel(),
            qos: *data_writer.qos(),
            kind: Kind::Publisher,
        };
        let is_remote = endpoint.registry.graph().hot(endpoint.slot.index).is_some_and(|hot| hot.qos().is_remote());
        let assertions = Assertions::new(data_writer.qos(), is_remote);
        let role = Role::Publisher { offered: OfferedDeadline::new(data_writer.qos()), assertions };
        Arc::new(Self { endpoint, peers: PeerEvents::new(topic), role })
    }

    pub(crate) fn of_subscription(topic: &str, data_reader: &DataReader) -> Arc<Self> {
        let endpoint = Endpoint {
            registry: data_reader.context().registry().clone(),
            slot: data_reader.slot(),
            channel: data_reader.channel(),
            qos: *data_reader.qos(),
            kind: Kind::Subscription,
        };
        let requested = RequestedDeadline::new(data_reader.qos());
        let role = Role::Subscription { data_reader: data_reader.clone(), requested, lost: Mutex::default() };
        Arc::new(Self { endpoint, peers: PeerEvents::new(topic), role })
    }

    /// The event of the given kind. The first call for a kind asks peers to ring this context's doorbell when they
    /// cause that event.
    pub(crate) fn event<'a>(
        self: &'a Arc<Self>,
        kind: EventKind,
        context: &'a Arc<Context>,
        callbacks: &'a EventCallbacks,
    ) -> Event<'a> {
        self.peers.watch(&self.endpoint, kind);
        Event { context, events: self, callbacks, kind }
    }

    /// The number of peers that match now.
    #[inline]
    pub(crate) fn matched_peers(&self, context: &Context) -> Result<usize> {
        let endpoint = &self.endpoint;
        self.peers.matches.get(context, endpoint.peers_kind(), endpoint.channel, &endpoint.qos)
    }

    /// Whether the publisher has a lease that a send renews, or a deadline.
    #[inline]
    pub(crate) fn depend_on_sends(&self) -> bool {
        matches!(&self.role, Role::Publisher { assertions, offered } if assertions.are_needed() || offered.is_set())
    }

    /// Asserts that the publisher is alive. Returns true if the publisher was not alive until now. The caller must then
    /// wake the subscriptions that watch its liveliness.
    #[inline]
    pub(crate) fn assert_liveliness(&self) -> bool {
        self.assert_liveliness_since(0)
    }

    /// Works like [`assert_liveliness`](Self::assert_liveliness), for a lease that began `age` nanoseconds ago.
    #[inline]
    pub(crate) fn assert_liveliness_since(&self, age: u64) -> bool {
        let Role::Publisher { assertions, .. } = &self.role else { return false };
        assertions.are_needed()
            && self
                .endpoint
                .registry
                .graph()
                .writer(self.endpoint.slot.index)
                .is_some_and(|state| assertions.assert(state, age))
    }

    /// The publisher has sent a sample. `revived` is what [`assert_liveliness`](Self::assert_liveliness) returned
    /// before that.
    #[inline]
    pub(crate) fn published(&self, revived: bool) {
        let Role::Publisher { offered, .. } = &self.role else { return };
        if offered.published() || revived {
            // A thread that waits for this publisher's events has had no deadline or lease to watch until now. The
            // wake-up makes that thread compute its time-out again.
            self.endpoint.registry.doorbell().wake();
        }
    }

    /// Calls `f` with the count of missed deadlines, lost messages, or a publisher's expired leases. `None` for the
    /// other events, which `self.peers` counts.
    fn with_count<R: Default>(&self, kind: EventKind, f: impl FnOnce(&mut Count) -> R) -> Option<R> {
        Some(match (kind, &self.role) {
            (EventKind::DeadlineMissed, Role::Publisher { offered, .. }) => offered.with_count(f),
            (EventKind::DeadlineMissed, Role::Subscription { data_reader, requested, .. }) => {
                requested.with_count(data_reader, f)
            }
            (EventKind::Liveliness, Role::Publisher { assertions, .. }) => assertions.with_count(f),
            (EventKind::MessageLost, Role::Publisher { .. }) => R::default(),
            (EventKind::MessageLost, Role::Subscription { data_reader, lost, .. }) => {
                let lost = &mut *lost.lock();
                lost.raise_to(data_reader.lost());
                f(lost)
            }
            _ => return None,
        })
    }

    /// How often an event has happened, and how many of those times the user has taken.
    fn counts(&self, kind: EventKind) -> (u64, u64) {
        self.with_count(kind, |count| count.counts()).unwrap_or_else(|| self.peers.counts(&self.endpoint, kind))
    }

    fn next_due_time(&self, kind: EventKind) -> Option<u64> {
        match (kind, &self.role) {
            (EventKind::DeadlineMissed, Role::Publisher { offered, .. }) => offered.next_due_time(),
            (EventKind::DeadlineMissed, Role::Subscription { requested, .. }) => requested.next_due_time(),
            (EventKind::Liveliness, Role::Publisher { assertions, .. }) => assertions.next_due_time(),
            (EventKind::Liveliness, Role::Subscription { .. }) => self.peers.next_due_time(),
            _ => None,
        }
    }

    /// Whether samples that reach the endpoint may change events of this kind.
    fn follows_messages(&self, kind: EventKind) -> bool {
        matches!(self.role, Role::Subscription { .. })
            && matches!(kind, EventKind::DeadlineMissed | EventKind::Liveliness)
    }

    fn needs_sweeps(&self, kind: EventKind) -> bool {
        match self.role {
            Role::Publisher { .. } => kind == EventKind::Matched,
            Role::Subscription { .. } => matches!(kind, EventKind::Matched | EventKind::Liveliness),
        }
    }
}

impl<'a> Event<'a> {
    /// How often the event has happened since the endpoint was created. This number only grows.
    pub fn happened(&self) -> u64 {
        self.events.counts(self.kind).0
    }

    /// How often the event has happened since it was last taken.
    pub fn pending_count(&self) -> u64 {
        let (happened, taken) = self.events.counts(self.kind);
        happened - taken
    }

    /// Whether the event has happened since it was last taken.
    pub fn is_ready(&self) -> bool {
        match self.kind {
            EventKind::DeadlineMissed | EventKind::MessageLost => self.pending_count() > 0,
            EventKind::Liveliness if self.events.endpoint.kind == Kind::Publisher => self.pending_count() > 0,
            _ => self.events.peers.is_ready(&self.events.endpoint, self.kind),
        }
    }

    /// The current generation of the peers, if the event is not ready and only a change of peers can make it ready.
    pub(crate) fn idle_until(&self) -> Option<PeersSeen> {
        if !only_follows_graph(self.kind) {
            return None;
        }
        // The generation is read first, so that a change during the check is seen later.
        let peers = self.events.endpoint.peers_seen();
        (!self.is_ready()).then_some(peers)
    }

    /// The kind of the event.
    pub fn kind(&self) -> EventKind {
        self.kind
    }

    /// Whether the event ends a wait: it [is ready](Self::is_ready), and any callback has been called for it.
    pub(crate) fn ends_a_wait(&self) -> bool {
        self.is_ready() && !self.callbacks.has_pending_call(self.kind, || self.happened())
    }

    /// Takes the event's status, and resets its change counts. It may be called when nothing has happened.
    ///
    /// # Errors
    /// The context belongs to the parent of this forked process.
    pub fn take(&self) -> Result<Status> {
        let Events { endpoint, peers, .. } = &**self.events;
        if endpoint.registry.is_forked() {
            return Err(Error::Forked);
        }
        let counted = self.events.with_count(self.kind, Count::take);
        Ok(counted.map_or_else(|| peers.take(endpoint, self.kind), Status::Counted))
    }

    /// If samples may change the event, lets each sample that is sent to the endpoint ring this doorbell.
    pub(crate) fn listen(&self, doorbell: DoorbellId) {
        if self.events.follows_messages(self.kind) {
            self.registry().own(self.events.endpoint.slot).listen(doorbell);
        }
    }

    /// When the event may happen next by the passing of time alone, in ns of CLOCK_MONOTONIC.
    pub fn next_due_time(&self) -> Option<u64> {
        self.events.next_due_time(self.kind)
    }

    /// Whether the death of a peer may cause the event. A killed process sends no wake-up, so a waiting thread has to
    /// check for killed processes.
    pub fn needs_sweeps(&self) -> bool {
        self.events.needs_sweeps(self.kind)
    }

    /// Sets the function to call when the event happens, or clears it (`None`). The first call also covers what
    /// happened earlier, if it was not taken and no callback was called for it. This returns once no call of the
    /// previous callback is running, unless it is called from within that callback.
    ///
    /// # Errors
    /// The context was shut down (clearing still works), or belongs to a parent process, or no thread can be started.
    pub fn on_new(&self, callback: Option<Callback>) -> Result<()> {
        let callback_kind =
            if self.events.follows_messages(self.kind) { CallbackKind::StreamState } else { CallbackKind::Peers };
        // The lock of `callbacks` is released before `set`, because `set` may wait for a running callback that sets
        // another callback.
        let handle = self.callbacks.handle_for(self.context, self.events.endpoint.slot, self.kind, callback_kind);
        handle.set(callback, || {
            Arc::new(Counted { events: self.events.clone(), kind: self.kind, idle_stamp: IdleStamp::default() })
        })
    }

    pub(crate) fn registry(&self) -> &'a Arc<Registry> {
        &self.events.endpoint.registry
    }
}

/// Whether only a change of the graph causes this kind of event. Time, messages or the death of a peer cause the others.
fn only_follows_graph(kind: EventKind) -> bool {
    matches!(kind, EventKind::IncompatibleQos | EventKind::IncompatibleType)
}

/// One kind of event of an endpoint, as its callback counts it.
struct Counted {
    events: Arc<Events>,
    kind: EventKind,
    /// The last generation of the peers at which the event had never happened. Until that changes, no count is needed.
    idle_stamp: IdleStamp,
}

impl Countable for Counted {
    fn count_arrivals(&self) -> ArrivalCount {
        let generation = self.events.endpoint.peers_generation();
        let (happened, taken) = self.events.counts(self.kind);
        if happened == 0 {
            self.idle_stamp.write(generation, 0);
        }
        ArrivalCount { arrived: happened, available: happened - taken }
    }

    fn count_with_send_times(&self, _reported: u64, _times: &mut Vec<u64>) -> ThreadCount {
        ThreadCount { arrived: self.count_arrivals().arrived, needs_polling: !only_follows_graph(self.kind) }
    }

    fn total_if_idle(&self) -> Option<u64> {
        if !only_follows_graph(self.kind) {
            return None;
        }
        self.idle_stamp.read(self.events.endpoint.peers_generation()).map(u64::from)
    }

    fn next_due_time(&self) -> Option<u64> {
        self.events.next_due_time(self.kind)
    }

    fn needs_sweeps(&self) -> bool {
        self.events.needs_sweeps(self.kind)
    }
}

/// The callbacks that were ever set for the events of one endpoint. An endpoint drops this value before it releases its
/// slot in the registry.
#[derive(Default)]
pub(crate) struct EventCallbacks(Mutex<Vec<(EventKind, Arc<CallbackHandle>)>>);

impl EventCallbacks {
    /// Whether the callback for this kind has not been called yet for all events. `happened` returns the total number
    /// of events.
    fn has_pending_call(&self, kind: EventKind, happened: impl FnOnce() -> u64) -> bool {
        let handle = self.0.lock().iter().find(|(known, _)| *known == kind).map(|(_, handle)| handle.clone());
        handle.is_some_and(|handle| handle.has_pending_call(happened()))
    }

    /// Whether another thread is running one of these callbacks.
    pub(crate) fn are_called(&self) -> bool {
        self.0.lock().iter().any(|(_, handle)| handle.is_called())
    }

    /// The registration of the callback for this kind of event. The first call creates it.
    fn handle_for(
        &self,
        context: &Arc<Context>,
        slot: SlotId,
        kind: EventKind,
        callback_kind: CallbackKind,
    ) -> Arc<CallbackHandle> {
        let mut handles = self.0.lock();
        if let Some((_, handle)) = handles.iter().find(|(known, _)| *known == kind) {
            return handle.clone();
        }
        let handle = Arc::new(CallbackHandle::new(context, slot, callback_kind));
        handles.push((kind, handle.clone()));
        handle
    }
}
