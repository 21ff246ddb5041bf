//! The reader of a [`Relay`](crate::tools::Relay), which represents a subscription on another computer. Its user, a
//! bridge, polls for new samples, peeks at them, and confirms how far the remote subscription has taken them.
//!
//! A `Source` is the reader's state for one publisher. Its sequence numbers continue those of a journal, so they are
//! the ring's numbers plus `base` (0 without a journal); `in_ring` converts them back. A keyed publisher also has a
//! *key table* with the newest samples of each key. The key index lists that table by the ring's numbers.

use std::ops::RangeInclusive;
use std::time::Duration;

use shoal_registry::{Days, Ending, Gid, Interest, ProxyLosses, SlotId};
use shoal_shm::unread;

use super::DataReader;
use super::fate::Fate;
use super::samples::Samples;
use super::sources::{ALL_CLASSES, Source, SourceId, Sources};
use crate::domain::wakeup::unread_marks::class_bit;
use crate::values::clock::mono_ns;
use crate::values::error::Result;
use crate::values::messages::Related;

/// How often a peek searches for the oldest sample while a fast publisher overwrites that sample.
const MAX_SEARCHES: usize = 4;

/// A sample that a relay has read.
#[derive(Clone, Copy, Debug)]
pub struct Peeked {
    /// The publisher's sequence number for the sample.
    pub sequence: u64,
    /// When the sample was published, in nanoseconds since 1970.
    pub source_timestamp: i64,
    /// How long ago the sample was published, by the monotonic clock.
    pub age: Duration,
    /// The sample came from another computer, and is only for subscriptions that ask for history.
    pub is_history: bool,
}

/// Consecutive samples of a keyed publisher that a reader of a given depth skips, because their keys have newer ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replaced {
    /// The last sample of the run.
    pub last: u64,
    /// How many of them were not replaced, but dropped by the publisher for lack of room.
    pub dropped: u64,
}

/// The messages that a bridge's proxy has lost, as far as they matter to subscriptions that request history.
#[derive(Clone, Copy, Debug, Default)]
pub struct LostHistory {
    /// How many lost messages a subscription would count if it joined now.
    pub missing: u64,
    /// How many messages the proxy has counted as lost only for such subscriptions.
    pub total: u64,
    /// That total when the relay joined.
    pub before: u64,
    /// Subscriptions that existed at this time have already counted these losses. In ns of CLOCK_MONOTONIC.
    counted_at: u64,
}

impl LostHistory {
    fn of(losses: &ProxyLosses, before: u64) -> Self {
        let total = losses.lost_history();
        let missing = losses.missing_history(losses.lost_on_the_way(), total);
        Self { missing, total, before, counted_at: losses.history_counted_at() }
    }

    /// Subscriptions that existed this long ago have already counted these losses. `None`: no subscription has.
    pub fn counted_ago(&self) -> Option<Duration> {
        (self.counted_at > 0).then(|| Duration::from_nanos(mono_ns().saturating_sub(self.counted_at)))
    }
}

/// The state of a publisher, as a relay sees it.
#[derive(Clone, Copy, Debug)]
pub struct PublisherProgress {
    /// Identifies the publisher in calls of the relay.
    pub slot: SlotId,
    /// The GID of the publisher.
    pub gid: Gid,
    /// The identity of the publisher's journal, if it has one.
    pub journal: Option<u64>,
    /// The journal's last message before the publisher's first message.
    pub base: u64,
    /// The publisher's last sample when the relay joined.
    pub bound: u64,
    /// How many days (sessions) the publisher had ended when the relay joined.
    pub days_before: u64,
    /// The publisher's newest sample.
    pub head: u64,
    /// How the publisher's stream has ended, after sample `head`.
    pub ending: Option<Ending>,
    /// The publisher keeps the newest samples of each key.
    pub is_keyed: bool,
    /// The publisher has left the graph.
    pub has_left: bool,
    /// For the proxy of another bridge: how many messages it has lost on their way here, and how many of them before
    /// the relay joined.
    pub lost: u64,
    /// See [`lost`](Self::lost).
    pub lost_before: u64,
    /// For the proxy of another bridge: which messages its history lacks.
    pub lost_history: LostHistory,
    days: Option<Days>,
}

