//! The messages of a remote publisher that never reached its *proxy*, the publisher by which a bridge represents it.
//! The proxy counts them in its record in the registry, and each reader adds them to its lost event.

use shoal_registry::Record;

use super::setup::ReaderSetup;
use crate::values::options::start::Start;

/// Which losses of one proxy a reader has counted, or need not count.
#[derive(Clone, Copy, Default)]
pub(crate) struct RemoteLosses {
    live: u64,
    history: u64,
    /// The losses from before the reader joined that it still has to count.
    missing_history: u64,
    /// How many messages the reader has got or counted ahead of the proxy's reliable ones, through early copies.
    pub(super) ahead: u64,
}

impl RemoteLosses {
    /// For a reader that joins after the proxy, and gets at most `window` messages of its history.
    pub(super) fn at_join(record: Record<'_>, window: u64) -> Self {
        let (live, history) = (record.lost_on_the_way(), record.lost_history());
        let missing_history = live.saturating_add(history).saturating_sub(record.lost_before_history()).min(window);
        Self { live, history, missing_history, ahead: 0 }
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
        let wants_history = setup.start != Start::Now && setup.joined_at > record.history_counted_at();
        let history = if wants_history { history } else { 0 };
        (live - known).saturating_add(history).saturating_add(std::mem::take(&mut self.missing_history))
    }
}
