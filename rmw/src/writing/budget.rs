//! How much shared memory a data writer uses. [`KeptSamples`] decides which samples it may drop to stay within that.
//!
//! A data writer keeps unread samples and spare blocks only within its [share](shares::share) of the file system, and
//! waits for reliable KEEP_ALL readers at that share. Its history and the samples that [QoS guarantees](Rank::Promised)
//! may exceed the share, but a KEEP_LAST history of small samples has a [limit](shares::limit_of_history), and so has a
//! [KEEP_ALL history](shares::limit_of_whole_history). Blocks below [`LARGE`] bytes are *small*: other processes cannot
//! evict them. Up to [`MAX_IDLE_BYTES`] bytes are not worth trimming.
//!
//! The data writer queries the free space (`statfs`) only when it needs more memory than before, or memory is short.
//! Each query *grants* it a number of bytes that it may use without another query. Memory is *tight* if less than twice
//! the file system's reserve is free. *Expendable* samples are kept only while memory is left over.

use shoal_registry::{HotCell, Rank, SampleKind, WriterFacts};
use shoal_shm::arena::{AllocError, Cache, MAX_IDLE_BYTES};
use shoal_shm::offer::{LARGE, Route};
use shoal_shm::ring::{HEADER, Reservation, Writer};
use shoal_shm::segment::{Limit, Space};
use shoal_shm::sync::AtomicU64;

use crate::domain::context::Context;
use crate::domain::memory::shares::{self, MAX_GRANT_BYTES, MIN_QUEUE_BYTES};
use crate::values::clock::mono_ns;
use crate::values::error;
use crate::writing::kept_samples::{KeptSamples, Warnings};
use crate::writing::quota::{Growth, Quota};
use crate::writing::readers::{Readers, WriterInfo};
use crate::writing::sample::{Prepared, Scratch};

/// A data writer does not wait for its readers while it uses at most this many bytes, however small its share is,
/// unless it has reached its [`ceiling`].
const MIN_BYTES_IN_FLIGHT: u64 = 256 << 10;

/// What a data writer remembers of its memory between two sends.
#[derive(Default)]
pub(crate) struct Budget {
    quota: Quota,
    /// How many bytes the data writer owned when it last checked whether it has to report a shortage.
    reported: u64,
    /// The data writer has asked its readers to copy samples instead of holding them zero-copy.
    asks_for_copies: bool,
    /// The largest depth of any reader when spare memory was last freed. A smaller depth needs less spare memory.
    deepest: u32,
    warnings: Warnings,
}

impl Budget {
    /// How many bytes the data writer may use before it drops unread samples.
    #[inline]
    pub(crate) fn share(&self) -> u64 {
        self.quota.share()
    }

    /// Whether a data writer with this cache has to [trim](RingMemory::trim) after a send.
    #[inline]
    pub(crate) fn is_exceeded_by(&self, cache: &Cache) -> bool {
        cache.bytes() > self.share().min(MAX_IDLE_BYTES)
    }

    /// How many bytes the data writer may use before it waits for its readers. This is at least the share.
    pub(crate) fn in_flight(&self) -> u64 {
        self.quota.share_for_promises().max(MIN_BYTES_IN_FLIGHT).min(self.quota.ceiling())
    }
}

/// The memory of a data writer, borrowed during a publish. The caller has updated the list of readers after the last
/// commit, so a reader that is not in the list needs no sample that is in the ring, except history.
pub(crate) struct RingMemory<'a> {
    pub(crate) context: &'a Context,
    pub(crate) info: &'a WriterInfo,
    pub(crate) facts: &'a mut WriterFacts,
    /// In a work queue, all items up to this one are acknowledged.
    pub(crate) acknowledged: u64,
    /// The size of the sample in bytes.
    pub(crate) size: usize,
    pub(crate) writer: &'a mut Writer,
    /// The data writer's blocks. `in_use()` counts those that are not freed, and `bytes()` includes the spares.
    pub(crate) cache: &'a mut Cache,
    pub(crate) readers: &'a mut Readers,
    pub(crate) budget: &'a mut Budget,
}

