//! The *sources* of a reader: the data writers that it reads, and journals whose publishers have all gone. The list is
//! sorted by class, so that an unread mark leads to a range of indices. A *scan* updates the list from the registry.

use std::ops::{Deref, DerefMut, Range};
use std::sync::Arc;

use shoal_registry::{Found, HotCell, Registry, SlotState};
use shoal_shm::ring;
use shoal_shm::sync::AtomicU64;

use super::classes::ALL_CLASSES;
use super::source::{Source, SourceId};
use crate::domain::matching::Channel;
use crate::reading::data_reader::setup::ReaderSetup;
use crate::values::clock::mono_ns;

const CLASSES: usize = u64::BITS as usize;

/// What a scan has found: a new data writer, one that requests acknowledgements, or one with a journal.
#[derive(Default)]
pub(crate) struct ScanResult {
    pub(super) has_new: bool,
    pub(crate) needs_acks: bool,
    pub(crate) has_journal: bool,
}

/// A list of sources in which those of one class are contiguous. Callers must not change the id of a listed source.
pub(crate) struct SourceList {
    pub(crate) registry: Arc<Registry>,
    /// Some source has keys.
    pub(crate) has_keys: bool,
    sorted: Vec<Source>,
    /// The index at which each class begins, and then the length of the list.
    class_starts: [u32; CLASSES + 1],
}

impl SourceList {
    pub(super) fn new(registry: Arc<Registry>) -> Self {
        Self { registry, has_keys: false, sorted: Vec::new(), class_starts: [0; CLASSES + 1] }
    }

    /// The indices of the sources of the class with this bit.
    #[inline]
    pub(crate) fn class(&self, bit: u64) -> Range<usize> {
        let class = bit.trailing_zeros() as usize % CLASSES;
        self.class_starts[class] as usize..self.class_starts[class + 1] as usize
    }

    /// The index of a source. Sources that a scan in progress has appended are not found yet.
    pub(crate) fn find(&self, id: SourceId) -> Option<usize> {
        let known = &self.sorted[..self.class_starts[CLASSES] as usize];
        let index = known.binary_search_by_key(&id.order(), |source| source.id.order()).ok()?;
        (known[index].id == id).then_some(index)
    }

    pub(super) fn capacity(&self) -> usize {
        self.sorted.capacity()
    }

    /// Inserts a source in sorted order, and returns its index.
    pub(super) fn insert(&mut self, source: Source) -> usize {
        let index = self.sorted.partition_point(|other| other.id.order() < source.id.order());
        self.sorted.insert(index, source);
        self.find_classes();
        index
    }

    /// The data writer's cell in the registry.
    #[inline]
    pub(crate) fn cell(&self, source: &Source) -> Option<&HotCell> {
        Some(self.registry.slot_words().cell(source.slot.as_ref()?.cell))
    }

    /// Whether the source is a data writer that has not left the graph.
    pub(crate) fn is_in_graph(&self, source: &Source) -> bool {
        let state = source.id.slot().and_then(|slot| self.registry.graph().slot_state(slot));
        matches!(state, Some(SlotState::Joining | SlotState::Live))
    }

    /// The source's newest sample. `None`: the registry slot no longer belongs to the data writer. With a journal, the
    /// reader uses the journal's numbers, which are `base` higher than the ring's.
    #[inline(always)]
    pub(crate) fn head(&self, source: &Source) -> Option<u64> {
        let Some(slot) = &source.slot else { return Some(source.join_bound) };
        let words = self.registry.slot_words();
        let head = ring::newest(words.cell(slot.cell).head());
        words.is_registered(slot).then(|| source.base() + head)
    }

    /// Whether the reader reads the source, and the source has samples above the watermark.
    pub(crate) fn is_behind(&self, source: &Source) -> bool {
        self.head(source).is_some_and(|head| source.is_behind(head))
    }

    pub(crate) fn has_unread(&self, source: &Source) -> bool {
        source.waiting.is_some() || self.is_behind(source)
    }

