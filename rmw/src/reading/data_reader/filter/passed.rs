//! The queue of the samples that have passed a filter. KEEP_LAST applies to this queue.
//!
//! A queued sample normally stays in its publisher's ring. If it would keep the ring from freeing a later, rejected
//! sample, the queue *saves* it: it makes a private copy, and releases the original. For example, sample 1 passes and
//! sample 2 is rejected. A ring frees its samples in order, so it keeps both until sample 1 is taken or saved.

use std::collections::VecDeque;

use shoal_message::Key;
use shoal_shm::ring::SlotMeta;

use crate::reading::data_reader::fate::Fate;
use crate::reading::data_reader::keyed;
use crate::reading::data_reader::samples::Samples;
use crate::reading::data_reader::sources::{SourceId, Sources};
use crate::values::messages::Incoming;

/// Once the saved copies have this many bytes, further samples stay with their publishers.
const MAX_COPIED_BYTES: usize = 256 << 20;

/// A sample that has passed.
pub(super) struct Passed {
    pub(super) source: SourceId,
    pub(super) sequence: u64,
    /// In ns of CLOCK_MONOTONIC.
    pub(super) sent_at: u64,
    /// The sample passed an earlier filter, so the current filter has to decide again.
    pub(super) is_stale: bool,
    /// `None`: the source has no keys. `Some(None)`: its publisher has yet to store the key. The depth applies to each
    /// key, and to all sources without keys together.
    key: Option<Option<Key>>,
    copy: Option<Box<(SlotMeta, Vec<u8>)>>,
}

impl Passed {
    /// The sample, if the reader has its own copy.
    pub(super) fn copy(&self) -> Option<(SlotMeta, Incoming<'_>)> {
        let (meta, body) = self.copy.as_deref()?;
        Some((*meta, Incoming::of(meta, body.as_slice().into())))
    }
}

/// The samples that have passed and were not taken, oldest first.
#[derive(Default)]
pub(super) struct PassedQueue {
    samples: VecDeque<Passed>,
    /// How many of the oldest samples are saved.
    saved: usize,
    copied_bytes: usize,
    /// A rejected sample follows a sample of its source that is not saved.
    must_save: bool,
    /// The samples whose publishers have yet to store their keys.
    unkeyed: Vec<(SourceId, u64)>,
}

impl PassedQueue {
    pub(super) fn len(&self) -> u64 {
        self.samples.len() as u64
    }

    pub(super) fn front(&self) -> Option<&Passed> {
        self.samples.front()
    }

    pub(super) fn set_stale(&mut self, is_stale: bool) {
        for passed in &mut self.samples {
            passed.is_stale = is_stale;
        }
    }

    /// Records that the oldest sample has passed the current filter.
    pub(super) fn confirm_front(&mut self) {
        if let Some(oldest) = self.samples.front_mut() {
            oldest.is_stale = false;
        }
    }

    /// Queues the next sample of a source, and applies the depth.
    pub(super) fn push(&mut self, sources: &mut Sources, index: usize, sent_at: u64, key: Option<Option<Key>>) {
        let (source, sequence) = (sources[index].id, sources[index].watermark() + 1);
        self.samples.push_back(Passed { source, sequence, sent_at, is_stale: false, key, copy: None });
        sources.advance(index, sequence, Fate::Queued);
        if key == Some(None) {
            self.unkeyed.push((source, sequence));
        } else {
            self.apply_depth(sources, key);
        }
    }

    /// Applies the depth to the samples whose keys were stored after they had passed.
    pub(super) fn find_keys(&mut self, sources: &mut Sources, samples: &mut Samples) {
        for (source, sequence) in std::mem::take(&mut self.unkeyed) {
            let position = self.samples.iter().rposition(|it| it.source == source && it.sequence == sequence);
            let (Some(position), Some(index)) = (position, sources.find(source)) else { continue };
            // A publisher stores the key before it sends the next sample, so only its newest sample can still get one.
            let may_come = sources.head(&sources[index]) == Some(sequence);
            let key = keyed::key_of(sources, samples, &sources[index], sequence);
            if key.is_some() {
                self.samples[position].key = Some(key);
                self.apply_depth(sources, Some(key));
            } else if may_come {
                self.unkeyed.push((source, sequence));
            }
        }
    }

