//! What one peer may use.

use crate::common::*;
use crate::pair::{Computer, pair, until_matched, until_taken};
use crate::peer::Peer;
use crate::running::{endpoint, until};
use shoal_rmw::{EventKind, Kind, Subscription, graph};
use zenoh::Wait;

/// Waits until the status counts so many refusals for a quota, and checks that the log has it once.
fn until_refused(computer: &Computer, quota: &str, count: u64) {
    until(quota, || computer.status().rejections.into_iter().find(|it| it.reason == quota && it.count >= count));
    assert_eq!(computer.bridge.as_ref().expect("it runs").until_said(&format!("its quota '{quota}'")), 1);
}

#[test]
fn a_peer_gets_only_so_many_entities_and_only_names_that_zenoh_can_bear() {
    let endpoint = endpoint();
    let (peer, robot) =
        (Peer::listen(&endpoint), Computer::new("robot", ["--connect", &endpoint], &["--quota", "entities=20"]));
    let subscription = subscription(&robot.node, "/t", depth(10));
    let mut talker = peer.talker("/t", depth(10));
    until("the publisher", || (subscription.matched_publishers().expect("the graph") == 1).then_some(()));

    // The second one is longer than a batch.
    let long = [("/a".repeat(300), 1), (format!("/{}", "b".repeat(65_400)), 2)].map(|(rest, count)| {
        let token = peer.session.liveliness().declare_token(format!("@ros2_lv/0{rest}")).wait().expect("a token");
        until_refused(&robot, "name", count);
        token
    });
    let crowd: Vec<_> = (0..30).map(|_| peer.show(Kind::Publisher, "/crowd", depth(1))).collect();
    until_refused(&robot, "entities", 11);
    let shown = || graph::count(robot.node.context(), Kind::Publisher, "/crowd").expect("the graph");
    until("as many as fit", || (shown() == 19).then_some(()));
    until("the subscriber", || talker.is_heard().then_some(()));
    talker.say(&[1]);
    assert_eq!(until_taken(&subscription, 1), [[1]]);

    let _late = peer.show(Kind::Publisher, "/late", depth(1));
    until_refused(&robot, "entities", 12);
    drop((long, crowd));
    until("room again", || graph::endpoints(robot.node.context(), Kind::Publisher, "/late").expect("the graph").pop());
}

#[test]
fn publishers_beyond_the_quota_do_not_get_in_by_offering_their_messages() {
    let pair = pair(&[], &["--quota", "entities=20"]);
    let _first = pair.topic("/crowd", depth(1));
    let crowd: Vec<_> = (0..100).map(|_| publisher(&pair.robot.node, "/crowd", depth(1))).collect();
    until("the refusal of offers", || {
        for publisher in &crowd {
            send(publisher, [1]);
        }
        pair.laptop.status().rejections.into_iter().find(|it| it.peer.starts_with("robot") && it.count >= 100)
    });
    // Offers that overtake the tokens can fill the quota, and so can the tokens.
    assert!(graph::count(pair.laptop.node.context(), Kind::Publisher, "/crowd").expect("the graph") <= 2 * 20);
}

#[test]
fn all_computers_behind_a_hub_share_the_quota_of_its_link() {
    let endpoint = endpoint();
    let hub = Computer::new("hub", ["--listen", &endpoint], &[]);
    let console = Computer::new("console", ["--connect", &endpoint], &["--quota", "entities=20"]);
    let _crowd: Vec<_> = (0..30).map(|_| publisher(&hub.node, "/crowd", depth(1))).collect();
    until_refused(&console, "entities", 1);
    let count = |topic| graph::count(console.node.context(), Kind::Publisher, topic).expect("the graph");
    until("as many as fit", || (count("/crowd") >= 19).then_some(()));

    let robot = Computer::new("robot", ["--connect", &endpoint], &[]);
    let _ends = (publisher(&robot.node, "/t", depth(1)), subscription(&console.node, "/t", depth(1)));
    until("the refusal of its offer", || {
        console.status().rejections.into_iter().find(|it| it.peer.starts_with("robot"))
    });
    assert_eq!(count("/t"), 0);
}

#[test]
fn a_message_beyond_the_quota_of_a_hub_is_dropped_and_the_topic_goes_on() {
    let endpoint = endpoint();
    let hub = Computer::new("hub", ["--listen", &endpoint], &["--quota", "message=100K"]);
    let [robot, console] = ["robot", "console"].map(|name| Computer::new(name, ["--connect", &endpoint], &[]));
    let (map, viewer) = (publisher(&robot.node, "/map", depth(10)), subscription(&console.node, "/map", depth(10)));
    until_matched(&map, 1);
    for body in [vec![1; 1 << 20], vec![2]] {
        send(&map, body);
    }
    assert_eq!(until_taken(&viewer, 1), [[2]]);
    assert_eq!(console.until_counted("/map", 2).dropped, 1);
    until_refused(&hub, "message", 1);
}

