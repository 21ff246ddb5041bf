//! A set of byte ranges. They are disjoint, and those that touch are merged into one.

use std::collections::BTreeMap;

/// The bytes from `start` up to `end`, without `end` itself.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Range {
    pub(super) start: u64,
    pub(super) end: u64,
}

impl Range {
    pub(super) fn new(start: u64, len: u64) -> Range {
        Range { start, end: start + len }
    }

    pub(super) fn len(self) -> u64 {
        self.end.saturating_sub(self.start)
    }

    /// The part that is in both ranges. It may be empty.
    pub(super) fn and(self, other: Range) -> Range {
        Range { start: self.start.max(other.start), end: self.end.min(other.end) }
    }
}

/// At most two ranges. This is an array instead of a `Vec`, so that a publisher of large samples does not allocate on
/// the heap for each sample.
pub(super) type UpToTwo = [Option<Range>; 2];

/// The set of ranges, stored as a map from the start of each range to its end.
#[derive(Debug, Default)]
pub(super) struct Ranges(BTreeMap<u64, u64>);

impl Ranges {
    /// The range that starts at or before `at` and ends at or after it.
    fn touching_before(&self, at: u64) -> Option<Range> {
        let (&start, &end) = self.0.range(..=at).next_back()?;
        (end >= at).then_some(Range { start, end })
    }

    /// The range of the set that contains all of `part`.
    pub(super) fn containing(&self, part: Range) -> Option<Range> {
        self.touching_before(part.start).filter(|range| range.end >= part.end)
    }

    pub(super) fn overlaps(&self, part: Range) -> bool {
        self.0.range(..part.end).next_back().is_some_and(|(_, &end)| end > part.start)
    }

    /// The ranges of the set that share bytes with `part`, uncut and in order.
    pub(super) fn overlapping(&self, part: Range) -> Vec<Range> {
        let before = self.0.range(..=part.start).next_back().map_or(part.start, |(&start, _)| start);
        let candidates = self.0.range(before..part.end).map(|(&start, &end)| Range { start, end });
        candidates.filter(|range| range.and(part).len() > 0).collect()
    }

    /// Adds a range that does not overlap the set. Returns the neighbouring ranges that were merged with it, and the
    /// merged range.
    pub(super) fn insert(&mut self, part: Range) -> (UpToTwo, Range) {
        let before = self.touching_before(part.start);
        let after = self.0.get(&part.end).map(|&end| Range { start: part.end, end });
        let merged = [before, after];
        for range in merged.into_iter().flatten() {
            self.0.remove(&range.start);
        }
        let start = before.map_or(part.start, |before| before.start);
        let whole = Range { start, end: after.map_or(part.end, |after| after.end) };
        self.0.insert(whole.start, whole.end);
        (merged, whole)
    }

    /// Removes `part`, which must be inside one range of the set, and returns what is left of that range. `None` if no
    /// range contains `part`.
    pub(super) fn remove(&mut self, part: Range) -> Option<UpToTwo> {
        let whole = self.containing(part)?;
        self.0.remove(&whole.start);
        let rest = [Range { start: whole.start, end: part.start }, Range { start: part.end, end: whole.end }];
        let rest = rest.map(|range| Some(range).filter(|range| range.len() > 0));
        self.0.extend(rest.into_iter().flatten().map(|range| (range.start, range.end)));
        Some(rest)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Range> + '_ {
        self.0.iter().map(|(&start, &end)| Range { start, end })
    }
}
