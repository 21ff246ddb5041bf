//! References to entities that cost nothing to copy, and stay safe after the handle is destroyed.
//!
//! A wait needs such a reference for each item that it skips, because another thread may destroy the item's handle
//! meanwhile. A lifecycle node of rclcpp does that with its services when it is dropped. Cloning a `Weak` would write
//! to the idle entity's cache line. Instead each handle owns an [`Anchor`], a cell with the `Weak`. Cells are reused
//! and never freed, and a generation number tells an [`AnchorRef`] that it is stale.

use std::any::Any;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use shoal_shm::lock::ForkSafe;
use shoal_shm::sync::Mutex;
use shoal_shm::wait::IdleStamp;

/// How many handles have been destroyed. `Relaxed` is enough: a handle that reuses an address is created after the
/// increment, and its creator must synchronize with any thread that then waits on the new handle.
static DESTROYED_HANDLES: AtomicU64 = AtomicU64::new(0);

/// Invalidates all [`WaitCache`](crate::WaitCache)s. Call this before a handle's address, which caches use as a key,
/// can be reused. Dropping an [`Anchor`] calls it.
pub fn outdate_caches() {
    DESTROYED_HANDLES.fetch_add(1, Ordering::Relaxed);
}

#[inline]
pub(super) fn destroyed_handles() -> u64 {
    DESTROYED_HANDLES.load(Ordering::Relaxed)
}

#[derive(Default)]
struct AnchorCell {
    /// How many anchors have had this cell before.
    generation: u32,
    entity: Option<Weak<dyn Any + Send + Sync>>,
}

static FREE_CELLS: ForkSafe<Vec<AnchorRef>> = ForkSafe::new(Vec::new());

/// Refers to an entity for as long as its [`Anchor`] lives.
#[derive(Clone, Copy)]
pub(super) struct AnchorRef {
    cell: &'static Mutex<AnchorCell>,
    generation: u32,
}

impl AnchorRef {
    /// The entity. `None` if it was destroyed.
    #[inline(always)]
    pub(super) fn get<T: Any + Send + Sync>(self) -> Option<Arc<T>> {
        let cell = self.cell.lock();
        let entity = cell.entity.as_ref().filter(|_| cell.generation == self.generation)?.upgrade()?;
        drop(cell);
        entity.downcast().ok()
    }
}

/// What waits need of an entity. Store it in the entity's handle.
///
/// It owns a cell. In a forked child, the lock of a cell may be held for ever. So an anchor never waits for that lock,
/// and leaks a cell that is locked.
pub struct Anchor {
    reference: AnchorRef,
    /// The reader's slot index, stamped with the cache revision at which only an unread mark could make the reader
    /// ready. While that revision is current, a wait checks the mark without touching the reader.
    pub(super) idle_stamp: IdleStamp,
}

impl Anchor {
    /// An anchor for a publisher, subscription, service or client.
    pub fn new(entity: Weak<dyn Any + Send + Sync>) -> Anchor {
        let idle_stamp = IdleStamp::default();
        let spare = FREE_CELLS.lock().pop();
        if let Some((reference, mut cell)) = spare.and_then(|spare| Some((spare, spare.cell.try_lock()?))) {
            cell.entity = Some(entity);
            return Anchor { reference, idle_stamp };
        }
        let cell = Box::leak(Box::new(Mutex::new(AnchorCell { generation: 0, entity: Some(entity) })));
        Anchor { reference: AnchorRef { cell, generation: 0 }, idle_stamp }
    }

    #[inline]
    pub(super) fn to_ref(&self) -> AnchorRef {
        self.reference
    }
}

impl Drop for Anchor {
    fn drop(&mut self) {
        outdate_caches();
        let Some(mut cell) = self.reference.cell.try_lock() else { return };
        let generation = cell.generation.wrapping_add(1);
        *cell = AnchorCell { generation, entity: None };
        drop(cell);
        FREE_CELLS.lock().push(AnchorRef { generation, ..self.reference });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_never_reaches_the_next_entity_of_its_cell() {
        let (old, new) = (Arc::new(1u8), Arc::new(2u8));
        let anchor = Anchor::new(Arc::<u8>::downgrade(&old));
        let reference = anchor.to_ref();
        assert_eq!(reference.get(), Some(old.clone()));
        drop(anchor);
        let next = Anchor::new(Arc::<u8>::downgrade(&new));
        assert_eq!((reference.get::<u8>(), next.to_ref().get()), (None, Some(new)));
    }
}
