//! Bounds: a reader that is too far behind a publisher skips samples, or is *shed* (disconnected from that publisher).
//!
//! For a bounded reader, a publisher keeps no more samples than the bound on messages (`OwnSlot::set_bound`). So a
//! stopped reader costs its publisher only the memory of those samples. The reader itself finds out that it is too far
//! behind: from the publisher's head, from the sizes and times in the ring, or from a sample that is gone. A reader
//! that was shed reads nothing more of that publisher, and the publisher keeps nothing for it, until the reader joins
//! the publisher again.
//!
//! Only a program that uses the extension API can rejoin, and its first such call may come after the reader was shed.
//! With bounds from the configuration file, shedding is therefore *deferred* ([`Overflow::Lose`]): the reader records
//! the event, counts the samples beyond the bounds as lost, and keeps reading. It disconnects only once the program
//! [calls that API](leave_rejoining_to_user).

use std::collections::HashMap;

use shoal_registry::Gid;
use shoal_shm::wait::Outcome;

use super::duplicates::{Copies, DuplicateFilter};
use super::fate::{Fate, LossCause};
use super::samples::Samples;
use super::sources::{Overflow, SendTime, Source, SourceId, SourceStatus, Sources};
use super::streams::{StreamEvent, Streams};
use crate::values::clock::mono_ns;
use crate::values::options::Limits;

/// How far a subscription is behind one of its publishers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceLag {
    /// The GID of the publisher.
    pub publisher: Gid,
    /// How many samples the publisher has sent after the last one that was taken.
    pub messages: u64,
    /// The size of those samples, as far as the publisher still keeps them.
    pub bytes: u64,
    /// The subscription was shed, and has not joined the publisher again.
    pub shed: bool,
}

/// The bounds of one reader.
#[derive(Default)]
pub(super) struct BoundsCheck {
    limits: Option<Limits>,
    /// The bounds do not apply, because the reader consumes work queues. Their items wait for any consumer, so no
    /// consumer is ever too far behind.
    pub(super) is_suspended: bool,
    has_warned_of_filter: bool,
    /// Caches a pair `(after, head)` for each source: the samples in `after + 1..=head` are within the bound on bytes.
    fitting: HashMap<SourceId, (u64, u64)>,
}

impl BoundsCheck {
    pub(super) fn is_set(&self) -> bool {
        self.limits.is_some()
    }

    /// Returns true once if there is a bound on bytes or age. The caller warns that a filter's queue is exempt from it.
    pub(super) fn take_filter_warning(&mut self) -> bool {
        let is_affected = self.limits.is_some_and(|limits| limits.bytes.is_some() || limits.age.is_some());
        let is_due = is_affected && !self.has_warned_of_filter;
        self.has_warned_of_filter |= is_due;
        is_due
    }

    /// Replaces the limits. `if_shed` applies to limits that shed. The caller then calls
    /// [`set_window`](Self::set_window).
    pub(super) fn set(&mut self, sources: &mut Sources, limits: Limits, if_shed: Overflow) {
        self.limits = Some(limits);
        self.fitting.clear();
        sources.window.is_bounded = true;
        sources.window.overflow = if limits.sheds { if_shed } else { Overflow::Skip };
    }

    /// Sets how many of each source's newest samples the reader reads, and asks the publishers to keep as many. That is
    /// the bound on messages, or `unbounded` if the reader has no bounds.
    pub(super) fn set_window(&self, sources: &mut Sources, unbounded: u64) {
        let window = self.limits.map_or(unbounded, |limits| limits.messages);
        let (slot, samples) = (sources.setup.slot, u32::try_from(window).unwrap_or(u32::MAX));
        match self.limits {
            Some(limits) => sources.registry.own(slot).set_bound(samples, limits.waits),
            None if window != sources.window.size => sources.registry.own(slot).set_kept_depth(samples),
            None => {}
        }
        sources.window.size = window;
    }

