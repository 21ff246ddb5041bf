//! The state that all publishers of a topic share.

use crate::deliveries::Doubt;
use crate::entity::{peer_name, Guid};
use crate::ledger::Ledger;
use crate::payload::Payload;
use crate::writer::Writer;
use shoal_bridge_core::losses::Losses;
use shoal_bridge_core::policy::Budget;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::{Counter, Traffic};

pub(super) struct Shared {
    /// The name in the domain.
    pub(super) topic: String,
    pub(super) budget: Budget,
    pub(super) counter: Counter,
    pub(super) buffer: Payload,
    pub(super) ledger: Ledger,
}

impl Shared {
    /// Reads the acknowledgements of these reliable readers, and reports the messages that they may have lost.
    pub(super) fn review_deliveries(&self, now: Time, writer: &mut dyn Writer, readers: &[Guid], losses: &mut Losses) {
        let review = writer.review_deliveries(now, readers);
        self.counter.add(Traffic { unknown: review.unknown, ..Traffic::default() });
        for Doubt { reader, is_silent } in review.doubts {
            let place = writer.host(&reader).map_or_else(|| peer_name(reader.participant()), |host| host.to_string());
            let sign = if is_silent { "does not answer" } else { "has asked for some of them again" };
            let reason = format!(
                "newer ones have replaced them before a reliable DDS reader at {place} acknowledged them. The reader \
                 {sign}"
            );
            losses.report_doubt(reader.0, now, &self.topic, reason);
        }
    }
}
