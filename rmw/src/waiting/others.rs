//! A wait may have items of several contexts, and then sleeps at a doorbell of each.

use std::sync::Arc;

use shoal_registry::Registry;

use crate::domain::context::Context;

/// The other contexts to which items of a wait belong.
#[derive(Default)]
pub(super) struct OtherContexts {
    /// Their doorbells can end the wait, too.
    pub(super) registries: Vec<Arc<Registry>>,
    /// Keeps the contexts of guard conditions from ending while the thread is parked there.
    pub(super) homes: Vec<Arc<Context>>,
}

impl OtherContexts {
    pub(super) fn clear(&mut self) {
        self.registries.clear();
        self.homes.clear();
    }

    #[inline]
    pub(super) fn add(&mut self, registry: &Arc<Registry>, own: &Context) {
        let is_it = |known| Arc::ptr_eq(known, registry);
        if !is_it(own.registry()) && !self.registries.iter().any(is_it) {
            self.registries.push(registry.clone());
        }
    }
}