#[test]
fn a_message_beyond_the_quota_is_dropped_and_the_topic_goes_on() {
    let pair = pair(&[], &["--quota", "message=100K"]);
    let (publisher, subscription) = pair.topic("/t", depth(10));
    for body in [vec![1; 1 << 20], vec![2]] {
        send(&publisher, body);
    }
    assert_eq!(until_taken(&subscription, 1), [[2]]);
    assert_eq!(pair.laptop.until_counted("/t", 2).dropped, 1);
    assert_eq!(subscription.event(EventKind::MessageLost).happened(), 1);
    for computer in [&pair.robot, &pair.laptop] {
        let rejection = until("the refusal", || computer.status().rejections.pop());
        assert_eq!((&*rejection.reason, rejection.topics.get("/t")), ("message", Some(&((1 << 20) + 4))));
        assert_eq!(computer.bridge.as_ref().expect("it runs").until_said("--quota message="), 1);
    }

    // A peer without feeds does not know the quota.
    let endpoint = endpoint();
    let (peer, robot) =
        (Peer::listen(&endpoint), Computer::new("robot", ["--connect", &endpoint], &["--quota", "message=100K"]));
    let (reader, mut talker) =
        (crate::common::subscription(&robot.node, "/t", depth(10)), peer.talker("/t", depth(10)));
    until("the refusal", || {
        talker.say(&vec![1; 1 << 20]);
        robot.status().rejections.pop().filter(|rejection| rejection.reason == "message")
    });
    let first = until("a short message", || {
        talker.say(&[2]);
        take(&reader)
    });
    assert_eq!(first.0, [2]);
}

#[test]
fn a_latched_message_beyond_the_quota_counts_once_for_each_subscription_across_a_restart() {
    let mut pair = pair(&[], &["--quota", "message=100K"]);
    let (map, viewer) = pair.topic("/map", latched(10));
    let lost = |subscription: &Subscription| subscription.event(EventKind::MessageLost).happened();
    for body in [vec![1; 1 << 20], vec![2]] {
        send(&map, body);
    }
    assert_eq!(until_taken(&viewer, 1), [[2]]);
    let late = subscription(&pair.laptop.node, "/map", latched(10));
    assert_eq!((until_taken(&late, 1), lost(&late)), (vec![vec![2]], 1));
    drop(late);
    pair.laptop.until_counted("/map", 2);

    pair.laptop.bridge = None;
    until("the end of the proxy", || (viewer.matched_publishers().expect("the graph") == 0).then_some(()));
    let meanwhile = subscription(&pair.laptop.node, "/map", latched(10));
    pair.laptop.start_bridge();
    send(&map, [3]);
    assert_eq!((until_taken(&viewer, 1), lost(&viewer)), (vec![vec![3]], 1));
    assert_eq!((until_taken(&meanwhile, 2), lost(&meanwhile)), (vec![vec![2], vec![3]], 1));
}

#[test]
fn the_lost_history_of_a_peer_without_feeds_counts_once_across_a_restart() {
    let endpoint = endpoint();
    let peer = Peer::listen(&endpoint);
    let mut talker = peer.talker("/map", latched(10));
    for body in [vec![1; 20_000], vec![2]] {
        talker.say(&body);
    }
    let mut robot = Computer::new("robot", ["--connect", &endpoint], &["--quota", "memory=10K"]);
    let viewer = subscription(&robot.node, "/map", latched(10));
    let lost = |subscription: &Subscription| subscription.event(EventKind::MessageLost).happened();
    assert_eq!((until_taken(&viewer, 1), lost(&viewer)), (vec![vec![2]], 1));
    // The watermark of the history is written before the next message is published.
    talker.say(&[3]);
    assert_eq!(until_taken(&viewer, 1), [[3]]);

    robot.bridge = None;
    until("the end of the proxy", || (viewer.matched_publishers().expect("the graph") == 0).then_some(()));
    let meanwhile = subscription(&robot.node, "/map", latched(10));
    for body in [vec![4; 20_000], vec![5]] {
        talker.say(&body);
    }
    robot.start_bridge();
    assert_eq!((until_taken(&viewer, 1), lost(&viewer)), (vec![vec![5]], 2));
    assert_eq!((until_taken(&meanwhile, 3).concat(), lost(&meanwhile)), (vec![2, 3, 5], 2));
}

#[test]
fn the_history_of_a_peer_takes_only_so_much_memory() {
    let pair = pair(&[], &["--quota", "memory=1M"]);
    let (map, viewer) =
        (publisher(&pair.robot.node, "/map", latched(100)), subscription(&pair.laptop.node, "/map", latched(100)));
    until_matched(&map, 1);
    send(&map, vec![0; 2 << 20]);
    for number in 1..=5 {
        send(&map, vec![number; 300_000]);
        assert_eq!(until_taken(&viewer, 1)[0][0], number);
    }
    until_refused(&pair.laptop, "memory", 2);
    let history = until_taken(&subscription(&pair.laptop.node, "/map", latched(100)), 3);
    assert_eq!(history.iter().map(|body| body[0]).collect::<Vec<_>>(), [3, 4, 5]);
    send(&map, vec![6; 700_000]);
    assert_eq!(until_taken(&viewer, 1)[0][0], 6, "it takes the place of two older messages");
}

#[test]
fn a_request_that_is_refused_ends_at_once() {
    let endpoint = endpoint();
    let (peer, robot) =
        (Peer::listen(&endpoint), Computer::new("robot", ["--connect", &endpoint], &["--quota", "message=100K"]));
    let (service, mut caller) = (service(&robot.node, "/echo"), peer.caller("/echo"));
    let calls = std::thread::spawn(move || {
        until("a route", || caller.call(&[1]).pop());
        // The caller fails the test if its query runs into its time limit.
        caller.call(&vec![2; 1 << 20])
    });
    until("the end of both calls", || {
        crate::common::services::echo(&service);
        calls.is_finished().then_some(())
    });
    assert!(calls.join().expect("no time-out").is_empty());
}
