//! How much shared memory a data writer (the sending half of a publisher or client) uses, and which samples it drops
//! when memory is short.
//!
//! A data writer always keeps what its QoS promises: its history, and what reliable KEEP_ALL readers have not read.
//! Beyond that it keeps unread samples and spare blocks only within its [share](space::share) of the file system. It
//! asks the file system only when it needs more memory than before, or when memory is short. A sample is stored in a
//! *slot* of the ring buffer, or in a *chunk* of its own if it is large. The ring keeps its newest *window* of samples.
//! To *retire* a sample makes it unreadable, so that its memory can be reused.

use shoal_registry::HotCell;
use shoal_shm::arena::{AllocError, Cache, KEEP};
use shoal_shm::ring::{Reservation, Writer};
use shoal_shm::sync::AtomicU64;

use crate::domain::context::Context;
use crate::values::clock::mono_ns;
use crate::values::{error, space};
use crate::writing::readers::{Offer, Readers};
use crate::writing::sample::{Prepared, Scratch};

/// A data writer may grow by this many bytes before it asks the file system again.
const STEP: u64 = 64 << 10;

/// A data writer that has reached its share asks the file system for its free space at most once in this many
/// nanoseconds, unless a new shortage of memory was reported in the domain.
const RECHECK: u64 = 100_000_000;

/// How much shared memory a data writer may use, as of the last time it asked the file system.
#[derive(Default)]
pub(crate) struct Budget {
    /// How many bytes the data writer may use before it drops unread samples.
    share: u64,
    /// The data writer may use this many bytes without asking the file system again. This is at most `share`.
    granted: u64,
    /// When the data writer last asked the file system, in ns of CLOCK_MONOTONIC.
    asked_at: u64,
    /// How many shortages the domain had reported at `asked_at`.
    shortages: u64,
    /// How many bytes the data writer owned when it last checked whether it has to report a shortage.
    reported: u64,
    /// The data writer has asked its readers to copy samples instead of *holding* them (keeping them zero-copy).
    asks_for_copies: bool,
    /// The largest history depth of a reader when spare memory was last trimmed. If it falls, more is freed.
    deepest: u32,
}

/// The samples that a data writer may not drop.
#[derive(Clone, Copy)]
pub(crate) enum Promise {
    /// This many of the newest samples, and the samples that reliable KEEP_ALL readers have not read.
    History(u32),
    /// This many of the newest requests.
    Requests(u32),
    /// All samples in the ring's window, because they are the items of a work queue.
    Window,
    /// No samples, because readers find them in the journal on disk.
    OnDisk,
}

/// The memory of a data writer, borrowed for one step of a publish. The caller has updated the list of readers after
/// the last commit, so a reader that is not in the list needs no sample that is in the ring, except history.
pub(crate) struct RingMemory<'a> {
    pub(crate) context: &'a Context,
    pub(crate) offer: &'a Offer,
    pub(crate) promise: Promise,
    pub(crate) writer: &'a mut Writer,
    pub(crate) cache: &'a mut Cache,
    pub(crate) readers: &'a mut Readers,
    pub(crate) budget: &'a mut Budget,
}

