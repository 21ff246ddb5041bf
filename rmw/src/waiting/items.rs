//! The interface between the wait loop and its list of items. A plain wait checks every item directly: all are *active*
//! ([`AllActive`]). A [cached](super::cache) wait *skips* idle items, and activates one only when it may be ready.

use std::sync::Arc;

use shoal_registry::Registry;
use shoal_shm::doorbell::DoorbellId;

use crate::domain::context::Context;
use crate::waiting::busy_loop::Progress;
use crate::waiting::waitable::{Item, Waitable};

/// The items of a wait. The wait loop checks the active items itself, and leaves the skipped ones to this trait.
///
/// A skipped item belongs to the waiting context, and its senders wake this thread. So it can be activated in the
/// middle of a wait without registering for wake-ups.
pub(super) trait Items {
    type Item: Item;

    /// The doorbell of the waiting thread.
    fn doorbell(&self) -> DoorbellId;
    fn active(&self) -> &[Self::Item];
    /// The active items, and room for whether each is ready.
    fn with_results(&mut self) -> (&[Self::Item], &mut [bool]);
    /// The other contexts of the active items, which are known once the wait has prepared to sleep.
    fn others(&self) -> &OtherContexts;
    fn with_others(&mut self) -> (&[Self::Item], &mut OtherContexts);

    /// Identifies the wait set in the timeline. The threads of a multi-threaded executor share one.
    fn wait_set(&self) -> u16 {
        0
    }

    /// Whether a guard condition is among the skipped items.
    fn skips_guard(&self) -> bool {
        false
    }

    /// Whether [`collect_skipped`](Self::collect_skipped) has anything to do.
    fn is_skipped_item_due(&self, _context: &Context) -> bool {
        false
    }

    /// Reports the skipped items that are ready, and activates those that may be. If it returns true, it has reported
    /// an item, and the wait must end.
    fn collect_skipped(&mut self, _context: &Context) -> bool {
        false
    }

    /// The state of the skipped subscriptions that are ready, for detecting a busy loop.
    fn progress_of_skipped(&self, _context: &Context) -> Progress {
        Progress::default()
    }

    fn activate_all(&mut self) {}
}

/// Items of which none is skipped.
pub(super) struct AllActive<'a> {
    pub(super) items: &'a [Waitable<'a>],
    pub(super) ready: &'a mut [bool],
    pub(super) others: OtherContexts,
}

impl<'a> Items for AllActive<'a> {
    type Item = Waitable<'a>;

    fn doorbell(&self) -> DoorbellId {
        DoorbellId::of_thread()
    }

    fn active(&self) -> &[Waitable<'a>] {
        self.items
    }

    fn with_results(&mut self) -> (&[Waitable<'a>], &mut [bool]) {
        (self.items, self.ready)
    }

    fn others(&self) -> &OtherContexts {
        &self.others
    }

    fn with_others(&mut self) -> (&[Waitable<'a>], &mut OtherContexts) {
        (self.items, &mut self.others)
    }
}

/// The other contexts to which items of a wait belong. The wait sleeps at a doorbell of each.
#[derive(Default)]
pub(super) struct OtherContexts {
    /// Their doorbells can end the wait, too.
    pub(super) registries: Vec<Arc<Registry>>,
    /// Keeps the contexts of guard conditions alive while the thread is parked there.
    pub(super) contexts: Vec<Arc<Context>>,
}

impl OtherContexts {
    pub(super) fn clear(&mut self) {
        self.registries.clear();
        self.contexts.clear();
    }

    #[inline]
    pub(super) fn add(&mut self, registry: &Arc<Registry>, own: &Context) {
        let is_same = |known| Arc::ptr_eq(known, registry);
        if !is_same(own.registry()) && !self.registries.iter().any(is_same) {
            self.registries.push(registry.clone());
        }
    }
}
