//! Enforces the user's allow and deny rules that name a peer, on each Zenoh message of that peer's link.
//!
//! Zenoh does not report through which link a message arrived, and a peer can forge the sender of its messages. So
//! these rules run as a filter in the gateway, which knows each link's certificate.

use crate::format::frame::{self, Frame, FrameBody, Id};
use crate::format::names::parse_data_key;
use crate::format::token::{self, Token};
use crate::gateway::inspector::{Filter, Subject};
use crate::gateway::links::{Links, Refusals};
use crate::gateway::sockets::Filters;
use shoal_bridge_core::rule::Direction;
use shoal_bridge_core::rules::{Crossing, Peer, Refusal};
use shoal_bridge_core::view::{View, full_name};
use shoal_rmw::Kind;
use std::collections::HashSet;
use std::sync::Arc;

/// At most this many feeds are remembered for a link. Then the list is cleared, and the senders have to offer their
/// feeds again.
const MAX_FEEDS: usize = 1 << 18;

/// The status lists at most this many refusals of a link.
const MAX_REFUSALS: usize = 4096;

struct PeerRules {
    view: Arc<View>,
    links: Arc<Links>,
    certificate: Option<String>,
    /// The feeds whose offers the rules have permitted.
    feeds: HashSet<(Direction, Id)>,
    refusals: Arc<Refusals>,
}

