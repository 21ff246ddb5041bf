//! Sends the messages of one local publisher to the matching subscriptions of one site: as a feed to another bridge, or
//! as plain samples to `rmw_zenoh_cpp`. Also confirms to the publisher, through the relays, how far the remote
//! subscriptions have progressed, so that it can release messages.
//!
//! Messages are read from the publisher's ring. `local.join_points` has, for each remote subscription, the publisher's
//! last message before that subscription joined. `history(qos)` is the depth of a latched history, and 0 if volatile.

use super::sample_sender::{SampleSender, Turn};
use crate::error::Result;
use crate::format::frame::{self, Frame, FrameBody, Id, Offer, Position, Site};
use crate::format::token::{self, Token};
use crate::link::outbox::priorities;
use crate::routes::exports::Exports;
use shoal_bridge_core::local::cursor::Limits;
use shoal_bridge_core::local::outbound::{BACKLOG_WARNING, LocalPublisher, Relays, Sending};
use shoal_bridge_core::local::stream::Ring;
use shoal_bridge_core::memory::history;
use shoal_bridge_core::policy::{Congestion, Policy};
use shoal_bridge_core::time::{Time, now, span};
use shoal_bridge_core::traffic::Traffic;
use shoal_bridge_feed::interface::{Step, TooLong};
use shoal_bridge_feed::path::Path;
use shoal_bridge_feed::sender::{FeedSender, UdpFallback};
use shoal_rmw::tools::{Relay, is_lossless, kept};
use shoal_rmw::{Context, History, KeyFields, Qos, Reliability};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

/// How long after a refusal the feed is offered again.
const REOFFER_INTERVAL: Duration = Duration::from_secs(10);

/// A reliable message that is younger than this is sent even beyond the depth, so an idle link loses no burst.
const BURST: Duration = Duration::from_millis(20);

const SHARED_QUEUE: &str = "old messages cross for a subscription with a deep queue, such as a recorder, and the other \
                            subscriptions of its computer get them too. Set max-age if they are commands";

/// One topic at one site.
pub(super) struct Destination {
    /// The site. `None`: the subscriptions run on `rmw_zenoh_cpp`.
    pub(super) site: Option<Site>,
    /// The name of the site in the log.
    pub(super) peer: String,
    /// The name of the topic in the domain.
    pub(super) name: String,
    /// The Zenoh key of the topic.
    pub(super) key: String,
    /// The liveliness token of one of the subscriptions.
    pub(super) token: Token,
    pub(super) context: Arc<Context>,
}

impl Destination {
    fn key_fields(&self) -> Option<KeyFields> {
        self.context.key_fields(&self.name, &self.token.endpoint.as_ref()?.endpoint().type_info())
    }
}

enum Transport {
    /// The transport is not chosen yet, usually because the bridge has not seen the publisher in the graph yet.
    Unknown,
    /// The allow and deny rules of this bridge keep the publisher from being sent to the network.
    Hidden,
    /// The rules of the remote bridge refuse the publisher. The feed is offered again at this time.
    Refused(Time),
    Feed(Id, Box<FeedSender>),
    Samples(Box<SampleSender>),
}

pub(super) struct Publication {
    local: LocalPublisher<Id>,
    /// How many days the publisher had ended before the subscriptions joined.
    days: u64,
    limits: Limits,
    transport: Transport,
    /// The relays have new progress to confirm to the publisher.
    must_confirm: bool,
    /// The publisher no longer has to keep the messages up to this sequence number.
    released: u64,
    has_looked_up_keys: bool,
    /// How many drops were not caused by the link, and are in no receipt yet: messages that exceeded the receiver's
    /// quota, or were published before its first answer.
    dropped_not_by_link: u64,
}

impl Sending<Id> for Publication {
    fn new(local: LocalPublisher<Id>) -> Self {
        let days = local.progress.days_before;
        Self {
            local,
            days,
            limits: Limits::default(),
            transport: Transport::Unknown,
            must_confirm: false,
            released: 0,
            has_looked_up_keys: false,
            dropped_not_by_link: 0,
        }
    }

