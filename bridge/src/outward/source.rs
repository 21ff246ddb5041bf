//! One publisher of the domain, and the subscriptions of one site that match it.

use super::cursor::{history, Bounds, Cursor, Turn};
use super::feed::Feed;
use super::outlet::Outlet;
use crate::error::Result;
use crate::format::frame::{Id, Position, Says, Site};
use crate::format::token::Token;
use crate::link::post::Track;
use crate::routes::exports::Exports;
use crate::routes::policy::{Congestion, Policy};
use crate::routes::traffic::Counter;
use shoal_rmw::{is_lossless, kept, Course, Qos, Relay, Reliability};
use std::collections::HashMap;
use std::time::Instant;

/// The subscriptions of one site on one topic.
pub(super) struct Audience {
    /// `None`: all that run on `rmw_zenoh_cpp`.
    pub(super) site: Option<Site>,
    /// The topic on the network: its key, and the token of one of the subscriptions.
    pub(super) key: String,
    pub(super) token: Token,
    pub(super) relays: HashMap<Id, Relay>,
}

enum Way {
    /// The bridge has not looked at the graph since the publisher came.
    Unknown,
    /// The rules of this bridge keep the publisher from crossing.
    Hidden,
    /// Those of the other one do. Its successor may have others.
    Refused,
    Feed(Box<Feed>),
    Outlet(Box<Outlet>),
}

pub(super) struct Source {
    cursor: Cursor,
    qos: Qos,
    bounds: Bounds,
    way: Way,
    /// The relays have to tell the publisher something new.
    has_progress: bool,
}

impl Source {
    pub(super) fn new(course: Course, qos: Qos) -> Self {
        Self { cursor: Cursor::new(course), qos, bounds: Bounds::new(), way: Way::Unknown, has_progress: false }
    }

    /// Takes what the relay of a subscription has seen. `arrived`: how far an earlier bridge had come with it.
    pub(super) fn see(&mut self, reader: Id, course: Course, arrived: Option<Position>) {
        if course.journal != 0 && self.cursor.course.journal == 0 {
            // The publisher has begun a journal before its first message, so all numbers are others.
            let bounds = self.bounds.keys().map(|reader| (*reader, course.bound)).collect();
            *self = Self { bounds, ..Self::new(course, self.qos) };
        }
        self.cursor.course.update(course);
        self.has_progress |= !self.bounds.contains_key(&reader);
        self.bounds.entry(reader).or_insert(arrived.map_or(course.bound, |arrived| arrived.sequence));
        if let (Way::Unknown, Some(arrived)) = (&self.way, arrived) {
            self.cursor.days = arrived.days;
        }
    }

    /// A subscription has left. False: it was the last one.
    pub(super) fn remove(&mut self, reader: Id) -> bool {
        self.bounds.remove(&reader);
        self.has_progress = true;
        !self.bounds.is_empty()
    }

    /// The site is reached again.
    pub(super) fn resume(&mut self) {
        self.has_progress = true;
        match &mut self.way {
            Way::Feed(feed) => feed.offer_again(Instant::now()),
            Way::Refused => {
                self.bounds.values_mut().for_each(|bound| *bound = self.cursor.course.head);
                self.way = Way::Unknown;
            }
            Way::Unknown | Way::Hidden | Way::Outlet(_) => {}
        }
    }

    /// What the site does not need any more.
    pub(super) fn arrived(&self) -> Option<Position> {
        let start = Position { number: 0, sequence: *self.bounds.values().min()?, days: self.cursor.days };
        match &self.way {
            Way::Feed(feed) => feed.arrived.or(Some(start)),
            Way::Unknown => Some(start),
            Way::Hidden | Way::Refused | Way::Outlet(_) => None,
        }
    }

    /// Its journal, and where it begins there.
    pub(super) fn journal(&self) -> Option<(u64, u64)> {
        let Course { journal, base, .. } = self.cursor.course;
        (journal != 0).then_some((journal, base))
    }

    /// Drops what waits, but for the history.
    pub(super) fn drop_backlog(&mut self) {
        self.cursor.drop_to(self.cursor.course.head.saturating_sub(history(&self.qos)));
    }

    pub(super) fn is_feed(&self, id: Id) -> bool {
        matches!(&self.way, Way::Feed(feed) if feed.id == id)
    }

    /// Takes what the receiver of the feed says.
    pub(super) fn hear(&mut self, round: u32, says: Says, counter: &Counter) {
        self.has_progress = true;
        match (&mut self.way, says) {
            (way, Says::Refuse) => *way = Way::Refused,
            (Way::Feed(feed), says) => feed.hear((round, says), &mut self.cursor, &mut self.bounds, counter),
            _ => {}
        }
    }

