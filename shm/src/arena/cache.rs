//! A cache of blocks for one endpoint, so that the endpoint can reuse them without taking the arena's lock.

use super::allocator::Arena;
use super::block::Block;
use super::entries::OwnEntry;
use super::error::AllocError;
use super::give_back::MAX_IDLE_BYTES;
use super::spares::Spares;
use crate::offer::{Entry, Full, LARGE, Sample};
use crate::segment::Segment;
use crate::segment::sys::page_size;
use crate::sync::{AtomicU64, Mutex};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A spare block that was not needed for this many nanoseconds goes back to the arena.
const IDLE_PERIOD: u64 = 2_000_000_000;

/// One endpoint's part of the arena of its context.
///
/// A freed block stays here as a spare. So an endpoint that needs no more memory than before takes no lock that another
/// endpoint may hold, makes no system call, and gets pages that are mapped already. Large spares are
/// [offered](crate::offer) to other processes.
///
/// Dropping a cache gives nothing back, because a forked child must not lock the arena: call [`shrink`](Self::shrink).
#[derive(Debug)]
pub struct Cache {
    arena: Arc<Mutex<Arena>>,
    /// The segments that contain this cache's blocks, sorted by number.
    segments: Vec<Mapped>,
    spares: Spares,
    /// For each large block, by segment and offset: its entry in the table of offers.
    entries: BTreeMap<(u16, u64), OwnEntry>,
    /// New blocks of at least this many bytes get an entry.
    min_offered: u64,
    /// A spare of at least this many bytes is checked before it is used again. This is `min_offered`, or 0 once the
    /// cache [leaves System V memory](Self::leave_system_v).
    min_checked: u64,
    in_use: u64,
    /// The bytes of the blocks without an entry, including the spares.
    unoffered: u64,
    /// When the current [`IDLE_PERIOD`] ends, in nanoseconds of the clock that the caller passes to `tidy`.
    period_end: u64,
}

/// A segment, and how many of this cache's blocks it contains.
#[derive(Debug)]
struct Mapped {
    number: u16,
    segment: Arc<Segment>,
    blocks: usize,
}

impl Cache {
    /// A cache without blocks.
    pub fn new(arena: Arc<Mutex<Arena>>) -> Cache {
        Cache {
            arena,
            segments: Vec::new(),
            spares: Spares::default(),
            entries: BTreeMap::new(),
            min_offered: LARGE,
            min_checked: LARGE,
            in_use: 0,
            unoffered: 0,
            period_end: 0,
        }
    }

    /// A block of at least `len` bytes: a spare, or else one from the arena.
    ///
    /// # Errors
    /// The same as for [`Arena::alloc`].
    #[inline]
    pub fn alloc(&mut self, len: usize) -> Result<Block, AllocError> {
        let block = loop {
            match self.spares.take(len as u64) {
                Some(block) if block.len < self.min_checked || self.may_reuse(block) => break block,
                Some(useless) => self.give_back(vec![useless]),
                None => break self.alloc_slow(len)?,
            }
        };
        self.in_use += block.len;
        Ok(block)
    }

    #[inline]
    fn may_reuse(&self, spare: Block) -> bool {
        (self.min_checked != 0 || !self.is_system_v(spare)) && self.withdraw(spare)
    }

    /// From now on, returns the blocks in System V memory to the arena instead of using them again.
    pub fn leave_system_v(&mut self) {
        self.min_checked = 0;
    }

    /// Whether a block of this cache is in System V memory.
    #[cold]
    pub fn is_system_v(&self, block: Block) -> bool {
        self.segment(block.segment).is_some_and(|segment| segment.is_system_v())
    }

    #[cold]
    fn alloc_slow(&mut self, len: usize) -> Result<Block, AllocError> {
        // The new block also serves the somewhat smaller sizes, so give one somewhat smaller spare back to the arena.
        // Otherwise messages that keep growing would leave many unused spares behind.
        let outgrown = self.spares.take_outgrown(len as u64);
        self.give_back(outgrown.into_iter().collect());
        match self.alloc_from_arena(with_headroom(len)) {
            Err(AllocError::NoSpace { .. }) => {
                self.shrink(0);
                self.arena.lock().trim();
                self.alloc_from_arena(len)
            }
            fetched => fetched,
        }
    }

    fn alloc_from_arena(&mut self, len: usize) -> Result<Block, AllocError> {
        let mut arena = self.arena.lock();
        let (block, entry) = arena.alloc_with_entry(len, self.min_offered)?;
        if let Some(entry) = entry {
            self.entries.insert((block.segment, block.offset), entry);
        } else {
            self.unoffered += block.len;
        }
        match self.find(block.segment) {
            Ok(at) => self.segments[at].blocks += 1,
            Err(at) => {
                let segment = arena.segment(block.segment).ok_or(AllocError::Unmapped)?.clone();
                self.segments.insert(at, Mapped { number: block.segment, segment, blocks: 1 });
            }
        }
        self.spares.expect(block.len);
        Ok(block)
    }

    /// Takes a block back, and keeps it as a spare.
    #[inline(always)]
    pub fn free(&mut self, block: Block) {
        self.in_use -= block.len;
        self.spares.put(block);
        if let Some(entry) = self.entry(block) {
            entry.offer_spare::<Full>(None);
        }
    }

    /// Offers a block that holds a sample, if the block is large. `sent_at` is in ns of CLOCK_MONOTONIC.
    #[inline]
    pub fn offer(&self, block: Block, sample: Sample, sent_at: u64) {
        if let Some(entry) = self.entry(block) {
            entry.offer_sample::<Full>(sample, sent_at);
        }
    }

