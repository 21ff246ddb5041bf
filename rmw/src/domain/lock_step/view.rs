//! What the schedule of a lock-step run needs from the registry. Unit tests replace the registry with a table.

use shoal_registry::{Kind, Registry, SlotId};
use shoal_shm::doorbell::DoorbellId;

use crate::domain::wakeup::unread_marks::is_drained;

const CLOCK: &str = "/clock";

/// The order of a context's endpoints. `/clock` comes first, so a node handles each message at the current time.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EndpointOrder {
    is_not_clock: bool,
    name: String,
    /// Namespace and name.
    node: (String, String),
    /// The order of creation.
    number: u32,
}

impl EndpointOrder {
    pub(super) fn new(name: String, node: (String, String), number: u32) -> EndpointOrder {
        EndpointOrder { is_not_clock: name != CLOCK, name, node, number }
    }
}

/// The registry, as the schedule of one context sees it.
pub(super) trait View {
    /// Whether a subscription, service or client is marked as having unread messages.
    fn has_unread(&self, slot: SlotId) -> bool;
    fn exists(&self, slot: SlotId) -> bool;
    /// `None`: the endpoint is gone.
    fn order(&self, slot: SlotId) -> Option<EndpointOrder>;
    /// The graph's change counter.
    fn generation(&self) -> u64;
    /// The subscriptions and services of this context that a thread has waited for.
    fn spun_endpoints(&self) -> Vec<SlotId>;
    /// Wakes the threads of this context that sleep on this futex word.
    fn wake_threads(&self, doorbell: DoorbellId);
    /// Wakes each thread of this context that sleeps in a wait.
    fn wake_all_threads(&self);
}

impl View for Registry {
    fn has_unread(&self, slot: SlotId) -> bool {
        self.graph().hot(slot.index).is_some_and(|hot| !is_drained(hot, u64::MAX)) && self.exists(slot)
    }

    fn exists(&self, slot: SlotId) -> bool {
        self.graph().slot_state(slot).is_some()
    }

    fn order(&self, slot: SlotId) -> Option<EndpointOrder> {
        let endpoint = self.graph().detail(slot)?;
        let node = self.graph().detail(endpoint.node?)?;
        Some(EndpointOrder::new(endpoint.name, (node.namespace().to_owned(), node.name), endpoint.endpoint))
    }

    fn generation(&self) -> u64 {
        self.graph().graph_generation()
    }

    fn spun_endpoints(&self) -> Vec<SlotId> {
        let all = self.graph().entries_of(&[Kind::Subscription, Kind::Service]);
        let own = all.filter(|entry| entry.ctx_id == self.context_id()).map(|entry| entry.slot);
        own.filter(|slot| self.graph().hot(slot.index).is_some_and(|hot| hot.doorbells() != 0)).collect()
    }

    fn wake_threads(&self, doorbell: DoorbellId) {
        self.doorbell().at(doorbell).wake();
    }

    fn wake_all_threads(&self) {
        self.doorbell().wake();
    }
}
