//! One topic on its way out of the domain: the relays of its remote subscriptions, and the local publishers that match
//! them. Each message is sent once, however many relays read it.
//!
//! A *relay* is the local reader that represents a remote subscription. It reads a publisher's ring without taking
//! anything, and reports two sequence numbers in the publisher's table of acknowledgements:
//!
//! - what the remote subscription has *taken*. Flush, lag, credit and back-pressure depend on this number.
//! - what has *arrived* on the remote computer. For a reliable subscription, the publisher keeps the messages after
//!   this number as its *backlog*.
//!
//! So a bridge resends messages from the publisher's ring, which survives a crash of the bridge. But while the bridge
//! is dead, a publisher keeps no volatile messages for a remote subscription that appeared after the publisher's last
//! message. Those messages count as lost.
//!
//! Relays use a reader's marks, hazards and tables, and so add no memory-order edge.

use super::stream::Ring;
use crate::losses::Losses;
use crate::time::Time;
use crate::traffic::{Counter, Traffic};
use shoal_rmw::tools::{PublisherProgress, Relay};
use shoal_rmw::{Gid, Qos, Result};
use std::collections::btree_map::{BTreeMap, Entry};
use std::time::Duration;

/// A message that has waited longer than this is withheld from the volatile subscriptions that have joined meanwhile.
/// Shorter waits do not matter, because discovery makes the start of a subscription uncertain by about this time.
pub const NOTABLE_WAIT: Duration = Duration::from_millis(100);

/// What a bridge logs if it cannot keep such a message from a subscription.
pub const BACKLOG_WARNING: &str = "a new volatile subscription may get messages from before its start, which have waited \
                                   for a rate limit, a slow link or another subscription. Set max-age if they are commands";

/// The reason for the loss of messages whose publisher [was freed](Relay::is_freed).
pub const BEYOND_BUDGET: &str = "too many of their publishers have ended before the bridge read them";

/// The relays of a topic, by the IDs of the remote subscriptions.
pub type Relays<Id> = BTreeMap<Id, Relay>;

/// The remote subscriptions that match a publisher, each with the last message before it joined.
pub type JoinPoints<Id> = BTreeMap<Id, u64>;

/// A local publisher, as the relays of its topic see it.
pub struct LocalPublisher<Id> {
    /// How much the publisher has sent so far.
    pub progress: PublisherProgress,
    /// The publisher's QoS profile.
    pub qos: Qos,
    /// The remote subscriptions that match the publisher.
    pub join_points: JoinPoints<Id>,
}

impl<Id: Ord + Copy> LocalPublisher<Id> {
    /// The relays that match this publisher.
    pub fn relays<'a, 'b>(&'b self, all: &'a Relays<Id>) -> impl Iterator<Item = &'a Relay> + use<'a, 'b, Id> {
        self.join_points.keys().filter_map(|reader| all.get(reader))
    }

    /// The publisher's stream. `None`: no relay matches.
    pub fn ring<'a>(&'a self, all: &'a Relays<Id>) -> Option<Ring<'a>> {
        Some(Ring { progress: &self.progress, relay: self.relays(all).next()? })
    }

    /// Reports to the publisher how far each subscription has taken the messages, and how far they have arrived on its
    /// computer. `progress` returns these two numbers, or `None` if they are not known yet.
    pub fn confirm(&self, all: &Relays<Id>, mut progress: impl FnMut(Id) -> Option<(u64, u64)>) {
        for reader in self.join_points.keys() {
            if let (Some(relay), Some((taken, arrived))) = (all.get(reader), progress(*reader)) {
                relay.confirm(self.progress.slot, taken, arrived);
            }
        }
    }

    /// Stops reading the publisher, which then neither waits nor keeps messages for the relays.
    pub fn forget(&self, all: &Relays<Id>) {
        for relay in self.relays(all) {
            relay.forget(self.progress.slot);
        }
    }
}

/// What a bridge keeps for sending the messages of one local publisher.
pub trait Sending<Id> {
    /// The state for a publisher of which nothing was sent.
    fn new(publisher: LocalPublisher<Id>) -> Self;
    /// The publisher that was passed to [`new`](Self::new).
    fn publisher(&mut self) -> &mut LocalPublisher<Id>;
}

