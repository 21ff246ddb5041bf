//! Sends the messages of one local publisher to the matching subscriptions of one site. A *site* is a domain on another
//! computer. Messages go there as a *feed*, the protocol between two bridges. A *relay* is the local reader that
//! represents one remote subscription.

use super::sample_sender::{SampleSender, Turn};
use crate::domain::ring::Ring;
use crate::error::Result;
use crate::feed::cursor::{history, Limits};
use crate::feed::path::Path;
use crate::feed::sender::{FeedSender, JoinPoints, Step};
use crate::format::frame::{self, Extension, Frame, FrameBody, Id, Offer, Position, Site};
use crate::format::token::{self, Token};
use crate::link::outbox::priorities;
use crate::routes::exports::Exports;
use shoal_bridge_core::policy::{Congestion, Policy};
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::Traffic;
use shoal_rmw::{is_lossless, kept, History, PublisherProgress, Qos, Relay, Reliability};
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

/// After this time a publisher that was refused is offered again.
const REFUSAL: Duration = Duration::from_secs(10);

/// The subscriptions of one site on one topic.
pub(super) struct RemoteSubscriptions {
    /// The site. `None`: the subscriptions run on `rmw_zenoh_cpp`.
    pub(super) site: Option<Site>,
    /// The Zenoh key of the topic. `token` is the liveliness token of one of the subscriptions.
    pub(super) key: String,
    pub(super) token: Token,
    pub(super) relays: HashMap<Id, Relay>,
}

impl RemoteSubscriptions {
    fn of<'a, 'b>(&'a self, bounds: &'b JoinPoints) -> impl Iterator<Item = &'a Relay> + use<'a, 'b> {
        bounds.keys().filter_map(|reader| self.relays.get(reader))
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
    progress: PublisherProgress,
    /// How many days (sessions within its stream) the publisher had ended before the subscriptions joined.
    days: u64,
    qos: Qos,
    bounds: JoinPoints,
    limits: Limits,
    transport: Transport,
    /// The relays have new progress to confirm to the publisher.
    must_confirm: bool,
    /// The publisher no longer has to keep the messages up to this sequence number.
    released: u64,
}

impl Publication {
    pub(super) fn new(progress: PublisherProgress, qos: Qos) -> Self {
        let (bounds, limits, must_confirm, released) = Default::default();
        Self {
            progress,
            days: progress.days_before,
            qos,
            bounds,
            limits,
            transport: Transport::Unknown,
            must_confirm,
            released,
        }
    }

    /// Records the publisher's progress, as one subscription's relay reports it. `arrived` is how far an earlier bridge
    /// had delivered the publisher's messages, if it recorded that.
    pub(super) fn see(&mut self, reader: Id, progress: PublisherProgress, arrived: Option<Position>) {
        if progress.journal.is_some() && self.progress.journal.is_none() {
            // The publisher has started a journal (its messages on disk) before its first message, which changes all
            // sequence numbers.
            let bounds = self.bounds.keys().map(|reader| (*reader, progress.bound)).collect();
            *self = Self { bounds, must_confirm: true, ..Self::new(progress, self.qos) };
        }
        self.progress.update(progress);
        self.must_confirm |= !self.bounds.contains_key(&reader);
        self.bounds.entry(reader).or_insert(arrived.map_or(progress.bound, |arrived| arrived.sequence));
        if let (Transport::Unknown, Some(arrived)) = (&self.transport, arrived) {
            self.days = arrived.days;
        }
    }

    /// Removes a subscription. Returns false if it was the last one.
    pub(super) fn remove(&mut self, reader: Id) -> bool {
        self.bounds.remove(&reader);
        self.must_confirm = true;
        !self.bounds.is_empty()
    }

    /// Resumes sending after the site has become reachable again.
    pub(super) fn resume(&mut self) {
        self.must_confirm = true;
        match &mut self.transport {
            Transport::Feed(_, feed) => feed.offer_again(),
            Transport::Refused(_) => {
                self.bounds.values_mut().for_each(|bound| *bound = self.progress.head);
                self.transport = Transport::Unknown;
            }
            Transport::Unknown | Transport::Hidden | Transport::Samples(_) => {}
        }
    }

