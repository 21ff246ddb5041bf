//! The *active* classes of a reader: those that may have unread samples. Each has its bit in the reader's `draining`
//! word, so that its data writers keep their memory. [`shoal_shm::unread`] explains marks and classes.

use shoal_registry::HotCell;
use shoal_shm::unread;

pub(crate) const ALL_CLASSES: u64 = u64::MAX;

/// A private copy of the reader's `draining` word. The methods update both; `own` is the reader's hot cell.
#[derive(Default)]
pub(super) struct ActiveClasses {
    mask: u64,
    activations: u64,
}

impl ActiveClasses {
    #[inline]
    pub(super) fn mask(&self) -> u64 {
        self.mask
    }

    /// A counter that is incremented whenever the reader may have learned of new samples.
    pub(super) fn activations(&self) -> u64 {
        self.activations
    }

    /// Activates the classes that data writers have marked. Returns all classes that the reader has to check.
    #[inline(always)]
    pub(super) fn take_marks(&mut self, own: &HotCell) -> u64 {
        let marked = unread::take_pending(own.pending(), own.draining());
        self.mask |= marked;
        self.activations += 1;
        marked
    }

    /// Activates classes, even if no data writer has marked them.
    pub(super) fn activate(&mut self, own: &HotCell, classes: u64) {
        self.mask |= classes;
        self.activations += 1;
        unread::keep(own.draining(), classes);
    }

    /// The caller has read these classes up to the heads that it has loaded since it took their marks.
    #[inline]
    pub(super) fn deactivate(&mut self, own: &HotCell, classes: u64) {
        self.mask &= !classes;
        unread::finish(own.draining(), classes);
    }
}
