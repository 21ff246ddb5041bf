//! Counting the samples that have arrived, whether or not they were taken, for the user's callback.
//!
//! Nothing is counted until a callback asks for the first time. From then on, each check for new samples also counts
//! them, before it clears their marks (see `waiting/notify`). A filter and a work queue do their own counting, and add
//! to the same total.

use super::keyed;
use super::samples::Samples;
use super::sources::{Overflow, Sources};

#[derive(Default)]
pub(super) struct ArrivalCounter {
    /// A callback has asked for the count.
    pub(super) is_on: bool,
    /// The last count of a filter or work queue stopped early, for example at a sample that cannot be mapped now.
    pub(super) is_incomplete: bool,
}

/// Counts the samples that have arrived since the last count. A take reads only active classes, so a new sample of
/// another class counts only when its mark arrives. Otherwise an events executor would spend its take in vain.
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

/// Adds when the newest `count` samples of each source were sent, of those that are counted and unread.
pub(super) fn add_send_times(sources: &Sources, samples: &mut Samples, count: u64, times: &mut Vec<u64>) {
    for source in sources.iter().filter(|source| source.is_reading()) {
        let first = source.watermark().max(source.counted().saturating_sub(count)) + 1;
        let metas =
            (first..=source.counted()).rev().map_while(|sequence| samples.meta(sources, source, sequence).ok()?);
        times.extend(metas.map(|meta| meta.sent_at));
    }
}
