//! The losses that concern the files which a black box still has.

use std::collections::VecDeque;
use std::ops::Range;

#[derive(Default)]
pub(super) struct RecentLosses {
    /// For each file during which messages were lost, oldest first: its number, and the total at its end.
    totals: VecDeque<(usize, u64)>,
    /// The total before the oldest file.
    expired: u64,
}

impl RecentLosses {
    /// Notes the total so far, and forgets the losses of earlier files. The last of `files` is the open one.
    pub(super) fn update(&mut self, total: u64, files: &Range<usize>) {
        if total > self.totals.back().map_or(self.expired, |(_, known)| *known) {
            let open = files.end.saturating_sub(1);
            self.totals.retain(|(file, _)| *file != open);
            self.totals.push_back((open, total));
        }
        while let Some((_, total)) = self.totals.front().filter(|(file, _)| *file < files.start) {
            self.expired = *total;
            self.totals.pop_front();
        }
    }

    /// How many of `total` lost messages are not forgotten.
    pub(super) fn of(&self, total: u64) -> u64 {
        total.saturating_sub(self.expired)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_counts_until_its_file_is_removed() {
        let mut losses = RecentLosses::default();
        let steps = [(2, 0..1), (3, 0..1), (3, 0..2), (10, 0..3), (10, 1..4), (10, 2..5), (11, 3..6), (11, 6..7)];
        let counts = steps.map(|(total, files)| {
            losses.update(total, &files);
            losses.of(total)
        });
        assert_eq!(counts, [2, 3, 3, 10, 7, 7, 1, 0]);
    }
}