impl PublisherProgress {
    /// Loads `ending` before `head`, and `head` before `days`. So the result has no ending without the samples before
    /// it, and no sample without the ends of days before it.
    fn of(sources: &Sources, source: &Source, slot: SlotId) -> Self {
        let &Source { context_id, join_bound, days_before, .. } = source;
        let base = source.base();
        let has_left = !sources.is_in_graph(source);
        let mut ending = sources.registry.endings().ending(slot, context_id);
        if source.is_cut_short {
            // The relay has counted the later samples as lost.
            ending = Some(Ending::Broken(source.in_ring(source.reported.get())));
        }
        let last = ending.map(|(Ending::Finished(last) | Ending::Broken(last))| base.saturating_add(last));
        let head = sources.head(source).or(last).unwrap_or(source.watermark());
        source.reported.set(source.reported.get().max(head));
        let days = sources.registry.endings().days_after(slot, context_id, 0);
        let losses =
            sources.registry.graph().writer(slot.index).filter(|_| source.is_remote).map(|it| it.proxy_losses());
        let lost_before = source.remote_losses.counted();
        let lost_history = losses.map(|losses| LostHistory::of(losses, source.remote_losses.counted_history()));
        Self {
            slot,
            gid: source.gid(),
            journal: source.journal_id(),
            base,
            bound: join_bound,
            days_before,
            head,
            ending,
            is_keyed: source.is_keyed,
            has_left,
            lost: losses.map_or(lost_before, |losses| losses.lost_on_the_way()),
            lost_before,
            lost_history: lost_history.unwrap_or_default(),
            days,
        }
    }

    /// The last sample of a day. Days count from 1. `None`: the day has not ended.
    pub fn end_of_day(&self, day: u64) -> Option<u64> {
        self.days.filter(|days| day <= days.count).map(|days| self.base.saturating_add(days.end_of(day)))
    }

    /// Whether a late joiner gets the newest samples of each key. The history of a journal ignores the keys.
    pub fn has_key_history(&self) -> bool {
        self.is_keyed && self.journal.is_none()
    }

    /// Merges the result of a later poll, which may lack data about a publisher that has left the registry meanwhile.
    pub fn update(&mut self, later: PublisherProgress) {
        self.head = self.head.max(later.head);
        self.has_left = later.has_left;
        self.lost = self.lost.max(later.lost);
        if later.lost_history.total >= self.lost_history.total {
            self.lost_history = LostHistory { before: self.lost_history.before, ..later.lost_history };
        }
        self.is_keyed |= later.is_keyed;
        self.ending = self.ending.or(later.ending);
        self.days = later.days.or(self.days);
    }
}

/// A data reader whose watermarks (the last sample read of each publisher) move only when its user confirms samples.
pub(crate) struct RelayReader {
    pub(crate) data_reader: DataReader,
    /// The topic's generation at the last poll.
    polled: Option<u64>,
}

impl RelayReader {
    pub(crate) fn new(data_reader: DataReader) -> Result<Self> {
        data_reader.locked(|state| {
            state.queue.sources.registry.own(data_reader.slot()).want(Interest::ENDINGS);
            state.queue.sources.begin_relay();
            Ok(())
        })?;
        Ok(Self { data_reader, polled: None })
    }

    /// Whether a [`poll`](Self::poll) would find a change.
    pub(crate) fn has_changes(&self) -> bool {
        let setup = &self.data_reader.setup;
        setup.context.registry().graph().hot(setup.slot.index).is_some_and(|own| unread::is_marked(own.pending()))
            || self.polled != Some(setup.writers_generation())
    }

