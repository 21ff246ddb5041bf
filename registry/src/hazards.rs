//! Checks whether any reader is still reading a payload, in which case its data writer must not reuse the memory.
//!
//! Readers announce a payload (a "chunk" of a segment) in the hazard words of their own context. A data writer checks
//! the hazard words of the contexts of its matched readers. A context that has left has no endpoints through which
//! writers could find it, but it may still hold a loan or be in the middle of a read. So a leaving context marks itself
//! before its slots are freed, and writers also check the hazards of all marked contexts. A context that keeps payloads
//! after their reader was destroyed marks itself too.

use crate::bitmap;
use crate::registry::Registry;
use shoal_shm::eviction::Offers;
use shoal_shm::hazard;
use shoal_shm::ring::ChunkRef;
use shoal_shm::sync::{fence, Ordering};

/// If a segment is removed anyway, freeing up to this many bytes beforehand is not worth the system calls.
const SMALL_SEGMENT: u64 = 128 << 10;

impl Registry {
    /// Whether a reader of context `ctx` announces the chunk. Before this call, the caller marks the ring slot that
    /// names the chunk as no longer readable, and then executes a `fence(SeqCst)`.
    pub fn hazard_held(&self, ctx: u16, chunk: u64) -> bool {
        self.map.context(usize::from(ctx)).is_some_and(|entry| hazard::scan(entry.hazards(), chunk))
    }

    /// Whether a reader of any context announces the chunk. This is for a data writer that no longer knows its readers.
    pub fn hazard_held_by_any(&self, chunk: u64) -> bool {
        (0..self.map.header().contexts_high()).any(|ctx| self.hazard_held(ctx as u16, chunk))
    }

    /// Whether the chunk is announced by a context that has left, or by a context that keeps payloads after their
    /// reader was destroyed.
    pub fn hazard_held_by_leaver(&self, chunk: u64) -> bool {
        let header = self.map.header();
        // Contexts from `contexts_high` upwards were never used, so they have no hazards.
        let holds =
            |marks| bitmap::marked_below(marks, || header.contexts_high()).any(|ctx| self.hazard_held(ctx, chunk));
        holds(header.leavers()) || holds(header.keepers())
    }

    /// Frees the pages of this context's segments, also for processes that still map them. Call this only after
    /// [`leave`](Self::leave) has returned true, and if the user has no memory on loan.
    pub fn empty_own_segments(&self) {
        self.empty_segments_of(self.index, self.id, SMALL_SEGMENT);
    }

    /// Like [`empty_own_segments`](Self::empty_own_segments), if the user has memory on loan: frees only the large blocks
    /// that are not in use.
    pub fn evict_own_offers(&self) {
        self.evict_offers_of(self.index, self.id);
    }

    /// Frees the large blocks that no reader holds, of a context whose samples nobody may read any more.
    pub(crate) fn evict_offers_of(&self, ctx: u16, id: u64) {
        for offers in Offers::of(&self.dir, ctx, id) {
            for (entry, offer) in offers.read().filter(|(_, offer)| offer.evictor().is_none()) {
                offers.evict(&self.dir, entry, &offer, self.evictor(), |chunk| self.hazard_held_by_any(chunk));
            }
        }
    }

    /// Frees and unlinks the files of a context that has no slots any more. If this returns false, its entry has to
    /// stay for the next process that cleans up after dead contexts.
    pub(crate) fn unlink_files_of(&self, ctx: u16, id: u64) -> bool {
        self.empty_segments_of(ctx, id, SMALL_SEGMENT);
        let prefix = format!("{id:016x}.");
        self.dir.remove_files(|name| name.starts_with(&prefix))
    }

    /// Frees the pages of a context whose slots are gone or name no ring. A reader that sleeps or is stopped would
    /// otherwise keep the pages allocated through its mappings. A segment in which a reader holds a message loses only
    /// its other large blocks. Only segments with `more_than` this many bytes are freed.
    pub(crate) fn empty_segments_of(&self, ctx: u16, id: u64, more_than: u64) {
        // ORDERING(hazard.reuse): the context's slots are freed or their descriptors cleared, then comes the fence,
        // then the hazards are read. A reader checks both after its own fence, as it checks the ring's slot.
        fence(Ordering::SeqCst);
        let tables = || (0..self.map.header().contexts_high()).filter_map(|reader| self.map.context(reader));
        let is_held = |segment| {
            tables().any(|entry| hazard::scan_for(entry.hazards(), |id| ChunkRef::is_id_in(id, ctx, segment)))
        };
        let prefix = format!("{id:016x}.");
        let segment = |name: &str| name.strip_prefix(&prefix)?.parse::<u16>().ok();
        if tables().any(|entry| hazard::scan_for(entry.hazards(), |chunk| ChunkRef::is_id_of(chunk, ctx))) {
            self.evict_offers_of(ctx, id);
        }
        self.dir.empty_files(more_than, |name| segment(name).is_some_and(|segment| !is_held(segment)));
    }

    /// Marks this context as one that may keep payloads after their reader was destroyed. Call this before destroying
    /// the first reader whose payloads stay in use. The mark lasts as long as the context.
    pub fn keep_payloads(&self) {
        if !self.is_forked() {
            bitmap::set_once(self.map.header().keepers(), usize::from(self.index));
        }
    }

    /// Marks a context as leaving: from now on writers read its hazards although it has no endpoints. Call this before
    /// its slots are freed.
    pub(crate) fn set_leaver(&self, ctx: usize) {
        bitmap::set(self.map.header().leavers(), ctx);
    }

    /// Takes the marks of [`set_leaver`](Self::set_leaver) and [`keep_payloads`](Self::keep_payloads) away.
    pub(crate) fn clear_leaver(&self, ctx: usize) {
        bitmap::clear(self.map.header().leavers(), ctx);
        bitmap::clear(self.map.header().keepers(), ctx);
    }

    /// The contexts that are marked as leaving. Search for the readers' slots before this call: a reader whose slot was
    /// freed by then is in a marked context.
    pub(crate) fn leavers(&self) -> impl Iterator<Item = u16> + '_ {
        bitmap::marked(self.map.header().leavers())
    }
}
