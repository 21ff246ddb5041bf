//! Passes on the losses that no entry of a feed reports. The feed's publisher may be the proxy of another bridge (the
//! *forwarding* bridge), which has lost messages before they reached this computer. There are three kinds:
//!
//! - messages that a forwarding bridge has lost, and messages of ended publishers that no feed has carried;
//! - messages that a forwarding bridge has lost only for the subscriptions that ask for history;
//! - messages that the history lacks when the feed begins.
//!
//! Each frame carries a running count of each kind, until the receiver has confirmed such a frame.
//!
//! A late joiner with a smaller depth than the publisher may count messages that its depth would have left out anyway.
//! The count is too high by at most that depth. A late joiner also counts lost history whose lifespan has ended since.

use crate::frame::{HistoryLosses, UpstreamLosses};
use shoal_bridge_core::local::stream::Stream;
use std::ops::Range;

/// A count of lost messages, and how much of it the receiver has confirmed. The methods get the count as a range
/// `lost`: from its value when the first subscription joined, to its value now. `number` is that of a feed's entry.
#[derive(Default)]
struct RunningCount {
    confirmed: u64,
    /// The highest count that was sent in this round (attempt to run the feed), and the first entry that went with it.
    sent: Option<(u64, u64)>,
}

impl RunningCount {
    fn unconfirmed(&self, lost: Range<u64>) -> Range<u64> {
        lost.start.max(self.confirmed)..lost.end
    }

    fn has_unsent(&self, lost: Range<u64>) -> bool {
        let lost = self.unconfirmed(lost);
        !lost.is_empty() && self.sent.is_none_or(|(count, _)| count < lost.end)
    }

    fn send(&mut self, number: u64, lost: Range<u64>) -> Range<u64> {
        if self.has_unsent(lost.clone()) {
            self.sent = Some((lost.end, number));
        }
        // The numbers of an empty range would only lengthen the frame, and move the receiver's count.
        let unconfirmed = self.unconfirmed(lost);
        if unconfirmed.is_empty() { 0..0 } else { unconfirmed }
    }

    fn confirm(&mut self, number: u64) {
        if let Some((count, _)) = self.sent.take_if(|(_, entry)| *entry <= number) {
            self.confirmed = count;
        }
    }
}

#[derive(Default)]
pub(crate) struct Upstream {
    /// The three kinds of losses, in the order of the list at the top of this file.
    live: RunningCount,
    history: RunningCount,
    missing: RunningCount,
    /// The lost messages of other publishers that this feed reports.
    pub(crate) of_ended_publishers: u64,
    /// How many messages are missing from the initial history, as far as that history has been read.
    missing_at_start: u64,
    /// The last message of that history that was checked. A new round may read the history again.
    checked: u64,
}

impl Upstream {
    fn lost_live(&self, stream: &impl Stream) -> Range<u64> {
        let lost = stream.lost_upstream();
        lost.start..lost.end.saturating_add(self.of_ended_publishers)
    }

    /// Call this when the feed begins for a receiver that has no entries.
    pub(crate) fn begin_feed(&mut self, stream: &impl Stream) {
        let length = |counts: Range<u64>| counts.end.saturating_sub(counts.start);
        let unconfirmed_live = length(self.live.unconfirmed(stream.lost_upstream()));
        let unconfirmed_history = length(self.history.unconfirmed(lost_history(stream)));
        // Leave out the losses that `live` and `history` still report, so that the receiver counts none twice.
        self.missing_at_start =
            stream.lost_history().missing.saturating_sub(unconfirmed_live).saturating_sub(unconfirmed_history);
        self.missing = RunningCount::default();
        self.checked = 0;
    }

    pub(crate) fn begin_round(&mut self) {
        self.live.sent = None;
        self.history.sent = None;
        self.missing.sent = None;
    }

    /// Counts the missing messages among those of the history that the sender has skipped, `after + 1..=last`.
    pub(crate) fn check_history(&mut self, stream: &impl Stream, after: u64, last: u64) {
        let first = after.max(self.checked) + 1;
        if first <= last {
            self.missing_at_start = self.missing_at_start.saturating_add(stream.count_missing_history(first..=last));
            self.checked = last;
        }
    }

    pub(crate) fn has_unsent(&self, stream: &impl Stream) -> bool {
        self.live.has_unsent(self.lost_live(stream))
            || self.history.has_unsent(lost_history(stream))
            || self.missing.has_unsent(0..self.missing_at_start)
    }

    /// The counts for the frame that ends with entry `number`.
    pub(crate) fn send(&mut self, number: u64, stream: &impl Stream) -> UpstreamLosses {
        let history = HistoryLosses {
            lost: self.history.send(number, lost_history(stream)),
            missing_at_start: self.missing.send(number, 0..self.missing_at_start),
            missing_now: stream.lost_history().missing,
            counted_ago: stream.lost_history().counted_ago(),
        };
        UpstreamLosses { live: self.live.send(number, self.lost_live(stream)), history }
    }

    /// Records that the entries up to `number` have arrived.
    pub(crate) fn confirm(&mut self, number: u64) {
        self.live.confirm(number);
        self.history.confirm(number);
        self.missing.confirm(number);
    }
}

fn lost_history(stream: &impl Stream) -> Range<u64> {
    let lost = stream.lost_history();
    lost.before..lost.total
}