    fn publisher(&mut self) -> &mut LocalPublisher<Id> {
        &mut self.local
    }
}

impl Publication {
    /// Records that a subscription has matched the publisher. `arrived` is how far an earlier bridge had delivered the
    /// publisher's messages, if it recorded that.
    pub(super) fn join(&mut self, reader: Id, arrived: Option<Position>) {
        self.must_confirm = true;
        let Some(arrived) = arrived else { return };
        self.local.join_points.insert(reader, arrived.sequence);
        if matches!(self.transport, Transport::Unknown) {
            self.days = arrived.days;
        }
    }

    /// Makes the next `confirm` report the progress again. Call this when a subscription has left.
    pub(super) fn confirm_again(&mut self) {
        self.must_confirm = true;
    }

    /// Resumes sending after the site has become reachable again.
    pub(super) fn resume(&mut self) {
        self.must_confirm = true;
        match &mut self.transport {
            Transport::Feed(_, feed) => {
                feed.on_reachable(UdpFallback::None);
                feed.offer_again();
            }
            Transport::Refused(_) => {
                // The subscriptions start again as if they had joined now.
                for bound in self.local.join_points.values_mut() {
                    *bound = self.local.progress.head;
                }
                self.transport = Transport::Unknown;
            }
            Transport::Unknown | Transport::Hidden | Transport::Samples(_) => {}
        }
    }

    /// The position up to which the site needs no more messages.
    pub(super) fn arrived(&self) -> Option<Position> {
        let start = Position { number: 0, sequence: *self.local.join_points.values().min()?, days: self.days };
        match &self.transport {
            Transport::Feed(_, feed) => feed.arrived().or(Some(start)),
            Transport::Unknown => Some(start),
            Transport::Hidden | Transport::Refused(_) | Transport::Samples(_) => None,
        }
    }

    /// The ID of the journal that keeps the publisher's messages on disk, and the last sequence number that earlier
    /// publishers wrote to that journal. `None`: the publisher has no journal.
    pub(super) fn journal(&self) -> Option<(u64, u64)> {
        Some((self.local.progress.journal?, self.local.progress.base))
    }

    /// Drops the messages that wait for `rmw_zenoh_cpp`, except for the latched history.
    pub(super) fn drop_backlog(&mut self) {
        if let Transport::Samples(sender) = &mut self.transport {
            sender.cursor.drop_to(self.local.progress.head.saturating_sub(history(&self.local.qos)));
        }
    }

    pub(super) fn feed(&self) -> Option<Id> {
        match self.transport {
            Transport::Feed(id, _) => Some(id),
            _ => None,
        }
    }

    pub(super) fn has_left(&self) -> bool {
        self.local.progress.has_left
    }

    /// See [`Relay::is_freed`].
    pub(super) fn is_freed(&self, relays: &Relays<Id>) -> bool {
        self.local.relays(relays).any(|relay| relay.is_freed(self.local.progress.slot))
    }

    /// See [`FeedSender::add_losses`]. Returns false if the publisher has no feed.
    pub(super) fn add_losses(&mut self, count: u64) -> bool {
        let Transport::Feed(_, feed) = &mut self.transport else { return false };
        feed.add_losses(count)
    }

    pub(super) fn unanswered_since(&self) -> Option<Time> {
        let Transport::Feed(_, feed) = &self.transport else { return None };
        feed.unanswered_since()
    }

    pub(super) fn on_reachable(&mut self, fallback: UdpFallback) {
        if let Transport::Feed(_, feed) = &mut self.transport {
            feed.on_reachable(fallback);
        }
    }