    /// The position up to which the site needs no more messages.
    pub(super) fn arrived(&self) -> Option<Position> {
        let start = Position { number: 0, sequence: *self.bounds.values().min()?, days: self.days };
        match &self.transport {
            Transport::Feed(_, feed) => feed.arrived().or(Some(start)),
            Transport::Unknown => Some(start),
            Transport::Hidden | Transport::Refused(_) | Transport::Samples(_) => None,
        }
    }

    /// The ID of the journal that keeps the publisher's messages on disk, and the last sequence number that earlier
    /// publishers wrote to that journal. `None`: the publisher has no journal.
    pub(super) fn journal(&self) -> Option<(u64, u64)> {
        Some((self.progress.journal?, self.progress.base))
    }

    /// Drops the messages that wait for `rmw_zenoh_cpp`, except for the latched history.
    pub(super) fn drop_backlog(&mut self) {
        if let Transport::Samples(sender) = &mut self.transport {
            sender.cursor.drop_to(self.progress.head.saturating_sub(history(&self.qos)));
        }
    }

    pub(super) fn feed(&self) -> Option<Id> {
        match self.transport {
            Transport::Feed(id, _) => Some(id),
            _ => None,
        }
    }

    /// Handles a frame from the receiver of the feed. Returns the message and byte counts that it confirms.
    pub(super) fn hear(
        &mut self,
        now: Time,
        frame: Frame,
        subscriptions: &RemoteSubscriptions,
        path: &mut Path,
    ) -> Traffic {
        self.must_confirm = true;
        let terms = match frame.extension {
            Some(Extension::Receiver(terms)) => Some(terms),
            _ => None,
        };
        let relay = subscriptions.of(&self.bounds).next();
        match (&mut self.transport, frame.says, relay) {
            (transport, FrameBody::Refuse, _) => *transport = Transport::Refused(now + REFUSAL),
            (Transport::Feed(_, feed), says, Some(relay)) => {
                let stream = &Ring { progress: &self.progress, relay };
                let step = Step { now, stream, bounds: &mut self.bounds, path, limits: self.limits };
                return feed.hear(step, frame.round, says, terms);
            }
            _ => {}
        }
        Traffic::default()
    }

    /// Whether `send` has to be called in each pass of the main loop: the transport is not chosen yet, or messages for
    /// `rmw_zenoh_cpp` are waiting, for example for room on the link.
    pub(super) fn is_held_up(&self) -> bool {
        match &self.transport {
            Transport::Unknown => true,
            Transport::Samples(sender) => sender.cursor.sequence < self.progress.head,
            Transport::Hidden | Transport::Refused(_) | Transport::Feed(..) => false,
        }
    }

    /// Sends the pending messages, and returns the time at which to call again.
    pub(super) fn send(
        &mut self,
        turn: &mut Turn<'_>,
        subscriptions: &RemoteSubscriptions,
        exports: &Exports,
    ) -> Result<Option<Time>> {
        let Some(relay) = subscriptions.of(&self.bounds).next() else { return Ok(None) };
        if matches!(self.transport, Transport::Refused(until) if until <= turn.now) {
            self.resume();
        }
        self.limits = self.limits(&turn.budget.policy, subscriptions);
        if matches!(self.transport, Transport::Unknown) && (exports.knows(&self.progress.gid) || self.progress.has_left)
        {
            (self.transport, self.must_confirm) = (self.find_transport(turn, subscriptions, exports, relay)?, true);
        }
        let stream = &Ring { progress: &self.progress, relay };
        match (&mut self.transport, subscriptions.site) {
            (Transport::Feed(id, feed), Some(site)) => {
                let step =
                    Step { now: turn.now, stream, bounds: &mut self.bounds, path: turn.path, limits: self.limits };
                let (mut frames, priorities) = (Vec::new(), priorities(&turn.budget.policy, history(&self.qos) > 0));
                let next = feed.poll(step, turn.budget, &mut frames);
                frames.into_iter().for_each(|frame| turn.outbox.send(site, *id, frame, priorities));
                self.must_confirm |= feed.shares_work();
                Ok(next?)
            }
            (Transport::Samples(sender), _) => {
                let before = sender.cursor.sequence;
                sender
                    .send(turn, stream, &self.limits)
                    .inspect(|_| self.must_confirm |= sender.cursor.sequence != before)
            }
            (Transport::Refused(until), _) => {
                self.must_confirm = true;
                Ok(Some(*until))
            }
            _ => Ok(None),
        }
    }

