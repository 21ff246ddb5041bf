//! How far a reader has read each of its [`Source`]s: its watermarks. A source is a data writer, or a journal whose
//! publishers have gone. A take calls `take_marks` and `find_ready` to find unread samples, and then `advance`.
//!
//! An *acknowledgement* tells a data writer which samples it may drop. It lags behind the watermark while a sample is
//! `waiting` in a filter's queue, or is `held`: taken by a user who has not returned its flow-control credit yet.
//!
//! Other modules get only shared references to a [`Source`], so [`Sources`] alone keeps these invariants:
//! 1. The copy of a watermark that waits read without the lock is never below the watermark.
//! 2. A class stays [active](classes), so that takes check it, while one of its sources has an unread sample.
//! 3. When a sample is taken or skipped, the table of acknowledgements is updated in the same call. The table never
//!    includes a sample that has passed a filter and was not taken, or whose credit the user holds.
//! 4. Each sample that a watermark passes is counted with its [`Fate`].

mod acknowledgements;
mod classes;
mod fate_counts;
mod list;
mod source;
mod window;

use std::cell::Cell;
use std::ops::Deref;
use std::sync::Arc;

use shoal_registry::{Found, HotCell, KEEP_ALL_DEPTH, KnownSlot};
use shoal_shm::bits::bits;

use super::fate::Fate;
use super::hooks::Hooks;
use super::remote_losses::MessageGap;
use super::setup::ReaderSetup;
use acknowledgements::{Acknowledgements, Arrival};
use classes::ActiveClasses;
use fate_counts::SampleCounts;
use list::{ScanResult, SourceList};
use window::Window;

pub(crate) use classes::ALL_CLASSES;
pub(super) use source::{JournalLink, KeyCheck, SendTime, Source, SourceId, SourceStatus};
pub(super) use window::Overflow;

/// The result of [`Sources::find_ready`].
pub(super) struct Unread {
    /// How many samples are above the watermarks.
    pub(super) total: u64,
    /// Some source has lost its registry slot.
    pub(super) is_any_gone: bool,
}

/// The sources of one reader. It dereferences to their sorted list, and methods name a source by its index there.
pub(super) struct Sources {
    pub(super) setup: Arc<ReaderSetup>,
    pub(super) own_slot: KnownSlot,
    /// Which extensions a take has to run, as the last refresh has decided.
    pub(super) hooks: Hooks,
    pub(super) window: Window,
    pub(super) counts: SampleCounts,
    /// The topic's generation at the last full scan. `None`: the reader has to scan again in any case.
    pub(super) generation: Option<u64>,
    /// A scan has found a data writer that passes on messages from another computer.
    pub(super) has_remote: bool,
    /// The samples of some source expire.
    pub(super) has_lifespan: bool,
    list: SourceList,
    active: ActiveClasses,
    /// The result of [`find_ready`](Self::find_ready). It is kept, so that a take allocates nothing.
    ready: Vec<usize>,
    acks: Acknowledgements,
}

impl Deref for Sources {
    type Target = SourceList;

    fn deref(&self) -> &SourceList {
        &self.list
    }
}

/// Adding and removing sources.
impl Sources {
    pub(super) fn new(setup: Arc<ReaderSetup>, needs_acks: bool) -> Self {
        Self {
            own_slot: KnownSlot::new(setup.slot),
            hooks: Hooks::UNDECIDED,
            window: Window::new(&setup),
            counts: SampleCounts::new(setup.clone()),
            generation: None,
            has_remote: false,
            has_lifespan: false,
            list: SourceList::new(setup.context.registry().clone()),
            active: ActiveClasses::default(),
            ready: Vec::new(),
            acks: Acknowledgements::new(setup.context.new_cache(), needs_acks),
            setup,
        }
    }

    /// Forgets what the last refresh has decided. Call this before changing anything but marks and watermarks.
    pub(super) fn invalidate(&mut self) {
        self.hooks = Hooks::UNDECIDED;
        self.setup.unread.watermarks.hide();
    }

