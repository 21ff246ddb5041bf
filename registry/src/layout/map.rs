//! The mapped registry file. It finds entries by index, and refuses those whose pages are not reserved. Each node or
//! endpoint has a slot, which consists of a directory word, a hot cell and a detail slot.

use super::bitmap;
use super::context::ContextEntry;
use super::detail::DetailSlot;
use super::header::Header;
use super::hot::HotCell;
use super::known::SlotWords;
use super::reader_state::ReaderState;
use super::record::Record;
use super::seqlock;
use super::sizes::{
    BLOCK, BUCKETS, BUCKETS_AT, CONTEXTS, COUNTERS, COUNTERS_AT, DETAILS, DIRECTORY, GENERATIONS, HEADER_LEN, HOT,
    LIFE_WORDS_AT, MAX_CONTEXTS, MAX_SLOTS, REGISTRY_LEN, SLOT_BATCH, Table, file_len,
};
use super::word::Word;
use super::words::Words;
use super::writer_state::WriterState;
use crate::graph::entity::{Kind, Side};
use crate::matching::hash::TopicHash;
use shoal_shm::lock::{Life, LifeThread};
use shoal_shm::ring::RingDesc;
use shoal_shm::segment::{ContextFile, CreateError, Segment, View, find_open_file, has_lost_pages};
use shoal_shm::sync::{AtomicU32, AtomicU64, Ordering, halves};
use shoal_shm::timeline::Timeline;
use shoal_shm::turn::TurnCell;
use shoal_shm::wait::{RegisteredDoorbells, register_doorbells};
use std::ptr::NonNull;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

/// The mapping of the registry file. Opening it checks that the file contains the first batch of slots. The header says
/// how many more slots there are. If a damaged header counts slots that the file does not have, a search for those
/// slots finds nothing.
pub(crate) struct Map {
    memory: RegistryMemory,
    /// The address of the mapping.
    start: NonNull<u8>,
    /// How many slots and context entries were found to be reserved and within the file. Entries are never given back,
    /// so later lookups need no other check. No protocol depends on these atomics.
    verified_slots: AtomicUsize,
    verified_contexts: AtomicUsize,
}

// SAFETY: `start` points into `memory`, which is Send, and is used only for atomic accesses.
unsafe impl Send for Map {}
// SAFETY: as for Send.
unsafe impl Sync for Map {}

enum RegistryMemory {
    Joined(Segment),
    /// An observer's read-only mapping. A store through it would fault.
    Observed(View),
}

impl Map {
    /// Makes a new registry: reserves everything up to the end of the first slots.
    pub(crate) fn create(segment: Segment) -> Result<Map, CreateError> {
        segment.reserve_pages(0, file_len(0))?;
        let map = Map::with_memory(RegistryMemory::Joined(segment), file_len(0)).expect("the header was just reserved");
        map.grow_slots(SLOT_BATCH)?;
        Ok(map)
    }

    /// Wraps the mapping of an existing registry. `None` if the file is too short to be a registry.
    pub(crate) fn open(segment: Segment) -> Option<Map> {
        Map::with_memory(RegistryMemory::Joined(segment), file_len(SLOT_BATCH))
    }

    /// Wraps an observer's read-only mapping. `None` in the same case as [`open`](Map::open).
    pub(crate) fn read_only(view: View) -> Option<Map> {
        Map::with_memory(RegistryMemory::Observed(view), file_len(SLOT_BATCH))
    }

    /// `None` if the file has fewer than `min_len` bytes, or lacks a part of what comes before the first slot.
    fn with_memory(memory: RegistryMemory, min_len: usize) -> Option<Map> {
        let len = min_len.max(file_len(0));
        let (start, mapped) = match &memory {
            RegistryMemory::Joined(segment) => (segment.bytes_mut_ptr(0, len)?.cast_const(), segment.len()),
            RegistryMemory::Observed(view) => (view.bytes_ptr(0, len)?, view.len()),
        };
        assert!(mapped >= REGISTRY_LEN, "every process maps the longest possible registry");
        let start = NonNull::new(start.cast_mut())?;
        Some(Map { memory, start, verified_slots: AtomicUsize::new(0), verified_contexts: AtomicUsize::new(0) })
    }

    /// The registry file. `None` for an observer.
    pub(crate) fn file(&self) -> Option<&std::fs::File> {
        match &self.memory {
            RegistryMemory::Joined(segment) => segment.file(),
            RegistryMemory::Observed(_) => None,
        }
    }

    /// Makes all contexts check for removed files: changes the header's alert word, and wakes them. `owner` is the id
    /// of the context whose segment was removed, if any.
    pub(crate) fn alert(&self, owner: Option<u64>) {
        let word = &self.header().alert;
        match owner {
            Some(owner) => word.store(owner, Ordering::Relaxed),
            None => {
                word.fetch_add(1, Ordering::Relaxed);
            }
        }
        for index in 0..self.header().contexts_high() {
            if let Some(doorbells) = self.context(index).and_then(|entry| entry.doorbells()) {
                doorbells.wake_mask(u16::MAX);
            }
        }
    }