    /// Whether it has something to send, and something else than time holds that back.
    pub(super) fn is_held_up(&self) -> bool {
        matches!(self.way, Way::Unknown) || self.cursor.has_messages()
    }

    /// Sends what is next, and says when there is more to do.
    pub(super) fn send(
        &mut self,
        turn: &mut Turn<'_>,
        audience: &Audience,
        exports: &Exports,
    ) -> Result<Option<Instant>> {
        let Some(relay) = self.relays(audience).next() else { return Ok(None) };
        if self.has_progress {
            self.cursor.newest = self.newest(&turn.budget.policy, audience);
        }
        if matches!(self.way, Way::Unknown) && (exports.knows(&self.cursor.course.gid) || self.cursor.course.has_left) {
            self.way = self.find_way(turn, audience, exports, relay)?;
        }
        let before = self.cursor.sequence;
        let (next, goes_by_cursor) = match &mut self.way {
            Way::Unknown | Way::Hidden => return Ok(None),
            Way::Refused => {
                self.cursor.sequence = self.cursor.course.head;
                (None, true)
            }
            Way::Feed(feed) => (feed.send(turn, &mut self.cursor, relay, &self.bounds)?, feed.shares_work()),
            Way::Outlet(outlet) => (outlet.send(turn, &mut self.cursor, relay)?, true),
        };
        self.has_progress |= goes_by_cursor && self.cursor.sequence != before;
        Ok(next)
    }

    fn relays<'a>(&self, audience: &'a Audience) -> impl Iterator<Item = &'a Relay> + use<'a, '_> {
        self.bounds.keys().filter_map(|reader| audience.relays.get(reader))
    }

    /// As [`Cursor::newest`].
    fn newest(&self, policy: &Policy, audience: &Audience) -> Option<u64> {
        let profiles = || self.relays(audience).map(Relay::qos);
        let is_reliable = profiles().any(|qos| qos.reliability == Reliability::Reliable);
        let blocks = policy.congestion.map_or(is_reliable && !policy.is_limited(), |said| said == Congestion::Block);
        if blocks || is_lossless(&self.qos) && profiles().any(is_lossless) {
            return None;
        }
        let deepest = profiles().map(|qos| kept(qos.history, qos.depth)).max().filter(|_| !policy.is_limited());
        Some(history(&self.qos).max(deepest.unwrap_or(1).into()))
    }

    fn find_way(&mut self, turn: &Turn<'_>, audience: &Audience, exports: &Exports, relay: &Relay) -> Result<Way> {
        let sender = exports.sender(&self.cursor.course.gid, &audience.token, self.qos);
        let Some(sender) = sender else { return Ok(Way::Hidden) };
        self.has_progress = true;
        if audience.site.is_some() {
            let track = Track::new(audience.site, turn.budget.policy.priorities(history(&self.qos) > 0));
            return Ok(Way::Feed(Box::new(Feed::new(sender.token, &self.qos, track))));
        }
        self.cursor.sequence = self.bounds.values().copied().min().unwrap_or(0);
        let is_awaited = self.relays(audience).any(|relay| history(relay.qos()) > 0);
        Ok(Way::Outlet(Box::new(Outlet::new(turn, &audience.key, sender, &mut self.cursor, relay, is_awaited)?)))
    }

    /// Tells the publisher how far its subscriptions are. False: nothing more of it will cross.
    pub(super) fn confirm(&mut self, audience: &Audience) -> bool {
        let (cursor, slot) = (&self.cursor, self.cursor.course.slot);
        let is_over = match &self.way {
            Way::Unknown => false,
            Way::Hidden => true,
            Way::Feed(feed) => cursor.is_over() && feed.has_arrived(),
            Way::Refused | Way::Outlet(_) => cursor.course.has_left && !cursor.has_messages(),
        };
        if is_over {
            self.relays(audience).for_each(|relay| relay.forget(slot));
        } else if std::mem::take(&mut self.has_progress) {
            for reader in self.bounds.keys() {
                let progress = match &self.way {
                    Way::Unknown | Way::Hidden => None,
                    Way::Feed(feed) => feed.progress(cursor, *reader),
                    Way::Refused | Way::Outlet(_) => Some((cursor.sequence, cursor.sequence)),
                };
                let Some(((taken, arrived), relay)) = progress.zip(audience.relays.get(reader)) else { continue };
                // The publisher needs no backlog of messages that would be dropped.
                relay.confirm(slot, taken, if cursor.newest.is_some() { u64::MAX } else { arrived });
            }
        }
        !is_over
    }
}