    /// Lets waits compare the sources' heads with their watermarks, until [`invalidate`](Self::invalidate).
    pub(super) fn share_watermarks(&self) {
        let Some(generation) = self.generation else { return };
        let read = self.list.iter().enumerate().filter(|(_, source)| source.is_reading());
        let entries =
            read.filter_map(|(index, source)| Some((index, source.id.slot()?.index, source.in_ring(source.watermark))));
        self.setup.unread.watermarks.show(generation, entries);
    }

    /// Compares the sources of some classes with the registry. `create` makes the source of a new data writer.
    /// `on_gone` gets the sources that have left the registry, and the sources that remain.
    pub(super) fn scan(
        &mut self,
        classes: u64,
        create: impl Fn(&ReaderSetup, &Found<'_>) -> Source,
        on_gone: impl FnOnce(&ReaderSetup, &[Source], &[Source]),
    ) -> ScanResult {
        self.invalidate();
        let result = self.list.find_writers(&self.setup, classes, create);
        self.count_dropped();
        let has_lost_any = self.list.remove_unfound(classes, |gone, remaining| on_gone(&self.setup, gone, remaining));
        if result.has_new || has_lost_any || result.needs_acks || result.has_journal {
            self.acks.mark_stale();
        }
        if result.has_new {
            self.ready.clear();
            self.ready.reserve(self.list.capacity());
        }
        result
    }

    /// Adds a journal without a publisher, whose last message is `last`. Returns its index.
    pub(super) fn add_journal(&mut self, id: u64, last: u64) -> usize {
        let source = Source::new(SourceId::Journal(id), id, last, last);
        self.list.insert(Source { journal: JournalLink::Found { id, base: 0 }, ..source })
    }

    pub(super) fn set_journal(&mut self, index: usize, journal: JournalLink) {
        self.list[index].journal = journal;
    }

    pub(super) fn ignore(&mut self, index: usize) {
        self.list[index].status = SourceStatus::Ignored;
    }

    pub(super) fn find_keyed(&mut self) {
        self.invalidate();
        self.list.find_keyed();
    }

    /// Whether [duplicates from a bridge](super::duplicates) must be discounted before the window is applied. Not for a
    /// filter or keys, which have their own limits; not if the reader would be shed, which only its bounds decide; and
    /// not for a KEEP_ALL queue, which is too long to search.
    pub(super) fn may_have_copies(&self, source: &Source) -> bool {
        let window = &self.window;
        source.is_remote
            && !source.is_keyed
            && !window.would_shed(source)
            && window.max_unread() < KEEP_ALL_DEPTH.into()
    }

    /// Whether the reader chooses the source's next sample by key. The user of a relay does that itself.
    #[inline]
    pub(super) fn reads_by_key(&self, source: &Source) -> bool {
        source.is_keyed
            && source.is_reading()
            && !self.acks.is_relay()
            && self.window.key_range(source).contains(&source.watermark)
    }
}

/// Which sources have samples above their watermarks.
impl Sources {
    #[inline]
    pub(super) fn own_cell(&self) -> &HotCell {
        self.registry.slot_words().cell(self.own_slot.cell)
    }

    /// The active classes, one bit each.
    #[inline]
    pub(super) fn active(&self) -> u64 {
        self.active.mask()
    }

    pub(super) fn is_active(&self, source: &Source) -> bool {
        self.active() & 1 << source.id.class() != 0
    }

    pub(super) fn activations(&self) -> u64 {
        self.active.activations()
    }

    #[inline(always)]
    pub(super) fn take_marks(&mut self) -> u64 {
        self.active.take_marks(self.list.registry.slot_words().cell(self.own_slot.cell))
    }

    /// Activates the class of a source, even if no data writer has marked it.
    pub(super) fn activate(&mut self, index: usize) {
        self.active
            .activate(self.list.registry.slot_words().cell(self.own_slot.cell), 1 << self.list[index].id.class());
    }

    pub(super) fn activate_if_behind(&mut self, index: usize) {
        if self.is_behind(&self.list[index]) {
            self.activate(index);
        }
    }