    /// Handles a frame from the receiver of the feed. Returns the message and byte counts that it confirms.
    pub(super) fn on_frame(&mut self, now: Time, frame: Frame, relays: &Relays<Id>, path: &mut Path) -> Traffic {
        self.must_confirm = true;
        let relay = self.local.relays(relays).next();
        match (&mut self.transport, frame.body, relay) {
            (transport, FrameBody::Refuse, _) => *transport = Transport::Refused(now + REOFFER_INTERVAL),
            (Transport::Feed(_, feed), body, Some(relay)) => {
                let stream = &Ring { progress: &self.local.progress, relay };
                let step = Step { now, stream, join_points: &mut self.local.join_points, path, limits: self.limits };
                return feed.on_frame(step, frame.round, body);
            }
            _ => {}
        }
        Traffic::default()
    }

    /// Of the `dropped` messages that a receipt reports, returns how many were dropped because the link was too slow.
    pub(super) fn dropped_by_link(&mut self, dropped: u64) -> u64 {
        let dropped_not_by_link = self.dropped_not_by_link.min(dropped);
        self.dropped_not_by_link -= dropped_not_by_link;
        dropped - dropped_not_by_link
    }

    /// Whether `send` has to be called in each pass of the main loop: the transport is not chosen yet, or messages for
    /// `rmw_zenoh_cpp` are waiting, for example for room on the link.
    pub(super) fn needs_polling(&self) -> bool {
        match &self.transport {
            Transport::Unknown => true,
            Transport::Samples(sender) => sender.cursor.sequence < self.local.progress.head,
            Transport::Hidden | Transport::Refused(_) | Transport::Feed(..) => false,
        }
    }

    /// Sends the pending messages, and returns the time at which to call again. The transport is chosen first, once
    /// `exports` (the local entities that the bridge has seen) has the publisher, or the publisher has left.
    pub(super) fn send(
        &mut self,
        turn: &mut Turn<'_>,
        destination: &Destination,
        exports: &Exports,
    ) -> Result<Option<Time>> {
        let relays = turn.relays;
        let Some(relay) = self.local.relays(relays).next() else { return Ok(None) };
        if matches!(self.transport, Transport::Refused(until) if until <= turn.now) {
            self.resume();
        }
        self.limits = self.limits(&turn.budget.policy, relays);
        if matches!(self.transport, Transport::Unknown)
            && (exports.knows(&self.local.progress.gid) || self.local.progress.has_left)
        {
            self.transport = self.find_transport(turn, destination, exports, relay)?;
            self.must_confirm = true;
            self.has_looked_up_keys = false;
        }
        self.find_keys(destination);
        let stream = &Ring { progress: &self.local.progress, relay };
        match (&mut self.transport, destination.site) {
            (Transport::Feed(id, feed), Some(site)) => {
                let step = Step {
                    now: turn.now,
                    stream,
                    join_points: &mut self.local.join_points,
                    path: turn.path,
                    limits: self.limits,
                };
                let mut frames = Vec::new();
                let priorities = priorities(&turn.budget.policy, history(&self.local.qos) > 0);
                let next = feed.poll(step, turn.budget, &mut frames);
                for frame in frames {
                    turn.outbox.send(site, *id, frame, priorities);
                }
                // Count or log what the feed has noticed since the last call.
                self.dropped_not_by_link += feed.take_dropped_at_start();
                for TooLong { length, longest } in feed.take_too_long() {
                    self.dropped_not_by_link += 1;
                    turn.outbox.links.rejections.withhold_message(
                        &destination.peer,
                        longest,
                        &destination.name,
                        length,
                    );
                }
                if feed.take_sent_stale() {
                    turn.outbox.links.warn_once(format!("{:?}: {SHARED_QUEUE}", destination.name));
                }
                if feed.take_lost_receiver() {
                    log::warn!(
                        "{} has begun {:?} again, probably after a restart. Messages that had arrived there count as \
                         taken, although a subscription may not have taken them yet",
                        destination.peer,
                        destination.name
                    );
                }
                self.must_confirm |= feed.shares_work();
                Ok(next?)
            }
            (Transport::Samples(sender), _) => {
                let before = sender.cursor.sequence;
                let next = sender.send(turn, stream, &self.limits)?;
                self.must_confirm |= sender.cursor.sequence != before;
                if sender.first_late.take().is_some_and(|late| self.precedes_volatile_subscription(late, relays)) {
                    turn.outbox.links.warn_once(format!("{:?}: {BACKLOG_WARNING}", destination.name));
                }
                Ok(next)
            }
            (Transport::Refused(until), _) => {
                self.must_confirm = true;
                Ok(Some(*until))
            }
            _ => Ok(None),
        }
    }

