//! The messages of a remote publisher that never reached its proxy, the publisher by which a bridge represents it.
//! The proxy counts them in its record in the registry, and each reader adds them to its lost event.

use shoal_registry::Record;

use super::setup::ReaderSetup;
use crate::values::options::Start;

/// Which losses of one proxy a reader has counted, or need not count.
#[derive(Clone, Copy, Default)]
pub(crate) struct RemoteLosses {
    live: u64,
    history: u64,
    /// The losses from before the reader joined that it still has to count.
    missing_history: u64,
    /// How many messages the reader has got or counted ahead of the proxy's reliable ones, through early copies.
    ahead: u64,
    /// How many of the proxy's losses the reader has counted before it has come to their gaps.
    before_gaps: u64,
}

impl RemoteLosses {
    /// For a reader that joins after the proxy, and gets at most `window` messages of its history.
    pub(super) fn at_join(record: Record<'_>, window: u64) -> Self {
        let (live, history) = (record.lost_on_the_way(), record.lost_history());
        let missing_history = live.saturating_add(history).saturating_sub(record.lost_before_history()).min(window);
        Self { live, history, missing_history, ahead: 0, before_gaps: 0 }
    }

    /// The losses of live messages that the reader has counted, or that came before it joined.
    pub(crate) fn counted(&self) -> u64 {
        self.live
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

    /// A best-effort reader has come to a message. Returns how many losses it has to count that the proxy has not
    /// reported. Call [`take_new`](Self::take_new) first, so that each gap counts once, whichever shows it first.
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

/// What lies between two messages that a reader has got from a remote publisher.
#[derive(Clone, Copy)]
pub(super) struct MessageGap {
    /// How many numbers are missing. `None`: there was no earlier message.
    pub(super) gap: Option<u64>,
    /// How many messages newer ones have replaced meanwhile.
    pub(super) replaced: u64,
    /// The second message is an early copy.
    pub(super) is_early: bool,
}