/// The relays of one topic, and a `T` for each local publisher that matches one of them.
pub struct Outbound<Id, T> {
    /// Relays are added with [`insert`](Self::insert), and removed with [`remove`](Self::remove).
    pub relays: Relays<Id>,
    /// By the publishers' GIDs. The caller removes a publisher after it has called [`LocalPublisher::forget`].
    pub publications: BTreeMap<Gid, T>,
    /// How many messages were lost because their publishers left unread, and how many of them were reported.
    lost: u64,
    reported: u64,
    /// For each relay, the value of `reported` at its first poll. A relay counts only its own later losses. All relays
    /// miss the same messages, so `lost` is the maximum of these sums.
    lost_before: BTreeMap<Id, u64>,
    losses: Losses,
}

impl<Id, T> Default for Outbound<Id, T> {
    fn default() -> Self {
        Self {
            relays: Relays::new(),
            publications: BTreeMap::new(),
            lost: 0,
            reported: 0,
            lost_before: BTreeMap::new(),
            losses: Losses::default(),
        }
    }
}

impl<Id: Ord + Copy, T: Sending<Id>> Outbound<Id, T> {
    /// Adds the relay of a subscription, or replaces it. Before replacing a relay, the caller has to poll.
    pub fn insert(&mut self, reader: Id, relay: Relay) {
        self.relays.insert(reader, relay);
        self.lost_before.remove(&reader);
    }

    /// Whether a [`poll`](Self::poll) would find something.
    pub fn has_changes(&self) -> bool {
        self.relays.values().any(Relay::has_changes)
    }

    /// Reads the progress of the local publishers. Calls `on_match` for each new pair of a subscription and a
    /// publisher, after it has recorded the join point. Returns false if nothing has changed.
    ///
    /// # Errors
    /// The context was shut down.
    pub fn poll(&mut self, mut on_match: impl FnMut(Id, &Relay, &mut T)) -> Result<bool> {
        let mut polled = Vec::new();
        for (reader, relay) in self.relays.iter_mut().filter(|(_, relay)| relay.has_changes()) {
            let lost_before = *self.lost_before.entry(*reader).or_insert(self.reported);
            polled.extend(relay.poll()?.into_iter().map(|progress| (*reader, progress)));
            self.lost = self.lost.max(lost_before + relay.lost());
        }
        // Create or update the state of each publisher, and record a join point for each newly matched subscription.
        for &(reader, progress) in &polled {
            let new = |qos| T::new(LocalPublisher { progress, qos, join_points: JoinPoints::new() });
            let relay = &self.relays[&reader];
            let offered = || relay.qos_of(progress.slot).unwrap_or(*relay.qos());
            let publication = self.publications.entry(progress.gid).or_insert_with(|| new(offered()));
            let publisher = publication.publisher();
            let mut readers = Vec::new();
            if progress.journal.is_some() && publisher.progress.journal.is_none() {
                // The publisher has started a journal before its first message. That changes all sequence numbers, so
                // its subscriptions join again.
                readers.extend(publisher.join_points.keys());
                *publication = new(publisher.qos);
            }
            publication.publisher().progress.update(progress);
            for reader in readers.into_iter().chain([reader]) {
                let join_points = &mut publication.publisher().join_points;
                let Some(relay) = self.relays.get(&reader) else { continue };
                if let Entry::Vacant(join_point) = join_points.entry(reader) {
                    join_point.insert(progress.bound);
                    on_match(reader, relay, publication);
                }
            }
        }
        Ok(!polled.is_empty())
    }

    /// Counts and reports the losses that [`poll`](Self::poll) has found, and returns their number. `topic` is the name
    /// in the domain.
    pub fn report_losses(&mut self, now: Time, topic: &str, counter: &Counter) -> u64 {
        let lost = self.lost - self.reported;
        self.reported = self.lost;
        if lost > 0 {
            counter.add(Traffic::dropped(lost));
            self.report_freed(now, topic, lost);
        }
        lost
    }

    /// Reports, without counting them, messages that were lost because their publisher [was freed](Relay::is_freed).
    pub fn report_freed(&mut self, now: Time, topic: &str, count: u64) {
        self.losses.report(now, topic, count, BEYOND_BUDGET);
    }

    /// Removes a subscription. Returns the publishers that no subscription matches any more.
    pub fn remove(&mut self, reader: Id) -> Vec<T> {
        self.relays.remove(&reader);
        self.lost_before.remove(&reader);
        let mut unmatched = Vec::new();
        for (gid, publication) in &mut self.publications {
            let join_points = &mut publication.publisher().join_points;
            join_points.remove(&reader);
            if join_points.is_empty() {
                unmatched.push(*gid);
            }
        }
        unmatched.iter().filter_map(|gid| self.publications.remove(gid)).collect()
    }
}
