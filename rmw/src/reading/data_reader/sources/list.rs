//! The sources of a reader, sorted by class.

use std::ops::{Deref, DerefMut, Range};

use super::source::{Source, SourceId};

const CLASSES: usize = u64::BITS as usize;

/// A list of sources in which those of one class are contiguous. Callers must not change the id of a listed source.
pub(super) struct SourceList {
    sorted: Vec<Source>,
    /// The index at which each class begins, and then the length of the list.
    class_starts: [u32; CLASSES + 1],
}

impl SourceList {
    pub(super) fn new() -> Self {
        Self { sorted: Vec::new(), class_starts: [0; CLASSES + 1] }
    }

    /// The indices of the sources of the class with this bit.
    #[inline(always)]
    pub(super) fn class(&self, bit: u64) -> Range<usize> {
        let class = bit.trailing_zeros() as usize % CLASSES;
        self.class_starts[class] as usize..self.class_starts[class + 1] as usize
    }

    /// The index of a source. It does not find those that were [pushed](Self::push) since the last update.
    pub(super) fn find(&self, id: SourceId) -> Option<usize> {
        let known = &self.sorted[..self.class_starts[CLASSES] as usize];
        let index = known.binary_search_by_key(&id.order(), |source| source.id.order()).ok()?;
        (known[index].id == id).then_some(index)
    }

    pub(super) fn capacity(&self) -> usize {
        self.sorted.capacity()
    }

    /// Adds a source at its place, and returns its index.
    pub(super) fn insert(&mut self, source: Source) -> usize {
        let index = self.sorted.partition_point(|other| other.id.order() < source.id.order());
        self.sorted.insert(index, source);
        self.find_classes();
        index
    }

    /// Adds a source at the end. The caller then calls [`update`](Self::update).
    pub(super) fn push(&mut self, source: Source) {
        self.sorted.push(source);
    }

    /// Sorts the new sources in, and removes all for which `stays` is false. `on_gone` gets those, if there are any, and
    /// the remaining ones. It allocates nothing.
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
