//! A work queue whose items a bridge claims for consumers on another computer. A work queue gives each sample (item)
//! of a publisher to the one consumer that claims it. The consumer acknowledges the item when it is done.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use shoal_registry::{SlotId, Waker};
use shoal_rmw::tools::{Relay, open_work_queue};
use shoal_rmw::{Context, Result};
use shoal_shm::work_cell::{Claim, ItemStatus, Table};

/// Claims items as any consumer does. When the value is dropped, it gives back the items that it has not acknowledged.
pub struct RelayedQueue {
    context: Arc<Context>,
    slot: SlotId,
    table: Table,
    /// The last item up to which all items are acknowledged.
    floor: u64,
    claims: BTreeMap<u64, Claim>,
}

impl RelayedQueue {
    /// The work queue of a publisher. `None`: the publisher has no queue. A publisher can create a queue only before
    /// its first sample.
    ///
    /// # Errors
    /// This process cannot map the queue now, or the queue is damaged.
    pub fn open(relay: &Relay, publisher: SlotId) -> Result<Option<RelayedQueue>> {
        let context = relay.context().clone();
        let Some(owner) = context.registry().graph().detail(publisher) else { return Ok(None) };
        let table = open_work_queue(context.dir(), owner.ctx_id, owner.endpoint)?;
        Ok(table.map(|table| RelayedQueue { context, slot: publisher, table, floor: 0, claims: BTreeMap::new() }))
    }

    /// How long a consumer may keep a claimed item before the item becomes free again.
    pub fn lease(&self) -> Duration {
        Duration::from_micros(self.table.clock().lease)
    }

    /// The last item up to which all items are acknowledged, by any consumer. `head` is the last item that was sent.
    pub fn floor(&mut self, head: u64) -> u64 {
        self.floor = self.table.done_up_to(self.floor, head);
        self.floor
    }

    /// Claims the oldest item up to `head` that is free.
    pub fn claim(&mut self, head: u64) -> Option<u64> {
        let items = (self.floor(head) + 1..=head).take(self.table.window() as usize);
        self.context.check().ok()?;
        let (registry, clock) = (self.context.registry(), self.table.clock());
        let (item, claim) = items.filter(|item| !self.claims.contains_key(item)).find_map(|item| {
            let cell = self.table.cell(item)?;
            let ItemStatus::Open(seen) = cell.status(item, clock, |member| registry.consumers().is_member(member))
            else {
                return None;
            };
            Some((item, cell.take(seen, item, registry.consumers().member(), clock)?))
        })?;
        self.claims.insert(item, claim);
        Some(item)
    }

    /// Acknowledges an item, unless another consumer has claimed it since.
    pub fn acknowledge(&mut self, item: u64) {
        let Some(claim) = self.remove_claim(item) else { return };
        let registry = self.context.registry();
        let Some(cell) = self.table.cell(item) else { return };
        if cell.ack(claim) {
            Waker::wake_if_awaited(registry.graph(), self.slot, item);
            // Wake the other consumers: this may have been the last item of a publisher that has finished.
            registry.consumers().mark_readers(self.slot);
        }
    }

    /// Gives an item back, so that any consumer can claim it.
    pub fn give_back(&mut self, item: u64) {
        let Some(claim) = self.remove_claim(item) else { return };
        if self.table.cell(item).is_some_and(|cell| cell.give_back(claim)) {
            self.context.registry().consumers().mark_readers(self.slot);
        }
    }

    /// Forgets the claim of an item. `None`: there is none, or the context can no longer use the queue.
    fn remove_claim(&mut self, item: u64) -> Option<Claim> {
        let claim = self.claims.remove(&item)?;
        self.context.is_usable().then_some(claim)
    }
}

impl Drop for RelayedQueue {
    fn drop(&mut self) {
        let items: Vec<_> = self.claims.keys().copied().collect();
        for item in items {
            self.give_back(item);
        }
    }
}
