//! The program `shoal-bridge`: killed and started again, and its status.

use crate::common::*;
use crate::pair::{Computer, pair, until_taken};
use crate::peer::{Peer, Talker};
use crate::program::{Process, program};
use crate::running::{endpoint, until};
use shoal_rmw::{EventKind, Kind, Qos, Subscription, graph};
use std::process::Output;
use zenoh::Wait;

fn said(Output { stdout, stderr, .. }: &Output) -> String {
    [stdout, stderr].map(|bytes| String::from_utf8_lossy(bytes)).concat()
}

#[test]
fn latched_messages_come_once_however_often_the_bridge_is_killed() {
    let (domain, endpoint) = (domain(), endpoint());
    let (peer, near) = (Peer::listen(&endpoint), node(&context(domain), "near"));
    let (up, mut down) = (publisher(&near, "/up", latched(10)), peer.talker("/down", latched(10)));
    let (listener, subscription) = (peer.listener("/up", latched(10)), subscription(&near, "/down", latched(10)));
    let mut taken = Vec::new();
    for round in 1..=5u8 {
        let bridge = Process::start(domain, &["--connect", &endpoint]);
        send(&up, [round]);
        down.say(&[round]);
        until("the messages of this round", || {
            taken.extend(take_all(&subscription));
            (taken.len() >= round.into() && listener.bodies().len() >= round.into()).then_some(())
        });
        drop(bridge);
    }
    let expected: Vec<_> = (1..=5).map(|round| vec![round]).collect();
    assert_eq!((listener.bodies(), taken), (expected.clone(), expected));
}

fn until_connected(talker: &Talker, subscription: &Subscription) {
    until("the publishers", || (subscription.matched_publishers().expect("the graph") == 2).then_some(()));
    until("the subscriber", || talker.is_heard().then_some(()));
}

/// Delivers message 1 to a subscription, ends the bridge, and then publishes the messages 2 to 4.
fn interrupt(robot: &mut Computer, talkers: &mut [Talker; 2], subscription: &Subscription, end: fn(Process)) {
    until_connected(&talkers[0], subscription);
    // The bridge has written the first talker's watermark when the message of the second one arrives.
    for talker in talkers.iter_mut() {
        talker.say(&[1]);
        assert_eq!(until_taken(subscription, 1), [[1]]);
    }
    end(robot.bridge.take().expect("it runs"));
    until("the end of the proxies", || (subscription.matched_publishers().expect("the graph") == 0).then_some(()));
    until("the end of the link", || (!talkers[0].is_heard()).then_some(()));
    for number in 2..=4 {
        talkers[0].say(&[number]);
    }
}

#[test]
fn what_a_peer_without_feeds_publishes_while_no_bridge_runs_counts_as_lost() {
    for end in [drop, Process::stop] {
        let endpoint = endpoint();
        let peer = Peer::listen(&endpoint);
        let mut talkers = [(); 2].map(|()| peer.talker("/t", depth(10)));
        let mut robot = Computer::new("robot", ["--connect", &endpoint], &[]);
        let subscription = subscription(&robot.node, "/t", depth(10));
        interrupt(&mut robot, &mut talkers, &subscription, end);
        robot.start_bridge();
        until_connected(&talkers[0], &subscription);
        talkers[0].say(&[5]);
        assert_eq!(until_taken(&subscription, 1), [[5]]);
        assert_eq!(subscription.event(EventKind::MessageLost).happened(), 3);
        robot.bridge.as_ref().expect("it runs").until_said("3 messages were published while");
    }
}

#[test]
fn the_history_of_such_a_peer_replaces_a_part_of_the_lost_messages() {
    let endpoint = endpoint();
    let peer = Peer::listen(&endpoint);
    let mut talkers = [(); 2].map(|()| peer.talker("/t", latched(2)));
    let mut robot = Computer::new("robot", ["--connect", &endpoint], &[]);
    let subscription = subscription(&robot.node, "/t", latched(10));
    interrupt(&mut robot, &mut talkers, &subscription, drop);
    robot.start_bridge();
    assert_eq!(until_taken(&subscription, 2), [[3], [4]]);
    assert_eq!(subscription.event(EventKind::MessageLost).happened(), 1);
    robot.bridge.as_ref().expect("it runs").until_said("3 messages were published while");
}

#[test]
fn messages_that_no_subscription_has_wanted_after_a_restart_are_not_lost() {
    let endpoint = endpoint();
    let peer = Peer::listen(&endpoint);
    let mut talkers = [(); 2].map(|()| peer.talker("/t", depth(10)));
    let mut robot = Computer::new("robot", ["--connect", &endpoint], &[]);
    let first = subscription(&robot.node, "/t", depth(10));
    interrupt(&mut robot, &mut talkers, &first, drop);
    drop(first);
    robot.start_bridge();
    // `graph::count` could still count the proxies of the killed bridge.
    let publishers = || graph::endpoints(robot.node.context(), Kind::Publisher, "/t").expect("the graph").len();
    until("the proxies", || (publishers() == 2).then_some(()));
    // The bridge has read the graph again when it subscribes to another topic.
    let other = peer.talker("/other", depth(10));
    let _other = subscription(&robot.node, "/other", depth(10));
    until("the other subscriber", || other.is_heard().then_some(()));
    let later = subscription(&robot.node, "/t", depth(10));
    until_connected(&talkers[0], &later);
    talkers[0].say(&[5]);
    assert_eq!(until_taken(&later, 1), [[5]]);
    assert_eq!(later.event(EventKind::MessageLost).happened(), 0);
}

