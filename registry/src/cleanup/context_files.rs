//! Frees the memory in the files of a context that has left or died.
//!
//! Unlinking a file frees nothing while a sleeping or stopped reader still maps it. So the pages are released first,
//! except those that a hazard protects. If readers still want some samples, the files stay and only single blocks are
//! freed. These are the *offers*: large blocks that their owner lets any process (the *evictor*) free.
//!
//! If evicting the unread samples of live publishers would not make enough room, an evictor also empties the ended
//! processes that have over 64 KiB of files. It skips a process whose CLOSED slots include a service or a reliable
//! KEEP_ALL publisher. The evictor clears the process's ring descriptors, fences, and frees each segment that no hazard
//! refers to. The slots stay CLOSED, so readers count the samples up to the head as lost.

use crate::graph::entity::SlotId;
use crate::memory::hazards::HazardScan;
use crate::memory::shortage::{SMALL_FILES, Shortage};
use crate::registry::Registry;
use shoal_shm::eviction::Offers;
use shoal_shm::hazard;
use shoal_shm::offer::EvictableBlock;
use shoal_shm::ring::ChunkRef;
use shoal_shm::segment::ContextFile;
use shoal_shm::sync::{Ordering, fence};

/// A segment of up to this many bytes is just unlinked: releasing its pages first is not worth the system calls.
const SMALL_SEGMENT: u64 = 128 << 10;

/// The files of one context, which need not be the caller's.
#[derive(Clone, Copy)]
pub(crate) struct ContextFiles<'a> {
    registry: &'a Registry,
    ctx: u16,
    id: u64,
}

impl<'a> ContextFiles<'a> {
    pub(crate) fn of(registry: &'a Registry, ctx: u16, id: u64) -> Self {
        Self { registry, ctx, id }
    }

    /// Frees the large blocks that no reader holds, except the samples of the data writers in the slots `except`.
    pub(crate) fn evict_offers(self, except: &[u32]) {
        let evictor = Shortage::of(self.registry).evictor();
        let hazards = HazardScan::of(self.registry.graph());
        for offers in Offers::of(&self.registry.dir, self.ctx, self.id) {
            for (entry, offer) in offers.read().filter(|(_, offer)| offer.evictor().is_none()) {
                if !self.sender_of(&offer).is_some_and(|sender| except.contains(&sender.index)) {
                    offers.evict(&self.registry.dir, entry, &offer, evictor, |chunk| hazards.hazard_held_by_any(chunk));
                }
            }
        }
    }

    /// The data writers that have large samples.
    pub(crate) fn large_senders(self) -> Vec<SlotId> {
        let mut senders = Vec::new();
        for offers in Offers::of(&self.registry.dir, self.ctx, self.id) {
            senders.extend(offers.read().filter_map(|(_, offer)| self.sender_of(&offer)));
        }
        senders
    }

    /// The data writer of the sample in a block. `None` for a spare, or if the writer has lost its slot.
    fn sender_of(self, offer: &EvictableBlock) -> Option<SlotId> {
        SlotId::of_word(offer.sample?.route.sender).filter(|sender| self.registry.graph().slot_state(*sender).is_some())
    }

    /// Removes the timeline of a context that has ended, and whose other files may have to stay.
    pub(crate) fn unlink_timeline(self) {
        let _ = self.registry.dir.unlink(&ContextFile::Timeline.name(self.id));
    }

    /// Frees and unlinks the files of a context that has no slots any more. If this returns false, the context's entry
    /// must stay, so that the next reaper tries again.
    pub(crate) fn unlink(self) -> bool {
        self.empty_segments(SMALL_SEGMENT);
        let prefix = ContextFile::prefix(self.id);
        self.registry.dir.remove_files(|name| name.starts_with(&prefix))
    }

    /// Releases the pages of each segment that occupies more than `more_than` bytes. The context's slots must be freed,
    /// or their ring descriptors cleared. A segment in which a reader holds a message loses only its other large
    /// blocks.
    fn empty_segments(self, more_than: u64) {
        // ORDERING(hazard.reuse): the context's slots are freed or their descriptors cleared, then comes the fence,
        // then the hazards are read. A reader checks both after its own fence, as it checks the ring's slot.
        fence(Ordering::SeqCst);
        let tables =
            || (0..self.registry.map.header().contexts_high()).filter_map(|reader| self.registry.map.context(reader));
        let is_held = |segment| {
            tables().any(|entry| hazard::scan_for(entry.hazards(), |id| ChunkRef::is_id_in(id, self.ctx, segment)))
        };
        let prefix = ContextFile::prefix(self.id);
        let segment = |name: &str| name.strip_prefix(&prefix)?.parse::<u16>().ok();
        // A segment with a held message cannot be emptied as a whole, so free the other large blocks one by one.
        if tables().any(|entry| hazard::scan_for(entry.hazards(), |chunk| ChunkRef::is_id_of(chunk, self.ctx))) {
            self.evict_offers(&[]);
        }
        self.registry.dir.empty_segments(more_than, |name| segment(name).is_some_and(|segment| !is_held(segment)));
    }

    /// Drops the samples of a dead context, whose remaining slots are `closed`, and frees its pages. If the caller dies
    /// in between, the next eviction repeats these steps.
    pub(crate) fn evict_samples(self, closed: &[u32]) {
        let shortage = Shortage::of(self.registry);
        // The publishers of a context share its files, so evicting only some of them would free nothing.
        if !closed.iter().all(|&index| shortage.may_lose_samples(index)) || self.bytes() <= SMALL_FILES {
            return;
        }
        for &index in closed {
            shortage.remove_key_table(index);
        }
        for hot in closed.iter().filter_map(|&index| self.registry.map.hot(index)) {
            hot.ring().store(0, Ordering::Relaxed);
        }
        // Evict the offers too. Otherwise other evictors would expect to gain pages that are free already.
        self.evict_offers(&[]);
        self.empty_segments(0);
    }

    pub(crate) fn bytes(self) -> u64 {
        self.registry.dir.bytes_of_files(&ContextFile::prefix(self.id))
    }
}