    /// How many samples were freed with their destroyed publishers before a poll had reported them.
    pub(crate) fn lost_of_ended(&self) -> u64 {
        self.data_reader.state.lock().queue.sources.counts.lost_of_ended
    }

    /// The publishers that may have changed since the last poll, including those that have left the registry.
    pub(crate) fn poll(&mut self) -> Result<Vec<PublisherProgress>> {
        self.data_reader.log_losses();
        self.data_reader.locked(|state| {
            let queue = &mut state.queue;
            let (mut classes, mut gone) = (queue.sources.take_marks(), Vec::new());
            let now = Some(queue.sources.setup.writers_generation());
            let has_topic_changed = std::mem::replace(&mut self.polled, now) != now;
            // Normally only the marked publishers are reported. If the topic's publishers have changed, report all, and
            // also those that the scan of the registry no longer finds (`gone`).
            if has_topic_changed || queue.sources.generation != now {
                classes = ALL_CLASSES;
                queue.sources.count_dropped();
                gone = queue.sources.to_vec();
                queue.scan().all();
                gone.retain(|source| queue.sources.find(source.id).is_none());
            }
            let changed = gone.iter().chain(queue.sources.iter()).filter_map(|source| {
                let slot = source.id.slot().filter(|slot| source.is_reading() && class_bit(*slot) & classes != 0)?;
                Some(PublisherProgress::of(&queue.sources, source, slot))
            });
            let changed = changed.collect();
            queue.prune();
            Ok(changed)
        })
    }

    /// Appends the first sample from `from` to `to` that the publisher still has, and whose lifespan has not ended.
    pub(crate) fn peek(&self, slot: SlotId, mut from: u64, to: u64, out: &mut Vec<u8>) -> Result<Option<Peeked>> {
        self.data_reader.locked(|state| {
            let (sources, samples) = (&state.queue.sources, &mut state.queue.samples);
            let Some(source) = sources.find(SourceId::Writer(slot)).map(|index| &sources[index]) else {
                return Ok(None);
            };
            // Reads one sample, and appends it to `out` if that is given. `None`: it is gone or has expired.
            let peek_at = |samples: &mut Samples, sequence, out: Option<&mut Vec<u8>>| {
                let found = samples.visit(sources, source, sequence, |meta, message| {
                    let age = mono_ns().saturating_sub(meta.sent_at);
                    source.lifespan.is_none_or(|lifespan| age < lifespan).then(|| {
                        if let Some(out) = out {
                            message.append_to(out);
                        }
                        let is_history = matches!(Related::of_sample(&meta), Related::Relayed(it) if it.is_history);
                        Peeked {
                            sequence,
                            source_timestamp: meta.source_timestamp,
                            age: Duration::from_nanos(age),
                            is_history,
                        }
                    })
                });
                found.map(Option::flatten)
            };
            if source.is_keyed {
                samples.update_key_index(sources, source)?;
            }
            // Try the key table first, because it may have samples that are older than all samples in the ring.
            while let Some(stored) = first_stored(samples, source, from).filter(|stored| *stored <= to) {
                if samples.slot_of(sources, source, stored).is_some() {
                    break;
                }
                if let Some(found) = peek_at(samples, stored, Some(out))? {
                    return Ok(Some(found));
                }
                from = stored + 1;
            }
            if from > to {
                return Ok(None);
            }
            for _ in 0..MAX_SEARCHES {
                // An evicted sample keeps its slot, and a later small one may still be there. Try each sample in turn
                // until one has lost its slot.
                while from < to {
                    if let Some(found) = peek_at(samples, from, Some(out))? {
                        return Ok(Some(found));
                    }
                    from += 1;
                    if samples.slot_of(sources, source, from - 1).is_none() {
                        break;
                    }
                }
                // A publisher reuses its oldest slots first, so a binary search finds the oldest one that is left.
                let mut present = to;
                while from < present {
                    let middle = from + (present - from) / 2;
                    if samples.slot_of(sources, source, middle).is_some() || peek_at(samples, middle, None)?.is_some() {
                        present = middle;
                    } else {
                        from = middle + 1;
                    }
                }
            }
            peek_at(samples, to, Some(out))
        })
    }

