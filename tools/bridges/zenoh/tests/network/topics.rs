//! Topics cross both ways, once and in order.

use crate::common::*;
use crate::pair::{pair, until_matched, until_taken};
use crate::peer::Listener;
use crate::running::{Running, until, until_or};
use crate::scene::scene;
use shoal_rmw::{KeyFields, Kind, Publisher, Subscription, TypeInfo, graph};
use std::sync::Arc;

fn until_heard(listener: &Listener, count: usize) -> Vec<Vec<u8>> {
    let look = || Some(listener.bodies()).filter(|bodies| bodies.len() >= count);
    until_or(look, || format!("{count} messages, only {:?}", listener.bodies()))
}

/// Sends numbers until one arrives. So what comes after that finds the way open.
fn open_the_way(mut say: impl FnMut(u8), mut has_come: impl FnMut() -> bool) {
    until("the first message", || {
        say(0);
        has_come().then_some(())
    });
}

#[test]
fn messages_of_the_domain_reach_the_network() {
    let scene = scene();
    let publisher = publisher(&node(&scene.context, "near"), "/chatter", depth(10));
    let listener = scene.peer.listener("/chatter", depth(200));
    until_matched(&publisher, 1);
    for number in 1..=200u8 {
        send(&publisher, [number]);
    }
    let heard = until_heard(&listener, 200);
    assert_eq!(heard, (1..=200).map(|number| vec![number]).collect::<Vec<_>>());
    let heard = listener.heard.lock();
    let sequences: Vec<_> = heard.iter().map(|(attachment, _)| attachment.sequence).collect();
    assert_eq!(sequences, (1..=200).collect::<Vec<_>>());
    assert!(heard.iter().all(|(attachment, _)| attachment.gid == heard[0].0.gid && attachment.source_timestamp > 0));
}

#[test]
fn messages_of_the_network_reach_the_domain() {
    let scene = scene();
    let subscription = subscription(&node(&scene.context, "near"), "/chatter", depth(1000));
    let mut talker = scene.peer.talker("/chatter", depth(10));
    open_the_way(|number| talker.say(&[number]), || subscription.has_data());
    for number in 1..=200 {
        talker.say(&[number]);
    }
    let mut taken = until("the last message", {
        let mut all = Vec::new();
        move || {
            all.extend(take_all(&subscription));
            (all.last() == Some(&vec![200])).then(|| all.clone())
        }
    });
    taken.retain(|body| *body != [0]);
    assert_eq!(taken, (1..=200).map(|number| vec![number]).collect::<Vec<_>>());
}

#[test]
fn each_side_sees_the_nodes_of_the_other() {
    let scene = scene();
    let _publisher = publisher(&node(&scene.context, "near"), "/up", latched(5));
    let _talker = scene.peer.talker("/down", latched(7));
    let found = until("the far publisher", || {
        graph::endpoints(&scene.context, Kind::Publisher, "/down").expect("the graph").pop()
    });
    assert_eq!((found.node_name.as_str(), found.node_namespace.as_str()), ("far", "/"));
    assert_eq!((found.type_name, found.type_hash, found.qos), (bytes_type().name, bytes_type().hash, latched(7)));
    let tokens = until("the near publisher", || {
        use zenoh::Wait;
        let replies = scene.peer.session.liveliness().get("@ros2_lv/0/**").wait().expect("tokens");
        let keys =
            replies.iter().filter_map(|reply| reply.into_result().ok()).map(|token| token.key_expr().to_string());
        let near: Vec<_> = keys.filter(|key| key.contains("/near")).collect();
        (near.len() == 2).then_some(near)
    });
    let publisher = tokens.iter().find(|key| key.contains("/MP/")).expect("its token");
    assert!(
        publisher.contains(&format!("/:1:,5:,:,:,,/{}:", shoal_bridge::format::frame::own_mark()))
            && publisher.contains("/near/%up/test::msg::dds_::Bytes_/RIHS01_0707")
    );
}

#[test]
fn latched_messages_reach_late_joiners_on_both_sides_once() {
    let mut scene = scene();
    let near = node(&scene.context, "near");
    let up = publisher(&near, "/up", latched(3));
    for number in 1..=5_u8 {
        send(&up, [number]);
    }
    let mut down = scene.peer.talker("/down", latched(3));
    for number in 1..=5 {
        down.say(&[number]);
    }

    let listener = scene.peer.listener("/up", latched(3));
    let subscription = subscription(&near, "/down", latched(3));
    assert_eq!(until_heard(&listener, 3), [[3], [4], [5]]);
    assert_eq!(until_taken(&subscription, 3), [[3], [4], [5]]);

    scene.restart();
    until_matched(&up, 1);
    send(&up, [6]);
    down.say(&[6]);
    assert_eq!(until_heard(&listener, 4), [[3], [4], [5], [6]]);
    assert_eq!(until_taken(&subscription, 1), [[6]]);
    let late = crate::common::subscription(&near, "/down", latched(3));
    assert_eq!(until_taken(&late, 3), [[4], [5], [6]]);
}

