//! The counts of the messages that a recorder has lost.

use crate::topic::yaml::Node;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// The prefixes of the keys under which the `custom_data` map in a bag's metadata lists the losses.
const DROPPED: &str = "dropped ";
const FAILED: &str = "not recorded ";

/// What a bag lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    /// For each topic with losses: how many messages were overwritten, had expired or were lost by a bridge before the
    /// recorder could take them.
    pub dropped: BTreeMap<String, u64>,
    /// For each topic that could not be subscribed to or read, at least for a while: the reason.
    pub failed: BTreeMap<String, String>,
}

impl Losses {
    pub(crate) fn is_empty(&self) -> bool {
        self.dropped.is_empty() && self.failed.is_empty()
    }

    pub(super) fn custom_data(&self) -> impl Iterator<Item = (String, String)> + '_ {
        let dropped = self.dropped.iter().map(|(topic, count)| (format!("{DROPPED}{topic}"), count.to_string()));
        dropped.chain(self.failed.iter().map(|(topic, reason)| (format!("{FAILED}{topic}"), reason.clone())))
    }

    pub(crate) fn of_custom_data(custom_data: &Node) -> Losses {
        let mut losses = Losses::default();
        for (key, value) in custom_data.entries() {
            let value = value.text();
            let topic = |prefix| key.strip_prefix(prefix).filter(|topic| topic.starts_with('/')).map(str::to_owned);
            if let (Some(topic), Ok(count)) = (topic(DROPPED), value.parse()) {
                losses.dropped.insert(topic, count);
            }
            losses.failed.extend(topic(FAILED).map(|topic| (topic, value.to_owned())));
        }
        losses
    }
}

/// Lets losses expire in a black box, which removes its oldest files: only losses during the remaining files count.
#[derive(Default)]
pub(super) struct RecentLosses {
    /// For each file during which messages were lost, oldest first: its number, and the total at its end.
    totals: VecDeque<(usize, u64)>,
    /// The total before the oldest file.
    expired: u64,
}

impl RecentLosses {
    /// Records the total so far, and forgets the losses of earlier files. The last of `files` is the open one.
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
