//! Precomputed offsets of a slot's words in the registry file. An endpoint computes them once, so that its sends and
//! takes need neither index arithmetic nor bounds checks.

use super::detail::DetailSlot;
use super::hot::HotCell;
use super::reader_state::ReaderState;
use super::seqlock;
use super::sizes::{DETAILS, DIRECTORY, HOT, MAX_SLOTS, Table};
use super::words::Words;
use super::writer_state::WriterState;
use crate::graph::entity::SlotId;
use shoal_shm::sync::AtomicU64;
use std::marker::PhantomData;
use std::num::NonZeroU32;
use std::ptr::NonNull;

/// The location of a slot's hot cell.
#[derive(Clone, Copy, Debug)]
pub struct KnownCell(NonZeroU32);

impl KnownCell {
    /// The slot `index` must meet the condition of [`KnownSlot::new`].
    #[inline]
    pub fn new(index: u32) -> KnownCell {
        KnownCell(offset(&HOT, index))
    }

    /// The index of the slot.
    pub fn index(self) -> u32 {
        HOT.index_at(self.0.get() as usize) as u32
    }
}

/// A slot with the locations of its words.
#[derive(Clone, Copy, Debug)]
pub struct KnownSlot {
    /// The slot's index and incarnation.
    pub id: SlotId,
    /// The location of its hot cell.
    pub cell: KnownCell,
    word: NonZeroU32,
    detail: NonZeroU32,
}

impl KnownSlot {
    /// The caller must have claimed the slot, or found it in the directory. Any other slot may be beyond the end of the
    /// file, where an access faults and marks the registry as damaged.
    pub fn new(id: SlotId) -> KnownSlot {
        let cell = KnownCell::new(id.index);
        KnownSlot { id, cell, word: offset(&DIRECTORY, id.index), detail: offset(&DETAILS, id.index) }
    }
}

/// The offset of an entry. The entry is within the longest possible registry, whatever the index.
#[inline]
fn offset(table: &Table, index: u32) -> NonZeroU32 {
    NonZeroU32::new(table.offset(index as usize % MAX_SLOTS) as u32).expect("the header comes first")
}

/// The words of known slots in one registry.
#[derive(Clone, Copy)]
pub struct SlotWords<'a> {
    start: NonNull<u8>,
    mapping: PhantomData<&'a AtomicU64>,
}

impl<'a> SlotWords<'a> {
    /// # Safety
    /// The longest possible registry is mapped at `start` during `'a`.
    #[inline]
    pub(super) unsafe fn new(start: NonNull<u8>) -> Self {
        Self { start, mapping: PhantomData }
    }

    /// The hot cell of a slot.
    #[inline(always)]
    pub fn cell(self, cell: KnownCell) -> &'a HotCell {
        HotCell::of(self.entry(&HOT, cell.0)).expect("a whole cell")
    }

    /// Whether the slot has a [state](crate::Graph::slot_state), so that its words still belong to the same endpoint.
    #[inline]
    pub fn is_registered(self, slot: &KnownSlot) -> bool {
        let word = seqlock::load(&self.entry(&DIRECTORY, slot.word)[0]);
        word.incarnation() == slot.id.incarnation && word.is_readable()
    }

    /// The reading half of the slot's endpoint.
    #[inline(always)]
    pub fn reader(self, slot: &KnownSlot) -> &'a ReaderState {
        &self.detail(slot).reader
    }

    /// The writing half of the slot's endpoint.
    #[inline(always)]
    pub fn writer(self, slot: &KnownSlot) -> &'a WriterState {
        &self.detail(slot).writer
    }

    #[inline(always)]
    fn detail(self, slot: &KnownSlot) -> &'a DetailSlot {
        DetailSlot::of(self.entry(&DETAILS, slot.detail)).expect("a whole detail slot")
    }

    #[inline(always)]
    fn entry(self, table: &Table, offset: NonZeroU32) -> &'a [AtomicU64] {
        // SAFETY: each caller above passes what `offset` has computed for the same table, so the entry is aligned and
        // mapped. All processes access it atomically. If the file is too short, the SIGBUS handler maps zeros.
        unsafe { std::slice::from_raw_parts(self.start.add(offset.get() as usize).cast().as_ptr(), table.entry / 8) }
    }
}
