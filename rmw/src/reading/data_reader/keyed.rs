//! Reading publishers of a type with keys: the depth applies to each key, over all such publishers together.
//!
//! The reader moves its watermark past the samples that newer ones of the same key have replaced. It needs no
//! definition of the type, because the publisher's [key table](crate::domain::extensions::keys) records each sample's
//! key. History (the samples up to `join_bound`) and live samples take the same path: a late joiner starts at sample 0.
//!
//! A `KeyIndex` is the reader's list of the samples in one publisher's table, complete up to sample `complete()`. It
//! has the ring's sample numbers. The numbers of a `Source` (the publisher) are higher by `base()`: see `in_ring`.

use shoal_message::Key;

use super::fate::{Fate, LossCause};
use super::key_index::{KeyIndex, Stored};
use super::samples::Samples;
use super::sources::{KeyCheck, Source, Sources};

/// Moves the watermark of a source to just before the next sample that the reader has to read.
pub(super) fn skip_replaced(sources: &mut Sources, samples: &mut Samples, index: usize) {
    let source = &sources[index];
    // Cache the result: comparing each source with all others at each take would need quadratic time.
    let check = KeyCheck {
        activations: sources.activations(),
        window: sources.window.max_unread(),
        watermark: source.watermark(),
    };
    if !sources.reads_by_key(source) || source.key_check.get() == Some(check) {
        return;
    }
    let unread = sources.head(source).map_or(0, |head| head.saturating_sub(source.watermark()));
    let is_alone = sources.iter().all(|other| other.id == source.id || !sources.is_behind(other));
    // Nothing can have been replaced if only this source has unread samples, all of them live and within the depth.
    let all_fit = is_alone && unread <= sources.window.max_unread() && source.watermark() >= source.join_bound;
    if unread == 0 || all_fit {
        return;
    }
    if update_all(sources, samples) {
        source.key_check.set(Some(check));
    }
    let Some(own) = samples.key_index(source) else { return };
    // If no listed sample is wanted, continue at the first sample that the index does not cover yet.
    let next = wanted(sources, samples, source, own).next().unwrap_or(source.base() + own.complete() + 1);
    let last = (next - 1).min(sources.window.key_range(source).end);
    if last > source.watermark() {
        skip_missing(sources, samples, index, last);
    }
}

/// How many samples of the sources that are read by key the user can take.
pub(super) fn available(sources: &Sources, samples: &mut Samples) -> u64 {
    update_all(sources, samples);
    let of_source = |source: &Source| {
        let (own, head) = (samples.key_index(source)?, sources.head(source)?);
        let listed = (source.base() + own.complete()).min(sources.window.key_range(source).end);
        let by_key = wanted(sources, samples, source, own).take_while(|sequence| *sequence <= listed).count();
        // Each unread sample after `listed` counts, whatever its key is.
        Some(by_key as u64 + head.saturating_sub(listed.max(source.watermark())))
    };
    sources.iter().filter(|source| sources.reads_by_key(source)).filter_map(of_source).sum()
}

/// The key of an unread sample. `None`: the publisher is about to store the sample in its table.
pub(super) fn key_of(sources: &Sources, samples: &mut Samples, source: &Source, sequence: u64) -> Option<Key> {
    samples.stored(sources, source, sequence).ok().flatten().map(|stored| stored.key)
}

/// Moves past the samples up to `last`, which the reader will not get. As many count as lost as the publisher has
/// dropped among them; the others count as replaced.
pub(super) fn skip_missing(sources: &mut Sources, samples: &mut Samples, index: usize, last: u64) {
    let lost = samples.new_drops(sources, &sources[index], sources[index].watermark(), last);
    let fate_of_others = if sources.window.filters_all { Fate::Unfiltered } else { Fate::Replaced };
    sources.advance_live(index, last - lost, fate_of_others);
    sources.advance(index, last, Fate::Lost(LossCause::Keys));
}

/// Updates the key indexes. Returns false if a table cannot be mapped; the next read then reports the error.
fn update_all(sources: &Sources, samples: &mut Samples) -> bool {
    let mut is_complete = true;
    for source in sources.iter().filter(|source| source.is_keyed && sources.is_behind(source)) {
        is_complete &= samples.update_key_index(sources, source).is_ok();
    }
    is_complete
}

/// The unread samples in a source's table that no newer samples have replaced, oldest first.
fn wanted<'a>(
    sources: &'a Sources,
    samples: &'a Samples,
    source: &'a Source,
    own: &'a KeyIndex,
) -> impl Iterator<Item = u64> + 'a {
    let join_bound = source.in_ring(source.join_bound);
    let is_wanted = move |(sequence, stored): &(u64, &Stored)| {
        // Of the history, a late joiner gets only the newest `latched` samples of each key.
        let is_history = *sequence <= join_bound;
        if is_history && own.newer_up_to(*sequence, stored, join_bound) >= source.latched.unwrap_or(0).into() {
            return false;
        }
        own.newer_up_to(*sequence, stored, u64::MAX) + newer_elsewhere(sources, samples, source, stored)
            < sources.window.max_unread()
    };
    let unread = own.after(source.in_ring(source.watermark())).take_while(|(sequence, _)| *sequence <= own.complete());
    unread.filter(is_wanted).map(|(sequence, _)| source.base() + sequence)
}

/// How many unread samples of other sources have the same key and were sent later.
fn newer_elsewhere(sources: &Sources, samples: &Samples, source: &Source, stored: &Stored) -> u64 {
    let others = sources.iter().filter(|other| other.id != source.id && other.is_keyed && other.is_reading());
    let count = |other: &Source| {
        let index = samples.key_index(other)?;
        let later_after = |after| index.count_later(stored.key, other.in_ring(after), stored.meta.sent_at);
        let live = later_after(other.watermark().max(other.join_bound));
        // The table may keep more old samples for a deeper reader. This reader gets only the latched ones.
        let history = later_after(other.watermark()).saturating_sub(live).min(other.latched.unwrap_or(0).into());
        Some(live + history)
    };
    others.filter_map(count).sum()
}