    /// Enforces the bounds for one source. Duplicates that a bridge has sent ([`Copies`]) do not count against them.
    #[inline]
    pub(super) fn enforce(
        &mut self,
        sources: &mut Sources,
        samples: &mut Samples,
        streams: &mut Streams,
        duplicates: &DuplicateFilter,
        index: usize,
    ) {
        let Some(limits) = self.limits.filter(|_| !self.is_suspended) else { return };
        // Samples that arrive from now on wait for the next call, because they may be copies that it has not found.
        let Some(head) = sources.head(&sources[index]) else { return };
        // Search for copies only if a remote publisher exceeds the bounds while all its samples count.
        let mut copies = Copies::default();
        if sources[index].is_remote
            && self.last_in_excess(sources, samples, &sources[index], head, limits, &copies).is_some()
        {
            copies = duplicates.find_copies(sources, samples, index);
            copies.skip_next(sources, index);
        }
        // The search for the history reads all unread samples, so it runs at most once.
        let mut end_of_history = None;
        while let Some(last) = self.last_in_excess(sources, samples, &sources[index], head, limits, &copies) {
            // Stop before the next copy, so that `skip_next` skips it and it does not count as lost or replaced.
            let last = copies.first().map_or(last, |copy| last.min(copy - 1));
            match sources.window.overflow {
                Overflow::Shed => return shed(sources, streams, index),
                Overflow::Lose => {
                    let search = || skippable_history(sources, samples, duplicates, index).unwrap_or(0);
                    let last_of_history = last.min(*end_of_history.get_or_insert_with(search));
                    if last_of_history > sources[index].watermark() {
                        sources.advance(index, last_of_history, Fate::NotExpected);
                    } else {
                        lose(sources, streams, index, last);
                    }
                }
                Overflow::Skip | Overflow::ReadJournal => sources.advance(index, last, Fate::Replaced),
            }
            copies.skip_next(sources, index);
        }
    }

    /// The last sample to skip for the first limit that the source exceeds, in the order messages, bytes, age. For the
    /// age that is only the next sample, so the caller repeats the call. `None`: the source is within all limits.
    fn last_in_excess(
        &mut self,
        sources: &Sources,
        samples: &mut Samples,
        source: &Source,
        head: u64,
        limits: Limits,
        copies: &Copies,
    ) -> Option<u64> {
        if !sources.has_unread(source) || source.watermark() > head {
            return None;
        }
        // The samples above `read` count. For shedding, that includes those that wait in a content filter's queue.
        let read = if sources.window.would_shed(source) { source.taken() } else { source.watermark() };
        let skipped_copies = if read < source.watermark() { source.skipped_copies } else { 0 };
        let by_count = Some(copies.before_newest(head, limits.messages));
        let by_count = by_count.filter(|last| last.saturating_sub(skipped_copies) > read);
        // The sizes of skipped copies must not count, and the reader no longer knows which samples they were.
        let sized_after = if skipped_copies > 0 { source.watermark() } else { read };
        let by_size = || self.last_too_large(sources, samples, source, (sized_after, head), limits.bytes?, copies);
        by_count.or_else(by_size).or_else(|| {
            // While shedding is deferred, the age limit spares the history that a new reader would get, such as a map.
            let is_kept =
                sources.window.overflow == Overflow::Lose && source.watermark() >= start_of_history(sources, source);
            let age = limits.age.filter(|_| head != source.watermark() && !is_kept)?;
            let SendTime::At(sent_at) = samples.next_send_time(sources, source) else { return None };
            (sent_at.saturating_add(age) < mono_ns()).then_some(source.watermark() + 1)
        })
    }

    /// Adds up the sizes of the samples above `read`, from `head` backwards. Returns the first sample with which the
    /// sum exceeds `bytes`. The newest sample is kept whatever its size.
    fn last_too_large(
        &mut self,
        sources: &Sources,
        samples: &mut Samples,
        source: &Source,
        (read, head): (u64, u64),
        mut bytes: u64,
        copies: &Copies,
    ) -> Option<u64> {
        if self.fitting.get(&source.id).is_some_and(|&(after, known)| known == head && after <= read) {
            return None;
        }
        let newest = copies.before_newest(head, 1) + 1;
        let last = samples.find_by_size(sources, source, (read, head), &mut |sequence, size| {
            if copies.contains(sequence) {
                return None;
            }
            if size <= bytes {
                bytes -= size;
                return None;
            }
            (sequence != newest).then_some(sequence)
        });
        if self.fitting.len() > sources.len() {
            self.fitting.retain(|id, _| sources.find(*id).is_some());
        }
        *self.fitting.entry(source.id).or_default() = (last.unwrap_or(read), head);
        last
    }
}

