//! Checks what one reader must have received from one writer.

use crate::note::Span;
use std::ops::RangeInclusive;

/// A process that sent messages on a topic.
#[derive(Clone, Debug, Default)]
pub struct SenderLog {
    /// The calls that sent the samples 1, 2, …
    pub sent: Vec<Span>,
    /// Whether the writer was killed. A killed writer may have sent one more sample than it recorded.
    pub killed: bool,
    /// Whether the writer's unread messages may disappear when it exits. A request needs no response if its client is
    /// gone.
    pub may_drop_at_exit: bool,
    /// When the writer left, or when its container was killed. A reader that joined later may not have found the
    /// writer.
    pub ended: Option<u64>,
    /// When the writer was no longer in the graph. A reader that joined later cannot have found the writer.
    pub gone: Option<u64>,
}

/// A process that read messages on a topic.
#[derive(Clone, Debug)]
pub struct ReceiverLog {
    pub joined: Span,
    /// How many earlier samples the reader gets when it joins.
    pub history: usize,
    /// When the reader began its last take; `None` if it was killed. Samples that were sent later may be missing.
    pub leaving: Option<u64>,
    /// When the reader had exited. It cannot have received anything that was sent later.
    pub left: Option<u64>,
}

/// Which numbers can be the first and the last one that arrived, and whether any must have arrived.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Expected {
    first: RangeInclusive<u64>,
    last: RangeInclusive<u64>,
    some: bool,
}

impl SenderLog {
    /// How many samples were certainly sent before a moment.
    pub fn before(&self, moment: u64) -> u64 {
        self.sent.partition_point(|call| call.end < moment) as u64
    }

    /// How many samples may have been sent before a moment.
    pub fn perhaps_before(&self, moment: u64) -> u64 {
        let written = self.sent.partition_point(|call| call.begin < moment);
        (written + usize::from(self.killed && written == self.sent.len())) as u64
    }
}

impl ReceiverLog {
    fn due(&self, writer: &SenderLog) -> Expected {
        let history = self.history as u64;
        let first = |sent: u64| sent.saturating_sub(history) + 1;
        let first = first(writer.before(self.joined.begin))..=first(writer.perhaps_before(self.joined.end));
        let is_outlived = writer.ended.is_some_and(|ended| self.left.is_none_or(|left| ended < left));
        let least = match self.leaving {
            Some(leaving) if !(writer.may_drop_at_exit && is_outlived) => writer.before(leaving),
            _ => 0,
        };
        let last = least..=writer.perhaps_before(self.left.unwrap_or(u64::MAX));
        let was_there = writer.ended.is_none_or(|ended| self.joined.end < ended);
        let some = was_there && least >= *first.end();
        Expected { first, last, some }
    }

    /// Returns how many samples were dropped, or else what is wrong. `may_drop` tells whether the sample of a number may
    /// have been dropped.
    pub fn judge(&self, writer: &SenderLog, got: &[u64], may_drop: impl Fn(u64) -> bool) -> Result<u64, String> {
        let due = self.due(writer);
        if got.is_empty() && !due.some {
            return Ok(0);
        }
        if writer.gone.is_some_and(|gone| gone < self.joined.begin) {
            return Err(format!("{got:?} arrived from a process that had ended before"));
        }
        if let Some(pair) = got.windows(2).find(|pair| pair[1] <= pair[0]) {
            return Err(format!("{} arrived after {}", pair[1], pair[0]));
        }
        let possible = *due.first.start()..=*due.last.end();
        if let Some(wrong) = got.iter().find(|number| !possible.contains(number)) {
            return Err(format!("{wrong} arrived, but {due:?}"));
        }
        let end = due.last.start() + 1;
        let mut expected = *due.first.end();
        let mut dropped = 0;
        for &arrival in got.iter().chain([&end]) {
            if let Some(number) = (expected..arrival).find(|number| !may_drop(*number)) {
                return Err(format!("{number} is missing, although memory was not short; {due:?}"));
            }
            dropped += arrival.saturating_sub(expected);
            expected = arrival + 1;
        }
        Ok(dropped)
    }
}
