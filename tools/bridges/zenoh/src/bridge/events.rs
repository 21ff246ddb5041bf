//! Handles the events that other threads send to the main loop. A *token* is a Zenoh liveliness token, by which a
//! remote bridge, node or endpoint announces itself. A *frame* is a message of the feed protocol between two bridges.

use super::Bridge;
use crate::format::frame::{Frame, FrameBody, Release, Site, parse_bridge_token};
use crate::format::token::{self, Token};
use crate::gateway::failure::other_release;
use crate::routes::inbox::Event;
use shoal_bridge_core::rejections::Excess;
use shoal_bridge_core::time::now;
use std::time::{Duration, Instant};

/// Zenoh computes its routes shortly after a router has connected, and drops messages until then. So new tokens wait
/// for the routes. Routers may keep connecting one after another, so the wait is limited to this time.
const ROUTES_TIMEOUT: Duration = Duration::from_secs(5);

/// The loop handles at most this many events before it sends messages again.
const MAX_EVENTS_PER_PASS: usize = 1024;

impl Bridge {
    /// Returns when to call again even without a new event.
    pub(super) fn handle_events(&mut self) -> Option<Instant> {
        let events: Vec<_> = self.events.try_iter().take(MAX_EVENTS_PER_PASS).collect();
        let more = (events.len() == MAX_EVENTS_PER_PASS).then(Instant::now);
        let routes = self.routes_deadline();
        if routes.is_none() {
            self.network.since = None;
            for event in std::mem::take(&mut self.network.postponed) {
                self.handle(event);
            }
        }
        for event in events {
            match event {
                // Postpone the tokens of bridges too, to keep the order. If a bridge's return overtook the withdrawal
                // of its entities' tokens, those entities would seem to have been deleted on a working link.
                Event::Bridge { .. } | Event::Token { .. } | Event::History { .. } if routes.is_some() => {
                    self.network.postponed.push(event);
                }
                event => self.handle(event),
            }
        }
        more.or(routes)
    }

    /// The latest time until which new tokens are postponed. `None`: Zenoh has its routes, or the wait has timed out.
    fn routes_deadline(&mut self) -> Option<Instant> {
        let since = *self.network.since.get_or_insert_with(Instant::now);
        let deadline = since + ROUTES_TIMEOUT;
        (deadline > Instant::now() && !self.outbox.links.are_routed()).then_some(deadline)
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Bridge { key, is_alive } => self.on_bridge_token(&key, is_alive),
            Event::Token { key, is_alive } if let Some(theirs) = token::other_release(&key) => {
                self.on_token_of_other_release(&key, theirs, is_alive)
            }
            Event::Token { key, is_alive: true } => self.on_token_added(&key),
            Event::Token { key, is_alive: false } => self.on_token_removed(&key),
            Event::Frame(frame) => self.on_frame(frame),
            Event::Received(feed) => self.feeds.on_entries(feed),
            Event::History { topic, history_key } => self.samples.fetch(&self.outbox.session, &topic, &history_key),
            Event::NoRoom => self.samples.retry_soon(),
            Event::Request(query) => self.incoming.on_query(now(), query),
            Event::LocalRequest(key) => self.outgoing.on_request(key),
            Event::QueryEnded { call, number, is_answered } => {
                self.outgoing.end_query(now(), call, number, is_answered)
            }
        }
    }

    /// The gateway refuses a link to a bridge of another release, so such a token has come through a Zenoh router.
    fn on_token_of_other_release(&self, key: &str, theirs: Release, is_alive: bool) {
        if is_alive {
            let text = format!("ignores the nodes of a bridge behind a Zenoh router: {}", other_release(theirs));
            self.outbox.links.set_obstacle(&key, text);
        } else {
            self.outbox.links.remove_obstacle(&key);
        }
    }

    fn on_bridge_token(&mut self, key: &str, is_alive: bool) {
        let Some((domain, site, name)) = parse_bridge_token(key) else { return };
        if site == self.member.site {
            return;
        }
        let own = self.options.view.domain_id;
        match (is_alive, domain == own) {
            (true, true) => log::info!("reaches the bridge {name:?}"),
            (true, false) => {
                let text = format!(
                    "the bridge {name:?} is in domain {domain} and this one in {own}, so nothing crosses between them; \
                     to join it, give --network-domain {domain}"
                );
                return self.outbox.links.set_obstacle(&key, text);
            }
            (false, true) => {}
            (false, false) => return self.outbox.links.remove_obstacle(&key),
        }
        let sites = &mut self.network.sites;
        sites.set_bridge(site, key, is_alive.then_some(name));
        self.senders.update_site(site, sites);
        self.silence.end_fallback(site);
        // Remote publishers get their proxies only once the name of their bridge is known, so have the main loop check
        // them again.
        self.needs_sync = true;
    }

    /// Handles a frame. All bridges of this domain receive it, but only the one with the sender's proxies answers.
    fn on_frame(&mut self, frame: Frame) {
        // `Closed` may answer a probe, by which this bridge checks whether a silent site is reachable over TCP or UDP.
        let answer = (frame.body == FrameBody::Closed).then_some((frame.feed, frame.round));
        if let Some(fallback) = self.silence.on_frame(now(), frame.from, answer) {
            self.senders.on_reachable(frame.from, fallback);
        }
        let is_elsewhere = self.network.nodes.is_site_elsewhere(self.member.context.id(), frame.from);
        if is_elsewhere || self.network.sites.name(frame.from).is_none() {
            return;
        }
        if frame.body == FrameBody::Closed {
            // If this answers the probe after a withdrawn token, the link works, so that entity was deleted.
            self.confirm_gone(frame.from, frame.feed);
        }
        match &frame.body {
            FrameBody::Offer(offer) if !self.admit(frame.from, &offer.token) => {
                self.outbox.answer(frame.from, frame.feed, frame.round, FrameBody::Refuse);
            }
            FrameBody::Offer(_) | FrameBody::Entries(..) | FrameBody::Alive(_) | FrameBody::Closed => {
                self.feeds.on_frame(frame, &self.outbox)
            }
            FrameBody::Ask | FrameBody::Accept(..) | FrameBody::Refuse | FrameBody::Receipt(..) => {
                self.senders.on_frame(now(), frame, &self.outbox)
            }
        }
    }

    /// Creates the proxy of a publisher that offers a feed, even if its token has not arrived. Returns false if the
    /// rules or the quota refuse the publisher.
    fn admit(&mut self, site: Site, key: &str) -> bool {
        if self.network.entities.contains_key(key) || self.network.refused.contains_key(key) {
            return self.network.entities.contains_key(key);
        }
        // Check the quota here too: the gateway, which checks each link's traffic, counts only tokens, and may have
        // refused this publisher's token. The publisher has to be of the sender's site, or it would not be counted.
        if Token::parse(key).is_none_or(|token| token.node.site != Some(site)) {
            return false;
        }
        if self.outbox.links.sum_over_link(site, &self.network.entities_per_site) >= self.options.link.quotas.entities {
            self.outbox.links.rejections.exceed(&self.network.sites.describe(site), Excess::Entities);
            return false;
        }
        self.on_token_added(key);
        // If the proxy cannot be created now, its next offer causes another attempt.
        let is_admitted = !self.network.refused.contains_key(key);
        // The token may never arrive, so treat it as absent until it does.
        self.on_token_removed(key);
        is_admitted
    }
}