impl RingMemory<'_> {
    /// Reserves memory for the sample: a slot if it fits, or else a chunk.
    #[inline]
    pub(crate) fn reserve(&mut self) -> Result<Reservation, AllocError> {
        if self.size <= self.writer.inline_capacity() {
            return self.writer.reserve(self.cache, self.size);
        }
        self.reserve_chunk()
    }

    /// Reserves a chunk, whatever the size.
    #[inline(always)]
    pub(crate) fn reserve_chunk(&mut self) -> Result<Reservation, AllocError> {
        let size = self.size;
        self.reclaim();
        // Cap the size: the ring refuses a body of more than `u32::MAX` bytes anyway.
        let bytes = size.min(u32::MAX as usize) as u64;
        // Dropping samples is useless for a sample that would not fit even then.
        if bytes <= self.budget.share() || self.would_fit_alone(bytes) {
            self.fit_to_allocate(|_| bytes)?;
        }
        self.update_copy_request(bytes);
        self.allocate(bytes, |writer, cache| writer.reserve_chunk(cache, size))
    }

    /// Gives a full ring a slot for the next sample.
    #[cold]
    pub(crate) fn grow_ring(&mut self, ring: &AtomicU64) -> Result<(), AllocError> {
        self.fit_to_allocate(Writer::growth)?;
        self.allocate(self.writer.growth(), |writer, cache| writer.make_room(cache, ring))?;
        self.offer_samples();
        Ok(())
    }

    /// Makes the next samples readable in other IPC namespaces. The older ones stay where they are.
    #[cold]
    pub(crate) fn leave_system_v(&mut self, ring: &AtomicU64) {
        self.cache.leave_system_v();
        // Without memory for the ring, such readers count its samples as lost.
        let _ = self.writer.move_if(self.cache, ring, Cache::is_system_v);
        self.offer_samples();
    }

    /// Lets other processes evict the large samples. Call this only after marking the readers, because an evictor
    /// concludes from a missing mark that a reader has read everything.
    #[inline(always)]
    pub(crate) fn offer_samples(&mut self) {
        let route = Route { sender: self.info.slot.word(), addressee: 0 };
        self.writer.offer(self.cache, route, |chunk| self.readers.is_read_by_user(chunk));
    }

    /// For a data writer that waits for its readers: how many samples fit into its share, including the next one, which
    /// needs `more` bytes. The result is at least one. `None`: all kept samples fit.
    pub(crate) fn affordable_window(&mut self, more: u64) -> Option<u32> {
        // `growth` is how many bytes the ring has to allocate to get a slot for the next sample.
        let growth = self.writer.growth();
        if self.budget.quota.covers(self.cache.in_use() + more + growth) {
            return None;
        }
        self.update_share(more + growth);
        let share = self.budget.in_flight();
        let needed = self.cache.in_use() + more;
        let mut excess = needed.saturating_sub(share).min(self.writer.kept_bytes());
        // Count the oldest samples that have to be released to free `excess` bytes.
        let mut surplus = 0;
        for chunk in self.writer.chunks() {
            // If only the ring's growth does not fit, releasing one sample is enough: it frees a slot.
            if excess == 0 && (surplus > 0 || needed + growth <= share || growth == 0) {
                break;
            }
            excess = excess.saturating_sub(chunk.map_or(0, |block| block.len));
            surplus += 1;
        }
        (surplus > 0).then(|| (self.writer.kept() - surplus + 1) as u32)
    }

    /// Makes a sample visible to readers. Returns its sequence number.
    #[inline(always)]
    pub(crate) fn commit(&mut self, sample: Prepared<'_>, scratch: &Scratch, hot: &HotCell) -> error::Result<u64> {
        let is_held = &mut |chunk| self.readers.is_held(self.context.registry(), self.info, chunk);
        sample.commit(self.cache, self.writer, scratch, hot.head(), hot.ring(), is_held)
    }

    /// Retires the samples that are older than the ring's window.
    #[inline]
    pub(crate) fn retire_surplus(&mut self) {
        self.writer
            .retire_surplus(self.cache, &mut |chunk| self.readers.is_held(self.context.registry(), self.info, chunk));
    }

    /// Retires all samples. The caller has checked that no reader needs them.
    #[inline]
    pub(crate) fn retire_all(&mut self) {
        self.writer
            .retire_all(self.cache, &mut |chunk| self.readers.is_held(self.context.registry(), self.info, chunk));
    }

    /// Frees the memory that the data writer must not or need not keep after a send. `deepest` is the largest depth
    /// among the readers just before the send.
    #[inline(never)]
    pub(crate) fn trim(&mut self, ring: &AtomicU64, deepest: u32) {
        let size = self.size as u64;
        self.samples().warn_of_evicted_history();
        if self.samples().history_can_expire() && self.cache.in_use() > MAX_IDLE_BYTES {
            // Let others free the expired history: no share limits it, and its publisher may be idle by then.
            self.cache.offer_smaller_blocks();
        }
        // Drop the samples that exceed the share.
        self.fit_into_share(|_| 0);
        if self.writer.region_bytes() > self.budget.share().max(MAX_IDLE_BYTES) {
            self.shrink_ring(ring);
        }
        let is_surplus = self.cache.in_use() > self.budget.share()
            && self.readers.deepest() == 0
            && self.samples().guaranteed() == 0;
        if is_surplus {
            // There is no reader and no promised sample. A reader that joins later starts after the newest sample.
            self.retire_all();
        }
        let (in_use, share) = (self.cache.in_use(), self.budget.share());
        // Keep a spare block for the next large sample, with an eighth of slack. Do not if the total would exceed twice
        // the share, or if the data writer is over its share and has no reader.
        let has_room = !is_surplus && in_use + size <= share.saturating_mul(2);
        let for_the_next = if has_room { size + size / 8 } else { 0 };
        let mut spare = share.saturating_sub(in_use).max(for_the_next);
        // The largest depth has shrunk since the last call, so fewer spares are needed.
        if deepest < std::mem::replace(&mut self.budget.deepest, deepest) {
            spare = spare.min(MAX_IDLE_BYTES + 2 * for_the_next);
        }
        self.cache.shrink(spare);
        self.cache.tidy(mono_ns());
        self.budget.quota.limit_grant(self.cache.bytes() + MAX_GRANT_BYTES);
        self.report_growth();
    }

    /// Called when a publisher is destroyed. If memory is tight, cuts a history of small samples down to the share of
    /// an ordinary queue, because no other process can evict them.
    pub(crate) fn end_history(&mut self) {
        self.samples().warn_of_evicted_history();
        let is_pinned = self.facts.has_history() && has_small_samples(self.writer);
        let registry = self.context.registry();
        if is_pinned && self.cache.in_use() > MAX_IDLE_BYTES && registry.dir().space().is_some_and(shares::is_tight) {
            self.readers.refresh_if_changed(registry, self.info);
            self.facts.history = 0;
            *self.budget = Budget::default();
            self.fit_into_share(|_| 0);
        }
    }

    /// Moves a ring that is larger than the share into a region that fits, as far as the promised samples allow.
    #[cold]
    fn shrink_ring(&mut self, ring: &AtomicU64) {
        // The slots may use half of the share.
        let slots = self.budget.share() / 2 / (self.writer.inline_capacity() + HEADER) as u64;
        while self.samples().drop_oldest(slots.max(1) as usize) {}
        // Without memory for the smaller region, the next send tries again.
        let _ = self.writer.shrink(self.cache, ring);
        self.offer_samples();
    }

    /// Makes the other publishers recompute their shares, if this data writer has grown and memory is now tight.
    fn report_growth(&mut self) {
        let (registry, owned) = (self.context.registry(), self.cache.bytes());
        if owned <= self.budget.reported + MAX_GRANT_BYTES {
            self.budget.reported = self.budget.reported.min(owned);
            return;
        }
        self.budget.reported = owned;
        let Some(space) = registry.dir().space() else { return };
        self.cache.limit_idle(shares::idle_limit(space));
        if shares::is_tight(space) {
            registry.shortage().report();
        }
    }

    /// Drops the oldest samples that are not promised, until the data writer stays within its share with `more` bytes.
    #[inline]
    fn fit_into_share(&mut self, more: impl Fn(&Writer) -> u64) {
        if !self.is_granted(&more) {
            self.shrink_to_share(more);
        }
    }

    /// Like [`fit_into_share`](Self::fit_into_share), before the data writer allocates those bytes.
    #[inline(always)]
    fn fit_to_allocate(&mut self, more: impl Fn(&Writer) -> u64) -> Result<(), AllocError> {
        if self.is_granted(&more) {
            return Ok(());
        }
        self.shrink_to_allocate(more)
    }

    #[cold]
    #[inline(never)]
    fn shrink_to_allocate(&mut self, more: impl Fn(&Writer) -> u64) -> Result<(), AllocError> {
        self.shrink_to_share(&more);
        self.check_room_for_history(more(self.writer))
    }

    /// A KEEP_ALL history cannot be evicted, so it must not grow into the reserve, which all other nodes need.
    fn check_room_for_history(&self, more: u64) -> Result<(), AllocError> {
        let needed = self.cache.in_use() + more;
        let grows = needed > self.cache.bytes() && needed > self.budget.share() && self.writer.kept() > 0;
        if !self.facts.has_history() || !self.facts.keeps_all || !grows {
            return Ok(());
        }
        let (dir, owned) = (self.context.dir(), self.cache.bytes());
        let excess = |space| self.context.excess_of_pinned(shares::limit_of_whole_history, space, owned, needed);
        let fits = || dir.space().is_none_or(|space| excess(space) == 0);
        if fits() {
            return Ok(());
        }
        // Killed processes may have left memory.
        self.context.reclaimer_for(0).free_unneeded(u64::MAX);
        if fits() {
            return Ok(());
        }
        let advice = format!(
            "give this publisher a depth or a lifespan (its KEEP_ALL history has {owned} bytes, and has to leave a \
             quarter of the shared memory to others), or {}",
            dir.advice_to_enlarge()
        );
        Err(AllocError::no_space(more, dir.path().to_owned(), advice))
    }

    #[inline]
    fn is_granted(&self, more: &impl Fn(&Writer) -> u64) -> bool {
        self.budget.quota.covers(self.cache.in_use() + more(self.writer)) && !self.has_new_shortage()
    }

    #[inline(never)]
    fn shrink_to_share(&mut self, more: impl Fn(&Writer) -> u64) {
        let has_dropped = self.drop_expendable(&more);
        if has_dropped && self.is_granted(&more) {
            return;
        }
        self.update_share(more(self.writer));
        // The newest sample stays while the next one is written, or a slow reader might never find any sample.
        while self.cache.in_use() + more(self.writer) > self.budget.share()
            && (self.writer.kept_bytes() > 0 || self.writer.growth() > 0)
            && self.samples().drop_oldest(1)
        {}
        self.limit_history(more(self.writer));
    }

    /// Drops the oldest history if growing by `more` bytes would exceed its [limit](shares::limit_of_history). That
    /// limit applies to slots and small samples, which no other process can evict.
    fn limit_history(&mut self, more: u64) {
        let needed = self.cache.in_use() + more;
        let is_pinned = (self.size as u64) < LARGE || self.writer.is_full();
        let grows = needed > self.cache.bytes() && needed > self.budget.share();
        if !self.facts.has_history() || self.facts.keeps_all || !is_pinned || !grows {
            return;
        }
        let Some(space) = self.context.registry().dir().space() else { return };
        // The cache also has spare blocks, and those of a key table.
        let pinned = self.cache.unoffered_bytes().min(self.writer.kept_bytes()) + self.writer.region_bytes();
        let excess = self.context.excess_of_pinned(shares::limit_of_history, space, pinned, pinned + more);
        if excess == 0 {
            return;
        }
        // After the first drop a full ring need not grow, which already saves that part of the excess.
        let to_free = excess.saturating_sub(self.writer.growth());
        let goal = self.cache.in_use().saturating_sub(to_free);
        while self.samples().drop_oldest_of_history() {
            if self.cache.in_use() <= goal || self.writer.kept_bytes() == 0 {
                break;
            }
        }
    }

    /// Drops the [expendable](Rank::Expendable) samples beyond their limit. Returns whether it was exceeded.
    #[cold]
    fn drop_expendable(&mut self, more: &impl Fn(&Writer) -> u64) -> bool {
        let kept = self.writer.kept();
        // The newest `queued` samples are for ordinary readers, and stay.
        let Some(queued) = self.readers.non_expendable_depth().filter(|queued| *queued < kept) else { return false };
        let Some(space) = self.context.registry().dir().space() else { return false };
        if self.is_awaited() {
            return false;
        }
        let needed = self.cache.in_use() + more(self.writer);
        let mut excess = needed.saturating_sub(shares::limit_of_expendable(space));
        if (self.size as u64) < LARGE && has_small_samples(self.writer) {
            let limit = shares::limit_of_small_expendable;
            excess = excess.max(self.context.excess_of_pinned(limit, space, self.cache.bytes(), needed));
        }
        if excess == 0 {
            return false;
        }
        // Drop at least a sixteenth of them, or a full ring would query the file system again at each send.
        let fewer = kept - (kept - queued).div_ceil(16);
        while self.writer.kept() > fewer && self.samples().drop_oldest(queued) {}
        while self.cache.in_use() + more(self.writer) > needed - excess
            && self.writer.kept_bytes() > 0
            && self.samples().drop_oldest(queued)
        {}
        true
    }

    /// Whether someone waits for each sample: the caller of a service, or the player of a lock-step run.
    fn is_awaited(&self) -> bool {
        self.facts.kind == SampleKind::Calls || self.context.registry().turns().is_in_lock_step()
    }

    #[inline]
    fn has_new_shortage(&self) -> bool {
        self.cache.bytes() > MAX_IDLE_BYTES && self.budget.quota.is_outdated(self.context)
    }

    /// Recomputes the share from the free space, before the data writer allocates `more` bytes.
    #[cold]
    fn update_share(&mut self, more: u64) {
        let registry = self.context.registry();
        let (needed, owned) = (self.cache.in_use() + more, self.cache.bytes());
        if needed > MAX_GRANT_BYTES && !self.facts.has_history() {
            // The data writer may be idle after this burst, and then cannot free the blocks itself.
            self.cache.offer_smaller_blocks();
        }
        // Promised samples make a data writer grow beyond its share, and then it has to check its ceiling.
        let grows_in_flight =
            owned < needed && needed <= self.budget.in_flight() && self.writer.kept() <= self.samples().guaranteed();
        let at_risk = self.rank_at_risk();
        if self.budget.quota.was_denied(needed, at_risk) && !self.has_new_shortage() && !grows_in_flight {
            return;
        }
        // Samples beyond the guaranteed ones are kept only for slow readers.
        let has_backlog = self.readers.any_lossy() && self.writer.kept() > self.samples().guaranteed().max(1);
        if needed > MAX_IDLE_BYTES && (has_backlog || self.writer.in_limbo() > 0) {
            // Check for dead processes: the readers for which the data writer keeps these samples may have been killed.
            registry.sweep();
        }
        let is_evictable = at_risk == Some(Rank::Queued) && self.size as u64 >= LARGE && !self.facts.keeps_all;
        let dir = registry.dir();
        let rule = if is_evictable && dir.capacity().has_control_group() && dir.limit() == Limit::ControlGroup {
            shares::share_in_control_group
        } else {
            share_rule(self.writer, self.size, self.is_awaited())
        };
        let ceiling = &|space| ceiling(self.context, space, self.writer, self.size, more, needed);
        let ring_of = Some(self.info.slot);
        self.budget.quota.refresh(self.context, &Growth { owned, needed, rule, ceiling, at_risk, ring_of });
    }

    /// The rank of the oldest sample, if a larger share could save it.
    fn rank_at_risk(&self) -> Option<Rank> {
        let (registry, bit, kept) = (self.context.registry(), self.info.bit(), self.writer.kept());
        let has_queue = self.writer.window() > 1 || self.readers.deepest_unread(registry, bit) > 1;
        if !has_queue || kept == 0 {
            return None;
        }
        let rank =
            self.readers.rank_of_oldest(registry, bit, self.writer, self.facts, self.budget.quota.file_system_bytes());
        // History is kept beyond the share anyway, so it gets the lowest rank for taking memory from others.
        let is_history = self.facts.has_history() && kept <= self.facts.history as usize;
        let is_queued = self.is_awaited() || rank >= Some(Rank::Queued);
        Some(if is_queued && !is_history { Rank::Queued } else { Rank::Expendable })
    }

    /// Asks readers to copy instead of holding samples, while the held samples and the history together would exceed
    /// the share.
    #[inline(always)]
    fn update_copy_request(&mut self, size: u64) {
        let history = if self.facts.has_history() { self.facts.history } else { 1 };
        let staying = u64::from(history).min(self.writer.kept() as u64 + 1);
        let asks = self.writer.limbo_bytes() + staying * size > self.budget.share();
        if asks != std::mem::replace(&mut self.budget.asks_for_copies, asks) {
            self.context.registry().own(self.info.slot).ask_for_copies(asks);
        }
    }

    /// Calls `attempt`, which allocates `size` bytes. If the file system is full, frees memory and calls `attempt`
    /// again.
    #[inline(always)]
    fn allocate<T>(
        &mut self,
        size: u64,
        attempt: impl Fn(&mut Writer, &mut Cache) -> Result<T, AllocError>,
    ) -> Result<T, AllocError> {
        match attempt(self.writer, self.cache) {
            full @ Err(AllocError::NoSpace { .. }) => self.allocate_in_shortage(size, full, attempt),
            outcome => outcome,
        }
    }

    #[cold]
    fn allocate_in_shortage<T>(
        &mut self,
        size: u64,
        mut outcome: Result<T, AllocError>,
        attempt: impl Fn(&mut Writer, &mut Cache) -> Result<T, AllocError>,
    ) -> Result<T, AllocError> {
        let is_full = |outcome: &Result<T, AllocError>| matches!(outcome, Err(AllocError::NoSpace { .. }));
        let mut reclaimer = self.context.reclaimer_for(size);
        while is_full(&outcome) && reclaimer.make_room() {
            self.reclaim();
            outcome = attempt(self.writer, self.cache);
        }
        while is_full(&outcome) && self.would_fit_alone(size) && self.samples().drop_oldest(0) {
            outcome = attempt(self.writer, self.cache);
        }
        // As a last resort, drop history: no other process can evict its small samples.
        let newest = self.writer.chunks().last().flatten().map_or(0, |block| block.len);
        while is_full(&outcome) && self.would_fit_alone(size + newest) && self.samples().drop_oldest_of_history() {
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
            .is_none_or(|space| size <= space.free + self.cache.bytes() - self.writer.limbo_bytes())
    }

    /// Frees the chunks that readers no longer hold.
    #[inline(always)]
    pub(crate) fn reclaim(&mut self) {
        self.writer.reclaim(self.cache, &mut |chunk| self.readers.is_held(self.context.registry(), self.info, chunk));
    }

    fn samples(&mut self) -> KeptSamples<'_> {
        KeptSamples {
            context: self.context,
            info: self.info,
            facts: self.facts,
            acknowledged: self.acknowledged,
            writer: self.writer,
            cache: self.cache,
            readers: self.readers,
            warnings: &mut self.budget.warnings,
        }
    }
}

