//! Tracks whether the graph has changed since the last report.

use crate::registry::Registry;
use shoal_shm::sync::{AtomicU64, Ordering};
use std::sync::Arc;

/// Remembers the last change of the graph that was reported to its owner. Several threads may use it at once.
pub struct GraphChanges {
    registry: Arc<Registry>,
    /// The graph's generation at the last report.
    told: AtomicU64,
}

impl GraphChanges {
    /// Starts tracking. All changes up to now count as reported.
    pub fn new(registry: &Arc<Registry>) -> GraphChanges {
        GraphChanges { registry: registry.clone(), told: AtomicU64::new(registry.graph().graph_generation()) }
    }

    /// The registry with the graph.
    pub fn registry(&self) -> &Arc<Registry> {
        &self.registry
    }

    /// Whether there is a change to report.
    pub fn is_any(&self) -> bool {
        // Load `told` with Acquire and before the generation: a thread that sees another thread's report then sees that
        // generation or a later one.
        self.told.load(Ordering::Acquire) != self.registry.graph().graph_generation()
    }

    /// Marks all changes as reported, and returns whether there were any. If several threads call this at once, only
    /// one gets true.
    pub fn report(&self) -> bool {
        let now = self.registry.graph().graph_generation();
        self.told.swap(now, Ordering::AcqRel) != now
    }
}
