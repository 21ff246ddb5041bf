//! Skipping duplicates of messages from other computers.
//!
//! After a bridge has restarted or a link was down, the latched messages of a remote publisher (an *origin*) arrive a
//! second time, from a new local publisher. The reader skips the messages that it has taken before.
//!
//! While a bridge waits for a lost message, it publishes later ones twice: at once as [early
//! copies](Relayed::is_early), and again in order. Best-effort readers take the early copy, and reliable ones the
//! other. All samples that a reader skips in these ways are *copies*, and do not count against its depth or bounds.
//! The other samples are *wanted*. A `Fate` is the reason under which the reader counts a sample that it moves past.
//!
//! There are two numberings. A `u64` sequence number counts the samples in a local publisher's ring, as heads and
//! watermarks do. The `u32` in `Relayed::sequence` is the origin's own number for the message, and wraps around.

use std::collections::VecDeque;

use shoal_registry::Reliability;
use shoal_shm::ring::SlotMeta;

use super::fate::Fate;
use super::remote_losses::MessageGap;
use super::samples::Samples;
use super::setup::ReaderSetup;
use super::sources::{Source, Sources};
use crate::values::clock::wall_at;
use crate::values::messages::{Related, Relayed};
use crate::values::options::Start;

/// How many remote publishers a reader remembers. It forgets first the publisher that has been silent longest.
const MAX_ORIGINS: usize = 256;

/// The tolerance for the age of a message, because its bridge has to estimate the remote clock.
const AGE_ERROR_NS: u64 = 100_000_000;

/// A bridge publishes the history within this time after a late joiner has joined. The limit keeps a remote clock that
/// is far behind from turning all messages into history.
const MAX_HISTORY_DELAY_NS: u64 = 10_000_000_000;

/// The unread copies of one publisher, oldest first, each with its fate.
#[derive(Default)]
pub(super) struct Copies(VecDeque<(u64, Fate)>);

impl Copies {
    pub(super) fn first(&self) -> Option<u64> {
        self.0.front().map(|(sequence, _)| *sequence)
    }

    pub(super) fn contains(&self, sequence: u64) -> bool {
        self.0.binary_search_by_key(&sequence, |(copy, _)| *copy).is_ok()
    }

    /// The last sample before the newest `count` ones, not counting copies.
    pub(super) fn before_newest(&self, head: u64, count: u64) -> u64 {
        let mut last = head.saturating_sub(count);
        for (copy, _) in self.0.iter().rev() {
            if *copy <= last {
                break;
            }
            last = last.saturating_sub(1);
        }
        last
    }

    /// Skips the next samples of the publisher at `index`, as long as they are copies.
    pub(super) fn skip_next(&mut self, sources: &mut Sources, index: usize) {
        while let Some(&(copy, fate)) = self.0.front().filter(|(copy, _)| *copy == sources[index].watermark() + 1) {
            sources.advance(index, copy, fate);
            self.0.pop_front();
        }
    }
}

#[derive(Default)]
pub(super) struct DuplicateFilter {
    /// For each origin, the number of the last message that the reader has received.
    origins: Vec<(u32, u32)>,
    /// The reader's count of replaced samples when it last received a remote message.
    replaced: u64,
}

impl DuplicateFilter {
    /// Skips the next samples of the publisher at `index`, as long as they are duplicates, or were published before
    /// a reader that wants no history has joined. Returns whether it skipped any.
    #[cold]
    #[inline(never)]
    pub(super) fn skip_known(&self, sources: &mut Sources, samples: &mut Samples, index: usize) -> bool {
        let before = sources[index].watermark();
        while sources.is_behind(&sources[index]) {
            let sequence = sources[index].watermark() + 1;
            let Ok(meta) = samples.meta(sources, &sources[index], sequence) else { break };
            // A copy that was evicted is no loss.
            let Some(meta) = meta.or_else(|| samples.slot_of(sources, &sources[index], sequence)) else { break };
            let Some(fate) = self.fate_if_copy(&sources.setup, &meta, &mut None) else { break };
            sources.advance(index, sequence, fate);
        }
        sources[index].watermark() != before
    }