impl RingMemory<'_> {
    /// Reserves memory for a body of `size` bytes: a slot if it fits, or else a chunk.
    #[inline]
    pub(crate) fn reserve(&mut self, size: usize) -> Result<Reservation, AllocError> {
        match size <= self.writer.inline_capacity() {
            true => self.writer.reserve(self.cache, size),
            false => self.reserve_chunk(size),
        }
    }

    /// Reserves a chunk, whatever the size.
    pub(crate) fn reserve_chunk(&mut self, size: usize) -> Result<Reservation, AllocError> {
        self.reclaim();
        // Cap the size: the ring refuses a body of more than `u32::MAX` bytes anyway.
        let bytes = size.min(u32::MAX as usize) as u64;
        if bytes <= self.budget.share || self.would_fit_alone(bytes) {
            self.admit(|_| bytes);
        }
        self.protect_from_holders(bytes);
        self.allocate(bytes, |writer, cache| writer.reserve_chunk(cache, size))
    }

    /// Retires the samples beyond the window, and makes sure that the ring has a slot for the next one.
    #[inline]
    pub(crate) fn make_slot(&mut self, ring: &AtomicU64) -> Result<(), AllocError> {
        self.retire_surplus();
        if self.writer.growth() == 0 {
            return Ok(());
        }
        self.admit(Writer::growth);
        self.allocate(0, |writer, cache| writer.make_room(cache, ring))
    }

    /// Makes a sample visible to readers. Returns its sequence number.
    #[inline]
    pub(crate) fn commit(&mut self, sample: Prepared<'_>, scratch: &Scratch, hot: &HotCell) -> error::Result<u64> {
        let hold = &mut |chunk| self.readers.hold(self.context.registry(), self.offer, chunk);
        sample.commit(self.cache, self.writer, scratch, hot.head(), hot.ring(), hold)
    }

    /// Retires the samples that are older than the ring's window.
    #[inline]
    pub(crate) fn retire_surplus(&mut self) {
        self.writer
            .retire_surplus(self.cache, &mut |chunk| self.readers.hold(self.context.registry(), self.offer, chunk));
    }

    /// Retires all samples. The caller has checked that no reader needs them.
    pub(crate) fn retire_all(&mut self) {
        self.writer.retire_all(self.cache, &mut |chunk| self.readers.hold(self.context.registry(), self.offer, chunk));
    }

    /// After a sample of `size` bytes was sent: gives back the memory that the data writer may not or need not keep.
    /// `deepest` is the largest history depth among the readers just before the sample was sent.
    #[inline]
    pub(crate) fn settle(&mut self, size: usize, deepest: u32) {
        if self.cache.bytes() > self.budget.share.min(KEEP) {
            self.settle_slow(size as u64, deepest);
        }
    }

    fn settle_slow(&mut self, size: u64, deepest: u32) {
        self.admit(|_| 0);
        if self.cache.in_use() > self.budget.share && self.readers.deepest() == 0 && self.promised() == 0 {
            // There is no reader and no promised sample. A reader that joins later starts after the newest sample.
            self.retire_all();
        }
        let (in_use, share) = (self.cache.in_use(), self.budget.share);
        // A data writer with large samples keeps a block for its next sample, unless it would then have more than twice
        // its share.
        let for_the_next = if in_use + size <= share.saturating_mul(2) { size + size / 8 } else { 0 };
        let mut spare = share.saturating_sub(in_use).max(for_the_next);
        if deepest < std::mem::replace(&mut self.budget.deepest, deepest) {
            spare = spare.min(KEEP + 2 * for_the_next);
        }
        self.cache.shrink(spare);
        self.cache.tidy(mono_ns());
        self.budget.granted = self.budget.granted.min(self.cache.bytes() + STEP);
        self.report_growth();
    }

    /// Makes the other publishers compute their shares again, if this data writer has grown and `/dev/shm` is now short
    /// of space.
    fn report_growth(&mut self) {
        let (registry, owned) = (self.context.registry(), self.cache.bytes());
        if owned <= self.budget.reported + STEP {
            self.budget.reported = self.budget.reported.min(owned);
            return;
        }
        self.budget.reported = owned;
        if registry.dir().space().is_some_and(space::is_tight) {
            registry.report_shortage();
        }
    }

    /// Drops the oldest samples that are not promised, until the data writer stays within its share with `more` bytes.
    #[inline]
    fn admit(&mut self, more: impl Fn(&Writer) -> u64) {
        if self.cache.in_use() + more(self.writer) > self.budget.granted || self.has_news_of_a_shortage() {
            self.update_share(more(self.writer));
            // The newest sample stays while the next one is written, or a slow reader might never find any sample.
            while self.cache.in_use() + more(self.writer) > self.budget.share
                && (self.writer.kept_bytes() > 0 || self.writer.growth() > 0)
                && self.drop_oldest(1)
            {}
        }
    }

    #[inline]
    fn has_news_of_a_shortage(&self) -> bool {
        self.cache.bytes() > KEEP && self.context.registry().shortages() != self.budget.shortages
    }

    /// Asks the file system how much is free, before the data writer takes `more` bytes.
    #[cold]
    fn update_share(&mut self, more: u64) {
        let (registry, now, has_news) = (self.context.registry(), mono_ns(), self.has_news_of_a_shortage());
        let (needed, owned) = (self.cache.in_use() + more, self.cache.bytes());
        let has_asked_lately = self.budget.share > 0 && now.saturating_sub(self.budget.asked_at) < RECHECK;
        if needed > self.budget.share && has_asked_lately && !has_news {
            return;
        }
        let has_backlog = self.readers.any_lossy() && self.writer.kept() > self.promised().max(1);
        if needed > KEEP && (has_backlog || self.writer.in_limbo() > 0) {
            // Check for dead processes: the readers for which the data writer keeps these samples may have been killed.
            registry.sweep();
        }
        let share = if matches!(self.promise, Promise::Requests(_)) || registry.is_in_lock_step() {
            space::share_of_client
        } else {
            space::share
        };
        let share = registry.dir().space().map_or(u64::MAX, |found| share(found, owned));
        let granted = share.min(needed.max(owned) + STEP);
        *self.budget = Budget { share, granted, asked_at: now, shortages: registry.shortages(), ..*self.budget };
    }

    /// Asks readers to copy instead of holding samples, while the held samples and the history together would exceed
    /// the share.
    fn protect_from_holders(&mut self, size: u64) {
        let history = if let Promise::History(history) = self.promise { history.max(1) } else { 1 };
        let staying = u64::from(history).min(self.writer.kept() as u64 + 1);
        let asks = self.writer.limbo_bytes() + staying * size > self.budget.share;
        if asks != std::mem::replace(&mut self.budget.asks_for_copies, asks) {
            self.context.registry().ask_for_copies(self.offer.slot, asks);
        }
    }

    /// Calls `attempt`, which allocates `size` bytes. If the file system is full, frees memory and calls `attempt`
    /// again.
    #[inline]
    fn allocate<T>(
        &mut self,
        size: u64,
        attempt: impl Fn(&mut Writer, &mut Cache) -> Result<T, AllocError>,
    ) -> Result<T, AllocError> {
        let mut outcome = attempt(self.writer, self.cache);
        let is_full = |outcome: &Result<T, AllocError>| matches!(outcome, Err(AllocError::NoSpace { .. }));
        if is_full(&outcome) {
            self.context.reclaim_memory_for(size);
            self.reclaim();
            outcome = attempt(self.writer, self.cache);
        }
        while is_full(&outcome) && self.would_fit_alone(size) && self.drop_oldest(0) {
            outcome = attempt(self.writer, self.cache);
        }
        outcome
    }

    /// Whether `size` bytes would fit without the kept samples. If not, dropping those samples would lose them for
    /// nothing.
    fn would_fit_alone(&self, size: u64) -> bool {
        self.context
            .registry()
            .dir()
            .space()
            .is_none_or(|found| size <= found.free + self.cache.bytes() - self.writer.limbo_bytes())
    }

    /// Frees the chunks that readers no longer hold.
    fn reclaim(&mut self) {
        self.writer.reclaim(self.cache, &mut |chunk| self.readers.hold(self.context.registry(), self.offer, chunk));
    }

    /// Drops the oldest sample, unless that sample is promised or is one of the `newest` samples. Returns whether a
    /// sample was dropped.
    fn drop_oldest(&mut self, newest: usize) -> bool {
        if self.writer.kept() <= self.promised().max(newest) {
            return false;
        }
        let (registry, offer) = (self.context.registry(), self.offer);
        self.writer.retire_oldest(self.cache, &mut |chunk| self.readers.hold(registry, offer, chunk));
        if let (Promise::History(_) | Promise::Requests(_), Some(record)) = (self.promise, registry.record(offer.slot))
        {
            record.dropped();
        }
        true
    }

    /// How many of the newest samples may not be dropped.
    fn promised(&mut self) -> usize {
        let history = match self.promise {
            Promise::History(history) => history,
            Promise::Requests(depth) => return depth as usize,
            Promise::Window => return usize::MAX,
            Promise::OnDisk => return 0,
        };
        let head = self.writer.head();
        let unread = head.saturating_sub(self.readers.least_read(self.context, self.offer, head));
        usize::try_from(unread.max(history.into())).unwrap_or(usize::MAX)
    }
}