    /// Whether the slot belongs to the context `owner`, and its ring or table is in a file that `is_missing`. An owner
    /// withdraws a descriptor before it removes the segment, and uses no segment number twice. So a descriptor that is
    /// still there after the file was found missing proves that somebody else has removed the file.
    pub(crate) fn has_lost_segment(&self, index: u32, owner: u64, is_missing: impl Fn(&str) -> bool) -> bool {
        let segment = |descriptor: &AtomicU64| {
            self.word(index).filter(|word| word.is_readable())?;
            self.hot(index).filter(|hot| hot.ctx_id() == owner)?;
            Some(RingDesc::checked(descriptor.load(Ordering::Relaxed))?.segment())
        };
        let descriptors = [self.hot(index).map(HotCell::ring), self.reader(index).map(ReaderState::ack_table)];
        descriptors.into_iter().flatten().any(|descriptor| {
            segment(descriptor).is_some_and(|number| {
                is_missing(&ContextFile::Segment(number).name(owner)) && segment(descriptor) == Some(number)
            })
        })
    }

    /// The id and the PID of each context that may have a process.
    pub(crate) fn processes(&self) -> impl Iterator<Item = (u64, u32)> {
        let entries = bitmap::members(&self.header().taken).filter_map(|index| self.context(index.into()));
        entries.map(|entry| (entry.id(), entry.process().0))
    }

    /// Whether `/proc` shows that the context `owner` has the file `name` open.
    pub(crate) fn is_open_in_owner(&self, owner: u64, name: &str) -> bool {
        self.processes().any(|(id, pid)| id == owner && find_open_file(pid, name).is_some())
    }

    /// False once a page of the file was found missing.
    #[inline]
    pub(crate) fn is_whole(&self) -> bool {
        !has_lost_pages() || self.is_whole_slow()
    }

    #[cold]
    fn is_whole_slow(&self) -> bool {
        match &self.memory {
            RegistryMemory::Joined(segment) => segment.is_whole(),
            RegistryMemory::Observed(view) => view.is_whole(),
        }
    }

    /// Like [`words`](Self::words), without a check.
    ///
    /// # Safety
    /// `at` is a multiple of 8, and the words were found to be within the file before.
    #[inline(always)]
    unsafe fn words_unchecked(&self, at: usize, n: usize) -> &[AtomicU64] {
        // SAFETY: the words are in the mapping, which is aligned and lives as long as `self`. All processes access them
        // atomically. If the file was truncated since, the SIGBUS handler replaces the missing pages.
        unsafe { std::slice::from_raw_parts(self.start.add(at).cast().as_ptr(), n) }
    }

    /// `n` words from byte `at` on. Empty if the file is too short.
    fn words(&self, at: usize, n: usize) -> &[AtomicU64] {
        let words = match &self.memory {
            RegistryMemory::Joined(segment) => segment.words(at, n),
            RegistryMemory::Observed(view) => view.words(at, n),
        };
        words.unwrap_or(&[])
    }

    fn reserve_pages(&self, at: usize, len: usize) -> Result<(), CreateError> {
        match &self.memory {
            RegistryMemory::Joined(segment) => segment.reserve_pages(at, len),
            // Observers claim no slots, so they never need more pages.
            RegistryMemory::Observed(_) => Ok(()),
        }
    }

    #[inline]
    pub(crate) fn header(&self) -> &Header {
        // SAFETY: `with_memory` has checked everything before the first slot.
        Header::of(unsafe { self.words_unchecked(0, HEADER_LEN / 8) }).expect("the words have the length of a header")
    }

    /// The generation counters of all buckets, by their [index](generation_index).
    #[inline]
    pub(crate) fn generations(&self) -> &[AtomicU64] {
        // SAFETY: `with_memory` has checked everything before the first slot.
        unsafe { self.words_unchecked(BUCKETS_AT, GENERATIONS) }
    }

    /// Counts changes of publishers and clients in the topic's bucket.
    #[inline]
    pub(crate) fn writers_gen(&self, topic: TopicHash) -> &AtomicU64 {
        &self.generations()[writers_index(topic)]
    }

    /// Counts changes of subscriptions and services in the topic's bucket.
    #[inline]
    pub(crate) fn readers_gen(&self, topic: TopicHash) -> &AtomicU64 {
        &self.generations()[writers_index(topic) + 1]
    }

    fn entry(&self, table: &Table, index: usize) -> &[AtomicU64] {
        self.words(table.offset(index), table.entry / 8)
    }

