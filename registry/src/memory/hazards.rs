//! Checks whether any reader is still reading a payload, in which case its data writer must not reuse the memory.
//!
//! Readers announce a chunk in the hazard words of their own context. A data writer checks the hazard words of the
//! contexts of its matched readers. A context that has left has no endpoints through which writers could find it, but
//! it may still hold a loan or be in the middle of a read. Such hazards are *orphans*. So a leaving context marks
//! itself before its slots are freed, and writers also check the hazards of all marked contexts. A context that keeps
//! payloads after their reader was destroyed marks itself too.

use crate::graph::lookup::Graph;
use crate::layout::bitmap;
use shoal_shm::hazard;

/// Reads the hazards of all contexts.
#[derive(Clone, Copy)]
pub struct HazardScan<'a> {
    graph: Graph<'a>,
}

impl<'a> HazardScan<'a> {
    #[inline]
    pub(crate) fn of(graph: Graph<'a>) -> Self {
        Self { graph }
    }

    /// Whether a reader of context `ctx` announces the chunk. Before this call, the caller marks the ring slot that
    /// names the chunk as no longer readable, and then executes a `fence(SeqCst)`.
    #[inline]
    pub fn hazard_held(self, ctx: u16, chunk: u64) -> bool {
        self.graph.map.context(usize::from(ctx)).is_some_and(|entry| hazard::scan(entry.hazards(), chunk))
    }

    /// Whether a reader of any context announces the chunk. This is for a data writer that no longer knows its readers.
    pub fn hazard_held_by_any(self, chunk: u64) -> bool {
        (0..self.graph.map.header().contexts_high()).any(|ctx| self.hazard_held(ctx as u16, chunk))
    }

    /// Whether the chunk is announced by a context that has left, or by a context that keeps payloads after their
    /// reader was destroyed.
    #[inline]
    pub fn orphan_hazard_held(self, chunk: u64) -> bool {
        let header = self.graph.map.header();
        // Contexts from `contexts_high` upwards were never used, so they have no hazards.
        let mut marked = bitmap::marked_below(&header.has_orphan_hazards, || header.contexts_high());
        marked.any(|ctx| self.hazard_held(ctx, chunk))
    }
}
