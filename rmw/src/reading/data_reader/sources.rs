//! The [`Source`]s that a reader knows, and how far the reader has read each. [`shoal_shm::unread`] explains marks and
//! classes. A user who holds a sample's credit has taken the sample, but lets the publisher count it as unread.
//!
//! Other modules get only shared references to a [`Source`], so [`Sources`] alone keeps these invariants:
//! 1. The copy of a watermark that waits see is never below the watermark.
//! 2. Each active class has its bit in the reader's `draining` word. A class stays active while one of its sources has
//!    an unread sample, and the data writers of an active class keep their memory.
//! 3. When a sample is taken or skipped, the table of acknowledgements is updated in the same call. The table never
//!    includes a sample that has passed a filter and was not taken, or whose credit the user holds.
//! 4. Each sample that a watermark passes is counted with its [`Fate`].

mod acknowledgements;
mod list;
mod source;

use std::cell::Cell;
use std::ops::{Deref, Range};
use std::sync::Arc;

use shoal_registry::{Found, History, HotCell, Kind, KnownSlot, Registry, SlotState, KEEP_ALL_DEPTH, SERVICE_DEPTH};
use shoal_shm::sync::AtomicU64;
use shoal_shm::{ring, unread};

use super::fate::{Cause, Fate, Fates};
use super::hooks::Hooks;
use super::setup::ReaderSetup;
use crate::domain::matching::{is_lossless, Channel};
use crate::reading::warnings::Warning;
use crate::values::clock::mono_ns;
use acknowledgements::{Acknowledgements, Arrival};
use list::SourceList;

pub(super) use source::{JournalLink, KeyCheck, SendTime, Source, SourceId, SourceStatus};

pub(super) const ALL_CLASSES: u64 = u64::MAX;

/// What happens to a source's unread samples that are older than the reader's window.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Overflow {
    Skip,
    /// The reader reads them from the source's journal, or skips them if there is no journal.
    ReadJournal,
    /// The reader skips nothing silently. Its bounds disconnect it from the source instead, and the user is told.
    Shed,
}

/// What the data writers that a scan has found ask of the reader.
#[derive(Default)]
pub(super) struct ScanResult {
    pub(super) needs_acks: bool,
    pub(super) has_journal: bool,
}

/// The sources of one reader. It dereferences to their sorted list, and methods name a source by its index there.
pub(super) struct Sources {
    pub(super) setup: Arc<ReaderSetup>,
    pub(super) registry: Arc<Registry>,
    pub(super) own_slot: KnownSlot,
    pub(super) hooks: Hooks,
    /// How many unread samples the reader keeps, of all sources together.
    pub(super) depth: u64,
    /// How many of each source's newest samples the reader reads.
    pub(super) window: u64,
    pub(super) overflow: Overflow,
    /// The topic's change counter at the last full scan. `None`: the reader has to scan again in any case.
    pub(super) generation: Option<u64>,
    /// The reader filters every sample that its data writers have, whatever its window.
    pub(super) filters_all: bool,
    /// A data writer was dropped with unread samples, and no event of a stream has said so yet.
    pub(super) has_cut_stream: Cell<bool>,
    /// A scan has found a data writer that passes on messages from another computer.
    pub(super) has_remote: bool,
    /// The samples of some source expire.
    pub(super) has_lifespan: bool,
    /// Some source has keys.
    pub(super) has_keys: bool,
    /// The user has limited how far the reader may lag.
    pub(super) is_bounded: bool,
    list: SourceList,
    fates: Fates,
    /// The *active* classes, one bit each: those that may have unread samples.
    active: u64,
    news: u64,
    /// The result of [`find_ready`](Self::find_ready). It is kept, so that a take allocates nothing.
    ready: Vec<usize>,
    acks: Acknowledgements,
}

impl Deref for Sources {
    type Target = [Source];

    fn deref(&self) -> &[Source] {
        &self.list
    }
}

