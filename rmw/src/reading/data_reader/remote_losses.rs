//! Counts the messages that were lost between a publisher on another computer and its proxy, the local publisher
//! through which a bridge passes the messages on. The proxy keeps the totals in the registry. Each reader remembers the
//! totals that it has seen, and adds what is new to its lost event.
//!
//! A best-effort reader can notice a loss before the proxy does. Suppose that message 5 is missing. While the bridge
//! still waits for 5, it publishes 6 out of order, as an [early copy](super::duplicates). The reader takes 6, and
//! counts the gap. Later the bridge gives up, and the proxy counts 5 too. The reader must not count 5 again, whichever
//! of the two comes first.

use shoal_registry::ProxyLosses;

use super::setup::ReaderSetup;
use crate::values::options::Start;

/// The losses of one proxy that one reader has accounted for.
#[derive(Clone, Copy, Default)]
pub(crate) struct RemoteLosses {
    /// The proxy's total of lost live messages, when the reader last checked.
    live: u64,
    /// The proxy's total of lost messages of a latched history, when the reader last checked.
    history: u64,
    /// The messages that the history already lacked when the reader joined, until the reader has counted them.
    missing_history: u64,
    /// The reader was first: it has taken these messages as early copies, or has counted them in a gap. The proxy may
    /// still report them as lost.
    seen_before_proxy: u64,
    /// The proxy was first: it has reported these losses, and the reader has not reached their gaps yet.
    counted_before_gap: u64,
}

impl RemoteLosses {
    /// For a reader that joins after the proxy, and gets at most `window` messages of its history.
    pub(super) fn at_join(losses: &ProxyLosses, window: u64) -> Self {
        let live = losses.lost_on_the_way();
        let history = losses.lost_history();
        let missing_history = losses.missing_history(live, history).min(window);
        Self { live, history, missing_history, ..Self::default() }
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
    pub(crate) fn take_new(&mut self, losses: &ProxyLosses, setup: &ReaderSetup) -> u64 {
        let live = self.take_live(losses);
        let history = self.take_history(losses, setup);
        live.saturating_add(history)
    }

    fn take_live(&mut self, losses: &ProxyLosses) -> u64 {
        let reported = losses.lost_on_the_way().saturating_sub(self.live);
        self.live += reported;
        let already_seen = reported.min(self.seen_before_proxy);
        self.seen_before_proxy -= already_seen;
        let new = reported - already_seen;
        self.counted_before_gap += new;
        new
    }

    fn take_history(&mut self, losses: &ProxyLosses, setup: &ReaderSetup) -> u64 {
        let reported = losses.lost_history().saturating_sub(self.history);
        self.history += reported;
        let wants_history = setup.start != Start::Now && setup.joined_at > losses.history_counted_at();
        let new = if wants_history { reported } else { 0 };
        new.saturating_add(std::mem::take(&mut self.missing_history))
    }

    /// Called when a best-effort reader receives a message. Returns how many losses before it the proxy has not
    /// reported yet. Call [`take_new`](Self::take_new) first, so that each loss counts once, whoever notices it first.
    pub(super) fn on_message(&mut self, between: MessageGap) -> u64 {
        let Some(gap) = between.gap else {
            self.seen_before_proxy = 0;
            self.counted_before_gap = 0;
            return 0;
        };
        let already_counted = gap.min(self.counted_before_gap);
        self.counted_before_gap -= already_counted;
        if !between.is_early {
            // A message in order shows that the proxy has caught up with the reader.
            self.seen_before_proxy = 0;
            return 0;
        }
        let new = gap - already_counted;
        // The early copy itself is seen too.
        self.seen_before_proxy += new + 1;
        new.saturating_sub(between.replaced)
    }
}

/// The gap between two messages that a reader has received from a remote publisher.
#[derive(Clone, Copy)]
pub(super) struct MessageGap {
    /// How many sequence numbers are missing. `None`: there was no earlier message.
    pub(super) gap: Option<u64>,
    /// How many messages of any publisher the reader has skipped meanwhile for its depth or bounds. They are not lost.
    pub(super) replaced: u64,
    /// The second message is an early copy.
    pub(super) is_early: bool,
}
