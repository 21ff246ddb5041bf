//! What a wait needs of its list of items.

use crate::waiting::waitable::Waitable;

/// The items of a wait. A wait checks the *active* items. It skips the others until they are *due*.
pub(super) trait Items<'a> {
    fn active(&self) -> &[Waitable<'a>];
    /// The active items, and room for whether each is ready.
    fn with_results(&mut self) -> (&[Waitable<'a>], &mut [bool]);
    fn is_skipped_item_due(&self) -> bool;
    /// Activates the items that are due. A skipped item belongs to the waiting context, and after the first call its
    /// senders wake this thread. So a later activation needs no new preparation for a sleep.
    fn activate_due_items(&mut self);
    fn activate_all(&mut self);
}

/// Items of which none is skipped.
pub(super) struct AllActive<'a> {
    pub(super) items: &'a [Waitable<'a>],
    pub(super) ready: &'a mut [bool],
}

impl<'a> Items<'a> for AllActive<'a> {
    fn active(&self) -> &[Waitable<'a>] {
        self.items
    }

    fn with_results(&mut self) -> (&[Waitable<'a>], &mut [bool]) {
        (self.items, self.ready)
    }

    fn is_skipped_item_due(&self) -> bool {
        false
    }

    fn activate_due_items(&mut self) {}

    fn activate_all(&mut self) {}
}