    /// Deactivates the classes that have no unread samples. `last_visit` gets each of their sources before that,
    /// because the data writers may free their registry slots afterwards.
    #[inline(always)]
    pub(super) fn deactivate_read(&mut self, mut last_visit: impl FnMut(&Self, &Source)) {
        'classes: for bit in bits(self.active()) {
            let class = self.class(bit);
            let mut is_any_gone = false;
            for source in &self.list[class.clone()] {
                let head = self.head(source);
                if source.waiting.is_some() || head.is_some_and(|head| source.is_behind(head)) {
                    continue 'classes;
                }
                is_any_gone |= head.is_none();
            }
            if is_any_gone {
                self.count_dropped();
            }
            if self.hooks.has(Hooks::REPORTS) {
                for source in &self.list[class] {
                    last_visit(self, source);
                }
            }
            self.deactivate(bit);
        }
    }

    #[inline]
    pub(super) fn deactivate(&mut self, classes: u64) {
        self.active.deactivate(self.list.registry.slot_words().cell(self.own_slot.cell), classes);
    }

    /// Skips the samples that are older than the window, and lists the sources that have samples above their
    /// watermarks in [`ready`](Self::ready). The caller applies the window to those that
    /// [may have copies](Self::may_have_copies).
    #[inline(always)]
    pub(super) fn find_ready(&mut self) -> Unread {
        let mut found = Unread { total: 0, is_any_gone: false };
        self.ready.clear();
        for bit in bits(self.active()) {
            for index in self.class(bit) {
                let source = &self.list[index];
                let Some(head) = self.head(source) else {
                    found.is_any_gone = true;
                    continue;
                };
                if !source.is_behind(head) {
                    continue;
                }
                let mut unread = head - source.watermark;
                if unread > 1 {
                    unread = self.skip_excess(index, head);
                }
                found.total = found.total.saturating_add(unread);
                self.ready.push(index);
            }
        }
        found
    }

    /// Skips a source's samples that are older than the window. Returns how many samples up to `head` stay unread.
    #[inline(never)]
    fn skip_excess(&mut self, index: usize, head: u64) -> u64 {
        let source = &self.list[index];
        let is_too_far = head - source.watermark > self.window.max_unread() && !self.reads_by_key(source);
        let is_exempt = self.window.would_shed(source) || self.window.reads_whole_journal(source);
        if is_too_far && !is_exempt && !self.may_have_copies(source) {
            self.skip_to(index, head - self.window.max_unread());
        }
        head - self.list[index].watermark
    }

    pub(super) fn ready(&self) -> &[usize] {
        &self.ready
    }
}

/// Moving watermarks.
impl Sources {
    /// Moves the watermark up to sample `last`, and updates the table of acknowledgements.
    #[inline(always)]
    pub(super) fn advance(&mut self, index: usize, last: u64, fate: Fate) {
        self.hide_from_waits(index, last);
        self.advance_hidden(index, last, fate);
    }

    /// Keeps waits from reporting the samples up to `last` without the reader's lock.
    #[inline(always)]
    pub(super) fn hide_from_waits(&self, index: usize, last: u64) {
        let source = &self.list[index];
        if let Some(slot) = &source.slot {
            self.setup.unread.watermarks.set(index, slot.id.index, source.in_ring(last));
        }
    }

    /// The rest of [`advance`](Self::advance), after [`hide_from_waits`](Self::hide_from_waits).
    #[inline(always)]
    pub(super) fn advance_hidden(&mut self, index: usize, last: u64, fate: Fate) {
        let source = &mut self.list[index];
        let count = last - source.watermark;
        match fate {
            Fate::Queued => {
                if source.waiting.is_none() {
                    source.skipped_copies = 0;
                }
                source.waiting.get_or_insert(last);
                source.unsaved.get_or_insert(last);
            }
            Fate::Duplicate | Fate::NotExpected => source.skipped_copies = source.skipped_copies.saturating_add(count),
            Fate::Unfiltered => source.has_gap |= count > 0,
            _ => {}
        }
        source.watermark = last;
        self.acknowledge(index);
        self.counts.add(count, fate);
    }

