//! Decides which subscriptions count a message that the proxy cannot publish.
//!
//! A latched writer sends its history to each new proxy and to each late joiner. A subscription recognizes a message
//! that it has taken, but not a loss that it has counted. And a proxy has only one [`Affected::JoinedAfter`] time for
//! all its lost history. So a new message counts for all subscriptions wherever that is correct.

use super::primary_readers::AcceptedCopy;
use shoal_bridge_core::local::publisher::Affected;
use shoal_bridge_core::time::{now, Time};

/// Beyond this many losses before its first message, a volatile subscription may count one twice.
const MAX_AHEAD: usize = 4096;

pub(super) struct LossAttribution {
    /// The last message of the earlier proxies, and a time: the subscriptions that existed then have got or counted all
    /// messages up to that one.
    earlier: Option<(u64, Time)>,
    /// When the newest latched subscription got its reader, and when the one before it did.
    pub(super) newest_join: Time,
    previous_join: Time,
    /// The losses that all subscriptions have counted before the volatile primary reader has reached those messages.
    ahead: Vec<u64>,
}

impl LossAttribution {
    pub(super) fn new(earlier: Option<(u64, Time)>) -> Self {
        Self { earlier, newest_join: now(), previous_join: Time::default(), ahead: Vec::new() }
    }

    /// `is_alone`: no earlier joiner still waits for its history. Otherwise the losses count for that joiner too.
    pub(super) fn record_join(&mut self, is_alone: bool) {
        if is_alone {
            self.previous_join = self.newest_join;
        }
        self.newest_join = now();
    }

    /// Call this when the writer has restarted, or its last subscription has left.
    pub(super) fn forget_messages(&mut self) {
        self.earlier = None;
        self.ahead.clear();
    }

    pub(super) fn late_joiner(&self) -> Affected {
        Affected::JoinedAfter(self.previous_join)
    }

    /// `may_be_skipped`: there may be volatile subscriptions, which get no history.
    pub(super) fn affected(&self, sequence: u64, accepted: AcceptedCopy, may_be_skipped: bool) -> Affected {
        match self.earlier {
            _ if accepted.is_live => Affected::All,
            _ if !accepted.is_new => self.late_joiner(),
            // The number of a forwarded message has only 32 bits.
            Some((last, time)) if (sequence.wrapping_sub(last) as i32) <= 0 => Affected::JoinedAfter(time),
            None if may_be_skipped => Affected::LATCHED,
            // After an interruption, the volatile subscriptions have missed this part of the history too.
            _ => Affected::All,
        }
    }

    /// How many of the `count` messages directly before `sequence` an earlier proxy has had, and which subscriptions
    /// lack them.
    pub(super) fn repeated_before(&self, sequence: u64, count: u64) -> (u64, Affected) {
        let (last, time) = self.earlier.unwrap_or_default();
        (count.saturating_sub(sequence.saturating_sub(last).saturating_sub(1)), Affected::JoinedAfter(time))
    }

    pub(super) fn record_ahead(&mut self, sequence: u64) {
        if self.ahead.len() < MAX_AHEAD {
            self.ahead.push(sequence);
        }
    }

    pub(super) fn is_ahead(&self, sequence: u64) -> bool {
        self.ahead.binary_search(&sequence).is_ok()
    }

    pub(super) fn ahead_before(&self, sequence: u64) -> u64 {
        self.ahead.partition_point(|lost| *lost < sequence) as u64
    }
}