/// Makes the filter of each link. Without rules that name a peer, links need none.
pub(crate) fn filters(view: &View, links: &Arc<Links>) -> Filters {
    let (view, links) = (Arc::new(view.clone()), links.clone());
    Box::new(move |certificate| {
        let (view, links, certificate) = (view.clone(), links.clone(), certificate.map(str::to_owned));
        let refusals = view.rules.are_about_peers().then(|| links.new_refusals())?;
        let mut rules = PeerRules { view, links, certificate, feeds: HashSet::new(), refusals };
        Some(Box::new(move |direction, subject: Subject<'_>| rules.permit(direction, subject)) as Filter)
    })
}

impl PeerRules {
    fn permit(&mut self, direction: Direction, subject: Subject<'_>) -> bool {
        match subject {
            // The rules check the tokens of nodes and endpoints. Other tokens pass, unless their key has a wildcard.
            Subject::Token(key) => (!token::is_token(key) && !key.contains('*')) || self.permit_token(direction, key),
            Subject::Frame(frame) => self.permit_frame(direction, *frame),
            // The query with which a bridge asks its neighbour for the time.
            Subject::Query(key) | Subject::Reply(key) if key.starts_with("@/") => key.ends_with("/router/clock"),
            Subject::Sample(key) => self.permit_key(direction, key, Some(Kind::Publisher), None),
            // A query asks for the history of a topic, or calls a service.
            Subject::Query(key) => self.permit_key(direction, key, Some(Kind::Subscription), Some(Kind::Client)),
            Subject::Reply(key) => self.permit_key(direction, key, Some(Kind::Publisher), Some(Kind::Service)),
        }
    }

    /// Only an offer names its feed's topic. Other frames pass if the offer did, but `Ask` and `Closed` always pass.
    fn permit_frame(&mut self, direction: Direction, Frame { feed, body, .. }: Frame) -> bool {
        match body {
            FrameBody::Offer(offer) => {
                let endpoint = Token::parse(&offer.token).and_then(|token| token.endpoint);
                let is_genuine = endpoint.is_some_and(|endpoint| endpoint.kind == Kind::Publisher)
                    && feed == frame::id(&token::gid(&offer.token));
                if self.feeds.len() >= MAX_FEEDS {
                    self.feeds.clear();
                }
                let passes = is_genuine && self.permit_token(direction, &offer.token);
                if passes {
                    self.feeds.insert((direction, feed));
                }
                passes
            }
            FrameBody::Entries(..) | FrameBody::Alive(_) => self.feeds.contains(&(direction, feed)),
            FrameBody::Accept(..) | FrameBody::Receipt(..) | FrameBody::Refuse => {
                self.feeds.contains(&(direction.reversed(), feed))
            }
            FrameBody::Ask | FrameBody::Closed => true,
        }
    }

    fn permit_token(&self, direction: Direction, key: &str) -> bool {
        let Some(Token { node, endpoint }) = Token::parse(key) else { return false };
        let node = full_name(&self.view.namespace.to_domain(&node.namespace).unwrap_or(node.namespace), &node.name);
        endpoint.is_none_or(|endpoint| self.permit_name(direction, endpoint.kind, &endpoint.name, Some(&node)))
    }

    /// Checks a message by its key. `on_topic` and `on_service` are the kinds of endpoint that send such a message on a
    /// topic and on a service. With `None` the message is refused.
    fn permit_key(&self, direction: Direction, key: &str, on_topic: Option<Kind>, on_service: Option<Kind>) -> bool {
        let Some((name, is_service)) = parse_data_key(key) else { return false };
        let sender = if is_service { on_service } else { on_topic };
        sender.is_some_and(|kind| self.permit_name(direction, kind, &name, None))
    }

    fn permit_name(&self, direction: Direction, kind: Kind, name: &str, node: Option<&str>) -> bool {
        // A topic outside this bridge's namespace is only routed through, and is checked under its name on the network.
        let inside = self.view.to_domain(kind, name);
        let crossing = Crossing::of(kind, inside.as_deref().unwrap_or(name), direction, node);
        let verdict = self.view.rules.permit(crossing, Peer::Certified(self.certificate.as_deref()));
        verdict.map_err(|refusal| self.report(refusal)).is_ok()
    }

    fn report(&self, refusal: Refusal) {
        let rule = refusal.denied_by.as_ref().map_or("no --allow".into(), |rule| format!("--deny {rule}"));
        let peer = self.certificate.as_deref().unwrap_or("without a name");
        self.links.rejections.deny(peer, &rule, &refusal);
        let refusals = &mut *self.refusals.lock();
        if refusals.len() < MAX_REFUSALS {
            refusals.insert(Refusal { peer: Some(peer.to_owned()), ..refusal });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::frame::Offer;
    use Direction::{In, Out};
    use shoal_bridge_core::rules::Rules;

    fn viewer() -> Filter {
        let allow = ["/**,peer=operator", "/map,direction=out"].map(|rule| rule.parse().expect("a rule")).into();
        let view = View { rules: Rules { allow, deny: Vec::new() }, ..View::default() };
        filters(&view, &Links::new(0, || ()))(Some("viewer")).expect("a rule names a peer")
    }

    fn frame(feed: Id, body: FrameBody) -> Subject<'static> {
        Subject::Frame(Box::new(Frame { from: 1, feed, round: 1, body }))
    }

    /// The offer of a publisher, and its feed.
    fn offer(topic: &str) -> (FrameBody, Id) {
        let mark = frame::own_mark();
        let token = format!("@ros2_lv/0/1/0/1/MP/%/%/n/%{topic}/a::msg::dds_::B_/h/::,7:,:,:,,/{mark}:1");
        let feed = frame::id(&token::gid(&token));
        (FrameBody::Offer(Offer { token, origin: 0, lease: None, keys: None }), feed)
    }

    #[test]
    fn a_peer_that_announces_nothing_can_neither_write_nor_read_more() {
        let mut permit = viewer();
        let [map, command] = ["map", "cmd_vel"].map(|name| format!("0/{name}/a::msg::dds_::B_/h"));
        assert_eq!([In, Out].map(|way| permit(way, Subject::Sample(&map))), [false, true]);
        assert_eq!([In, Out].map(|way| permit(way, Subject::Sample(&command))), [false, false]);
        assert_eq!(
            [&map, &command].map(|key| permit(In, Subject::Query(&format!("{key}/@adv/pub/**")))),
            [true, false]
        );
        assert!(!permit(In, Subject::Sample("**")) && !permit(In, Subject::Query("0/reset/a::srv::dds_::B_/h")));
    }

    #[test]
    fn entries_pass_only_the_way_that_their_offer_has_passed() {
        let (mut permit, (map, map_feed), (command, command_feed)) = (viewer(), offer("map"), offer("cmd_vel"));
        assert!(!permit(Out, frame(command_feed, map.clone())), "the feed is not that of the token");
        assert!(!permit(In, frame(command_feed, command)) && permit(Out, frame(map_feed, map)));
        let ways = [(Out, map_feed), (In, map_feed), (In, command_feed), (Out, command_feed)];
        assert_eq!(
            ways.map(|(way, feed)| permit(way, frame(feed, FrameBody::Entries(Vec::new(), None)))),
            [true, false, false, false]
        );
    }
}
