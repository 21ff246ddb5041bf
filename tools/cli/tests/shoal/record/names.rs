//! Names from peers and files stay text in everything that `shoal` prints.

use super::robot::{Robot, number, publish};
use super::written::{self, Mode, five};
use shoal_rmw::{Node, Publisher, Qos, Reliability, TypeInfo};

/// An escape sequence, a bell, a carriage return, an 8-bit escape, a reversal of the line, and markup.
const TOPIC: &str = "/odd\x1b[31m\x07\r\u{9b}\u{202e}<b>&lt;\"";

#[track_caller]
fn check(robot: &Robot, arguments: &[&str]) -> String {
    let (_, said) = robot.run(arguments);
    assert!(said.contains("odd"), "{arguments:?} does not show the name: {said}");
    assert!(!said.contains(['\x1b', '\x07', '\r', '\u{9b}', '\u{202e}']), "{arguments:?}: {said:?}");
    if arguments.contains(&"--json") {
        assert!(said.contains("\\u009b\\u202e"), "{arguments:?} has changed the name: {said}");
    }
    said
}

#[test]
fn the_names_of_a_peer_stay_text() {
    let robot = Robot::new();
    let node = Node::new(robot.node.context(), &TOPIC[1..], TOPIC).expect("a node");
    let best_effort = Qos { reliability: Reliability::BestEffort, ..Qos::default() };
    let odd_type = TypeInfo { name: TOPIC.into(), ..number() };
    let publishers = [(TOPIC, number()), ("/plain", odd_type)]
        .map(|(topic, ty)| Publisher::new(&node, topic, ty, best_effort).expect("a publisher"));
    let _unmatched = [TOPIC, "/plain"].map(|topic| robot.listener(topic, Qos::default()));
    for publisher in &publishers {
        publish(publisher, 0..1);
    }
    for command in [&["ls"][..], &["why", "/plain"], &["why", TOPIC], &["top", "--once", "-i", "0.01"]] {
        check(&robot, command);
        check(&robot, &[command, &["--json"]].concat());
    }
    check(&robot, &["graph", "--json", "-i", "0.01"]);
    assert!(!check(&robot, &["graph", "--svg", "-i", "0.01"]).contains("<b>"));
    assert!(check(&robot, &["graph", "--dot"]).contains("<b>&amp;lt;\\\"\""));
}

#[test]
fn the_names_in_a_file_stay_text() {
    let robot = Robot::new();
    let file = format!("bag{TOPIC}.mcap");
    written::file(&robot.folder.join(&file), Mode::Plain, &five(TOPIC));
    written::file(&robot.folder.join("other.mcap"), Mode::Plain, &five("/a"));
    for command in
        [&["info", "bag"][..], &["validate", "bag"], &["tail", "bag", "--decode"], &["diff", &file, "other.mcap"]]
    {
        check(&robot, command);
        check(&robot, &[command, &["--json"]].concat());
    }
    for command in
        [&["play", "bag"][..], &["play", "bag", "--topics", "/a"], &["info", "-t", "bag"], &["repair", "bag"]]
    {
        check(&robot, command);
    }
}
