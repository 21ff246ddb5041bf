//! `max-age` and lifespans also hold for first messages, and for messages that a bridge keeps.

use crate::common::queues::{LONG, claim, queue, worker};
use crate::common::*;
use crate::pair::{Computer, pair, until_matched, until_taken};
use crate::peer::Peer;
use crate::running::{endpoint, until};
use shoal_bridge::format::frame::bridge_token;
use shoal_bridge_core::time::wall;
use shoal_rmw::{Kind, Publisher, Qos, graph};
use shoal_test_support::patience;
use zenoh::Wait;
use zenoh::query::ConsolidationMode;

const SECOND: i64 = 1_000_000_000;

/// A peer that speaks as `rmw_zenoh_cpp` does, and a robot with this `--topic` option.
fn peer_and_robot(setting: &str) -> (Peer, Computer) {
    let endpoint = endpoint();
    (Peer::listen(&endpoint), Computer::new("robot", ["--connect", &endpoint], &["--topic", setting]))
}

fn seconds_ago(seconds: i64) -> i64 {
    (wall() as i64 - seconds) * SECOND
}

/// Waits for a publisher of the topic, and returns its lifespan.
fn lifespan(computer: &Computer, topic: &str) -> i64 {
    let found = || graph::endpoints(computer.node.context(), Kind::Publisher, topic).expect("the graph").pop();
    until("the publisher", found).qos.lifespan
}

#[test]
fn old_first_messages_and_old_history_from_rmw_zenoh_do_not_pass_max_age() {
    let (peer, robot) = peer_and_robot("/limited/*,max-age=600");
    let mortal = Qos { lifespan: 600 * SECOND, ..depth(10) };
    let topics = [("/limited/live", depth(10), 0), ("/limited/latched", latched(10), 0), ("/mortal", mortal, 1)];
    for (name, qos, passed) in topics {
        let mut talker = peer.talker(name, qos);
        if qos == latched(10) {
            talker.say_at(seconds_ago(3600), &[0]);
        }
        let subscription = subscription(&robot.node, name, qos);
        // The publisher's token shows that the routers know each other.
        lifespan(&robot, name);
        until("the subscriber", || talker.is_heard().then_some(()));
        talker.say_at(seconds_ago(3600), &[1]);
        let counted = robot.until_counted(name, 1 + u64::from(qos == latched(10)));
        assert_eq!(counted.messages, passed, "{name}");
        talker.say_at(seconds_ago(0), &[2]);
        assert_eq!(until_taken(&subscription, passed as usize + 1).pop(), Some(vec![2]));
    }
}

#[test]
fn a_latched_message_that_has_crossed_expires_for_late_joiners() {
    let pair = pair(&[], &["--topic", "/goal,max-age=2"]);
    let (goal, recorder) = pair.topic("/goal", latched(1));
    until("a fresh message", || {
        send(&goal, [1]);
        take(&recorder)
    });
    until("its expiry", || take(&subscription(&pair.laptop.node, "/goal", latched(1))).is_none().then_some(()));
}

#[test]
fn a_work_queue_crosses_although_it_cannot_have_max_age_as_its_lifespan() {
    let pair = pair(&[], &["--topic", "/t,max-age=600"]);
    let (queue, worker) = (queue(pair.robot.node.context(), LONG), worker(pair.laptop.node.context()));
    until_matched(&queue, 1);
    send(&queue, [7]);
    assert_eq!(until("the item", || claim(&worker)).0, [7]);
}

#[test]
fn latched_messages_expire_for_late_joiners_on_rmw_zenoh() {
    let (peer, robot) = peer_and_robot("/limited,max-age=2");
    let history = |name| {
        let query = peer.session.get(format!("{}/@adv/**?_anyke", peer.key(name)));
        let replies = query.consolidation(ConsolidationMode::None).timeout(patience()).wait();
        replies.expect("it is sent").iter().filter(|reply| reply.result().is_ok()).count()
    };
    for (name, qos) in [("/limited", latched(1)), ("/mortal", Qos { lifespan: 2 * SECOND, ..latched(1) })] {
        let (goal, _recorder) = (publisher(&robot.node, name, qos), peer.listener(name, latched(1)));
        until("a fresh history", || {
            send(&goal, [1]);
            (history(name) == 1).then_some(())
        });
        until("its expiry", || (history(name) == 0).then_some(()));
    }
}

#[test]
fn a_setting_for_one_bridge_holds_for_a_publisher_that_is_announced_before_that_bridge() {
    let (peer, robot) = peer_and_robot("/cmd_vel,max-age=2,to=laptop");
    let _early = peer.declare(&peer.token(Some(7), Kind::Publisher, "/cmd_vel", depth(1)));
    // Tokens arrive in order only once the routers know each other. So the second of these comes after `_early`.
    let _later = ["/first", "/second"].map(|name| (peer.show(Kind::Publisher, name, depth(1)), lifespan(&robot, name)));
    let _bridge = peer.declare(&bridge_token(0, 7, 1, "laptop"));
    assert_eq!(lifespan(&robot, "/cmd_vel"), 2 * SECOND);
}

/// With this setting, [`send_backlog`] keeps a bridge busy for 50 seconds.
const SLOW: &str = "/t,rate=4,congestion=block";

fn send_backlog(publisher: &Publisher) {
    for number in 0..200 {
        send(publisher, [number]);
    }
}

#[test]
fn a_backlog_is_kept_from_a_new_volatile_subscription_or_is_reported() {
    for deadline in [Qos::INFINITE, 600 * SECOND] {
        let pair = pair(&["--topic", SLOW], &[]);
        let (publisher, first) = pair.topic("/t", Qos { deadline, ..depth(200) });
        send_backlog(&publisher);
        until_taken(&first, 8);
        let second = subscription(&pair.laptop.node, "/t", depth(200));
        until_matched(&publisher, 2);
        // The bridge may have published a message before it knew of the subscription.
        take_all(&second);
        take_all(&first);
        until_taken(&first, 2);
        if deadline == Qos::INFINITE {
            assert!(take_all(&second).is_empty());
        } else {
            pair.laptop.bridge.as_ref().expect("it runs").until_said("messages from before its start");
        }
    }
}

#[test]
fn a_backlog_that_reaches_a_new_subscription_of_rmw_zenoh_is_reported() {
    let (peer, robot) = peer_and_robot(SLOW);
    let publisher = publisher(&robot.node, "/t", depth(200));
    let _first = peer.listener("/t", depth(200));
    until_matched(&publisher, 1);
    send_backlog(&publisher);
    let _second = peer.listener("/t", depth(200));
    robot.bridge.as_ref().expect("it runs").until_said("messages from before its start");
}