    /// Gives the feed the key fields of the type, once the publisher turns out to have keys.
    fn find_keys(&mut self, destination: &Destination) {
        let Transport::Feed(_, feed) = &mut self.transport else { return };
        if !self.local.progress.is_keyed || self.has_looked_up_keys {
            return;
        }
        self.has_looked_up_keys = true;
        if let Some(keys) = destination.key_fields() {
            feed.set_keys(keys);
        }
    }

    /// Whether a volatile subscription has joined after this message was published.
    fn precedes_volatile_subscription(&self, sequence: u64, relays: &Relays<Id>) -> bool {
        let mut later = self.local.join_points.iter().filter(|(_, joined)| **joined >= sequence);
        later.any(|(reader, _)| relays.get(reader).is_some_and(|relay| history(relay.qos()) == 0))
    }

    /// Derives from the QoS and the user's policy which messages have to be sent. A stream is complete if all of them
    /// do. Otherwise, as with KEEP_LAST in DDS, only the newest ones wait, up to the deepest queue of both sides.
    fn limits(&self, policy: &Policy, relays: &Relays<Id>) -> Limits {
        let requested = || self.local.relays(relays).map(Relay::qos);
        let is_reliable = requested().any(|qos| qos.reliability == Reliability::Reliable);
        let offers_all = self.local.qos.history == History::KeepAll || self.local.progress.journal.is_some();
        let keeps_all = offers_all || requested().any(is_lossless);
        let is_replaceable = !offers_all && policy.congestion != Some(Congestion::Block);
        let is_complete = policy.congestion == Some(Congestion::Block)
            || (is_reliable && keeps_all && !policy.drops())
            || (is_lossless(&self.local.qos) && requested().any(is_lossless));
        // The publisher's own depth counts only for reliable subscriptions. With a rate limit, the depth is 1.
        let offered = (is_reliable && !policy.drops()).then_some(&self.local.qos);
        let deepest = requested().chain(offered).map(|qos| kept(qos.history, qos.depth)).max();
        let depth = if policy.is_limited() { 1 } else { deepest.unwrap_or(1) };
        let newest = (!is_complete).then_some(history(&self.local.qos).max(depth.into()));
        // The depth that would apply if this were the only subscription.
        let wanted_alone = |qos: &Qos| {
            let offered = offered.filter(|_| qos.reliability == Reliability::Reliable);
            offered.into_iter().chain([qos]).map(|qos| u64::from(kept(qos.history, qos.depth))).max()
        };
        let shallowest = requested().filter_map(wanted_alone).min();
        Limits {
            newest,
            offered: is_replaceable.then(|| kept(self.local.qos.history, self.local.qos.depth).max(1).into()),
            shallowest: shallowest.filter(|_| requested().filter_map(wanted_alone).max() != shallowest),
            max_age: policy.max_age,
            burst: offered.map(|_| BURST),
            is_best_effort: !is_reliable,
            needs_ages: requested().any(|qos| span(qos.lifespan).is_some()),
        }
    }

