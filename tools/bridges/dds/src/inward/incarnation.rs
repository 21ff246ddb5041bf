//! Distinguishes the runs of a device whose writers have the same GUIDs after each restart.
//!
//! Each message carries an *origin*, which identifies its stream. A subscription skips a message unless its number is
//! above the last one from that origin. A restarted device numbers its messages from 1 again, so each incarnation (run)
//! of a writer needs a new origin. But a latched writer that only resends its history, after an outage or to a
//! restarted bridge, has to keep its origin. The source timestamps show which of the two has happened.
//!
//! The same record keeps what the subscriptions last received, so that a later proxy can count the losses since then.

use crate::checkpoint::{Checkpoint, Section};
use crate::entity::{Guid, SampleInfo};
use shoal_bridge_core::files;
use shoal_bridge_core::time::Time;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// What is known about the current incarnation of a writer.
#[derive(Clone, Copy, Default, PartialEq)]
struct Record {
    /// Identifies the incarnation. The origin is a hash of this number and the writer's GUID.
    number: u64,
    /// The highest sequence number so far, and the timestamp of that message. Zero: no message has arrived.
    last: u64,
    last_timestamp: i64,
    /// The timestamp of message 1. Zero: that message has not arrived.
    first_timestamp: i64,
    /// The highest timestamp so far. The writer's clock may have been set back since.
    highest_timestamp: i64,
    /// A local subscription wants the messages after `last`.
    is_wanted: bool,
    /// The latched subscriptions that existed at this time have received or counted as lost all messages up to `last`.
    counted_at: Time,
    /// The last message that volatile subscriptions have received. Zero: there are no such subscriptions.
    last_live: u64,
}

/// The [`Record`] of one writer. It is stored in the checkpoint file, so it outlasts the proxy and the bridge.
pub(super) struct Incarnation {
    writer: Guid,
    is_latched: bool,
    record: Record,
    entry: files::Record,
}

impl Incarnation {
    /// A volatile writer never resends a message, so each of its proxies gets a new origin, derived from `unique`.
    pub(super) fn new(writer: Guid, is_latched: bool, checkpoint: &Checkpoint, unique: u64) -> Self {
        let section = if is_latched { Section::LatchedWriters } else { Section::VolatileWriters };
        let entry = checkpoint.entry(section, &writer.0);
        let [number, last, last_timestamp, first_timestamp, highest_timestamp, wanted, last_live] = entry.load();
        let record = Record {
            number: if is_latched { number } else { unique },
            last,
            last_timestamp: last_timestamp as i64,
            first_timestamp: first_timestamp as i64,
            highest_timestamp: highest_timestamp as i64,
            is_wanted: wanted != 0,
            counted_at: Time(wanted),
            last_live,
        };
        Self { writer, is_latched, record, entry }
    }

    /// How many messages before `sequence` were missed between the previous proxy and this one. Call this for the first
    /// message of a proxy, before that message is [observed](Self::observe).
    pub(super) fn missed_before(&self, sequence: u64) -> u64 {
        if self.record.is_wanted { sequence.saturating_sub(self.record.last).saturating_sub(1) } else { 0 }
    }

    /// The last message that the volatile subscriptions of an earlier proxy have received, if they want more.
    pub(super) fn last_live(&self) -> Option<u64> {
        (self.record.is_wanted && self.record.last_live > 0).then_some(self.record.last_live)
    }

    /// The record's `last` and `counted_at`. `None`: the previous proxy had no subscriptions left.
    pub(super) fn counted(&self) -> Option<(u64, Time)> {
        self.record.is_wanted.then_some((self.record.last, self.record.counted_at))
    }

    pub(super) fn set_counted_at(&mut self, time: Time) {
        if self.is_latched && self.record.counted_at != time {
            self.record.counted_at = time;
            self.store();
        }
    }

    /// Records that the last volatile subscription has left.
    pub(super) fn end_live(&mut self) {
        self.record.last_live = 0;
        self.store();
    }

    /// Records that the last subscription has left.
    pub(super) fn set_unwanted(&mut self) {
        self.record.is_wanted = false;
        self.store();
    }

    pub(super) fn last(&self) -> u64 {
        self.record.last
    }

    pub(super) fn origin(&self) -> u32 {
        xxh3_64_with_seed(&self.writer.0, self.record.number) as u32
    }

    /// Records a message, and returns whether it is the first one of a new incarnation. `has_gone_back`: the same DDS
    /// reader has already received this or a later message. `is_live`: it is the reader for volatile subscriptions.
    pub(super) fn observe(&mut self, info: &SampleInfo, has_gone_back: bool, is_live: bool) -> bool {
        let (before, sequence, timestamp) = (self.record, info.sequence, info.source_timestamp);
        // A resent message has its old timestamp. An old number with another timestamp means that the writer restarted.
        let is_other_message = (sequence == before.last && timestamp != before.last_timestamp)
            || (sequence < before.last && timestamp > before.highest_timestamp)
            || (sequence == 1 && before.first_timestamp != 0 && timestamp != before.first_timestamp);
        let has_restarted = is_other_message || (has_gone_back && !self.is_latched);
        if has_restarted {
            self.record = Record { number: before.number.wrapping_add(1), ..Record::default() };
        }
        if sequence > self.record.last {
            self.record.last = sequence;
            self.record.last_timestamp = timestamp;
            self.record.highest_timestamp = self.record.highest_timestamp.max(timestamp);
        }
        if sequence == 1 {
            self.record.first_timestamp = timestamp;
        }
        if is_live {
            self.record.last_live = sequence;
        }
        self.record.is_wanted = true;
        if self.record != before {
            self.store();
        }
        has_restarted
    }

    /// Writes the record to the checkpoint. An observed message is published after this. If the bridge dies in between,
    /// the next bridge finds that message in the record, keeps the origin, and publishes it.
    fn store(&self) {
        let Record { number, last, last_timestamp, first_timestamp, highest_timestamp, last_live, .. } = self.record;
        // `is_wanted` and `counted_at` share one word, in which 0 means not wanted.
        let wanted = if self.record.is_wanted { self.record.counted_at.0.max(1) } else { 0 };
        let [at_last, at_first, highest] = [last_timestamp, first_timestamp, highest_timestamp].map(|time| time as u64);
        self.entry.store([number, last, at_last, at_first, highest, wanted, last_live]);
    }
}