    /// The entry of a context. `None` when its pages are not reserved yet.
    #[inline]
    pub(crate) fn context(&self, index: usize) -> Option<&ContextEntry> {
        if index >= self.verified_contexts.load(Ordering::Relaxed) && !self.verify_context(index) {
            return None;
        }
        // SAFETY: `verify_context` has found this entry or a later one within the file.
        ContextEntry::of(unsafe { self.words_unchecked(CONTEXTS.offset(index), CONTEXTS.entry / 8) })
    }

    #[cold]
    fn verify_context(&self, index: usize) -> bool {
        let is_in_file = index < self.header().contexts_high() && !self.entry(&CONTEXTS, index).is_empty();
        if is_in_file {
            self.verified_contexts.fetch_max(index + 1, Ordering::Relaxed);
        }
        is_in_file
    }

    /// The entry of a context whose pages the caller knows to be reserved, even if the header was damaged since.
    #[inline]
    pub(crate) fn reserved_context(&self, index: usize) -> Option<&ContextEntry> {
        self.context(index).or_else(|| ContextEntry::of(self.entry(&CONTEXTS, index)))
    }

    /// How many slots are reserved: as many as the header says, or fewer if the file is too short for them.
    pub(crate) fn slots(&self) -> usize {
        let is_in_file = |slots: &usize| *slots == 0 || !self.entry(&DETAILS, slots - 1).is_empty();
        let mut counts = (0..=self.header().slots_reserved()).rev().step_by(SLOT_BATCH);
        counts.find(is_in_file).unwrap_or(0)
    }

    /// The directory words of all reserved slots, block by block.
    pub(crate) fn directory(&self) -> impl Iterator<Item = &[AtomicU64]> {
        let slots = self.slots();
        (0..slots).step_by(BLOCK).map(move |first| self.words(DIRECTORY.offset(first), BLOCK.min(slots - first)))
    }

    /// The directory words of some slots, with their indices.
    pub(crate) fn cells(&self, indices: impl Iterator<Item = usize>) -> impl Iterator<Item = (usize, &AtomicU64)> {
        indices.map_while(|index| Some((index, self.cell(index as u32)?)))
    }

    #[inline]
    pub(crate) fn cell(&self, index: u32) -> Option<&AtomicU64> {
        self.slot_entry(&DIRECTORY, index)?.first()
    }

    /// Loads the directory word of one slot with Acquire, so that everything that the slot's owner wrote before is
    /// visible.
    #[inline]
    pub(crate) fn word(&self, index: u32) -> Option<Word> {
        self.cell(index).map(seqlock::load)
    }

    #[inline(always)]
    pub(crate) fn hot(&self, index: u32) -> Option<&HotCell> {
        HotCell::of(self.slot_entry(&HOT, index)?)
    }