    /// How many of these samples belong to the publisher's history, but are gone. Returns 0 for a publisher with a
    /// journal or with keys, whose history has no fixed length.
    pub(crate) fn count_missing_history(&self, slot: SlotId, candidates: RangeInclusive<u64>) -> Result<u64> {
        self.data_reader.locked(|state| {
            let (sources, samples) = (&state.queue.sources, &mut state.queue.samples);
            let Some(source) = sources.find(SourceId::Writer(slot)).map(|index| &sources[index]) else { return Ok(0) };
            let (Some(head), Some(depth)) = (sources.head(source), source.latched) else { return Ok(0) };
            if source.is_keyed || source.journal_id().is_some() || !sources.is_in_graph(source) {
                return Ok(0);
            }
            let before_history = head.saturating_sub(depth.into());
            let has_expired = |sent_at: u64| source.lifespan.is_some_and(|it| sent_at.saturating_add(it) <= mono_ns());
            let mut missing = 0;
            for sequence in candidates.rev().take_while(|sequence| *sequence > before_history) {
                if samples.slot_of(sources, source, sequence).is_some_and(|meta| has_expired(meta.sent_at)) {
                    break;
                }
                if samples.meta(sources, source, sequence)?.is_none() {
                    missing += 1;
                }
            }
            Ok(missing)
        })
    }

    /// Finds the samples directly after `after` that have `depth` newer samples of their key, counting up to `last`.
    pub(crate) fn replaced(&self, slot: SlotId, after: u64, last: u64, depth: u64) -> Result<Replaced> {
        self.data_reader.locked(|state| {
            let (sources, samples) = (&state.queue.sources, &mut state.queue.samples);
            let Some(source) = sources.find(SourceId::Writer(slot)).map(|index| &sources[index]) else {
                return Ok(Replaced { last: after, dropped: 0 });
            };
            samples.update_key_index(sources, source)?;
            // `next` is the ring's number of the first sample after `after` that is not known to be replaced.
            let next = samples.key_index(source).map_or(0, |index| {
                let mut listed =
                    index.after(source.in_ring(after)).take_while(|(number, _)| *number <= index.complete());
                let kept =
                    listed.find(|(number, stored)| index.newer_up_to(*number, stored, source.in_ring(last)) < depth);
                kept.map_or(index.complete() + 1, |(number, _)| number)
            });
            let last = (source.base() + next).saturating_sub(1).min(last).max(after);
            let dropped = if last > after { samples.new_drops(sources, source, after, last) } else { 0 };
            Ok(Replaced { last, dropped })
        })
    }

    /// Reports to a publisher how far its samples are `taken`, and how far they have `arrived` on the other computer.
    /// If `taken` is `None`, the relay wants nothing more of the publisher.
    pub(crate) fn confirm(&self, slot: SlotId, taken: Option<u64>, arrived: u64) {
        if !self.data_reader.context().is_usable() {
            return;
        }
        let queue = &mut self.data_reader.state.lock().queue;
        let Some(index) = queue.sources.find(SourceId::Writer(slot)) else { return };
        queue.sources.confirm(index, taken, arrived);
        let watermark = queue.sources[index].watermark();
        let taken = queue.sources.count_to(index, watermark);
        queue.sources.counts.add(taken, Fate::Delivered);
        queue.report_take_counts();
        queue.prune();
    }
}

/// The first sample from `from` on that a source has in its table of keys.
fn first_stored(samples: &Samples, source: &Source, from: u64) -> Option<u64> {
    let (number, _) = samples.key_index(source)?.after(source.in_ring(from).saturating_sub(1)).next()?;
    Some(source.base() + number)
}
