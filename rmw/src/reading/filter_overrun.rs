//! The warning of a filtered subscription that is so far behind that its publishers drop samples before it filters them.
//! Nobody knows which of those samples the subscription would have kept, so they cannot be counted as lost.

use shoal_registry::{Registry, SlotId};
use shoal_shm::sync::{AtomicBool, Ordering};

/// Whether one subscription has fallen that far behind.
#[derive(Default)]
pub(crate) struct FilterOverrun {
    has_happened: AtomicBool,
    is_logged: AtomicBool,
}

impl FilterOverrun {
    pub(crate) fn note(&self) {
        self.has_happened.store(true, Ordering::Relaxed);
    }

    /// The caller holds no lock of the subscription, because the logger may publish.
    #[inline]
    pub(crate) fn log_once(&self, registry: &Registry, subscription: SlotId) {
        if self.has_happened.load(Ordering::Relaxed) {
            self.log_once_slow(registry, subscription);
        }
    }

    #[cold]
    fn log_once_slow(&self, registry: &Registry, subscription: SlotId) {
        if !self.is_logged.swap(true, Ordering::Relaxed) {
            let name = registry.detail(subscription).map(|own| own.name).unwrap_or_default();
            log::warn!(
                "a filtered subscription of {name} has fallen behind, and may have missed messages that its filter \
                 accepts. Raise its depth, or use KEEP_ALL"
            );
        }
    }
}
