//! Tracks the samples that have arrived, whether or not they were taken: their number for the user's callback
//! ([`count`]), and their send times for the deadline QoS ([`Arrivals`]).
//!
//! Counting starts when a callback first requests a count. From then on, each check for new samples also counts them,
//! before it clears their marks (see `waiting/notify`). Filters and work queues add their own counts to the same total.

use std::collections::VecDeque;

use shoal_registry::{Qos, SlotId};

use super::keyed;
use super::samples::Samples;
use super::setup::ReaderSetup;
use super::sources::{Overflow, Sources};
use crate::values::lists::reserve_spare;

#[derive(Default)]
pub(super) struct ArrivalCounter {
    /// A callback has asked for the count.
    pub(super) is_on: bool,
    /// The last count of a filter or work queue stopped early, for example at a sample that cannot be mapped now.
    pub(super) is_incomplete: bool,
}

/// Counts the samples that have arrived since the last count. A take reads only the active classes (those whose marks
/// the reader has seen), so other samples are not counted yet. Otherwise an events executor's take would find nothing.
#[inline(never)]
pub(super) fn count(sources: &mut Sources) {
    for index in 0..sources.len() {
        let source = &sources[index];
        // Samples that were taken before the first count must not be reported with a later one.
        let last = if sources.is_active(source) { sources.head(source) } else { Some(source.watermark()) };
        if let Some(last) = last.filter(|_| source.is_reading()) {
            let new = sources.count_to(index, last);
            sources.setup.arrived.add(new);
        }
    }
}

/// How many samples the user can take. KEEP_LAST limits the samples of each source, and of all sources together.
pub(super) fn available(sources: &Sources, samples: &mut Samples) -> u64 {
    let by_key = if sources.has_keys { keyed::available(sources, samples) } else { 0 };
    let unread =
        sources.iter().filter(|source| source.is_reading() && !sources.reads_by_key(source)).filter_map(|source| {
            let unread = sources.head(source)?.saturating_sub(source.watermark());
            Some(if sources.window.reads_whole_journal(source) { unread } else { unread.min(sources.window.size) })
        });
    let unread = unread.fold(0, u64::saturating_add);
    by_key.saturating_add(match sources.window.overflow {
        Overflow::Skip => unread.min(sources.window.depth),
        Overflow::ReadJournal | Overflow::Shed | Overflow::Lose => unread,
    })
}

/// Appends the send times of each source's newest `count` samples, among those that are counted and still unread.
pub(super) fn add_send_times(sources: &Sources, samples: &mut Samples, count: u64, times: &mut Vec<u64>) {
    for source in sources.iter().filter(|source| source.is_reading()) {
        let first = source.watermark().max(source.counted().saturating_sub(count)) + 1;
        let metas =
            (first..=source.counted()).rev().map_while(|sequence| samples.meta(sources, source, sequence).ok()?);
        times.extend(metas.map(|meta| meta.sent_at));
    }
}

/// [`Arrivals::read`] collects the send times of at most this many of a data writer's newest samples.
const MAX_TIMES: u64 = 64;

/// The send times of the newest samples that have passed a filter since the last [`Arrivals::read`].
#[derive(Default)]
pub(super) struct AcceptedTimes {
    times: VecDeque<u64>,
    has_dropped_any: bool,
}

impl AcceptedTimes {
    pub(super) fn add(&mut self, sent_at: u64, setup: &ReaderSetup) {
        if setup.qos.deadline == Qos::INFINITE {
            return;
        }
        if self.times.len() as u64 == MAX_TIMES {
            self.times.pop_front();
            self.has_dropped_any = true;
        }
        self.times.push_back(sent_at.max(setup.joined_at));
    }
}

/// The send times of the samples that arrived between two calls of [`read`](Self::read), which reuses the lists.
#[derive(Default)]
pub(crate) struct Arrivals {
    /// When the samples were sent, in ns of CLOCK_MONOTONIC, sorted. An earlier time is replaced by the time at which
    /// the reader joined.
    pub(crate) times: Vec<u64>,
    /// `times` has all samples that were sent after this time. 0: it has all since the previous read.
    pub(crate) complete_after: u64,
    /// When the newest sample that was taken has arrived. `times` lacks it if its data writer is gone.
    pub(crate) last_taken: Option<u64>,
    /// The reader's context has not been shut down.
    pub(crate) is_open: bool,
    /// The head (newest sequence number) of each data writer at the last read, sorted by slot.
    heads: Vec<(SlotId, u64)>,
    /// The heads at the previous read. This list is empty between reads.
    earlier: Vec<(SlotId, u64)>,
}

impl Arrivals {
    pub(super) fn clear(&mut self) {
        self.times.clear();
        self.complete_after = 0;
        self.is_open = false;
    }

    /// Collects the send times since the previous call. With a filter, only the `accepted` samples count as arrived.
    pub(super) fn read(&mut self, sources: &Sources, samples: &mut Samples, accepted: Option<&mut AcceptedTimes>) {
        self.is_open = true;
        std::mem::swap(&mut self.heads, &mut self.earlier);
        self.times.reserve(MAX_TIMES as usize);
        for source in sources.iter().filter(|source| !source.is_ignored()) {
            let (Some(slot), Some(head)) = (source.id.slot(), sources.head(source)) else { continue };
            self.heads.push((slot, head));
            if accepted.is_some() {
                continue;
            }
            let earlier = self.earlier.binary_search_by_key(&slot.word(), |(known, _)| known.word());
            // The samples `next..=head` are new. If some are omitted or unreadable, `complete_after` moves past them.
            let next = earlier.map_or(source.start.max(source.base()), |at| self.earlier[at].1).saturating_add(1);
            let first = next.max(head.saturating_sub(MAX_TIMES - 1));
            let mut follows_gap = first != next;
            for sequence in first..=head {
                let Some(meta) = samples.meta(sources, source, sequence).ok().flatten() else {
                    follows_gap = true;
                    continue;
                };
                let time = meta.sent_at.max(sources.setup.joined_at);
                if follows_gap {
                    self.complete_after = self.complete_after.max(time);
                    follows_gap = false;
                }
                self.times.push(time);
            }
            if follows_gap && first <= head {
                self.complete_after = u64::MAX;
            }
        }
        if let Some(accepted) = accepted {
            if std::mem::take(&mut accepted.has_dropped_any) {
                self.complete_after = accepted.times.iter().copied().min().unwrap_or(0);
            }
            self.times.extend(accepted.times.drain(..));
        }
        self.heads.sort_unstable_by_key(|(slot, _)| slot.word());
        reserve_spare(&mut self.heads, self.earlier.capacity());
        self.earlier.clear();
        self.earlier.reserve_exact(self.heads.capacity());
        self.times.sort_unstable();
    }
}