/// The list of sources.
impl Sources {
    pub(super) fn new(setup: Arc<ReaderSetup>, needs_acks: bool) -> Self {
        Self {
            registry: setup.context.registry().clone(),
            own_slot: KnownSlot::new(setup.slot),
            hooks: Hooks::UNDECIDED,
            depth: setup.depth.max(1).into(),
            window: setup.depth_per_writer.max(1).into(),
            overflow: if is_lossless(&setup.qos) { Overflow::ReadJournal } else { Overflow::Skip },
            generation: None,
            filters_all: false,
            has_cut_stream: Cell::new(false),
            has_remote: false,
            has_lifespan: false,
            has_keys: false,
            is_bounded: false,
            list: SourceList::new(),
            fates: Fates::default(),
            active: 0,
            news: 0,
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
    pub(super) fn show_watermarks(&self) {
        let Some(generation) = self.generation else { return };
        let read = self.list.iter().enumerate().filter(|(_, source)| source.is_reading());
        let entries =
            read.filter_map(|(index, source)| Some((index, source.id.slot()?.index, source.in_ring(source.watermark))));
        self.setup.unread.watermarks.show(generation, entries);
    }

    pub(super) fn find(&self, id: SourceId) -> Option<usize> {
        self.list.find(id)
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
        let (list, setup, mut result) = (&mut self.list, &*self.setup, ScanResult::default());
        let known = list.len();
        let visit = &mut |found: Found<'_>| {
            // Only a publisher may ask for acknowledgements. A service cannot have a table of acknowledgements: its
            // registry cell stores the location of its responses in place of that table's location.
            result.needs_acks |= setup.data_writers == Kind::Publisher && found.hot.qos().asks_progress();
            result.has_journal |= found.hot.qos().is_journaled();
            match list.find(SourceId::Writer(found.slot)) {
                Some(index) => list[index].is_found = true,
                None => list.push(create(setup, &found)),
            }
        };
        let (kinds, Channel { topic, match_key }) = ([setup.data_writers], setup.channel);
        match classes {
            ALL_CLASSES => self.registry.graph().for_each_matching(&kinds, topic, match_key, visit),
            some => self.registry.graph().for_each_in_classes(some, &kinds, topic, match_key, visit),
        }
        let has_new = list.len() > known;
        if let Some(dropped) = self.registry.own(setup.slot).dropped().filter(|_| has_new) {
            dropped.note_found(mono_ns());
        }
        self.count_dropped();
        let stays = |Source { id, is_found, waiting, .. }: &mut Source| {
            std::mem::take(is_found) || 1 << id.class() & classes == 0 || id.slot().is_none() || waiting.is_some()
        };
        self.list.update(stays, |gone, remaining| on_gone(&self.setup, gone, remaining));
        if has_new || self.list.len() < known || result.needs_acks || result.has_journal {
            self.acks.mark_stale();
        }
        if has_new {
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

    pub(super) fn mute(&mut self, index: usize) {
        self.list[index].status = SourceStatus::Muted;
    }

    /// The data writer's cell in the registry.
    #[inline]
    pub(super) fn cell(&self, source: &Source) -> Option<&HotCell> {
        Some(self.registry.slot_words().cell(source.slot.as_ref()?.cell))
    }

    /// Whether the source is a data writer that has not left the graph.
    pub(super) fn is_in_graph(&self, source: &Source) -> bool {
        let state = source.id.slot().and_then(|slot| self.registry.graph().slot_state(slot));
        matches!(state, Some(SlotState::Joining | SlotState::Live))
    }

    /// The source's newest sample. `None`: the registry slot no longer belongs to the data writer.
    #[inline(always)]
    pub(super) fn head(&self, source: &Source) -> Option<u64> {
        let Some(slot) = &source.slot else { return Some(source.bound) };
        let words = self.registry.slot_words();
        let head = ring::newest(words.cell(slot.cell).head());
        words.is_registered(slot).then(|| source.base() + head)
    }

    /// Whether the reader reads the source, and the source has samples above the watermark.
    pub(super) fn is_behind(&self, source: &Source) -> bool {
        self.head(source).is_some_and(|head| source.is_behind(head))
    }

    pub(super) fn has_unread(&self, source: &Source) -> bool {
        source.waiting.is_some() || self.is_behind(source)
    }

    /// How many of a source's newest samples the reader reads or filters.
    #[inline]
    pub(super) fn reach(&self) -> u64 {
        if self.filters_all {
            return KEEP_ALL_DEPTH.into();
        }
        self.window
    }

    /// Whether the reader skips the oldest samples when all sources together have more than its depth.
    pub(super) fn skips_beyond_depth(&self) -> bool {
        !is_lossless(&self.setup.qos) && self.overflow != Overflow::Shed
    }

    /// Whether the reader reads all samples of the source, however old they are.
    pub(super) fn reads_whole_journal(&self, source: &Source) -> bool {
        self.overflow == Overflow::ReadJournal && source.journal_id().is_some()
    }

    /// Notes which data writers have keys. A data writer may get them after the reader has found it.
    pub(super) fn find_keyed(&mut self) {
        self.invalidate();
        for source in self.list.iter_mut() {
            let cell = source.id.slot().and_then(|slot| self.registry.graph().hot(slot.index));
            source.is_keyed = cell.is_some_and(|cell| cell.qos().is_keyed());
        }
        self.has_keys = self.list.iter().any(|source| source.is_keyed);
    }

    /// The word that locates the key table of a source with keys.
    pub(super) fn key_table(&self, source: &Source) -> Option<&AtomicU64> {
        self.registry.graph().key_table(source.id.slot()?)
    }

    /// The watermarks of a keyed source at which the reader chooses the next sample by key. A reader that wants every
    /// sample, or that has bounds, does so only for the history that the data writer's ring no longer has.
    pub(super) fn key_range(&self, source: &Source) -> Range<u64> {
        let start = if source.has_key_history { 0 } else { source.bound };
        if self.is_bounded || self.window >= KEEP_ALL_DEPTH.into() {
            return start..source.bound.saturating_sub(source.latched.unwrap_or(0).into());
        }
        start..u64::MAX
    }

    /// Whether the reader chooses the source's next sample by key. The user of a relay does that itself.
    #[inline]
    pub(super) fn reads_by_key(&self, source: &Source) -> bool {
        source.is_keyed
            && source.is_reading()
            && !self.acks.is_relay()
            && self.key_range(source).contains(&source.watermark)
    }
}

/// The active classes.
impl Sources {
    #[inline]
    pub(super) fn own_cell(&self) -> &HotCell {
        self.registry.slot_words().cell(self.own_slot.cell)
    }

    pub(super) fn active(&self) -> u64 {
        self.active
    }

    pub(super) fn is_active(&self, source: &Source) -> bool {
        self.active & 1 << source.id.class() != 0
    }

    /// A count that rises whenever the reader may have learned of new samples.
    pub(super) fn news(&self) -> u64 {
        self.news
    }

    /// Activates the classes that data writers have marked. Returns all classes that the reader has to check.
    #[inline(always)]
    pub(super) fn take_marks(&mut self) -> u64 {
        let own = self.own_cell();
        let marked = unread::take_pending(own.pending(), own.draining());
        self.active |= marked;
        self.news += 1;
        marked
    }

    /// Activates the class of a source, even if no data writer has marked it.
    pub(super) fn activate(&mut self, index: usize) {
        let bit = 1 << self.list[index].id.class();
        self.active |= bit;
        self.news += 1;
        unread::keep(self.own_cell().draining(), bit);
    }

    pub(super) fn activate_if_behind(&mut self, index: usize) {
        if self.is_behind(&self.list[index]) {
            self.activate(index);
        }
    }

    /// The indices of the sources of the class with this bit.
    #[inline(always)]
    pub(super) fn class(&self, bit: u64) -> Range<usize> {
        self.list.class(bit)
    }

    /// Deactivates the classes that have no unread samples. `last_visit` gets each of their sources before that, because
    /// the data writers may free their registry slots afterwards.
    #[inline(always)]
    pub(super) fn deactivate_read(&mut self, mut last_visit: impl FnMut(&Self, &Source)) {
        'classes: for bit in bits(self.active) {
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
            self.active &= !bit;
            unread::finish(self.own_cell().draining(), bit);
        }
    }

    /// Skips the samples that are older than the window, and lists the sources that have samples above their
    /// watermarks in [`ready`](Self::ready). Returns the number of those samples.
    #[inline(always)]
    pub(super) fn find_ready(&mut self) -> u64 {
        let mut total = 0u64;
        self.ready.clear();
        for bit in bits(self.active) {
            for index in self.class(bit) {
                let source = &self.list[index];
                let Some(head) = self.head(source).filter(|head| source.is_behind(*head)) else { continue };
                let mut unread = head - source.watermark;
                if unread > 1 {
                    unread = self.skip_beyond_reach(index, head);
                }
                total = total.saturating_add(unread);
                self.ready.push(index);
            }
        }
        total
    }

    /// Returns how many samples up to `head` stay unread.
    #[inline(never)]
    fn skip_beyond_reach(&mut self, index: usize, head: u64) -> u64 {
        let source = &self.list[index];
        let is_too_far = head - source.watermark > self.reach() && !self.reads_by_key(source);
        if is_too_far && self.overflow != Overflow::Shed && !self.reads_whole_journal(source) {
            self.skip_to(index, head - self.reach());
        }
        head - self.list[index].watermark
    }

    pub(super) fn ready(&self) -> &[usize] {
        &self.ready
    }
}

/// The watermarks.
impl Sources {
    /// Moves the watermark up to sample `last`, and updates the table of acknowledgements.
    #[inline(always)]
    pub(super) fn pass(&mut self, index: usize, last: u64, fate: Fate) {
        self.hide_from_waits(index, last);
        self.pass_hidden(index, last, fate);
    }

    /// Keeps waits from reporting the samples up to `last` without the reader's lock.
    #[inline(always)]
    pub(super) fn hide_from_waits(&self, index: usize, last: u64) {
        let source = &self.list[index];
        if let Some(slot) = &source.slot {
            self.setup.unread.watermarks.set(index, slot.id.index, source.in_ring(last));
        }
    }

    /// The rest of [`pass`](Self::pass), after [`hide_from_waits`](Self::hide_from_waits).
    #[inline(always)]
    pub(super) fn pass_hidden(&mut self, index: usize, last: u64, fate: Fate) {
        let source = &mut self.list[index];
        let count = last - source.watermark;
        match fate {
            Fate::Queued => {
                source.waiting.get_or_insert(last);
                source.unsaved.get_or_insert(last);
            }
            Fate::Unfiltered => source.has_gap |= count > 0,
            _ => {}
        }
        source.watermark = last;
        self.acknowledge(index);
        self.count(count, fate);
    }

    /// Works like [`pass`](Self::pass), but the reader has no claim to the samples that were sent before it joined.
    pub(super) fn pass_live(&mut self, index: usize, last: u64, fate: Fate) {
        let source = &self.list[index];
        if source.watermark < source.bound {
            self.pass(index, last.min(source.bound), Fate::Unowed);
        }
        self.pass(index, last, fate);
    }

    /// Skips all samples up to `last`, because more samples came than are kept.
    #[cold]
    #[inline(never)]
    pub(super) fn skip_to(&mut self, index: usize, last: u64) {
        self.pass(index, last, if self.filters_all { Fate::Unfiltered } else { self.fate_of_surplus() });
    }

    /// Returns whether the samples just before the next one were gone before the filter saw them, and forgets that.
    pub(super) fn end_gap(&mut self, index: usize) -> bool {
        std::mem::take(&mut self.list[index].has_gap)
    }

    /// Sets the watermark of a source that is a work queue (each of its samples goes to only one consumer). The
    /// watermark may move back. This acknowledges nothing: consumers do that in a table that they all share.
    pub(super) fn follow_queue(&mut self, index: usize, acknowledged: u64) {
        self.list[index].watermark = acknowledged;
    }

    /// Starts to read a source after sample `start`, as if the reader had joined at sample `bound`.
    pub(super) fn begin(&mut self, index: usize, start: u64, bound: u64) {
        let source = &mut self.list[index];
        source.status = SourceStatus::Reading;
        source.cached_time = Cell::new(None);
        source.start = start;
        source.bound = bound;
        source.watermark = start;
        self.count_to(index, start);
        self.activate(index);
    }

    /// Stops reading a source. Returns the last sample that was taken, or `None` if the reader was shed before.
    pub(super) fn shed(&mut self, index: usize) -> Option<u64> {
        let source = &mut self.list[index];
        if std::mem::replace(&mut source.status, SourceStatus::Shed) == SourceStatus::Shed {
            return None;
        }
        let last = source.taken();
        source.waiting = None;
        source.unsaved = None;
        source.watermark = last;
        self.acknowledge(index);
        Some(last)
    }

    /// Notes that all samples up to `sequence` are counted as arrived. Returns how many were not counted before.
    pub(super) fn count_to(&mut self, index: usize, sequence: u64) -> u64 {
        let counted = &mut self.list[index].counted;
        let new = sequence.saturating_sub(*counted);
        *counted += new;
        new
    }

    /// Notes that no sample above the watermark is counted as arrived.
    pub(super) fn reset_count(&mut self, index: usize) {
        self.list[index].counted = self.list[index].watermark;
    }
}

/// The fates.
impl Sources {
    pub(super) fn fates(&self) -> &Fates {
        &self.fates
    }

    /// Counts samples that no watermark passes: items of work queues, and samples that never reached this reader.
    #[inline(always)]
    pub(super) fn count(&mut self, count: u64, fate: Fate) {
        self.fates.add(count, fate, &self.setup);
    }

    /// The fate of a sample for which there is no room. It is lost with KEEP_ALL, and for a service that has not asked
    /// for a small depth.
    pub(super) fn fate_of_surplus(&self) -> Fate {
        let keeps_all_requests = self.setup.data_writers == Kind::Client && self.window == u64::from(SERVICE_DEPTH);
        if self.setup.qos.history == History::KeepAll || keeps_all_requests {
            return Fate::Lost(Cause::Overflow);
        }
        Fate::Replaced
    }

    /// The fate of a sample that could not be read. The sample is lost if it is still within the window.
    pub(super) fn fate_of_unreadable(&self, source: &Source, sequence: u64) -> Fate {
        let is_surplus = self.head(source).is_some_and(|head| head.saturating_sub(self.window) >= sequence);
        // A service that asks for earlier requests has no claim to those that their client no longer has.
        if self.setup.data_writers == Kind::Client && sequence <= source.bound {
            Fate::Unowed
        } else if self.filters_all {
            Fate::Unfiltered
        } else if is_surplus {
            self.fate_of_surplus()
        } else {
            Fate::Lost(Cause::Gone)
        }
    }

    /// Gives a sample its fate that leaves the filter's queue. Of its source, the queue still has the samples from
    /// `waiting` on, and has no copy of those from `unsaved` on.
    pub(super) fn dequeue(&mut self, source: SourceId, waiting: Option<u64>, unsaved: Option<u64>, fate: Fate) {
        self.fates.queued -= 1;
        self.count(1, fate);
        if let Some(index) = self.find(source).filter(|index| self.list[*index].is_reading()) {
            self.list[index].waiting = waiting;
            self.list[index].unsaved = unsaved;
            self.acknowledge(index);
        }
    }

    /// Gives all samples with the fate [`Fate::Unfiltered`] their final one.
    pub(super) fn settle_unfiltered(&mut self, fate: Fate) {
        let count = std::mem::take(&mut self.fates.unfiltered);
        self.count(count, fate);
    }

    /// Warns if the depth has just left a late joiner with nothing of a publisher's history.
    pub(super) fn warn_if_left_out(&self, index: usize) {
        let source = &self.list[index];
        if self.fates.delivered > 0 || source.start >= source.bound || self.has_unread(source) {
            return;
        }
        let history = |source: &Source| source.bound.min(source.latched.unwrap_or(0).into());
        let needed = self.list.iter().filter(|source| source.is_reading()).map(history).sum();
        if needed > self.depth {
            self.setup.warnings.note(Warning::History(needed));
        }
    }

    /// Counts the samples of the ended data writers that were dropped since the last call. Any of them may have been
    /// among the newest, but not more than the depth.
    #[cold]
    fn count_dropped(&mut self) {
        let list = &mut self.list;
        let count = self.registry.own(self.setup.slot).take_dropped(|notice| {
            let source = list.iter_mut().find(|source| source.id.slot().is_some_and(|slot| notice.is_of(slot)));
            let Some(source) = source else { return notice.samples_after(0) };
            let unread = if source.is_reading() { notice.samples_after(source.in_ring(source.watermark)) } else { 0 };
            source.is_cut_short = unread > 0;
            unread
        });
        if count == 0 {
            return;
        }
        self.find_keyed();
        let has_depth = self.fate_of_surplus() == Fate::Replaced && !self.has_keys && !self.filters_all;
        let lost = if has_depth { count.min(self.depth) } else { count };
        self.has_cut_stream.set(true);
        self.count(count - lost, Fate::Replaced);
        self.count(lost, Fate::Lost(Cause::Ended));
    }

    /// Counts the messages that the bridges' data writers in these classes have lost since the last call.
    #[cold]
    #[inline(never)]
    pub(super) fn count_lost_on_the_way(&mut self, classes: u64) {
        for bit in bits(classes) {
            for index in self.class(bit) {
                let source = &mut self.list[index];
                let slot = source.id.slot().filter(|_| source.is_remote && source.is_reading());
                let Some(record) = slot.and_then(|slot| self.registry.graph().record(slot)) else { continue };
                let new = source.remote_losses.take_new(record, &self.setup);
                self.count(new, Fate::Lost(Cause::OnTheWay));
            }
        }
    }

    /// Counts the messages before an early copy as lost, except the `replaced` ones. The copy's number is `step` above
    /// that of the last message. A `step` of zero stands for an ordinary message.
    pub(super) fn count_early_copy(&mut self, index: usize, step: u64, replaced: u64) {
        let losses = &mut self.list[index].remote_losses;
        losses.ahead = if step == 0 { 0 } else { losses.ahead + step };
        self.count(step.saturating_sub(1 + replaced), Fate::Lost(Cause::OnTheWay));
    }
}

/// The acknowledgements.
impl Sources {
    pub(super) fn has_acks(&self) -> bool {
        self.acks.is_enabled()
    }

    /// Makes the publishers keep every sample until the reader has filtered it, or ends that.
    pub(super) fn set_filters_all(&mut self, filters_all: bool) {
        if std::mem::replace(&mut self.filters_all, filters_all) == filters_all {
            return;
        }
        if filters_all {
            self.acks.enable_with(Arrival::Filtered);
            self.rebuild_acks_if_stale();
        }
        self.registry.own(self.setup.slot).set_has_filter(filters_all);
    }

    /// Tells the publishers that the reader has copies of all samples that have passed the filter.
    pub(super) fn note_all_saved(&mut self) {
        for index in 0..self.list.len() {
            if self.list[index].unsaved.take().is_some() {
                self.acknowledge(index);
            }
        }
    }

    /// Keeps a sample unacknowledged whose credit the user is about to hold.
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
            self.acks.acknowledge(&self.registry, &self.list, index);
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

    /// Replaces the table of acknowledgements by one that lists the current sources, and notes whether the reader has
    /// to try again.
    pub(super) fn rebuild_acks(&mut self) {
        if self.acks.rebuild(&self.registry, &self.setup, &self.list).is_err() {
            // The next poll tries again.
            self.generation = None;
        }
    }

    /// Frees the table of acknowledgements. The reader has left the registry.
    pub(super) fn free_acks(&mut self) {
        self.acks.free();
    }

    /// From now on only [`confirm`](Self::confirm) moves the watermarks. The remote subscription may be older than
    /// this reader, so it counts as behind each data writer until it has confirmed something.
    pub(super) fn begin_relay(&mut self) {
        self.list.update(|source| source.id.slot().is_some(), |_, _| ());
        for index in 0..self.list.len() {
            let source = &mut self.list[index];
            if !source.is_muted() {
                source.watermark = source.watermark.min(source.bound.saturating_sub(1));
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
        if !source.is_muted() {
            source.status = if taken.is_some() { SourceStatus::Reading } else { SourceStatus::Forgotten };
        }
        source.watermark = taken.unwrap_or(source.watermark);
        source.arrived = source.in_ring(arrived);
        self.activate_if_behind(index);
        self.acknowledge(index);
    }
}

/// The bits that are set in a mask, one at a time.
pub(crate) fn bits(mut mask: u64) -> impl Iterator<Item = u64> {
    std::iter::from_fn(move || {
        if mask == 0 {
            return None;
        }
        let bit = mask & mask.wrapping_neg();
        mask &= mask - 1;
        Some(bit)
    })
}