    /// The fate of a copy, or `None` if the reader wants the sample. `previous` tracks the last wanted sample across
    /// the calls of one scan, so that duplicates among unread samples are found too.
    fn fate_if_copy(&self, setup: &ReaderSetup, meta: &SlotMeta, previous: &mut Option<Relayed>) -> Option<Fate> {
        let Related::Relayed(message) = Related::of_sample(meta) else { return None };
        // Skip an early copy in a reliable reader or before the origin is known, and history in a reader that wants
        // none.
        let is_for_others = message.is_early
            && (setup.qos.reliability != Reliability::BestEffort || self.last_of(message.origin).is_none());
        let is_older = message.is_history || meta.sent_at.saturating_add(AGE_ERROR_NS) < setup.joined_at;
        if is_for_others || (is_older && setup.start == Start::Now) {
            return Some(Fate::NotExpected);
        }
        // Skip a message that an earlier unread sample already has, or that the reader has received.
        let is_unread =
            previous.is_some_and(|it| it.origin == message.origin && is_up_to(message.sequence, it.sequence));
        if is_unread || self.has(&message) {
            return Some(Fate::Duplicate);
        }
        *previous = Some(message);
        None
    }

    /// Finds the unread copies of the publisher at `index`. If the ring has overwritten more unread samples than are
    /// missing in the origin's numbering, the surplus must have been copies, and is skipped here.
    #[cold]
    pub(super) fn find_copies(&self, sources: &mut Sources, samples: &mut Samples, index: usize) -> Copies {
        let mut copies = Copies::default();
        let source = &sources[index];
        let Some(head) = sources.head(source).filter(|_| !source.is_keyed) else { return copies };
        let first = first_in_ring(sources, samples, source, head);
        let mut previous = None;
        let mut first_wanted = None;
        for sequence in first..=head {
            let meta = samples.slot_of(sources, source, sequence);
            if let Some(fate) = meta.and_then(|meta| self.fate_if_copy(&sources.setup, &meta, &mut previous)) {
                copies.0.push_back((sequence, fate));
            }
            first_wanted = first_wanted.or(previous);
        }
        // How many of the origin's messages lie between the last one received and the first wanted one in the ring.
        let missed = first_wanted.and_then(|next| Some(next.sequence.wrapping_sub(self.last_of(next.origin)?) - 1));
        let last_overwritten_copy = missed.map_or(0, |missed| (first - 1).saturating_sub(missed.into()));
        if last_overwritten_copy > source.watermark() {
            sources.advance(index, last_overwritten_copy, Fate::Duplicate);
        }
        copies
    }

    /// Skips the samples of the publisher at `index` that exceed the reader's window, without counting copies against
    /// that window. Returns how many wanted samples remain.
    #[cold]
    pub(super) fn skip_excess(&self, sources: &mut Sources, samples: &mut Samples, index: usize) -> u64 {
        let Some(head) = sources.head(&sources[index]) else { return 0 };
        let max_unread = sources.window.max_unread();
        // First skip the overwritten samples, but none of the newest `max_unread`.
        let gone = (first_in_ring(sources, samples, &sources[index], head) - 1).min(head.saturating_sub(max_unread));
        if gone > sources[index].watermark() {
            sources.skip_to(index, gone);
        }
        let mut fate_of = |sources: &Sources, sequence, previous: &mut Option<Relayed>| {
            self.fate_if_copy(&sources.setup, &samples.slot_of(sources, &sources[index], sequence)?, previous)
        };
        // Then count the wanted samples, and skip from the oldest on until at most `max_unread` of them remain.
        let unread = sources[index].watermark() + 1..=head;
        let mut previous = None;
        let mut wanted = unread.clone().filter(|it| fate_of(sources, *it, &mut previous).is_none()).count() as u64;
        previous = None;
        for sequence in unread {
            match fate_of(sources, sequence, &mut previous) {
                Some(fate) => sources.advance(index, sequence, fate),
                None if wanted <= max_unread => break,
                None => {
                    sources.skip_to(index, sequence);
                    wanted -= 1;
                }
            }
        }
        wanted
    }

    /// The last sample of the unread history that a remote publisher had before the reader joined. A bridge publishes
    /// that history only after the reader has joined, so the source's `join_bound` does not include it. The search ends
    /// at the first newer message, because the bridge may publish the history again behind that message.
    #[cold]
    pub(super) fn end_of_history(&self, sources: &Sources, samples: &mut Samples, index: usize) -> Option<u64> {
        let source = &sources[index];
        let mut head = sources.head(source)?;
        let mut sequence = first_in_ring(sources, samples, source, head).min(head);
        let mut previous = None;
        let mut end = None;
        while sequence <= head {
            match samples.slot_of(sources, source, sequence) {
                // The bridge has overwritten the sample meanwhile, so the ring has newer ones.
                None => head = sources.head(source)?,
                Some(meta) if self.fate_if_copy(&sources.setup, &meta, &mut previous).is_some() => {}
                Some(meta) if is_older_than_reader(&sources.setup, &meta) => end = Some(sequence),
                Some(_) => break,
            }
            sequence += 1;
        }
        end
    }