    /// From now on, also offers new blocks below [`LARGE`], if they are long enough for an evictor to free a page.
    pub fn offer_smaller_blocks(&mut self) {
        // A block of two pages contains a whole page, wherever it begins.
        self.min_offered = LARGE.min(2 * page_size() as u64);
        self.min_checked = self.min_checked.min(self.min_offered);
    }

    /// Only blocks of at least this many bytes are offered.
    #[inline]
    pub fn min_offered(&self) -> u64 {
        self.min_offered
    }

    /// Records that the sample in a block is retired, although the block cannot be freed yet.
    pub fn retired(&self, block: Block) {
        if let Some(entry) = self.entry(block) {
            entry.retired::<Full>();
        }
    }

    /// Ends the offer of a block. Returns false if another process has evicted the block.
    #[inline]
    pub fn withdraw(&self, block: Block) -> bool {
        self.entry(block).is_none_or(Entry::withdraw::<Full>)
    }

    /// Whether another process has evicted a block.
    pub fn is_evicted(&self, block: Block) -> bool {
        self.entry(block).is_some_and(Entry::is_evicted)
    }

    #[inline]
    fn entry(&self, block: Block) -> Option<Entry<'_>> {
        if block.len < self.min_offered {
            return None;
        }
        self.entries.get(&(block.segment, block.offset))?.get()
    }

    /// Hands a block to [`Arena::free_later`].
    pub fn free_later(&mut self, block: Block) {
        self.in_use -= block.len;
        let entry = self.forget(block);
        self.arena.lock().free_offered_later(block, entry);
    }

    /// Gives back the spares that were not needed for two seconds, unless all spares together have at most [`MAX_IDLE_BYTES`]
    /// bytes. `now` is a monotonic time in nanoseconds.
    pub fn tidy(&mut self, now: u64) {
        if self.spares.bytes() > MAX_IDLE_BYTES && now >= self.period_end {
            self.period_end = now.saturating_add(IDLE_PERIOD);
            let unused = self.spares.end_period();
            self.give_back(unused);
        }
    }

    /// Gives back spares, the largest first, until at most `keep` bytes of spares are left.
    pub fn shrink(&mut self, keep: u64) {
        if self.spares.bytes() > keep {
            let surplus = self.spares.take_beyond(keep);
            self.give_back(surplus);
        }
    }

    fn give_back(&mut self, blocks: Vec<Block>) {
        if blocks.is_empty() {
            return;
        }
        let entries: Vec<_> = blocks.iter().map(|&block| self.forget(block)).collect();
        let mut arena = self.arena.lock();
        for (block, entry) in blocks.into_iter().zip(entries) {
            arena.free_offered(block, entry);
        }
        arena.tidy();
    }

    /// Gives the free memory of the arena back to the file system, if there are more than `most` bytes of it. Evictors
    /// cannot do that, because the arena's free memory is not offered.
    pub fn limit_idle(&self, most: u64) {
        let mut arena = self.arena.lock();
        if arena.idle() > most {
            arena.trim();
        }
    }

    /// Stops tracking a block. Drops the reference to its segment with the segment's last block, so that the arena can
    /// close the file. Returns the block's entry.
    fn forget(&mut self, block: Block) -> Option<OwnEntry> {
        self.spares.forget(block.len);
        if let Ok(at) = self.find(block.segment) {
            self.segments[at].blocks -= 1;
            if self.segments[at].blocks == 0 {
                self.segments.remove(at);
            }
        }
        let entry = self.entries.remove(&(block.segment, block.offset));
        if entry.is_none() {
            self.unoffered -= block.len;
        }
        entry
    }

    #[inline]
    fn find(&self, number: u16) -> Result<usize, usize> {
        // Most endpoints have all their blocks in one segment.
        if self.segments.first().is_some_and(|first| first.number == number) {
            return Ok(0);
        }
        self.search(number)
    }

    #[inline(never)]
    fn search(&self, number: u16) -> Result<usize, usize> {
        self.segments.binary_search_by_key(&number, |mapped| mapped.number)
    }

    /// The segment with this number, if the cache has a block in it.
    #[inline]
    pub fn segment(&self, number: u16) -> Option<&Arc<Segment>> {
        self.find(number).ok().map(|at| &self.segments[at].segment)
    }

    /// The words of a block. Empty if the block is not one of this cache.
    #[inline]
    pub fn words(&self, block: Block) -> &[AtomicU64] {
        self.segment(block.segment).and_then(|segment| block.words_in(segment)).unwrap_or(&[])
    }

    /// How many bytes are in blocks that were not freed.
    #[inline]
    pub fn in_use(&self) -> u64 {
        self.in_use
    }

    /// How many of the cache's [`bytes`](Self::bytes) are in blocks that it never offers, as they are too small.
    pub fn unoffered_bytes(&self) -> u64 {
        self.unoffered
    }

    /// How many bytes the cache has from the arena: those in use, and the spares.
    #[inline]
    pub fn bytes(&self) -> u64 {
        self.in_use + self.spares.bytes()
    }
}

/// Rounds a length up by at most a sixteenth, so that messages of similar sizes fit into each other's blocks.
fn with_headroom(len: usize) -> usize {
    let step = (1 << len.max(16).ilog2()) / 16;
    len.checked_next_multiple_of(step).unwrap_or(len)
}

#[cfg(all(test, not(loom)))]
mod tests;
