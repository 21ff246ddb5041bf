//! Decides which readers get a message that has waited in the bridge, for a rate limit, a slow link or another reader.
//!
//! On plain DDS, a volatile reader that has matched meanwhile would not get that message. So the message is
//! *restricted* to the other readers. DDS reports only when some reader matched, and a reader gets its proxy up to two
//! [`ANNOUNCEMENT_DELAY`]s later. The decision can therefore be wrong, and the last two methods detect when to warn.

use super::relays::RelayId;
use crate::entity::{Guid, ANNOUNCEMENT_DELAY};
use crate::send_queue::Recipients;
use crate::writer::{Route, Writer};
use shoal_bridge_core::local::outbound::{JoinPoints, Relays, NOTABLE_WAIT};
use shoal_bridge_core::time::Time;
use shoal_rmw::tools::{Peeked, Relay};
use shoal_rmw::Durability;
use std::collections::VecDeque;

/// At most this many of the times at which readers have matched are kept.
const MAX_MATCHES: usize = 64;

fn is_latched(relay: &Relay) -> bool {
    relay.qos().durability == Durability::TransientLocal
}

#[derive(Default)]
pub(super) struct Backlog {
    /// When the last message was restricted, and to which readers.
    last: Option<(Time, Recipients)>,
    matches: VecDeque<Time>,
    /// When a message was last restricted that had been published between a reader's match and its proxy.
    last_uncertain: Option<Time>,
}

impl Backlog {
    /// Call this whenever the publisher has sent something.
    pub(super) fn record_matches(&mut self, writer: &dyn Writer) {
        let Some(matched) = writer.last_match().filter(|it| self.matches.back() != Some(it)) else { return };
        if self.matches.len() == MAX_MATCHES {
            self.matches.pop_front();
        }
        self.matches.push_back(matched);
    }

    /// Call this before a message is written. If a reader has matched while the message waited, restricts the message
    /// to the readers that plain DDS would serve.
    pub(super) fn restrict(
        &mut self,
        now: Time,
        writer: &mut dyn Writer,
        message: &Peeked,
        join_points: &JoinPoints<RelayId>,
        relays: &Relays<RelayId>,
    ) {
        if message.age < NOTABLE_WAIT || writer.last_match().is_none_or(|matched| now - matched > message.age) {
            return;
        }
        let published = now - message.age;
        if self.matches.iter().any(|matched| (*matched..*matched + 2 * ANNOUNCEMENT_DELAY).contains(&published)) {
            self.last_uncertain = Some(now);
        }
        let mut recipients = Recipients::default();
        for (id, joined) in join_points {
            if let RelayId::Dds(reader) = id {
                recipients.add(*reader, *joined < message.sequence || relays.get(id).is_some_and(is_latched));
            }
        }
        self.last = Some((now, recipients.clone()));
        writer.restrict_next(recipients);
    }

    /// Call this when a reader's proxy has been created, which is a while after the reader has matched the writer.
    pub(super) fn add_reader(&mut self, writer: &dyn Writer, reader: Guid, relay: &Relay) {
        if let Some((_, recipients)) = &mut self.last {
            recipients.add(reader, is_latched(relay));
            writer.add_to_restrictions(reader, is_latched(relay));
        }
    }

    /// Whether a message may just have been kept from a reader that had matched before it was published.
    pub(super) fn may_have_withheld_wrongly(&self, now: Time) -> bool {
        self.last_uncertain.is_some_and(|last_uncertain| now - last_uncertain < 2 * ANNOUNCEMENT_DELAY)
            && self.last.as_ref().is_some_and(|(_, recipients)| !recipients.excluded.is_empty())
    }

    /// Whether a restricted message may just have reached an excluded reader.
    pub(super) fn has_leaked(&self, now: Time, writer: &dyn Writer) -> bool {
        let Some((restricted, recipients)) = &self.last else { return false };
        now - *restricted < 2 * ANNOUNCEMENT_DELAY
            && recipients
                .excluded
                .iter()
                .any(|reader| recipients.reaches(reader) || writer.route(reader) != Route::Visible)
    }
}