    /// Works like [`advance`](Self::advance), but samples from before the reader joined count as not expected.
    pub(super) fn advance_live(&mut self, index: usize, last: u64, fate: Fate) {
        let source = &self.list[index];
        if source.watermark < source.join_bound && !source.expects_history {
            self.advance(index, last.min(source.join_bound), Fate::NotExpected);
        }
        self.advance(index, last, fate);
    }

    /// Skips all samples up to `last`, because the reader's queue has no room for them.
    #[cold]
    #[inline(never)]
    pub(super) fn skip_to(&mut self, index: usize, last: u64) {
        self.advance(
            index,
            last,
            if self.window.filters_all { Fate::Unfiltered } else { self.window.fate_of_surplus() },
        );
    }

    /// Returns and resets the flag that says that samples were overwritten before the filter saw them.
    pub(super) fn end_gap(&mut self, index: usize) -> bool {
        std::mem::take(&mut self.list[index].has_gap)
    }

    /// Sets the watermark of a source that is a work queue (each of its samples goes to only one consumer). The
    /// watermark may move back. This acknowledges nothing: consumers do that in a table that they all share.
    pub(super) fn follow_queue(&mut self, index: usize, acknowledged: u64) {
        self.list[index].watermark = acknowledged;
    }

    /// Starts to read a source after sample `start`, as if the reader had joined at sample `join_bound`.
    pub(super) fn begin(&mut self, index: usize, start: u64, join_bound: u64) {
        let source = &mut self.list[index];
        source.status = SourceStatus::Reading;
        source.cached_time = Cell::new(None);
        source.start = start;
        source.join_bound = join_bound;
        source.watermark = start;
        self.count_to(index, start);
        self.activate(index);
    }

    /// Stops reading a source. Returns the last sample that was taken, or `None` if the reader was shed before.
    pub(super) fn shed(&mut self, index: usize) -> Option<u64> {
        let source = &mut self.list[index];
        let before = std::mem::replace(&mut source.status, SourceStatus::Shed);
        if before == SourceStatus::Shed {
            return None;
        }
        let last = source.taken();
        source.waiting = None;
        source.unsaved = None;
        source.watermark = last;
        self.acknowledge(index);
        Some(last)
    }

    pub(super) fn defer_shedding(&mut self, index: usize) {
        self.list[index].has_deferred_shedding = true;
    }

    /// Records that all samples up to `sequence` are counted as arrived. Returns how many were not counted before.
    pub(super) fn count_to(&mut self, index: usize, sequence: u64) -> u64 {
        let counted = &mut self.list[index].counted;
        let new = sequence.saturating_sub(*counted);
        *counted += new;
        new
    }

    /// Records that no sample above the watermark is counted as arrived.
    pub(super) fn reset_count(&mut self, index: usize) {
        self.list[index].counted = self.list[index].watermark;
    }

    /// Counts the fate of a sample that leaves the filter's queue. `waiting` is the source's oldest sample that is
    /// still queued, and `unsaved` the oldest such sample of which the reader has no private copy.
    pub(super) fn dequeue(&mut self, source: SourceId, waiting: Option<u64>, unsaved: Option<u64>, fate: Fate) {
        self.counts.dequeue(fate);
        if let Some(index) = self.find(source).filter(|index| self.list[*index].is_reading()) {
            self.list[index].waiting = waiting;
            self.list[index].unsaved = unsaved;
            self.acknowledge(index);
        }
    }

    /// Counts the unread samples of closed data writers that were freed before this reader took them.
    pub(super) fn count_dropped(&mut self) {
        if self.counts.count_dropped(&mut self.list, &self.window) {
            self.invalidate();
        }
    }

    /// Counts the remote messages that a bridge's proxies in these classes have reported as lost since the last call.
    pub(super) fn count_lost_on_the_way(&mut self, classes: u64) {
        self.counts.count_lost_on_the_way(&mut self.list, classes);
    }