#[test]
fn nothing_comes_back_and_nothing_twice_with_two_bridges() {
    let scene = scene();
    let _second = Running::start(scene.domain, &scene.endpoint);
    let near = node(&scene.context, "near");
    let (publisher, subscription) = (publisher(&near, "/t", depth(100)), subscription(&near, "/t", depth(1000)));
    let (mut talker, listener) = (scene.peer.talker("/t", depth(100)), scene.peer.listener("/t", depth(100)));
    until_matched(&publisher, 2);
    open_the_way(|number| talker.say(&[number]), || !take_all(&subscription).is_empty());
    for number in 1..=50 {
        send(&publisher, [number]);
        talker.say(&[100 + number]);
    }
    // The last ones: then nothing can come twice any more.
    send(&publisher, [200]);
    talker.say(&[201]);
    let expected: Vec<_> = (1..=50).chain(101..=150).chain([200, 201]).map(|number| vec![number]).collect();
    let sorted = |mut bodies: Vec<Vec<u8>>| {
        bodies.retain(|body| *body != [0]);
        bodies.sort();
        (bodies.len() >= expected.len()).then_some(bodies)
    };
    assert_eq!(until("all messages", || sorted(listener.bodies())), expected);
    let mut all = Vec::new();
    let taken = until("all messages", || {
        all.extend(take_all(&subscription));
        sorted(all.clone())
    });
    assert_eq!(taken, expected);
}

#[test]
fn a_subscription_that_has_stopped_reading_does_not_hold_up_the_other_topics_of_the_link() {
    let scene = scene();
    let near = node(&scene.context, "near");
    let [(stopped, mut flood), (commands, mut operator)] = ["/flood", "/commands"].map(|topic| {
        let subscription = subscription(&near, topic, queues::keep_all());
        let mut talker = scene.peer.talker(topic, queues::keep_all());
        open_the_way(|number| talker.say(&[number]), || subscription.has_data());
        (subscription, talker)
    });
    // If the bridge waited 100 ms for room for each of these, the command would not arrive within the test.
    for _ in 0..6000 {
        flood.say(&[1]);
    }
    operator.say(&[2]);
    until("the command", || take_all(&commands).contains(&vec![2]).then_some(()));
    until("a message after the subscription has resumed", || {
        flood.say(&[3]);
        take_all(&stopped).contains(&vec![3]).then_some(())
    });
}

#[test]
fn the_last_message_of_a_latched_publisher_arrives_while_another_history_is_awaited() {
    use zenoh::Wait;
    let scene = scene();
    let subscription = subscription(&node(&scene.context, "near"), "/log", latched(10));
    let mut talker = scene.peer.talker("/log", latched(10));
    talker.say(&[1]);
    assert_eq!(until_taken(&subscription, 1), [[1]]);
    let stopped = shoal_bridge::format::history::of_source(&scene.peer.key("/log"), "a1", 1);
    let queries = scene.peer.session.declare_queryable(stopped.clone()).wait().expect("a queryable");
    let _token = scene.peer.declare(&stopped);
    let _unanswered = until("the query for the history", || queries.try_recv().expect("the session"));
    talker.say(&[2]);
    drop(talker);
    assert_eq!(until_taken(&subscription, 1), [[2]]);
}

#[test]
fn a_computer_without_the_definition_of_a_type_keeps_the_message_of_a_rare_key() {
    let pair = pair(&[], &[]);
    let idl = "module test { module msg { struct Bytes { @key uint32 key; }; }; };";
    let model = shoal_message::idl::parse_definition("test/msg/Bytes", idl).expect("a type");
    let keys = Arc::new(KeyFields::of(model).expect("a key"));
    let ty = TypeInfo { hash: keys.model().hash(), ..bytes_type() };
    pair.robot.node.context().describe_keys(&keys).expect("there is room");
    let publisher = Publisher::new(&pair.robot.node, "/t", ty.clone(), latched(1)).expect("a publisher");
    publisher.keep_by_key(keys).expect("nothing was sent");
    let join = || {
        Subscription::new(&pair.laptop.node, "/t", ty.clone(), latched(10), Default::default()).expect("a subscription")
    };
    let first = join();
    until_matched(&publisher, 1);
    let messages = [[1, 0, 0, 0], [2, 0, 0, 0]];
    for message in messages {
        send(&publisher, message);
    }
    assert_eq!(until_taken(&first, 2), messages);
    assert_eq!(until_taken(&join(), 2), messages);
}