/// Whether a sample in a filter's queue now exceeds the bound on messages. Samples in a journal never do.
pub(super) fn has_left_window(sources: &Sources, source: &Source, sequence: u64) -> bool {
    let is_behind =
        |head: u64| head.saturating_sub(sources.window.size.saturating_add(source.skipped_copies)) >= sequence;
    sources.window.is_bounded && source.journal_id().is_none() && sources.head(source).is_some_and(is_behind)
}

pub(super) fn shed(sources: &mut Sources, streams: &mut Streams, index: usize) {
    if let Some(last_sequence) = sources.shed(index) {
        record_shed(sources, streams, index, last_sequence);
    }
}

/// Records a deferred shedding. Call this before the reader moves past the gap. Returns false if the reader does not
/// defer shedding, or has already deferred it for this source.
pub(super) fn defer_shedding(sources: &mut Sources, streams: &mut Streams, index: usize) -> bool {
    if sources.window.overflow != Overflow::Lose || sources[index].has_deferred_shedding {
        return false;
    }
    sources.defer_shedding(index);
    record_shed(sources, streams, index, sources[index].taken());
    true
}

fn record_shed(sources: &Sources, streams: &mut Streams, index: usize, last_sequence: u64) {
    streams.record(StreamEvent { outcome: Outcome::Shed, publisher: Some(sources[index].gid()), last_sequence });
    // Another thread may be waiting for this event.
    sources.registry.doorbell().wake();
}

/// The end of a remote publisher's unread history. A reader that defers shedding skips the history beyond its bounds
/// without a loss, as it does when it joins a local publisher.
pub(super) fn skippable_history(
    sources: &Sources,
    samples: &mut Samples,
    duplicates: &DuplicateFilter,
    index: usize,
) -> Option<u64> {
    if sources.window.overflow != Overflow::Lose || !sources[index].is_remote {
        return None;
    }
    duplicates.end_of_history(sources, samples, index)
}

/// Counts the samples up to `last` as lost.
fn lose(sources: &mut Sources, streams: &mut Streams, index: usize, last: u64) {
    if sources[index].is_remote {
        sources.setup.losses.expect_unwanted();
    }
    defer_shedding(sources, streams, index);
    // The watermark may be past `last`, if a filter has queued these samples. The filter drops them before their take.
    let last = last.max(sources[index].watermark());
    sources.advance_live(index, last, Fate::Lost(LossCause::Bounds));
}

/// The last sample that the reader would skip if it joined again.
fn start_of_history(sources: &Sources, source: &Source) -> u64 {
    let newest = sources.cell(source).zip(sources.head(source));
    newest.map_or(0, |(cell, head)| sources.setup.restart_at(cell.qos(), head, sources.window.size))
}

/// Completes each deferred shedding. From now on, a reader that is shed stays so until its user joins the publisher
/// again.
pub(super) fn leave_rejoining_to_user(sources: &mut Sources) {
    if sources.window.overflow != Overflow::Lose {
        return;
    }
    sources.window.overflow = Overflow::Shed;
    for index in 0..sources.len() {
        if sources[index].has_deferred_shedding {
            sources.shed(index);
        }
    }
}

/// How far the reader is behind each publisher that it reads.
pub(super) fn lag(sources: &Sources, samples: &mut Samples) -> Vec<SourceLag> {
    let lag_of = |source: &Source| {
        let (read, head, mut bytes) = (source.taken(), sources.head(source)?, 0u64);
        samples.find_by_size(sources, source, (read, head), &mut |_, size| {
            bytes = bytes.saturating_add(size);
            None
        });
        let shed = source.status == SourceStatus::Shed;
        Some(SourceLag { publisher: source.gid(), messages: head.saturating_sub(read), bytes, shed })
    };
    sources.iter().filter(|source| !source.is_ignored()).filter_map(lag_of).collect()
}