    pub(super) fn count_gap(&mut self, index: usize, between: MessageGap) {
        self.counts.count_gap(&mut self.list[index], between);
    }
}

/// Acknowledging samples to the data writers.
impl Sources {
    pub(super) fn has_acks(&self) -> bool {
        self.acks.is_enabled()
    }

    /// Sets whether the publishers keep every sample until the reader has filtered it.
    pub(super) fn set_filters_all(&mut self, filters_all: bool) {
        if self.window.filters_all == filters_all {
            return;
        }
        self.window.filters_all = filters_all;
        if filters_all {
            self.acks.enable_with(Arrival::Filtered);
            self.rebuild_acks_if_stale();
        }
        self.registry.own(self.setup.slot).set_has_filter(filters_all);
    }

    /// Reports to the publishers that the reader has copies of all samples that have passed the filter.
    pub(super) fn mark_all_saved(&mut self) {
        for index in 0..self.list.len() {
            if self.list[index].unsaved.take().is_some() {
                self.acknowledge(index);
            }
        }
    }

    /// Keeps a sample unacknowledged, because the user is about to take it and hold its credit.
    pub(super) fn add_held(&mut self, index: usize, sequence: u64) {
        self.list[index].held.get_or_insert(sequence);
    }

    /// Acknowledges the samples before the `oldest` one whose credit the user still holds.
    pub(super) fn release_held(&mut self, index: usize, oldest: Option<u64>) {
        self.list[index].held = oldest;
        self.acknowledge(index);
    }

    /// Writes a source's entry of the table of acknowledgements, and wakes the data writer if it waits for that entry.
    #[inline]
    pub(super) fn acknowledge(&self, index: usize) {
        if self.has_acks() {
            self.acks.acknowledge(&self.list.registry, &self.list, index);
        }
    }

    /// Makes the reader keep a table of acknowledgements from its next [`rebuild_acks`](Self::rebuild_acks) on.
    pub(super) fn enable_acks(&mut self) {
        self.acks.enable();
    }

    pub(super) fn rebuild_acks_if_stale(&mut self) {
        if !self.acks.is_current() {
            self.rebuild_acks();
        }
    }

    /// Replaces the table of acknowledgements by one that lists the current sources, and records whether the reader has
    /// to try again.
    pub(super) fn rebuild_acks(&mut self) {
        if self.acks.rebuild(&self.list.registry, &self.setup, &self.list).is_err() {
            // The next poll tries again.
            self.generation = None;
        }
    }

    /// Frees the table of acknowledgements. The reader has left the registry.
    pub(super) fn free_acks(&mut self) {
        self.acks.free();
    }

    /// Makes the reader a relay: from now on only [`confirm`](Self::confirm) moves the watermarks. The remote
    /// subscription may be older than this reader, so it counts as behind each data writer until it confirms something.
    pub(super) fn begin_relay(&mut self) {
        // A relay does not read orphaned journals.
        self.list.update(|source| source.id.slot().is_some(), |_, _| ());
        for index in 0..self.list.len() {
            let source = &mut self.list[index];
            if !source.is_ignored() {
                source.watermark = source.watermark.min(source.join_bound.saturating_sub(1));
                self.activate(index);
            }
        }
        self.acks.enable_with(Arrival::Remote);
        self.rebuild_acks();
    }

    /// Acknowledges how far a relay's remote subscription has `taken` the samples, and how far they have `arrived` on
    /// its computer. If `taken` is `None`, the relay forgets the source.
    pub(super) fn confirm(&mut self, index: usize, taken: Option<u64>, arrived: u64) {
        let source = &mut self.list[index];
        if !source.is_ignored() {
            source.status = if taken.is_some() { SourceStatus::Reading } else { SourceStatus::Forgotten };
        }
        source.watermark = taken.unwrap_or(source.watermark);
        source.arrived = source.in_ring(arrived);
        self.activate_if_behind(index);
        self.acknowledge(index);
    }
}
