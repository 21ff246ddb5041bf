//! The reader's side of streams: their events, and the credit that the user holds.
//! [`StreamWriter`](crate::StreamWriter) explains streams and days.
//!
//! The reader records that a stream has ended or broken, or that a day has ended, once it has read the samples before
//! that event. Nothing is recorded until the user requests events. From then on the registry keeps the slot of a
//! finished data writer until this reader has seen the end, as it does for unread samples.

use std::collections::{HashMap, VecDeque};

use shoal_registry::{Ending, Gid, Registry};
use shoal_shm::wait::Outcome;

use super::setup::ReaderSetup;
use super::sources::{Source, SourceId, Sources};
use crate::domain::callbacks::interface::ArrivalCount;
use crate::values::error::{Error, Result};

/// What happened to a stream. The user gets the event after the samples that were sent before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamEvent {
    /// [`Outcome::EndOfStream`], [`Outcome::Broken`], [`Outcome::EndOfDay`] or [`Outcome::Shed`].
    pub outcome: Outcome,
    /// The GID of the publisher. `None`: all publishers of the topic have ended.
    pub publisher: Option<Gid>,
    /// The sequence number of the last sample of the stream or of the day, or of the last sample that a subscription
    /// took before it was shed. 0 for the whole topic, and for a publisher that sent nothing.
    pub last_sequence: u64,
}

/// The maximum number of queued events. Further events are recorded only after the user has taken some. If a publisher
/// leaves the registry before that, its end replaces the oldest event.
const MAX_EVENTS: usize = 1024;

/// How far the events of one source are recorded.
#[derive(Clone, Copy, PartialEq)]
enum Recorded {
    Days(u64),
    End,
}

/// The events of a reader's streams.
#[derive(Default)]
pub(super) struct Streams {
    /// The events that the user has not taken yet, oldest first.
    events: VecDeque<StreamEvent>,
    /// How many events were ever recorded.
    total: u64,
    /// The value of `total` at the last call of `has_new_event` in which `report` was true.
    reported: u64,
    /// The outcome of the next event for the whole topic: `Broken` if a stream has broken since the last such event, or
    /// else `EndOfStream`. `None`: no stream has ended since then.
    worst: Option<Outcome>,
    /// Has an entry only for the sources that had an event.
    recorded: HashMap<SourceId, Recorded>,
}

impl Streams {
    pub(super) fn record(&mut self, event: StreamEvent) {
        if self.is_full() {
            self.events.pop_front();
        }
        self.events.push_back(event);
        self.total += 1;
    }

    pub(super) fn take(&mut self) -> Option<StreamEvent> {
        self.events.pop_front()
    }

    /// The outcome of the oldest event.
    pub(super) fn outcome(&self) -> Option<Outcome> {
        self.events.front().map(|event| event.outcome)
    }

    /// Whether an event is queued that does not end its stream, such as the end of a day.
    pub(super) fn has_event_before_samples(&self) -> bool {
        self.events.iter().any(|event| event.outcome.stream_continues())
    }

    /// Whether an event is queued, and one was recorded since the last report. With `report`, this call is a report.
    pub(super) fn has_new_event(&mut self, report: bool) -> bool {
        let has_new_event = self.total > self.reported && !self.events.is_empty();
        if report {
            self.reported = self.total;
        }
        has_new_event
    }

    pub(super) fn count(&self) -> ArrivalCount {
        ArrivalCount { arrived: self.total, available: self.events.len() as u64 }
    }

    /// Records the events of a source whose earlier samples have all been read.
    #[inline]
    pub(super) fn record_events(&mut self, sources: &Sources, source: &Source) {
        if sources.setup.watches_streams() && !self.has_ended(source) {
            self.record_events_slow(sources, source);
        }
    }

    #[cold]
    #[inline(never)]
    fn record_events_slow(&mut self, sources: &Sources, source: &Source) {
        self.record_days(&sources.registry, source, source.taken());
        // The ending is loaded first, because the last sample may have arrived since the caller checked for samples.
        let ending = ending_of(&sources.registry, source);
        if let Some(ending) = ending.filter(|_| !self.is_full() && !sources.has_unread(source)) {
            self.recorded.insert(source.id, Recorded::End);
            self.record_ending(source, ending);
        }
    }

    /// Records the remaining events of a source that has left the registry.
    pub(super) fn on_source_gone(&mut self, setup: &ReaderSetup, source: &Source) {
        if setup.watches_streams() && !self.has_ended(source) {
            self.record_days(setup.context.registry(), source, u64::MAX);
            if let Some(ending) = ending_of(setup.context.registry(), source) {
                self.record_ending(source, ending);
            }
        }
        self.recorded.remove(&source.id);
    }

