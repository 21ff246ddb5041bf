//! What `record` and `play` say about a name that they wait for in vain.

use super::robot::Robot;
use super::short_memory::node;
use super::written::{self, Mode, five};
use shoal_rmw::{Node, Qos};

#[test]
fn a_recorder_does_not_take_a_node_for_a_topic() {
    let robot = Robot::new();
    let _surveyor = node(&robot, "surveyor");
    let mut recorder = robot.record(&["/survyor", "/surveyor"]);
    recorder.hear("no node publishes, subscribes to or offers /survyor");
    recorder.hear("/surveyor is a node, and no topic");
}

#[test]
fn a_player_does_not_take_a_topic_or_a_node_of_another_namespace_for_its_node() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/a"));
    let _atlas = robot.publisher("/atlas", Qos::default());
    let _wayfinder = Node::new(robot.node.context(), "wayfinder", "/left").expect("a node");
    let mut player = robot.start(&["play", "x.mcap", "--lock-step", "--wait-for", "atlas", "atlasx", "wayfinder"]);
    player.hear("there is no node /atlas in domain");
    player.hear("there is no node /atlasx in domain");
    player.hear("there is no node /wayfinder, but there is /left/wayfinder");
}