    /// The word that locates the key table of a source with keys.
    pub(crate) fn key_table(&self, source: &Source) -> Option<&AtomicU64> {
        self.registry.graph().key_table(source.id.slot()?)
    }

    /// Records which data writers have keys. A data writer may enable keys after the reader has found it.
    pub(super) fn find_keyed(&mut self) {
        for source in &mut self.sorted {
            let cell = source.id.slot().and_then(|slot| self.registry.graph().hot(slot.index));
            source.is_keyed = cell.is_some_and(|cell| cell.qos().is_keyed());
        }
        self.has_keys = self.sorted.iter().any(|source| source.is_keyed);
    }

    /// The first half of a scan: searches the registry for the data writers of some classes. `create` makes the source
    /// of a new one. The caller then calls [`remove_unfound`](Self::remove_unfound).
    pub(super) fn find_writers(
        &mut self,
        setup: &ReaderSetup,
        classes: u64,
        create: impl Fn(&ReaderSetup, &Found<'_>) -> Source,
    ) -> ScanResult {
        let mut result = ScanResult::default();
        let registry = setup.context.registry();
        let visit = &mut |found: Found<'_>| {
            if !registry.sees(&found) {
                return;
            }
            result.needs_acks |= found.hot.qos().asks_progress();
            result.has_journal |= found.hot.qos().is_journaled();
            if let Some(index) = self.find(SourceId::Writer(found.slot)) {
                self.sorted[index].is_found = true;
            } else {
                self.sorted.push(create(setup, &found));
                result.has_new = true;
            }
        };
        let Channel { topic, match_key } = setup.channel;
        match classes {
            ALL_CLASSES => registry.graph().for_each_matching(setup.writer_kind, topic, match_key, visit),
            some => registry.graph().for_each_in_classes(some, setup.writer_kind, topic, match_key, visit),
        }
        if result.has_new
            && let Some(dropped) = registry.own(setup.slot).dropped()
        {
            dropped.record_found(mono_ns());
        }
        result
    }

    /// The second half of a scan: removes the data writers of `classes` that were not found, unless a filter still has
    /// queued samples of them. Returns whether it has removed any.
    pub(super) fn remove_unfound(&mut self, classes: u64, on_gone: impl FnOnce(&[Source], &[Source])) -> bool {
        let stays = |Source { id, is_found, waiting, .. }: &mut Source| {
            let is_scanned = (1 << id.class()) & classes != 0 && id.slot().is_some();
            std::mem::take(is_found) || !is_scanned || waiting.is_some()
        };
        let before = self.sorted.len();
        self.update(stays, on_gone);
        self.sorted.len() < before
    }

    /// Sorts the new sources in, and removes all for which `stays` is false. `on_gone` gets those, if there are any,
    /// and the remaining ones. It allocates nothing.
    pub(super) fn update(&mut self, stays: impl Fn(&mut Source) -> bool, on_gone: impl FnOnce(&[Source], &[Source])) {
        let has_new = self.sorted.len() > self.class_starts[CLASSES] as usize;
        let mut count = 0;
        for index in 0..self.sorted.len() {
            if stays(&mut self.sorted[index]) {
                self.sorted.swap(count, index);
                count += 1;
            }
        }
        let (remaining, gone) = self.sorted.split_at_mut(count);
        if !gone.is_empty() {
            gone.sort_unstable_by_key(|source| source.id.order());
            on_gone(gone, remaining);
            self.sorted.truncate(count);
        }
        if has_new {
            self.sorted.sort_unstable_by_key(|source| source.id.order());
        }
        self.find_classes();
    }

    fn find_classes(&mut self) {
        self.class_starts.fill(0);
        for source in &self.sorted {
            self.class_starts[source.id.class() as usize + 1] += 1;
        }
        for class in 0..CLASSES {
            self.class_starts[class + 1] += self.class_starts[class];
        }
    }
}

impl Deref for SourceList {
    type Target = [Source];

    fn deref(&self) -> &[Source] {
        &self.sorted
    }
}

impl DerefMut for SourceList {
    fn deref_mut(&mut self) -> &mut [Source] {
        &mut self.sorted
    }
}