    /// Records the events of all sources. Then records the end of the whole topic if no publisher is left, and at least
    /// one publisher has finished or broken its stream.
    pub(super) fn record_all(&mut self, sources: &Sources) {
        self.make_room(sources);
        for source in sources.iter() {
            self.record_events(sources, source);
        }
        if sources.counts.has_cut_stream.take() {
            self.worst = Some(Outcome::Broken);
        }
        let Some(outcome) = self.worst else { return };
        if self.is_full() {
            return;
        }
        let mut open = sources.iter().filter(|source| !source.is_ignored() && !self.has_ended(source));
        if !open.any(|source| sources.is_in_graph(source) || sources.has_unread(source)) {
            self.worst = None;
            self.record(StreamEvent { outcome, publisher: None, last_sequence: 0 });
        }
    }

    /// Records the ends of the days whose samples are all at or below `read`.
    fn record_days(&mut self, registry: &Registry, source: &Source, read: u64) {
        let known = self.recorded.get(&source.id).copied().unwrap_or(Recorded::Days(source.days_before));
        let (Recorded::Days(known), Some(slot)) = (known, source.id.slot()) else { return };
        let Some(days) = registry.endings().days_after(slot, source.context_id, known) else { return };
        for day in known + 1..=days.count {
            let last_sequence = source.base() + days.end_of(day);
            if source.is_ignored() || self.is_full() || last_sequence > read {
                return;
            }
            self.recorded.insert(source.id, Recorded::Days(day));
            self.record(StreamEvent { outcome: Outcome::EndOfDay, publisher: Some(source.gid()), last_sequence });
        }
    }

    fn record_ending(&mut self, source: &Source, ending: Ending) {
        let (outcome, last) = match ending {
            _ if source.is_ignored() => return,
            Ending::Finished(last) if !source.is_cut_short => (Outcome::EndOfStream, last),
            Ending::Finished(last) | Ending::Broken(last) => (Outcome::Broken, last),
        };
        self.record(StreamEvent { outcome, publisher: Some(source.gid()), last_sequence: source.base() + last });
        if self.worst != Some(Outcome::Broken) {
            self.worst = Some(outcome);
        }
    }

    /// Reserves an entry of `recorded` for each source, so that the first event of a source allocates none.
    pub(super) fn make_room(&mut self, sources: &Sources) {
        if sources.setup.watches_streams() {
            self.recorded.reserve(sources.len().saturating_sub(self.recorded.len()));
        }
    }

    fn has_ended(&self, source: &Source) -> bool {
        self.recorded.get(&source.id) == Some(&Recorded::End)
    }

    fn is_full(&self) -> bool {
        self.events.len() >= MAX_EVENTS
    }
}

fn ending_of(registry: &Registry, source: &Source) -> Option<Ending> {
    registry.endings().ending(source.id.slot()?, source.context_id)
}

/// The samples that were taken and not consumed yet, oldest first. For flow control, publishers count them as unread
/// until the user reports them as consumed.
#[derive(Default)]
pub(super) struct HeldCredit {
    runs: VecDeque<Run>,
    count: u64,
}

/// Successive samples of one publisher.
struct Run {
    source: SourceId,
    first: u64,
    last: u64,
}

impl HeldCredit {
    /// Holds the credit of a sample that the user has just taken.
    #[cold]
    #[inline(never)]
    pub(super) fn hold(&mut self, sources: &mut Sources, index: usize, sequence: u64) {
        sources.add_held(index, sequence);
        self.count += 1;
        let source = sources[index].id;
        match self.runs.back_mut() {
            Some(run) if run.source == source && run.last + 1 == sequence => run.last = sequence,
            _ => self.runs.push_back(Run { source, first: sequence, last: sequence }),
        }
    }

    /// Returns the credit of the `count` oldest samples to their publishers.
    pub(super) fn release(&mut self, sources: &mut Sources, mut count: u64) -> Result<()> {
        let held = self.count;
        self.count = held.checked_sub(count).ok_or_else(|| {
            Error::InvalidArgument(format!("{count} samples consumed, but only {held} were taken and not yet consumed"))
        })?;
        while count > 0 {
            let Some(run) = self.runs.front_mut() else { break };
            let (source, released) = (run.source, count.min(run.last - run.first + 1));
            count -= released;
            run.first += released;
            if run.first > run.last {
                self.runs.pop_front();
            }
            if let Some(index) = sources.find(source) {
                sources.release_held(index, self.runs.iter().find(|run| run.source == source).map(|run| run.first));
            }
        }
        Ok(())
    }
}
