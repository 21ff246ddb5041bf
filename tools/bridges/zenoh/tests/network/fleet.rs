//! Many nodes, many calls, and a hub with one bad link.

use crate::cable::Cable;
use crate::common::services::{echo, response};
use crate::common::*;
use crate::pair::{Computer, pair, until_matched, until_taken};
use crate::peer::Peer;
use crate::running::{endpoint, until};
use shoal_rmw::Kind;

#[test]
fn a_laptop_that_takes_nothing_does_not_hold_up_a_console_behind_the_same_hub() {
    // So the hub does not simply give the laptop up.
    let (endpoint, options) = (endpoint(), ["--link-timeout", "600"]);
    let (hub, cable) = (Computer::new("hub", ["--listen", &endpoint], &options), Cable::to(&endpoint));
    let [robot, console, laptop] = [("robot", &endpoint), ("console", &endpoint), ("laptop", &cable.endpoint)]
        .map(|(name, to)| Computer::new(name, ["--connect", to], &options));
    let camera = publisher(&robot.node, "/camera", depth(1));
    let [near, far] = [&console, &laptop].map(|computer| subscription(&computer.node, "/camera", depth(1)));
    until_matched(&camera, 2);
    send(&camera, [0]);
    until_taken(&far, 1);
    until_taken(&near, 1);

    let held = cable.hold();
    for number in 1..=40 {
        send(&camera, vec![number; 1 << 20]);
        assert_eq!(until_taken(&near, 1)[0][0], number);
    }
    let queued: usize = hub.status().links.iter().map(|link| link.queued_bytes).sum();
    assert!(queued <= 2 << 20, "the images wait with their publisher, but the hub has {queued} bytes");
    drop(held);
    until("the newest image", || take(&far).filter(|(image, _)| image[0] == 40));
}

#[test]
fn a_large_graph_comes_back_after_each_loss_of_the_link() {
    let pair = pair(&[], &[]);
    let name = |number| format!("/navigation/a_component_with_a_long_name_{number}/state");
    let _crowd: Vec<_> = [&pair.robot, &pair.laptop]
        .into_iter()
        .flat_map(|computer| (0..600).map(|number| publisher(&computer.node, &name(number), depth(1))))
        .collect();
    let (publisher, subscription) = pair.topic("/t", depth(10));
    for round in 0..3 {
        pair.cable.pull();
        send(&publisher, [round]);
        pair.cable.plug_in();
        assert_eq!(until_taken(&subscription, 1), [[round]]);
    }
}

/// Zenoh waits 100 ms after computing its routes. If a router replaces another in that time, Zenoh does not notice that
/// the router is new, and sends it only later declarations.
#[test]
fn a_peer_that_joins_just_when_another_leaves_learns_the_older_endpoints() {
    let endpoint = endpoint();
    let hub = Computer::new("hub", ["--listen", &endpoint], &[]);
    let _old = publisher(&hub.node, "/old", depth(1));
    for _ in 0..5 {
        let peer = Peer::connect(&endpoint);
        let _token = peer.show(Kind::Subscription, "/own", depth(1));
        let mut newer = Vec::new();
        until("the old publisher", || {
            newer.push(publisher(&hub.node, "/new", depth(1)));
            peer.knows("/old").then_some(())
        });
    }
}

#[test]
fn a_call_stays_open_while_thousands_of_later_ones_are_answered() {
    let pair = pair(&[], &[]);
    let [(slow, patient), (quick, busy)] =
        ["/slow", "/quick"].map(|name| (service(&pair.robot.node, name), client(&pair.laptop.node, name)));
    let are_there = || [&patient, &busy].iter().all(|client| client.server_available().expect("the graph"));
    until("the services", || are_there().then_some(()));
    patient.send(&Bytes(vec![1])).expect("sent");
    for _ in 0..22 {
        for _ in 0..100 {
            _ = busy.send(&Bytes(vec![2])).expect("sent");
        }
        let mut answered = 0;
        until("the answers", || {
            echo(&quick);
            answered += std::iter::from_fn(|| response(&busy)).count();
            (answered == 100).then_some(())
        });
    }
    echo(&slow);
    assert_eq!(until("the late answer", || response(&patient)), (vec![1], 1));
}

#[test]
fn a_service_on_both_sides_answers_a_call_once_from_each() {
    let pair = pair(&[], &[]);
    let services = [&pair.robot, &pair.laptop].map(|computer| service(&computer.node, "/both"));
    let client = client(&pair.laptop.node, "/both");
    let count = || shoal_rmw::graph::count(pair.laptop.node.context(), shoal_rmw::Kind::Service, "/both");
    until("both services", || (count().expect("the graph") == 2).then_some(()));
    for number in 1..=2 {
        client.send(&Bytes(vec![number])).expect("sent");
        for _ in &services {
            let answer = until("an answer", || {
                for service in &services {
                    echo(service);
                }
                response(&client)
            });
            assert_eq!(answer, (vec![number], number.into()));
        }
    }
}

#[test]
fn two_bridges_that_connect_to_each_other_keep_talking_when_the_link_in_use_ends() {
    let ends = [endpoint(), endpoint()];
    let cables = ends.each_ref().map(|end| Cable::to(end));
    let [robot, laptop] = [("robot", 0), ("laptop", 1)]
        .map(|(name, own)| Computer::new(name, ["--listen", &ends[own]], &["--connect", &cables[1 - own].endpoint]));
    let (publisher, subscription) =
        (publisher(&robot.node, "/t", depth(10)), subscription(&laptop.node, "/t", depth(10)));
    until_matched(&publisher, 1);
    for (number, cable) in (0..).zip(&cables) {
        cable.pull();
        send(&publisher, [number]);
        assert_eq!(until_taken(&subscription, 1), [[number]]);
        cable.plug_in();
    }
}