#[test]
fn the_status_counts_what_crosses() {
    let (domain, endpoint) = (domain(), endpoint());
    let (peer, near) = (Peer::listen(&endpoint), node(&context(domain), "near"));
    let none = program(domain, &["--status"]).output().expect("it runs");
    assert!(none.status.success() && said(&none).contains("no bridge"), "{}", said(&none));
    let _bridge = Process::start(domain, &["--connect", &endpoint]);
    let (up, listener) = (publisher(&near, "/up", latched(10)), peer.listener("/up", latched(10)));
    send(&up, [1]);
    until("the message", || (!listener.bodies().is_empty()).then_some(()));
    send(&up, [2]);
    let status = until("a status", || {
        let status = program(domain, &["--status"]).output().expect("it runs");
        Some(said(&status)).filter(|said| said.contains("out /up: "))
    });
    assert!(status.contains("connected with tcp/127.0.0.1:"), "{status}");
}

#[test]
fn the_status_has_the_round_trip_time_and_the_clock_of_another_bridge() {
    let pair = pair(&[], &[]);
    let link =
        until("a round trip", || pair.laptop.status().links.pop().filter(|link| link.round_trip_seconds.is_some()));
    assert_eq!((&link.address, link.clock_ahead_seconds.is_some()), (&pair.cable.endpoint, true));
    until("its name", || (pair.laptop.status().remotes == ["robot"]).then_some(()));
}

#[test]
fn a_clock_that_differs_is_told_once_and_costs_no_message() {
    let (domain, endpoint) = (domain(), endpoint());
    let (peer, near) = (Peer::listen(&endpoint), node(&context(domain), "near"));
    let clock = peer.session.declare_queryable(format!("@/{}/router/clock", peer.session.zid()));
    let clock = clock.callback(|query| query.reply(query.key_expr(), 0f64.to_le_bytes()).wait().expect("it is sent"));
    let (_clock, bridge) = (clock.wait().expect("a queryable"), Process::start(domain, &["--connect", &endpoint]));
    // The messages of the peer are of 1970.
    let qos = Qos { lifespan: 3_600_000_000_000, ..depth(10) };
    let (subscription, mut talkers) = (subscription(&near, "/t", qos), [(); 2].map(|()| peer.talker("/t", qos)));
    until("the publishers", || (subscription.matched_publishers().expect("the graph") == 2).then_some(()));
    until("the subscriber", || talkers[0].is_heard().then_some(()));
    for talker in &mut talkers {
        talker.say(&[1]);
    }
    assert_eq!(until_taken(&subscription, 2), [[1], [1]]);
    assert_eq!((bridge.until_said("the clock of tcp/"), bridge.until_said("the clock of a publisher")), (1, 1));
}

#[test]
fn a_new_bridge_warns_of_the_time_without_one() {
    let mut pair = pair(&[], &[]);
    let (ending, subscription) = pair.topic("/t", depth(10));
    send(&ending, [1]);
    until_taken(&subscription, 1);
    let folder = pair.robot.node.context().dir().path_of(".");
    let files = || std::fs::read_dir(&folder).expect("the domain").flatten();
    let is_ledger = |name: &str| name.strip_prefix("ledger.").is_some_and(|site| u64::from_str_radix(site, 16).is_ok());
    let has_publisher = |ledger: Vec<u8>| ledger.windows(16).any(|bytes| bytes == ending.gid().0);
    let ledger = || files().find(|file| is_ledger(&file.file_name().to_string_lossy()));
    until("the ledger", || std::fs::read(ledger()?.path()).is_ok_and(has_publisher).then_some(()));
    pair.robot.bridge = None;
    send(&ending, [2]);
    drop(ending);
    pair.robot.start_bridge();
    pair.robot.bridge.as_ref().expect("it runs").until_said("its unsent messages are lost");
    let trouble = until("the loss in the status", || pair.robot.status().troubles().get("/t").cloned());
    assert!(trouble.contains("has ended while the bridge was restarted"), "{trouble}");
}

#[test]
fn a_bridge_with_sros2_refuses_an_address_without_tls() {
    let mut bridge = program(domain(), &["--listen", &endpoint()]);
    let output = bridge.env("ROS_SECURITY_ENABLE", "true").output().expect("it runs");
    assert!(output.status.code() == Some(2) && said(&output).contains("is not encrypted"), "{}", said(&output));
}

#[test]
fn wrong_settings_say_what_is_wrong() {
    let domain = domain();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
    for (arguments, word) in [
        (&["--connect", "7447"][..], "HOST:PORT"),
        (&[], "has no address"),
        (&["--allow", "scan"], "'scan' names nothing"),
        (&["--connect", "tls/127.0.0.1:1"], "needs certificates"),
        (&["--topic", "/t,rate=fast"], "'rate=fast' cannot be used"),
        (&["--listen", &taken.local_addr().expect("it is bound").to_string()], "the port is in use"),
        (&["--patience", "-1"], "'-1' is no time"),
        (&["--config", "/dev/zero"], "has more than"),
        (
            &["--connect=127.0.0.1:1", "--tls-authority=a", "--tls-certificate=b", "--tls-key=c"],
            "nothing would be encrypted",
        ),
        (&["--connect=tls/127.0.0.1:1", "--tls-authority=/dev/null", "--tls-certificate=b", "--tls-key=c"], "PEM"),
        (&["--config", "/nowhere.toml"], "/nowhere.toml"),
    ] {
        let output = program(domain, arguments).output().expect("it runs");
        assert!(output.status.code() == Some(2) && said(&output).contains(word), "{arguments:?}: {}", said(&output));
    }
}