    /// How many wanted unread samples duplicate one of another source. Two bridges may publish the same message.
    #[cold]
    pub(super) fn count_cross_source_copies(&self, sources: &Sources, samples: &mut Samples) -> u64 {
        let remote = || sources.ready().iter().map(|index| &sources[*index]).filter(|it| sources.may_have_copies(it));
        if remote().count() < 2 {
            return 0;
        }
        let mut ids = Vec::new();
        for source in remote() {
            let mut previous = None;
            for sequence in source.watermark() + 1..=sources.head(source).unwrap_or(0) {
                let Some(meta) = samples.slot_of(sources, source, sequence) else { continue };
                let is_wanted = self.fate_if_copy(&sources.setup, &meta, &mut previous).is_none();
                if let (true, Related::Relayed(relayed)) = (is_wanted, Related::of_sample(&meta)) {
                    ids.push((relayed.origin, relayed.sequence));
                }
            }
        }
        ids.sort_unstable();
        ids.windows(2).filter(|pair| pair[0] == pair[1]).count() as u64
    }

    /// Remembers a sample that the user or a filter has received, if the sample came from another computer.
    #[inline]
    pub(super) fn record(&mut self, sources: &mut Sources, index: usize, meta: &SlotMeta) {
        if sources[index].is_remote {
            self.record_slow(sources, index, meta);
        }
    }

    #[cold]
    #[inline(never)]
    fn record_slow(&mut self, sources: &mut Sources, index: usize, meta: &SlotMeta) {
        let Related::Relayed(relayed) = Related::of_sample(meta) else { return };
        let Relayed { origin, sequence, is_early, .. } = relayed;
        // Never move the remembered number back. A filter sees a message before the user takes it, and may have seen
        // later messages by then.
        if self.has(&relayed) {
            return;
        }
        let replaced = sources.counts.fates().replaced;
        if sources.setup.qos.reliability == Reliability::BestEffort {
            let gap = self.last_of(origin).map(|last| u64::from(sequence.wrapping_sub(last)) - 1);
            sources.count_gap(index, MessageGap { gap, replaced: replaced - self.replaced, is_early });
        }
        self.replaced = replaced;
        self.origins.retain(|(known, _)| *known != origin);
        if self.origins.len() == MAX_ORIGINS {
            self.origins.remove(0);
        }
        self.origins.push((origin, sequence));
    }

    fn last_of(&self, origin: u32) -> Option<u32> {
        self.origins.iter().rev().find(|(known, _)| *known == origin).map(|(_, last)| *last)
    }

    fn has(&self, relayed: &Relayed) -> bool {
        self.last_of(relayed.origin).is_some_and(|last| is_up_to(relayed.sequence, last))
    }
}

/// Whether a sample is history that was published before the reader joined. The mark alone does not show that: DDS does
/// not say where a history ends, so its bridge marks all messages that only latched subscriptions get. A bridge also
/// dates most history to its arrival, so the remote clock has to decide.
fn is_older_than_reader(setup: &ReaderSetup, meta: &SlotMeta) -> bool {
    let Related::Relayed(Relayed { is_history: true, source_timestamp, .. }) = Related::of_sample(meta) else {
        return false;
    };
    if meta.sent_at < setup.joined_at {
        return true;
    }
    meta.sent_at - setup.joined_at < MAX_HISTORY_DELAY_NS && source_timestamp < wall_at(setup.joined_at)
}

/// The oldest unread sample that still has its ring slot, as all later ones up to `head` do.
fn first_in_ring(sources: &Sources, samples: &mut Samples, source: &Source, head: u64) -> u64 {
    let unread = (source.watermark() + 1..=head).rev();
    let in_ring = unread.take_while(|sequence| samples.slot_of(sources, source, *sequence).is_some());
    in_ring.last().unwrap_or(head.saturating_add(1))
}

/// Whether `sequence <= last`, for numbers that wrap around.
fn is_up_to(sequence: u32, last: u32) -> bool {
    sequence.wrapping_sub(last) as i32 <= 0
}
