//! The state that all publishers of a topic share.

use crate::ledger::Ledger;
use crate::payload::Payload;
use shoal_bridge_core::losses::Losses;
use shoal_bridge_core::policy::Budget;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::{Counter, Traffic};

const REQUESTED: &str =
    "newer ones have replaced them while a reliable DDS reader was still asking for them. Its link \
                         loses packets, or is too slow";

const UNANSWERED: &str =
    "newer ones have replaced them before a reliable DDS reader acknowledged them. It is stopped, \
                          or its link is down";

pub(super) struct Shared {
    /// The name in the domain.
    pub(super) topic: String,
    pub(super) budget: Budget,
    pub(super) counter: Counter,
    pub(super) buffer: Payload,
    pub(super) ledger: Ledger,
}

impl Shared {
    /// Counts and reports the result of [`review_deliveries`](crate::writer::Writer::review_deliveries).
    pub(super) fn count_undelivered(&self, now: Time, losses: &mut Losses, fates: Traffic) {
        self.counter.add(fates);
        losses.report_unknown(now, &self.topic, fates.unknown, UNANSWERED);
        losses.report(now, &self.topic, fates.dropped, REQUESTED);
    }
}
