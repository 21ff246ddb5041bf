//! When a link closes itself. These links have no socket, and the tests choose the time.

use super::*;
use crate::gateway::watchdog::{MAX_STARTUP_TIME, ROUTE_TIMEOUT};
use zenoh_codec::{WCodec, Zenoh080};
use zenoh_protocol::core::{Reliability, WhatAmI, ZenohIdProto};
use zenoh_protocol::network::declare::ext;
use zenoh_protocol::network::{Declare, DeclareBody, DeclareToken, NetworkBody, NetworkMessage, Push};
use zenoh_protocol::transport::frame::{self, FrameHeader};
use zenoh_protocol::zenoh::{PushBody, Put};

/// Runs a test on an open link to a peer of this kind, which may have one entity and messages of 1 kB.
fn with_link(kind: WhatAmI, test: impl FnOnce(&Connection<'_>)) {
    let quotas = Quotas { entities: 1, message: 1000, ..Quotas::default() };
    let (options, links) = (LinkOptions { quotas, ..LinkOptions::default() }, Links::new(0, || ()));
    let peer = Peer {
        address: ([127, 0, 0, 1], 1).into(),
        endpoint: String::new(),
        was_dialed: true,
        tls_info: None,
        socket: None,
    };
    let setup = Setup { peer, options: &options, links: &links, filter: None, port: None };
    let connection = Connection::new(Inspector::new(quotas, None), setup, Datagrams::channel().0);
    {
        let state = &mut *connection.state.lock();
        state.handshake.remote = Some((ZenohIdProto::default(), kind));
        connection.open(state);
    }
    for link in links.all() {
        link.is_routed.store(true, Ordering::Relaxed);
    }
    test(&connection);
}

fn batch(body: NetworkBody) -> Batch {
    let mut bytes = Vec::new();
    Zenoh080::new().write(&mut &mut bytes, &NetworkMessage::from(body)).expect("a vector has room");
    let header = FrameHeader { reliability: Reliability::Reliable, sn: 0, ext_qos: frame::ext::QoSType::DEFAULT };
    Batch::of_message(&header, &bytes)
}

/// The peer announces an entity. Returns false if it is refused.
fn announce(link: &Connection<'_>, name: &str) -> bool {
    let body = DeclareBody::DeclareToken(DeclareToken { id: 0, wire_expr: format!("@ros2_lv/{name}").into() });
    let (ext_qos, ext_nodeid) = (ext::QoSType::DEFAULT, ext::NodeIdType::DEFAULT);
    let declare = NetworkBody::Declare(Declare { interest_id: None, ext_qos, ext_tstamp: None, ext_nodeid, body });
    !link.inspect(&mut link.state.lock(), Direction::In, &batch(declare)).expect("it is Zenoh").is_empty()
}

/// Whether the link closes at this time, to count its entities again.
fn recounts(link: &Connection<'_>, now: Instant) -> bool {
    let verdict = link.check(&mut link.state.lock(), now);
    verdict.inspect_err(|reason| assert!(reason.to_string().contains("counted again"), "{reason}")).is_err()
}

#[test]
fn a_new_link_that_exceeds_its_quota_is_counted_again_later_without_another_refusal() {
    for kind in [WhatAmI::Router, WhatAmI::Client] {
        with_link(kind, |link| {
            assert!(announce(link, "a") && !announce(link, "b"));
            assert!(!recounts(link, link.begun + MAX_STARTUP_TIME - TICK));
            assert_eq!(recounts(link, Instant::now() + MAX_STARTUP_TIME), kind == WhatAmI::Router);
        });
    }
}

#[test]
fn an_old_link_is_counted_again_as_soon_as_it_exceeds_its_quota() {
    with_link(WhatAmI::Router, |link| {
        assert!(announce(link, "a") && !recounts(link, Instant::now() + 2 * MAX_STARTUP_TIME));
        assert!(!announce(link, "b") && recounts(link, Instant::now()));
    });
}

#[test]
fn zenoh_gets_more_time_for_its_routes_after_each_link_without_one() {
    with_link(WhatAmI::Router, |link| {
        for link in link.setup.links.all() {
            link.is_routed.store(false, Ordering::Relaxed);
        }
        assert!(announce(link, "a"));
        let declared = Instant::now();
        let closes = |times| link.check(&mut link.state.lock(), declared + ROUTE_TIMEOUT * times + TICK).is_err();
        assert_eq!([1, 1, 2, 3, 4].map(closes), [true, false, true, false, true]);
    });
}

#[test]
fn a_low_message_quota_does_not_limit_what_the_bridge_sends() {
    let payload = PushBody::Put(Put { payload: vec![0; 60_000].into(), ..Put::default() });
    let mut push = Push { wire_expr: "map".into(), ..Push::from(payload) };
    push.ext_qos.set_congestion_control(zenoh_protocol::core::CongestionControl::Block);
    let piece = batch(NetworkBody::Push(push));
    with_link(WhatAmI::Router, |link| {
        let queued = (0..20_000).take_while(|_| link.enqueue(&piece).is_ok()).count();
        assert_eq!(queued, (2 * Quotas::default().message + SPARE_QUEUE_BYTES) / piece.bytes().len());
    });
}
