//! Decides which subscriptions count a message as lost if the proxy of a DDS writer cannot publish it.
//!
//! Each latched subscription has its own DDS reader, to which a latched writer resends its history. Suppose that a map
//! exceeds a quota, and subscription A has counted it as lost. When B joins, the map arrives and is lost again, but A
//! must not count it twice. So a resent message counts only for the latched subscriptions that joined after it was
//! first sent ([`Affected::JoinedAfter`]). The same holds for a history that a new proxy gets again. A proxy can store
//! only one such time, so a message that is sent for the first time counts for all subscriptions where that is correct.
//!
//! The counts can still be wrong if a history exceeds a quota and several subscriptions join together. With three such
//! subscriptions, each may count a lost message three times. A subscription whose node has not spun before the next
//! subscription joins may not count the message at all.

use super::primary_readers::AcceptedCopy;
use shoal_bridge_core::local::publisher::Affected;
use shoal_bridge_core::time::{Time, now};
use std::collections::HashSet;

/// The capacity of `ahead` and of `missed_by_joiners`. Beyond it, a subscription may count a loss twice.
const MAX_REMEMBERED: usize = 4096;

pub(super) struct LossAttribution {
    /// The last message that earlier proxies of this writer handled, and a time. The subscriptions that existed at that
    /// time have received all messages up to that one, or counted them as lost.
    earlier: Option<(u64, Time)>,
    /// When the newest latched subscription got its DDS reader, and when the one before it did (at first, time zero).
    pub(super) newest_join: Time,
    pub(super) previous_join: Time,
    /// The lost messages that came as history and were counted for all subscriptions. Sorted. They must not be counted
    /// again when the DDS reader of a volatile subscription receives or misses them later.
    ahead: Vec<u64>,
    /// The messages that a forwarded history lacks, and that were counted since the newest subscription joined.
    missed_by_joiners: HashSet<u64>,
}

impl LossAttribution {
    pub(super) fn new(earlier: Option<(u64, Time)>) -> Self {
        Self {
            earlier,
            newest_join: now(),
            previous_join: Time::default(),
            ahead: Vec::new(),
            missed_by_joiners: HashSet::new(),
        }
    }

    /// Records a new latched subscription. Unless `is_alone`, an earlier joiner still waits, and shares the losses.
    pub(super) fn record_join(&mut self, is_alone: bool) {
        if is_alone {
            self.previous_join = self.newest_join;
        }
        self.newest_join = now();
        self.missed_by_joiners.clear();
    }

    /// Records that the late joiners miss this message, and returns whether that is new. Subscriptions that join
    /// together share one count, although the DDS reader of each receives the message.
    pub(super) fn record_missed_by_joiners(&mut self, sequence: u64) -> bool {
        let is_new = !self.missed_by_joiners.contains(&sequence);
        if self.missed_by_joiners.len() < MAX_REMEMBERED {
            self.missed_by_joiners.insert(sequence);
        }
        is_new
    }

    /// Call this when the writer has restarted, or its last subscription has left.
    pub(super) fn forget_messages(&mut self) {
        self.earlier = None;
        self.ahead.clear();
        self.missed_by_joiners.clear();
    }

    /// Who misses this message if it is lost. It is *live* if volatile subscriptions get it too, and *new* if it was
    /// not published before. `may_be_skipped`: there may be volatile subscriptions, which get no history.
    pub(super) fn affected(&self, sequence: u64, accepted: AcceptedCopy, may_be_skipped: bool) -> Affected {
        match self.earlier {
            _ if accepted.is_live => Affected::All,
            _ if !accepted.is_new => Affected::JoinedAfter(self.previous_join),
            // An earlier proxy had this message. The comparison has 32 bits, like the number of a forwarded message.
            Some((last, time)) if (sequence.wrapping_sub(last) as i32) <= 0 => Affected::JoinedAfter(time),
            None if may_be_skipped => Affected::LATCHED,
            // After an interruption, the volatile subscriptions have missed this part of the history too.
            _ => Affected::All,
        }
    }

    /// Of the `count` lost messages directly before `sequence`: how many an earlier proxy had handled, and which
    /// subscriptions have joined too late for that.
    pub(super) fn repeated_before(&self, sequence: u64, count: u64) -> (u64, Affected) {
        let (last, time) = self.earlier.unwrap_or_default();
        // `sequence - last - 1` messages are between `last` and `sequence`, so no earlier proxy has had those.
        (count.saturating_sub(sequence.saturating_sub(last).saturating_sub(1)), Affected::JoinedAfter(time))
    }

    pub(super) fn record_ahead(&mut self, sequence: u64) {
        if self.ahead.len() < MAX_REMEMBERED {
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