    #[inline(always)]
    pub(crate) fn slot_words(&self) -> SlotWords<'_> {
        // SAFETY: `with_memory` has checked the length of the mapping, which lives as long as `self`.
        unsafe { SlotWords::new(self.start) }
    }

    #[inline]
    pub(crate) fn detail(&self, index: u32) -> Option<&DetailSlot> {
        DetailSlot::of(self.slot_entry(&DETAILS, index)?)
    }

    #[inline]
    pub(crate) fn writer(&self, index: u32) -> Option<&WriterState> {
        Some(&self.detail(index)?.writer)
    }

    #[inline]
    pub(crate) fn reader(&self, index: u32) -> Option<&ReaderState> {
        Some(&self.detail(index)?.reader)
    }

    #[inline]
    pub(crate) fn record(&self, index: u32) -> Option<&Record> {
        Some(&self.detail(index)?.record)
    }

    /// The entry of a slot in the directory, the hot cells or the details. `None` if its pages are not reserved.
    #[inline(always)]
    fn slot_entry(&self, table: &Table, index: u32) -> Option<&[AtomicU64]> {
        let index = index as usize;
        if index >= self.verified_slots.load(Ordering::Relaxed) && !self.verify_slot(index) {
            return None;
        }
        // SAFETY: `verify_slot` has found the details of this slot or of a later one within the file. In the file, a
        // slot's details come after its other entries and after all earlier slots, so those are within the file too.
        Some(unsafe { self.words_unchecked(table.offset(index), table.entry / 8) })
    }

    #[cold]
    fn verify_slot(&self, index: usize) -> bool {
        let slots = self.slots();
        self.verified_slots.fetch_max(slots, Ordering::Relaxed);
        index < slots
    }

    pub(crate) fn counters(&self) -> &[AtomicU64] {
        self.words(COUNTERS_AT, COUNTERS)
    }

    /// The life word of each context. They are contiguous, so that checking all of them reads few cache lines.
    #[inline]
    fn life_words(&self) -> &[AtomicU32] {
        // SAFETY: `with_memory` has checked everything before the first slot.
        halves(unsafe { self.words_unchecked(LIFE_WORDS_AT, MAX_CONTEXTS / 2) }).unwrap_or(&[])
    }

    /// What the life word of a context shows.
    #[inline]
    pub(crate) fn life(&self, index: usize) -> Life {
        self.life_words().get(index).map_or(Life::Unknown, Life::of)
    }

    /// Makes a life word unknown. The caller has locked the context's life byte.
    pub(crate) fn clear_life(&self, index: usize) {
        if let Some(word) = self.life_words().get(index) {
            word.store(0, Ordering::Relaxed);
        }
    }

    /// The contexts whose life words do not show that they are alive.
    #[inline]
    pub(crate) fn not_known_alive(&self) -> impl Iterator<Item = usize> {
        let words = self.life_words();
        let header = self.header();
        let taken = bitmap::members(&header.taken[..header.contexts_high().div_ceil(64)]).map(usize::from);
        taken.filter(|index| words.get(*index).is_none_or(|word| Life::of(word) != Life::Alive))
    }

    /// Starts the thread for the life word of one context. `None` if that is not possible.
    ///
    /// # Safety
    /// The caller must drop the result before it drops this `Map`.
    pub(crate) unsafe fn start_life_thread(&self, index: usize) -> Option<LifeThread> {
        // SAFETY: only the lifetime changes. The thread is joined when the result is dropped, while the word is mapped.
        LifeThread::start(unsafe { &*std::ptr::from_ref(self.life_words().get(index)?) }).ok()
    }

    /// Reserves slots until there are `to` of them. Several processes may do this at once, and repeating it is
    /// harmless.
    pub(crate) fn grow_slots(&self, to: usize) -> Result<(), CreateError> {
        let (from, to) = (self.slots(), to.min(MAX_SLOTS));
        if from < to {
            self.reserve_pages(file_len(from), file_len(to) - file_len(from))?;
            self.header().raise_slots(to);
        }
        Ok(())
    }

    /// Reserves the context entries up to and including `index`, and the slots that are before them in the file.
    pub(crate) fn grow_contexts(&self, index: usize) -> Result<(), CreateError> {
        if index >= self.header().contexts_high() && index < MAX_CONTEXTS {
            self.grow_slots(CONTEXTS.slots_for(index))?;
            self.header().raise_contexts(index + 1);
        }
        Ok(())
    }

    /// The hazard words of one context, with a lifetime that the compiler does not check.
    ///
    /// # Safety
    /// The caller must drop every copy of the slice before it drops this `Map`.
    pub(crate) unsafe fn hazards_unbounded(&self, index: usize) -> Option<&'static [AtomicU64]> {
        let words = self.context(index)?.hazards();
        // SAFETY: pointer and length are those of a valid slice. The words stay mapped until the Map is dropped, and
        // the caller promises to drop the slice before that. Moving the Map does not move the mapping.
        Some(unsafe { std::slice::from_raw_parts(words.as_ptr(), words.len()) })
    }

    /// The turn cell of one context, with a lifetime that the compiler does not check.
    ///
    /// # Safety
    /// The caller must drop every copy of the cell before it drops this `Map`.
    pub(crate) unsafe fn turn_cell_unbounded(&self, index: usize) -> Option<TurnCell<'static>> {
        let cell = self.context(index)?.turn_cell();
        // SAFETY: only the lifetime changes. The words stay mapped until the Map is dropped, and the caller promises to
        // drop the cell before that. Moving the Map does not move the mapping.
        Some(unsafe { std::mem::transmute::<TurnCell<'_>, TurnCell<'static>>(cell) })
    }

    /// Adds the doorbells of one context to this process's doorbell table, so that interruptions ring them.
    ///
    /// # Safety
    /// The caller must drop the result before it drops this `Map`.
    pub(crate) unsafe fn register_doorbells(
        &self,
        index: usize,
        timeline: Arc<Timeline>,
    ) -> Option<RegisteredDoorbells> {
        let doorbells = self.context(index)?.doorbells()?;
        // SAFETY: the words stay mapped until the Map is dropped, and the caller promises to drop the result before
        // that.
        Some(unsafe { register_doorbells(doorbells, timeline) })
    }
}

/// Which generation counts the changes of an entity. Several topics share a bucket, which has one generation for its
/// data writers and one for its data readers. `None` for a node.
#[inline]
pub(crate) fn generation_index(kind: Kind, topic: TopicHash) -> Option<usize> {
    match kind.side() {
        Side::DataWriter => Some(writers_index(topic)),
        Side::DataReader => Some(writers_index(topic) + 1),
        Side::Neither => None,
    }
}

#[inline]
fn writers_index(topic: TopicHash) -> usize {
    topic.0 as usize % BUCKETS * 2
}