    /// Removes the oldest sample with this key, if there are more than the reader's depth.
    fn apply_depth(&mut self, sources: &mut Sources, key: Option<Option<Key>>) {
        if self.len() <= sources.window.depth || !sources.window.skips_beyond_depth() {
            return;
        }
        let has_key = |passed: &Passed| passed.key == key;
        if sources.has_keys
            && self.samples.iter().filter(|passed| has_key(passed)).count() as u64 <= sources.window.depth
        {
            return;
        }
        let position = self.samples.iter().position(has_key).unwrap_or(0);
        let replaced = sources.find(self.samples[position].source);
        self.remove(position, sources, sources.window.fate_of_surplus());
        if let Some(index) = replaced {
            sources.counts.warn_if_history_skipped(sources, index, sources.window.depth);
        }
    }

    /// Moves past the next sample of a source, which the filter has rejected.
    pub(super) fn reject(&mut self, sources: &mut Sources, index: usize) {
        self.must_save |= sources[index].has_unsaved();
        sources.advance(index, sources[index].watermark() + 1, Fate::Rejected);
    }

    /// Removes a sample, so that its publisher need not keep it for this reader.
    pub(super) fn remove(&mut self, position: usize, sources: &mut Sources, fate: Fate) {
        let Some(Passed { source, copy, .. }) = self.samples.remove(position) else { return };
        self.copied_bytes -= copy.map_or(0, |copy| copy.1.len());
        if position < self.saved {
            self.saved -= 1;
        }
        self.must_save &= self.saved < self.samples.len();
        // Record the source's oldest queued and oldest unsaved sample, which limit what the reader acknowledges.
        let first_from = |start| self.samples.range(start..).find(|it| it.source == source).map(|it| it.sequence);
        sources.dequeue(source, first_from(0), first_from(self.saved), fate);
        debug_assert_eq!(sources.counts.fates().queued, self.len(), "a sample has left the queue without a fate");
    }

    /// Removes the samples of one source.
    pub(super) fn forget(&mut self, sources: &mut Sources, source: SourceId) {
        while let Some(position) = self.samples.iter().position(|passed| passed.source == source) {
            self.remove(position, sources, Fate::NotExpected);
        }
    }

    /// Saves all unsaved samples, if one of them pins a rejected sample in its ring.
    pub(super) fn save(&mut self, sources: &mut Sources, samples: &mut Samples) {
        let is_full = self.copied_bytes >= MAX_COPIED_BYTES || (self.len() > sources.window.depth && !sources.has_keys);
        // The publisher has to keep a sample until its key is known.
        if !self.must_save || is_full || !self.unkeyed.is_empty() {
            return;
        }
        for passed in self.samples.range_mut(self.saved..).filter(|passed| passed.copy.is_none()) {
            // The disk keeps the samples of a journal.
            let source =
                sources.find(passed.source).map(|index| &sources[index]).filter(|it| it.journal_id().is_none());
            let Some(source) = source else { continue };
            let copied = samples.visit(sources, source, passed.sequence, |meta, message| (meta, message.body.to_vec()));
            // The next call tries again if a sample cannot be mapped now.
            let Ok(copy) = copied else { return };
            // A sample that is only on a device cannot be copied.
            if copy.is_none() && !matches!(samples.meta(sources, source, passed.sequence), Ok(None)) {
                return;
            }
            self.copied_bytes += copy.as_ref().map_or(0, |(_, body)| body.len());
            passed.copy = copy.map(Box::new);
        }
        self.saved = self.samples.len();
        self.must_save = false;
        sources.mark_all_saved();
    }
}
