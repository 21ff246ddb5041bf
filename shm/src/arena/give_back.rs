//! Freeing blocks, and giving the memory that stays free back to the file system.

use super::allocator::Arena;
use super::block::Block;
use super::entries::OwnEntry;
use super::ranges::Range;
use crate::futex::Deadline;
use crate::offer::{Entry, Full, LARGE, TakenBack};
use crate::segment::sys::page_size;
use std::time::Instant;

/// Free memory of up to this many bytes is kept: releasing it is not worth a system call.
pub const MAX_IDLE_BYTES: u64 = 512 << 10;

/// From this segment number on, the arena keeps empty segments and releases only their pages. Segment numbers are never
/// reused, so a process that allocates and frees for years would otherwise run out of numbers.
pub(super) const KEEP_SEGMENTS_FROM: u32 = 1 << 15;

impl Arena {
    /// Frees a block. Its pages stay reserved until [`tidy`](Self::tidy) or [`trim`](Self::trim).
    ///
    /// A block that is not in use is a bug of the caller, and is ignored.
    pub fn free(&mut self, block: Block) {
        let known = self.pool.give(block);
        debug_assert!(known, "{block:?} is not in use");
    }

    /// Frees a block that may be offered. A block that an evictor has claimed is freed when the evictor has finished.
    pub(super) fn free_offered(&mut self, block: Block, entry: Option<OwnEntry>) {
        let Some(entry) = entry else { return self.free(block) };
        match entry.get().map_or(TakenBack::Claimed, Entry::take_back::<Full>) {
            TakenBack::Claimed => return self.claimed.push((block, entry)),
            TakenBack::Whole => self.free(block),
            TakenBack::Empty => {
                self.free(block);
                // The evictor has released the pages that are entirely inside the block.
                let page = page_size() as u64;
                let pages =
                    Range { start: block.offset.next_multiple_of(page), end: (block.offset + block.len) / page * page };
                if pages.start < pages.end {
                    self.pool.punched(block.segment, pages);
                }
            }
        }
        self.entries.free(entry);
    }

    /// Frees a block after a delay: its content stays intact for one second. The first call to the arena after that
    /// second frees the block.
    ///
    /// This is for memory that peers read without a hazard, such as the old region of a ring that has grown. A reader
    /// notices that the region is stale only after reading it. If its pages had gone back to the file system by then,
    /// the read would take a new page, and on a full file system it would end in SIGBUS.
    pub fn free_later(&mut self, block: Block) {
        self.free_offered_later(block, None);
    }

    /// Like [`free_later`](Self::free_later). After the delay, other processes may also evict the block. That covers an
    /// idle owner, which makes no call that would free it.
    pub(super) fn free_offered_later(&mut self, block: Block, entry: Option<OwnEntry>) {
        self.free_due();
        if let Some(entry) = entry.as_ref().and_then(OwnEntry::get) {
            entry.offer_spare::<Full>(Some(Deadline::after(self.grace).nanos()));
        }
        self.deferred_bytes += block.len;
        self.deferred.push_back((Instant::now(), block, entry));
    }

    /// How many bytes are in blocks that were passed to [`free_later`](Self::free_later) and are not freed yet.
    pub fn leaving(&self) -> u64 {
        self.deferred_bytes
    }

    /// Frees the blocks from [`free_later`](Self::free_later) whose delay has passed, and those with which an evictor
    /// has finished.
    pub(super) fn free_due(&mut self) {
        for (block, entry) in std::mem::take(&mut self.claimed) {
            self.free_offered(block, Some(entry));
        }
        let due = self.deferred.iter().take_while(|(since, ..)| since.elapsed() >= self.grace).count();
        // A due block may be the old region of a ring. It must not be reused while an evictor might write to its slots.
        if due == 0 || self.entries.may_touch_a_ring() {
            return;
        }
        let mut has_freed_large = false;
        for _ in 0..due {
            if let Some((_, block, entry)) = self.deferred.pop_front() {
                self.deferred_bytes -= block.len;
                has_freed_large |= block.len >= LARGE;
                self.free_offered(block, entry);
            }
        }
        // Until now other processes could evict these blocks, but free memory is not offered. Release it at once,
        // because the owner might stay idle from here on.
        if has_freed_large && self.check_not_forked().is_ok() {
            self.give_back(0);
        }
    }

    /// Gives free memory back to the file system, if there is more than [`MAX_IDLE_BYTES`].
    pub fn tidy(&mut self) {
        self.free_due();
        if self.pool.idle() > MAX_IDLE_BYTES && self.check_not_forked().is_ok() {
            self.give_back(MAX_IDLE_BYTES / 2);
        }
    }

    /// How many free bytes still have their pages.
    pub fn idle(&self) -> u64 {
        self.pool.idle()
    }

    /// Releases all free memory to the file system: unlinks the entirely free segments except the first, and releases
    /// the pages of the other free extents.
    pub fn trim(&mut self) {
        if self.check_not_forked().is_ok() {
            self.free_due();
            self.give_back(0);
        }
    }

    /// Gives memory back until at most `keep` free bytes are left. Whole segments go first, then the largest free
    /// extents.
    pub(super) fn give_back(&mut self, keep: u64) {
        for number in self.pool.empty_segments() {
            if self.pool.idle() <= keep || self.next_number > KEEP_SEGMENTS_FROM {
                break;
            }
            if number != 0 {
                self.unlink(number);
            }
        }
        for (number, part) in self.pool.idle_pages() {
            if self.pool.idle() <= keep {
                break;
            }
            let Some(segment) = self.segments.get(&number) else { continue };
            if !self.backing.punch(segment, part) {
                break;
            }
            self.pool.punched(number, part);
        }
    }

    /// Removes a segment that is entirely free. Its pages go at once, even if a peer still has it mapped.
    fn unlink(&mut self, number: u16) {
        if let Some(segment) = self.segments.get(&number) {
            segment.discard();
        }
        self.backing.remove(number);
        crate::crash_point!("arena.unlinked");
        let reserved = self.pool.remove(number);
        self.backing.refund(reserved);
        self.segments.remove(&number);
    }
}
