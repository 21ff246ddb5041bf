//! `shoal record --passive` changes nothing that nodes and bridges see.

use super::bag::numbers;
use super::black_box::{numbers_in, saved};
use super::robot::{Robot, clock, files, latched, number, publish};
use nix::sys::signal::Signal;
use shoal_rmw::{EventKind, History, Kind, Publisher, Qos, Status, graph};
use shoal_test_support::until;

#[test]
fn no_node_counts_or_matches_a_passive_recorder() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let map = robot.publisher("/map", latched(1));
    publish(&map, 7..8);
    let matched = map.event(EventKind::Matched);
    let mut recorder = robot.record_on_command(&["-a", "--passive", "--use-sim-time"]);
    let goal = robot.publisher("/goal", Qos::default());
    publish(&time, 1..2);
    publish(&goal, 0..100);
    recorder.flush();

    let context = robot.node.context();
    for (topic, publisher) in [("/clock", &time), ("/map", &map), ("/goal", &goal)] {
        assert_eq!(publisher.matched_subscriptions().expect("a count"), 0, "{topic}");
        assert_eq!(graph::count(context, Kind::Subscription, topic).expect("a count"), 0, "{topic}");
        assert_eq!(publisher.stream().lag().expect("a list"), [], "{topic}");
    }
    assert!(matches!(matched.take(), Ok(Status::Matched(status)) if status.ever.total == 0));
    publish(&goal, 100..102);
    assert!(!goal.audience().expect("a list").expects_more, "the publisher still keeps its first messages");
    // Bridges find what they have to carry in this list.
    assert!(graph::entries(context).expect("the graph").iter().all(|entry| entry.kind != Kind::Subscription));

    recorder.finish();
    assert_eq!(numbers(&files(&robot.bag())[0], "/map"), [7]);
    assert_eq!(numbers(&files(&robot.bag())[0], "/goal"), (0..102).collect::<Vec<_>>());
}

#[test]
fn a_stopped_passive_recorder_holds_up_no_publisher_and_counts_its_losses() {
    const SENT: u64 = 3000;
    let robot = Robot::new();
    let remote = robot.remote_node();
    let qos = Qos { history: History::KeepAll, ..Qos::default() };
    let proxy = Publisher::new(&remote, "/t", number(), qos).expect("a publisher");
    let mut recorder = robot.record(&["/t", "--passive", "--buffer", "1k"]);
    recorder.hear("records /t");
    publish(&proxy, 0..1);
    until("the first message", || robot.run(&["info", "bag"]).1.contains("/t "));
    recorder.freeze();
    publish(&proxy, 1..SENT);
    assert_eq!(proxy.as_proxy().behind().expect("a list"), []);
    recorder.signal(Signal::SIGCONT);
    recorder.stop_with_losses();
    let lost = SENT - numbers(&files(&robot.bag())[0], "/t").len() as u64;
    let said = recorder.said().join("\n");
    assert!(lost > 0 && said.contains(&format!("/t lost {lost} messages")), "{lost}: {said}");
    assert!(said.contains("recorded only while a node here subscribes to them: /t"), "{said}");
}

#[test]
fn a_passive_recorder_records_a_lock_step_run_without_taking_part() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t"]);
    publish(&publisher, 0..20);
    recorder.finish();

    let other = Robot::new();
    let bag = robot.bag();
    let mut recorder = other.record_on_command(&["/t", "--passive"]);
    recorder.0.signal(Signal::SIGSTOP as i32);
    other.says(&["play", bag.to_str().expect("a plain name"), "--lock-step", "--leave-out", "/robot"]);
    recorder.0.signal(Signal::SIGCONT as i32);
    recorder.finish();
    assert_eq!(numbers(&files(&other.bag())[0], "/t"), (0..20).collect::<Vec<_>>());
}

#[test]
fn a_passive_recorder_names_the_topics_of_which_it_has_nothing() {
    let robot = Robot::new();
    let (_lazy, busy) = (robot.publisher("/lazy", Qos::default()), robot.publisher("/other", latched(1)));
    publish(&busy, 0..1);
    let mut recorder = robot.record(&["-a", "--passive"]);
    recorder.hear("records /other");
    recorder.stop();
    let said = recorder.said().join("\n");
    assert!(said.contains("the bag has no message of /lazy. With --passive"), "{said}");
}

#[test]
fn a_passive_black_box_and_the_doctor_name_the_topics_that_it_may_not_see() {
    let robot = Robot::new();
    // The ends of /points are in one process, as in a component container.
    let (_points, _filter) = (robot.publisher("/points", Qos::default()), robot.listener("/points", Qos::default()));
    let (_goal, map) = (robot.publisher("/goal", Qos::default()), robot.publisher("/map", latched(1)));
    publish(&map, 0..1);
    let mut reader = robot.start(&["record", "/goal", "-o", "other"]);
    reader.hear("records /goal");
    let mut recorder = robot.record(&["--black-box", "1000", "--passive", "--quiet"]);
    let said = recorder.hear("may not see");
    assert!(said.contains("may not see /points:") && said.contains("--active"), "{said}");

    let output = robot.shoal(&["doctor", "--json"]).output().expect("shoal starts");
    let said = String::from_utf8_lossy(&output.stdout);
    let found: serde_json::Value = serde_json::from_str(&said).expect("JSON");
    let findings = found.as_array().expect("a list").iter();
    let mut unseen = findings.filter(|it| it["cause"] == "silent");
    assert!(unseen.any(|it| it["name"] == "/points"), "{said}");

    // Only one of its publishers is seen.
    let (seen, _late) = (robot.publisher("/late", latched(1)), robot.publisher("/late", Qos::default()));
    publish(&seen, 0..1);
    let said = recorder.hear("may not see");
    assert!(said.contains("may not see /late:"), "{said}");
    recorder.stop();
    reader.stop();
}

#[test]
fn publishers_count_a_passive_recorder_only_on_its_active_topics() {
    let robot = Robot::new();
    let (points, image) = (robot.publisher("/points", Qos::default()), robot.publisher("/image", Qos::default()));
    let mut recorder = robot.record(&["--black-box", "1000", "--passive", "--active", "points", "/mistyped"]);
    recorder.hear("records /points");
    assert_eq!([&points, &image].map(|it| it.matched_subscriptions().expect("a count")), [1, 0]);
    let said = recorder.hear("may not see");
    assert!(said.contains("may not see /image:"), "{said}");
    publish(&points, 0..3);
    recorder.stop();
    assert_eq!(numbers_in(&saved(&robot)[0].1, "/points"), [0, 1, 2]);
    let said = recorder.said().join("\n");
    assert!(said.contains("--active /mistyped has no effect") && !said.contains("--active /points"), "{said}");
}
