//! What `record` and `play` say about a name that they wait for in vain.

use super::robot::Robot;
use super::short_memory::node;
use super::written::{self, five, Mode};
use shoal_rmw::{Node, Qos};

#[test]
fn a_recorder_does_not_take_a_node_for_a_topic() {
    let robot = Robot::new();
    let _planner = node(&robot, "planner");
    let mut recorder = robot.record(&["/planer", "/planner"]);
    recorder.hear("no node publishes, subscribes to or offers /planer");
    recorder.hear("/planner is a node, and no topic");
}

#[test]
fn a_player_does_not_take_a_topic_or_a_node_of_another_namespace_for_its_node() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/a"));
    let _map = robot.publisher("/map", Qos::default());
    let _planner = Node::new(robot.node.context(), "planner", "/left").expect("a node");
    let mut player = robot.start(&["play", "x.mcap", "--lock-step", "--wait-for", "map", "maps", "planner"]);
    player.hear("there is no node /map in domain");
    player.hear("there is no node /maps in domain");
    player.hear("there is no node /planner, but there is /left/planner");
}
