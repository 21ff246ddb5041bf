//! Taking a sample: the unread samples of all [`Source`]s form one queue, in the order in which they were sent.
//!
//! The queue leaves out what KEEP_LAST does not keep, and samples whose lifespan has ended. Extensions that change what
//! a take does are fields of the queue. A filter, a work queue and a relay replace the take, and use the queue.

use std::time::Instant;

use shoal_registry::{Intake, Kind};
use shoal_shm::ring::SlotMeta;
use shoal_shm::sync::Ordering;
use shoal_shm::unread;

use super::bounds::{self, BoundsCheck};
use super::counting::ArrivalCounter;
use super::credit::HeldCredit;
use super::discovery::Scan;
use super::relayed::RelayedSeen;
use super::samples::{ReadResult, Samples};
use super::sources::{bits, JournalLink, SendTime, Source, SourceId, Sources};
use super::streams::Streams;
use super::{journal, keyed};
use crate::values::clock::{mono_ns, wall_at};
use crate::values::error::{Error, Result};
use crate::values::relayed::Related;

/// A take gives up after this many unreadable samples, plus as many as the reader keeps of one source.
const EXTRA_TRIES: u64 = 64;

/// Reads a source's sample with a given sequence number into the user's message.
pub(super) type ReadOne<'a> = &'a mut dyn FnMut(&mut Samples, &Sources, &Source, u64) -> ReadResult;

/// A sample that was taken, without its body.
pub(crate) struct Taken {
    pub(crate) meta: SlotMeta,
    /// The data writer's number for the sample.
    pub(crate) sequence: u64,
    /// When the sample was received, in nanoseconds since 1970.
    pub(crate) received: i64,
    /// The reader's number for the sample, from 1.
    pub(crate) reception: u64,
    pub(crate) source: SourceId,
    pub(crate) endpoint: u32,
    pub(crate) context_id: u64,
}

/// The unread samples of one reader.
pub(super) struct SampleQueue {
    pub(super) sources: Sources,
    pub(super) samples: Samples,
    pub(super) counter: ArrivalCounter,
    pub(super) bounds: BoundsCheck,
    pub(super) credit: Option<HeldCredit>,
    pub(super) relayed: RelayedSeen,
    pub(super) streams: Streams,
    /// How many samples the user has taken.
    pub(super) taken: u64,
    /// How many samples were sent after the reader joined, and outlived their lifespan before it took them.
    pub(super) expired: u64,
    /// When the last sample that was taken counts as received, in ns of CLOCK_MONOTONIC.
    last_received: u64,
    last_full_scan: Option<Instant>,
}

impl SampleQueue {
    pub(super) fn new(sources: Sources) -> Self {
        Self {
            last_received: sources.setup.joined_at,
            sources,
            samples: Samples::default(),
            counter: ArrivalCounter::default(),
            bounds: BoundsCheck::default(),
            credit: None,
            relayed: RelayedSeen::default(),
            streams: Streams::default(),
            taken: 0,
            expired: 0,
            last_full_scan: None,
        }
    }

    /// Takes the oldest unread sample that `read` still finds.
    pub(super) fn take(&mut self, read: ReadOne<'_>) -> Result<Option<Taken>> {
        // The loop is bounded, because a broken data writer may keep raising its newest sequence number without writing
        // a sample.
        for _ in 0..self.sources.window.saturating_add(EXTRA_TRIES) {
            self.poll_and_count();
            let Some((index, sequence)) = self.next() else { return Ok(None) };
            if self.skip_relayed(index) {
                continue;
            }
            match read(&mut self.samples, &self.sources, &self.sources[index], sequence)? {
                Some(Ok(meta)) => {
                    let taken = self.deliver(index, sequence, meta);
                    self.sources.advance(index, sequence);
                    return Ok(Some(taken));
                }
                Some(Err(error)) => self.pass_refused(index, sequence, error)?,
                None => {
                    if self.pass_unreadable(index, sequence)? {
                        bounds::count_unreadable(&mut self.sources, &mut self.streams, index, sequence);
                    }
                }
            }
        }
        Ok(None)
    }

