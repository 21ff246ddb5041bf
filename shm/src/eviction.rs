//! The evictor's side of [offers](crate::offer): reading the offers of a context, and freeing one of its blocks.

use crate::crash_point;
use crate::offer::{self, Entry, EvictableBlock, Full, MAX_FILES, entry_at};
use crate::ring::{self, ChunkRef};
use crate::segment::{ContextFile, DomainDir, Segment};

/// One file of a context's table of offers. Each entry of the table describes one block.
pub struct Offers {
    /// The context's id.
    context: u64,
    /// The context's index in the registry, which is part of the chunk ids in hazard words.
    index: u16,
    file: Segment,
}

impl Offers {
    /// Opens the files of the context with this index and id. Most contexts have none.
    pub fn of(dir: &DomainDir, index: u16, id: u64) -> impl Iterator<Item = Offers> + '_ {
        (0..MAX_FILES).map_while(move |number| {
            let file = Segment::open_rw(dir, &ContextFile::Offers(number).name(id), offer::file_len(number)).ok()?;
            Some(Offers { context: id, index, file })
        })
    }

    fn entry(&self, number: usize) -> Option<Entry<'_>> {
        entry_at(self.file.words(0, self.file.len() / 8)?, number)
    }

    /// The blocks that are offered or claimed, each with the number of its entry.
    pub fn read(&self) -> impl Iterator<Item = (usize, EvictableBlock)> + '_ {
        let entries = (0..).map_while(|number| self.entry(number)).enumerate();
        entries.filter_map(|(number, entry)| Some((number, entry.read::<Full>()?)))
    }

    /// The id that a hazard word contains while a reader reads this block.
    pub fn chunk_id(&self, offer: &EvictableBlock) -> Option<u64> {
        ChunkRef::pack(offer.block.segment, offer.block.offset).map(|chunk| chunk.id(self.index))
    }

    /// Gives the pages of a block back to the file system, unless its entry has changed since `offer` was read.
    /// `evictor` identifies the caller. `is_held` gets a chunk's id, and returns whether any reader has a hazard on it.
    ///
    /// Returns whether the block's content is gone. If a reader has just set a hazard on the block, the sample is
    /// retired, but its pages stay.
    pub fn evict(
        &self,
        dir: &DomainDir,
        number: usize,
        offer: &EvictableBlock,
        evictor: u32,
        is_held: impl Fn(u64) -> bool,
    ) -> bool {
        self.try_evict(dir, number, offer, evictor, is_held).is_some()
    }

    fn try_evict(
        &self,
        dir: &DomainDir,
        number: usize,
        offer: &EvictableBlock,
        evictor: u32,
        is_held: impl Fn(u64) -> bool,
    ) -> Option<()> {
        // Everything that can fail comes before the claim.
        let open = |segment: u16| Segment::open_to_evict(dir, &ContextFile::Segment(segment).name(self.context));
        let (entry, chunk, segment) = (self.entry(number)?, self.chunk_id(offer)?, open(offer.block.segment)?);
        let region;
        let mut slot = None;
        if let Some(sample) = offer.sample {
            region = open(sample.slot.segment)?;
            slot = Some(region.words(usize::try_from(sample.slot.offset).ok()?, 1)?.first()?);
        }
        if !entry.claim::<Full>(offer, evictor) {
            return None;
        }
        crash_point!("eviction.claimed");
        // Retire and fence before checking the hazards, as the owner would, so that no new reader starts on the block.
        ring::retire_for_owner::<ring::Full>(slot, offer.sample.map_or(0, |sample| sample.sequence));
        let is_empty = !is_held(chunk) && segment.punch(offer.block.offset as usize, offer.len as usize);
        crash_point!("eviction.emptied");
        entry.finish::<Full>(offer, is_empty);
        Some(())
    }
}
