//! What `rmw_zenoh_cpp` of Humble and of Lyrical does otherwise.

use crate::common::services::{echo, response};
use crate::common::*;
use crate::pair::{Computer, until_matched, until_taken};
use crate::peer::Peer;
use crate::running::{endpoint, until};
use crate::scene::scene;
use shoal_bridge::format::attachment::Attachment;
use shoal_rmw::{Kind, Qos, Reliability, TypeHash, graph};
use zenoh::Wait;

#[test]
fn endpoints_without_a_type_hash_match_those_of_the_domain() {
    let mut scene = scene();
    scene.peer.hash = TypeHash::NONE;
    let (mut talker, listener) = (scene.peer.talker("/down", latched(1)), scene.peer.listener("/up", depth(10)));
    let (_server, mut caller) = (scene.peer.server("/far", 7), scene.peer.caller("/near"));
    talker.say(&[1]);
    // The domain learns the hashes only after that.
    until("the far client", || graph::endpoints(&scene.context, Kind::Client, "/near").expect("the graph").pop());
    let near = node(&scene.context, "near");
    let (up, service, client) = (publisher(&near, "/up", depth(10)), service(&near, "/near"), client(&near, "/far"));
    assert_eq!(until_taken(&subscription(&near, "/down", latched(1)), 1), [[1]]);
    until_matched(&up, 1);
    send(&up, [2]);
    assert_eq!(until("the message", || listener.bodies().pop()), [2]);

    until("the service", || client.server_available().expect("the graph").then_some(()));
    client.send(&Bytes(vec![3])).expect("sent");
    assert_eq!(until("the answer", || response(&client)).0, [7, 3]);
    let call = std::thread::spawn(move || caller.call(&[4]));
    until("the request", || service.has_data().then(|| echo(&service)));
    assert_eq!(call.join().expect("an answer"), [[4]]);
}

#[test]
fn a_publisher_that_sees_a_subscription_may_send_at_once_and_under_the_key_of_buffers() {
    let scene = scene();
    let subscription = subscription(&node(&scene.context, "near"), "/image", depth(10));
    let key = format!("{}/_buf_cpu", scene.peer.key("/image"));
    let publisher = scene.peer.session.declare_publisher(key).wait().expect("a publisher");
    // With this the routers know each other.
    let _earlier = scene.peer.talker("/earlier", depth(1));
    until("a node", || graph::endpoints(&scene.context, Kind::Publisher, "/earlier").expect("the graph").pop());
    until("a subscription that takes buffers", || {
        let tokens = scene.peer.session.liveliness().get("@ros2_lv/0/**/backends:cpu:/*").wait().expect("tokens");
        tokens.iter().next().filter(|_| publisher.matching_status().wait().expect("a status").matching())
    });
    let (_token, gid) = scene.peer.show(Kind::Publisher, "/image", depth(10));
    let attachment = Attachment { sequence: 1, source_timestamp: 1, gid };
    publisher.put([0, 1, 0, 0, 9]).attachment(attachment.to_bytes()).wait().expect("it is sent");
    assert_eq!(until_taken(&subscription, 1), [[9]]);
}

#[test]
fn a_subscription_matches_publishers_of_any_qos() {
    let scene = scene();
    let strict = Qos { deadline: 1_000_000, ..latched(10) };
    let (listener, near) = (scene.peer.listener("/t", strict), node(&scene.context, "near"));
    until("the subscription", || graph::endpoints(&scene.context, Kind::Subscription, "/t").expect("the graph").pop());
    let sensor = publisher(&near, "/t", Qos { reliability: Reliability::BestEffort, ..depth(10) });
    until_matched(&sensor, 1);
    send(&sensor, [1]);
    assert_eq!(until("the message", || listener.bodies().pop()), [1]);

    drop(sensor);
    let shown = || graph::endpoints(&scene.context, Kind::Subscription, "/t").expect("the graph").pop();
    until("the requested QoS", || shown().filter(|shown| shown.qos == strict));
}

#[test]
fn the_last_messages_of_a_weaker_publisher_cross_before_the_subscription_gets_its_qos_back() {
    let endpoint = endpoint();
    let (peer, robot) = (Peer::listen(&endpoint), Computer::new("robot", ["--connect", &endpoint], &[]));
    let (listener, volatile) = (peer.listener("/t", latched(10)), publisher(&robot.node, "/t", depth(10)));
    until_matched(&volatile, 1);
    send(&volatile, [1]);
    until("the first message", || listener.bodies().pop());
    // After the next status, the bridge reads a changed graph without delay.
    let before = robot.status().time;
    until("the next status", || (robot.status().time > before + 1.5).then_some(()));
    robot.while_stopped(|| {
        send(&volatile, [2]);
        drop(volatile);
    });
    until("the last message", || listener.bodies().contains(&vec![2]).then_some(()));
    let shown = || graph::endpoints(robot.node.context(), Kind::Subscription, "/t").expect("the graph").pop();
    until("the requested QoS", || shown().filter(|shown| shown.qos == latched(10)));
}

#[test]
fn messages_that_are_lost_when_a_subscription_is_weakened_are_reported() {
    let endpoint = endpoint();
    let peer = Peer::listen(&endpoint);
    let robot = Computer::new("robot", ["--connect", &endpoint], &["--topic", "/t,rate=0.001"]);
    let best_effort = Qos { reliability: Reliability::BestEffort, ..depth(10) };
    let _idle = peer.listener("/idle", depth(10));
    until("the subscription", || {
        graph::endpoints(robot.node.context(), Kind::Subscription, "/idle").expect("the graph").pop()
    });
    let sensor = publisher(&robot.node, "/idle", best_effort);
    until_matched(&sensor, 1);

    let listener = peer.listener("/t", depth(10));
    let reliable = publisher(&robot.node, "/t", depth(10));
    until_matched(&reliable, 1);
    send(&reliable, [1]);
    until("the first message", || listener.bodies().pop());
    send(&reliable, [2]);
    let _weaker = publisher(&robot.node, "/t", best_effort);
    let bridge = robot.bridge.as_ref().expect("it runs");
    bridge.until_said("\"/t\": a subscription on rmw_zenoh_cpp may miss");
    assert_eq!(bridge.until_said("may miss"), 1, "nothing has waited on /idle");
}

#[test]
fn a_publisher_on_a_topic_that_only_bridges_have_sent_is_reported() {
    let endpoint = endpoint();
    let peer = Peer::listen(&endpoint);
    let [robot, laptop] = ["robot", "laptop"].map(|name| Computer::new(name, ["--connect", &endpoint], &[]));
    let _subscription = subscription(&robot.node, "/t", depth(10));
    let probe = peer.session.declare_publisher(peer.key("/t")).wait().expect("a publisher");
    let is_heard = || probe.matching_status().wait().expect("a status").matching();
    until("the subscriber", || is_heard().then_some(()));
    let _bridged = publisher(&laptop.node, "/t", depth(10));
    until("the end of the subscriber", || (!is_heard()).then_some(()));
    let _talker = peer.talker("/t", depth(10));
    robot.bridge.as_ref().expect("it runs").until_said("its first volatile messages may be lost");
}