    /// Uses up a sample for which the user's sink has failed. A sample that cannot be deserialized counts as lost, and
    /// any other error is returned.
    #[cold]
    fn pass_refused(&mut self, index: usize, sequence: u64, error: Error) -> Result<()> {
        self.sources.advance(index, sequence);
        let Error::Decode(reason) = error else { return Err(error) };
        self.sources.count_undecodable(reason);
        Ok(())
    }

    /// Notes which classes of data writers have announced samples, which makes those classes *active*, and finds new
    /// data writers. Returns false if there was nothing to do.
    pub(super) fn poll(&mut self) -> bool {
        let must_retry = self.sources.setup.must_retry.load(Ordering::Relaxed);
        let classes = self.sources.take_marks_if(|own| must_retry || unread::is_marked(own.pending()));
        let Some(classes) = classes else { return false };
        self.scan().after_marks(classes);
        if self.sources.has_remote {
            self.sources.count_lost_on_the_way(classes);
        }
        true
    }

    /// Polls, and counts the new samples for the user's callback.
    pub(super) fn poll_and_count(&mut self) {
        if self.poll() && self.counter.is_on {
            self.counter.count(&mut self.sources);
        }
    }

    pub(super) fn scan(&mut self) -> Scan<'_> {
        let SampleQueue { sources, samples, streams, last_full_scan, .. } = self;
        Scan { sources, samples, streams, last_full: last_full_scan }
    }

    /// The source and the number of the next sample. First skips the samples that KEEP_LAST does not keep.
    fn next(&mut self) -> Option<(usize, u64)> {
        // Skip at most as many samples as exceeded the depth in the loop's first pass. Otherwise a data writer that
        // sends as fast as this loop skips would keep it running.
        let mut surplus = None;
        loop {
            self.skip_unwanted();
            let (total, depth) = (self.sources.find_ready(), self.sources.depth);
            if let [only] = *self.sources.ready() {
                return Some((only, self.sources[only].watermark() + 1));
            }
            let (index, time) = self.oldest()?;
            let sequence = self.sources[index].watermark() + 1;
            if self.sources.reads_by_key(&self.sources[index]) {
                return Some((index, sequence));
            }
            let total = if self.sources.has_keys { total.saturating_sub(self.unread_by_key()) } else { total };
            let surplus = surplus.get_or_insert(total.saturating_sub(depth));
            // A sample that cannot be mapped has an unknown age, so it may be one of the newest, and is not skipped.
            if total <= depth || *surplus == 0 || time == SendTime::Unmappable || !self.sources.skips_beyond_depth() {
                return Some((index, sequence));
            }
            *surplus -= 1;
            self.sources.skip_to(index, sequence);
        }
    }

    /// Of the sources with unread samples, the one whose next sample was sent first.
    pub(super) fn oldest(&mut self) -> Option<(usize, SendTime)> {
        let SampleQueue { sources, samples, .. } = self;
        let times = sources.ready().iter().map(|&index| (index, samples.next_send_time(sources, &sources[index])));
        times.min_by_key(|(_, time)| *time)
    }

    /// Skips the samples that the user must not get, and deactivates the classes that have nothing unread.
    pub(super) fn prune(&mut self) {
        self.skip_unwanted();
        self.sources.deactivate_read(|sources, source| self.streams.note_end(sources, source));
    }

    /// Skips the samples that have expired, that came from another computer before, that newer samples of their keys
    /// have replaced, or that exceed the bounds.
    #[inline]
    fn skip_unwanted(&mut self) {
        if self.sources.has_lifespan || self.sources.has_keys || self.sources.has_remote || self.bounds.is_set() {
            self.skip_unwanted_slow();
        }
    }

    #[cold]
    #[inline(never)]
    fn skip_unwanted_slow(&mut self) {
        for bit in bits(self.sources.active()) {
            for index in self.sources.class(bit) {
                self.skip_replaced(index);
                self.skip_expired(index);
                self.skip_relayed(index);
                self.bounds.enforce(&mut self.sources, &mut self.samples, &mut self.streams, index);
            }
        }
    }

    /// Moves the watermark of a source that is read by key to a sample that the user may get.
    pub(super) fn skip_replaced(&mut self, index: usize) {
        while self.sources.reads_by_key(&self.sources[index]) {
            keyed::skip_replaced(&mut self.sources, &mut self.samples, index);
            let before = self.sources[index].watermark();
            self.skip_expired(index);
            self.skip_relayed(index);
            if self.sources[index].watermark() == before {
                break;
            }
        }
    }

    /// How many unread samples of the [ready](Sources::ready) sources are counted by key, and not against the depth.
    #[cold]
    fn unread_by_key(&self) -> u64 {
        let sources = &self.sources;
        let by_key = sources.ready().iter().map(|index| &sources[*index]).filter(|source| sources.reads_by_key(source));
        by_key.filter_map(|source| Some(sources.head(source)?.saturating_sub(source.watermark()))).sum()
    }

    fn skip_expired(&mut self, index: usize) {
        let Some(lifespan) = self.sources[index].lifespan else { return };
        let before = self.sources[index].watermark().max(self.sources[index].bound);
        let is_expired = |sent_at: u64| sent_at.saturating_add(lifespan) <= mono_ns();
        loop {
            let mut expired_up_to = None;
            self.sources.advance_while(index, |sources, source| {
                let sent_at = match self.samples.next_send_time(sources, source) {
                    SendTime::At(sent_at) => Some(sent_at),
                    // An expired sample that was evicted is no loss.
                    SendTime::Gone => {
                        self.samples.slot_of(sources, source, source.watermark() + 1).map(|it| it.sent_at)
                    }
                    SendTime::Unmappable => return false,
                };
                if sent_at.is_none() {
                    expired_up_to = self.samples.find_expired_history(sources, source, &is_expired);
                }
                sent_at.is_some_and(is_expired)
            });
            let Some(sequence) = expired_up_to else { break };
            self.sources.advance(index, sequence);
        }
        self.expired += self.sources[index].watermark().saturating_sub(before);
    }

    /// Skips messages from another computer that the reader has already. Returns whether it skipped any.
    #[inline]
    pub(super) fn skip_relayed(&mut self, index: usize) -> bool {
        self.sources[index].is_remote && self.relayed.skip_known(&mut self.sources, &mut self.samples, index)
    }

    /// Moves the read position past a sample that could not be read. Returns false if the cause was a journal that the
    /// reader did not know yet. The indices of the sources may then have changed, and the caller chooses a sample
    /// again. It also returns false for a sample that is counted by key.
    #[cold]
    pub(super) fn pass_unreadable(&mut self, index: usize, sequence: u64) -> Result<bool> {
        let source = &self.sources[index];
        if journal::has_unread_notice(&self.sources, source) {
            let id = source.id;
            self.scan().all();
            return journal::check_not_postponed(&self.sources, id).map(|()| false);
        }
        if self.sources.reads_by_key(source) {
            keyed::count_passed(&mut self.sources, &mut self.samples, index, sequence - 1, sequence);
            self.sources.advance(index, sequence);
            return Ok(false);
        }
        let last = self.samples.end_of_gap(&self.sources, source, sequence);
        self.sources.advance(index, sequence);
        if last > sequence {
            self.sources.skip_to(index, last);
        }
        Ok(true)
    }

    /// Records that the user has got a sample.
    #[inline(always)]
    pub(super) fn deliver(&mut self, index: usize, sequence: u64, meta: SlotMeta) -> Taken {
        if let Some(credit) = &mut self.credit {
            credit.hold(&mut self.sources, index, sequence);
        }
        let source = &self.sources[index];
        self.relayed.note(source, &meta);
        self.taken += 1;
        self.last_received = self.last_received.max(meta.sent_at);
        self.report_intake();
        let sequence = match Related::of_sample(&meta) {
            Related::JournalNumber(number) if source.journal == JournalLink::Damaged => number,
            _ => sequence,
        };
        let (received, &Source { id, endpoint, context_id, .. }) = (wall_at(self.last_received), source);
        Taken { meta, sequence, received, reception: self.taken, source: id, endpoint, context_id }
    }

    /// Shows observers of the domain how many samples were taken and missed. A service reports nothing, because its
    /// cell in the registry has no room for the counts.
    pub(super) fn report_intake(&self) {
        if let Some(own) = self.sources.own_cell().filter(|_| self.sources.setup.data_writers == Kind::Publisher) {
            own.tell_intake(Intake { taken: self.taken as u32, missed: self.sources.missed as u32 });
        }
    }
}