    /// Chooses `Hidden` if the rules hide the publisher, a feed for another bridge, and samples for `rmw_zenoh_cpp`.
    fn find_transport(
        &self,
        turn: &Turn<'_>,
        destination: &Destination,
        exports: &Exports,
        relay: &Relay,
    ) -> Result<Transport> {
        let joined = self.local.join_points.values().copied().min().unwrap_or(0);
        let Some(sender) = exports.sender(&self.local.progress.gid, &destination.token, self.local.qos) else {
            if !exports.knows(&self.local.progress.gid) && self.local.progress.head > joined {
                turn.outbox.links.warn_once(format!(
                    "{:?}: the messages of a publisher that has ended at once do not cross, because a rule may deny \
                     its unknown node",
                    destination.name
                ));
            }
            return Ok(Transport::Hidden);
        };
        let kept = history(&self.local.qos);
        let reads_journal = |relay: &Relay| is_lossless(relay.qos()) && history(relay.qos()) > 0;
        if self.local.progress.journal.is_some() && joined > kept && self.local.relays(turn.relays).any(reads_journal) {
            turn.outbox.links.warn_once(format!(
                "a remote late joiner of {:?} gets only the last {kept} messages of its journal",
                destination.name
            ));
        }
        if destination.site.is_some() {
            let id = frame::id(&token::gid(&sender.token));
            // Successive publishers of a journal are one stream. `round` numbers the attempts to run the feed, and
            // starts at random so that it differs from the rounds of other bridges.
            let origin = self.local.progress.journal.unwrap_or(id) as u32;
            let offer = Offer { token: sender.token, origin, lease: None, keys: None };
            let round = RandomState::new().hash_one(());
            return Ok(Transport::Feed(id, Box::new(FeedSender::new(offer, self.local.qos, self.days, round as u32))));
        }
        let stream = Ring { progress: &self.local.progress, relay };
        let wants_history = self.local.relays(turn.relays).any(|relay| history(relay.qos()) > 0);
        if wants_history && kept > 0 && turn.budget.policy.is_limited() {
            turn.outbox.links.warn_once(format!(
                "{:?}: a subscription on rmw_zenoh_cpp fetches the history, which rate= and bytes= do not limit",
                destination.name
            ));
        }
        Ok(Transport::Samples(Box::new(SampleSender::new(
            turn,
            (&destination.key, sender),
            &stream,
            joined,
            wants_history,
        )?)))
    }

    /// Confirms the progress of the remote subscriptions to the publisher. Returns false if nothing more will be sent.
    pub(super) fn confirm(&mut self, relays: &Relays<Id>) -> bool {
        let (head, has_left) = (self.local.progress.head, self.local.progress.has_left);
        let is_over = match &self.transport {
            Transport::Unknown => false,
            Transport::Hidden => true,
            Transport::Feed(_, feed) => feed.is_over(),
            Transport::Refused(_) => has_left,
            Transport::Samples(sender) => has_left && sender.cursor.sequence >= head,
        };
        // The publisher need not keep the messages that KEEP_LAST would drop anyway, even while the link is down.
        // But it keeps all of them while the feed is waiting for its first answer, for up to a second.
        let replaced = match (&mut self.transport, self.local.ring(relays)) {
            (Transport::Feed(_, feed), _) if feed.starting_for(now()).is_some() => 0,
            (Transport::Feed(_, feed), Some(ring)) => feed.replaced(&ring, &self.local.join_points, self.limits.newest),
            _ => self.limits.newest.map_or(0, |newest| head.saturating_sub(newest)),
        };
        if is_over {
            self.local.forget(relays);
        } else if std::mem::take(&mut self.must_confirm) || replaced > self.released {
            self.local.confirm(relays, |reader| {
                let (taken, arrived) = match &self.transport {
                    Transport::Unknown | Transport::Hidden => return None,
                    Transport::Feed(_, feed) => {
                        let progress = feed.progress(reader)?;
                        relays.get(&reader)?.set_has_filter(feed.has_filter(reader));
                        progress
                    }
                    Transport::Refused(_) => (head, head),
                    Transport::Samples(sender) => (sender.cursor.sequence, sender.cursor.sequence),
                };
                self.released = arrived.max(replaced);
                Some((taken, self.released))
            });
        }
        !is_over
    }
}