    /// Which messages have to be sent. As with DDS, KEEP_LAST lets only the newest messages wait.
    fn limits(&self, policy: &Policy, subscriptions: &RemoteSubscriptions) -> Limits {
        let requested = || subscriptions.of(&self.bounds).map(Relay::qos);
        let is_reliable = requested().any(|qos| qos.reliability == Reliability::Reliable);
        let keeps_all =
            self.qos.history == History::KeepAll || self.progress.journal.is_some() || requested().any(is_lossless);
        let is_complete = policy.congestion == Some(Congestion::Block)
            || is_reliable && keeps_all && !policy.drops()
            || is_lossless(&self.qos) && requested().any(is_lossless);
        let offered = Some(&self.qos).filter(|_| is_reliable && !policy.drops());
        let deepest = requested().chain(offered).map(|qos| kept(qos.history, qos.depth)).max();
        let newest = history(&self.qos).max(deepest.filter(|_| !policy.is_limited()).unwrap_or(1).into());
        Limits {
            newest: (!is_complete).then_some(newest),
            max_age: policy.max_age,
            longest: None,
            is_best_effort: !is_reliable,
        }
    }

    fn find_transport(
        &self,
        turn: &Turn<'_>,
        subscriptions: &RemoteSubscriptions,
        exports: &Exports,
        relay: &Relay,
    ) -> Result<Transport> {
        let Some(sender) = exports.sender(&self.progress.gid, &subscriptions.token, self.qos) else {
            return Ok(Transport::Hidden);
        };
        if subscriptions.site.is_some() {
            let id = frame::id(&token::gid(&sender.token));
            let origin = self.progress.journal.unwrap_or(id) as u32;
            let (offer, round) = (Offer { token: sender.token, origin, lease: None }, RandomState::new().hash_one(()));
            return Ok(Transport::Feed(id, Box::new(FeedSender::new(offer, self.qos, self.days, round as u32))));
        }
        let (stream, bound) =
            (Ring { progress: &self.progress, relay }, self.bounds.values().copied().min().unwrap_or(0));
        let is_awaited = subscriptions.of(&self.bounds).any(|relay| history(relay.qos()) > 0);
        Ok(Transport::Samples(Box::new(SampleSender::new(
            turn,
            (&subscriptions.key, sender),
            &stream,
            bound,
            is_awaited,
        )?)))
    }

    /// Confirms the progress of the remote subscriptions to the publisher. Returns false if nothing more will be sent.
    pub(super) fn confirm(&mut self, subscriptions: &RemoteSubscriptions) -> bool {
        let PublisherProgress { slot, head, has_left, .. } = self.progress;
        let is_over = match &self.transport {
            Transport::Unknown => false,
            Transport::Hidden => true,
            Transport::Feed(_, feed) => feed.is_over(),
            Transport::Refused(_) => has_left,
            Transport::Samples(sender) => has_left && sender.cursor.sequence >= head,
        };
        // The publisher need not keep the messages that KEEP_LAST would drop anyway, even while the link is down.
        let replaced = self.limits.newest.map_or(0, |newest| head.saturating_sub(newest));
        if is_over {
            subscriptions.of(&self.bounds).for_each(|relay| relay.forget(slot));
        } else if std::mem::take(&mut self.must_confirm) || replaced > self.released {
            for (reader, relay) in
                self.bounds.keys().filter_map(|reader| Some((reader, subscriptions.relays.get(reader)?)))
            {
                let delivered = match &self.transport {
                    Transport::Unknown | Transport::Hidden => None,
                    Transport::Feed(_, feed) => feed.progress(*reader),
                    Transport::Refused(_) => Some((head, head)),
                    Transport::Samples(sender) => Some((sender.cursor.sequence, sender.cursor.sequence)),
                };
                let Some((taken, arrived)) = delivered else { continue };
                self.released = arrived.max(replaced);
                relay.confirm(slot, taken, self.released);
            }
        }
        !is_over
    }
}
