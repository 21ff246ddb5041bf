//! Decides which DDS readers get a message that has waited in the bridge, for a rate limit, a slow link or another
//! reader.
//!
//! Suppose that a node publishes a command, the command waits for a second, and a volatile reader appears meanwhile. On
//! plain DDS that reader would not get the old command. So the bridge *restricts* the message to the readers that were
//! there when it was published, and to latched readers.
//!
//! The bridge does not know exactly when a reader appeared. DDS reports when some reader last matched or left a writer,
//! but not which. The reader's [`Relay`], the local subscription that stands in for it, is created up to
//! [`RELAY_DELAY`] later. So the bridge may keep a message from a reader that was there. It also cannot exclude every
//! kind of reader. It warns of both: see [`Backlog::may_have_withheld_wrongly`] and [`Backlog::has_leaked`].

use super::relays::RelayId;
use crate::entity::{ANNOUNCEMENT_DELAY, Guid};
use crate::send_queue::Recipients;
use crate::writer::{Route, Writer};
use shoal_bridge_core::local::outbound::{JoinPoints, NOTABLE_WAIT, Relays};
use shoal_bridge_core::time::Time;
use shoal_rmw::Durability;
use shoal_rmw::tools::{Peeked, Relay};
use std::collections::VecDeque;
use std::time::Duration;

/// At most this many of the times at which readers have matched are kept.
const MAX_MATCHES: usize = 64;

/// The longest time from a reader's match until its relay exists.
const RELAY_DELAY: Duration = ANNOUNCEMENT_DELAY.saturating_mul(2);

fn is_latched(relay: &Relay) -> bool {
    relay.qos().durability == Durability::TransientLocal
}

/// The state for one publisher.
#[derive(Default)]
pub(super) struct Backlog {
    /// When the last message was restricted, and to which readers.
    last: Option<(Time, Recipients)>,
    /// When readers have matched or left the publisher's DDS writer.
    matches: VecDeque<Time>,
    /// When a message was last restricted that had been published between a reader's match and its relay.
    last_uncertain: Option<Time>,
}

impl Backlog {
    /// Adds the writer's last match to `matches`. Call this whenever the publisher has sent something.
    pub(super) fn record_matches(&mut self, writer: &dyn Writer) {
        let Some(matched) = writer.last_match().filter(|it| self.matches.back() != Some(it)) else { return };
        if self.matches.len() == MAX_MATCHES {
            self.matches.pop_front();
        }
        self.matches.push_back(matched);
    }

    /// Call this before a message is written. If a reader has matched while the message waited, restricts the message
    /// to the readers that plain DDS would serve. `join_points` has the publisher's last message before each relay.
    pub(super) fn restrict(
        &mut self,
        now: Time,
        writer: &mut dyn Writer,
        message: &Peeked,
        join_points: &JoinPoints<RelayId>,
        relays: &Relays<RelayId>,
    ) {
        if message.age < NOTABLE_WAIT {
            return;
        }
        let has_new_reader = writer.last_match().is_some_and(|matched| now - matched <= message.age);
        if !has_new_reader {
            return;
        }
        let published = now - message.age;
        if self.matches.iter().any(|matched| (*matched..*matched + RELAY_DELAY).contains(&published)) {
            self.last_uncertain = Some(now);
        }
        let mut recipients = Recipients::default();
        for (id, last_before_join) in join_points {
            if let RelayId::Dds(reader) = id {
                let was_there = *last_before_join < message.sequence;
                recipients.add(*reader, was_there || relays.get(id).is_some_and(is_latched));
            }
        }
        self.last = Some((now, recipients.clone()));
        writer.restrict_next(recipients);
    }

    /// Lets a new reader get the restricted messages only if it is latched. Call this when the reader's relay has been
    /// created, which is a while after the reader has matched the writer.
    pub(super) fn add_reader(&mut self, writer: &dyn Writer, reader: Guid, relay: &Relay) {
        if let Some((_, recipients)) = &mut self.last {
            recipients.add(reader, is_latched(relay));
            writer.add_to_restrictions(reader, is_latched(relay));
        }
    }

    /// Whether a message may just have been kept from a reader that had matched before it was published.
    pub(super) fn may_have_withheld_wrongly(&self, now: Time) -> bool {
        self.last_uncertain.is_some_and(|last_uncertain| now - last_uncertain < RELAY_DELAY)
            && self.last.as_ref().is_some_and(|(_, recipients)| !recipients.excluded.is_empty())
    }

    /// Whether a restricted message may just have reached an excluded reader. The bridge cannot exclude a reader whose
    /// datagrams it cannot read, or a Cyclone DDS reader whose participant has an included reader too.
    pub(super) fn has_leaked(&self, now: Time, writer: &dyn Writer) -> bool {
        let Some((restricted, recipients)) = &self.last else { return false };
        let is_reached = |reader| recipients.reaches(reader) || writer.route(reader) != Route::Visible;
        now - *restricted < RELAY_DELAY && recipients.excluded.iter().any(is_reached)
    }
}