/// The function that computes the share of a ring whose next sample has `size` bytes. `is_awaited`: the ring carries
/// samples for each of which somebody waits, such as requests or responses.
pub(crate) fn share_rule(writer: &Writer, size: usize, is_awaited: bool) -> fn(Space, u64) -> u64 {
    if (size as u64) < LARGE && has_small_samples(writer) {
        shares::share_of_small
    } else if is_awaited {
        shares::share_of_calls
    } else {
        shares::share
    }
}

/// Whether the kept samples are, on average, too small to be evicted.
fn has_small_samples(writer: &Writer) -> bool {
    writer.kept_bytes() <= writer.kept() as u64 * LARGE
}

/// The hard limit in bytes that keeps a ring's slots and small samples within the [limit of pinned
/// memory](shares::limit_of_pinned). The ring needs `needed` bytes, of which `more` are for its next sample of `size`
/// bytes. `u64::MAX` if the ring stays within that limit.
pub(crate) fn ceiling(context: &Context, space: Space, writer: &Writer, size: usize, more: u64, needed: u64) -> u64 {
    if !shares::is_tight(space) || needed <= MIN_QUEUE_BYTES + size as u64 {
        return u64::MAX;
    }
    let small_chunks = writer.chunks().flatten().map(|block| block.len).filter(|len| *len < LARGE);
    let owned = writer.region_bytes() + small_chunks.sum::<u64>();
    let pinned = if (size as u64) < LARGE { owned + more } else { owned };
    match context.excess_of_pinned(shares::limit_of_pinned, space, owned, pinned) {
        0 => u64::MAX,
        excess => needed.saturating_sub(excess),
    }
}
