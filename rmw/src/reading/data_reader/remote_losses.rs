//! Counts the messages of a remote publisher that never reached its local proxy. The proxy counts them in the registry,
//! and each reader adds them to its lost event.
//!
//! A best-effort reader can notice a loss before the proxy does, because it takes *early copies*: messages that the
//! bridge publishes out of order while it waits for a lost one. The counters here keep such a loss from counting twice.

use shoal_registry::Record;

use super::setup::ReaderSetup;
use crate::values::options::Start;

/// The losses of one proxy that a reader has accounted for: those of `live` messages, and those of `history`.
#[derive(Clone, Copy, Default)]
pub(crate) struct RemoteLosses {
    live: u64,
    history: u64,
    /// The losses from before the reader joined that it still has to count.
    missing_history: u64,
    /// How many messages the reader has received or counted as lost through early copies, ahead of the proxy.
    ahead: u64,
    /// How many losses the proxy has reported whose gaps in the numbering the reader has not reached yet.
    before_gaps: u64,
}

impl RemoteLosses {
    /// For a reader that joins after the proxy, and gets at most `window` messages of its history.
    pub(super) fn at_join(record: Record<'_>, window: u64) -> Self {
        let (live, history) = (record.lost_on_the_way(), record.lost_history());
        let missing_history = record.missing_history().min(window);
        Self { live, history, missing_history, ahead: 0, before_gaps: 0 }
    }

    /// The losses of live messages that the reader has counted, or that came before it joined.
    pub(crate) fn counted(&self) -> u64 {
        self.live
    }

    /// Works like [`counted`](Self::counted) for the losses of history.
    pub(crate) fn counted_history(&self) -> u64 {
        self.history
    }

    /// How many losses the reader has to count since the last call.
    pub(crate) fn take_new(&mut self, record: Record<'_>, setup: &ReaderSetup) -> u64 {
        let live = record.lost_on_the_way().saturating_sub(self.live);
        let history = record.lost_history().saturating_sub(self.history);
        self.live += live;
        self.history += history;
        let known = live.min(self.ahead);
        self.ahead -= known;
        self.before_gaps += live - known;
        let wants_history = setup.start != Start::Now && setup.joined_at > record.history_counted_at();
        let history = if wants_history { history } else { 0 };
        (live - known).saturating_add(history).saturating_add(std::mem::take(&mut self.missing_history))
    }

    /// Called when a best-effort reader receives a message. Returns how many losses before it the proxy has not
    /// reported yet. Call [`take_new`](Self::take_new) first, so that each loss counts once, whoever notices it first.
    pub(super) fn on_message(&mut self, between: MessageGap) -> u64 {
        let Some(gap) = between.gap else {
            self.ahead = 0;
            self.before_gaps = 0;
            return 0;
        };
        let counted = gap.min(self.before_gaps);
        self.before_gaps -= counted;
        if !between.is_early {
            self.ahead = 0;
            return 0;
        }
        self.ahead += gap - counted + 1;
        (gap - counted).saturating_sub(between.replaced)
    }
}

/// The gap between two messages that a reader has received from a remote publisher.
#[derive(Clone, Copy)]
pub(super) struct MessageGap {
    /// How many numbers are missing. `None`: there was no earlier message.
    pub(super) gap: Option<u64>,
    /// How many messages newer ones have replaced meanwhile.
    pub(super) replaced: u64,
    /// The second message is an early copy.
    pub(super) is_early: bool,
}
