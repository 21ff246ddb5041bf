//! Distinguishes the robot's own nodes from the programs that only watch them. Watching must not change a diagnosis.

use super::observe::Endpoint;
use shoal_registry::Kind;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// A part of the robot.
    Node,
    /// A program such as RViz. Some topics, such as markers, are published only for viewers.
    Viewer,
    /// A recorder, or a command such as `echo`.
    Tool,
}

/// The beginnings of the default node names.
const TOOLS: [&str; 10] = [
    "launch_ros_",
    "_ros2cli",
    "shoal_doctor",
    "_shoal_echo",
    "shoal_record",
    "shoal_black_box",
    "rosbag2_recorder",
    "tf2_echo",
    "tf2_monitor",
    "view_frames",
];
const VIEWERS: [&str; 5] = ["rviz", "rqt_gui", "foxglove_bridge", "rosbridge_websocket", "plotjuggler"];

impl Role {
    /// The role that the full name of a node suggests.
    pub fn of_name(node: &str) -> Role {
        let name = node.rsplit('/').next().unwrap_or(node);
        if TOOLS.iter().any(|tool| name.starts_with(tool)) {
            Role::Tool
        } else if VIEWERS.iter().any(|viewer| name.starts_with(viewer)) {
            Role::Viewer
        } else {
            Role::Node
        }
    }

    /// The role of an endpoint. Only a subscription can be a watcher: even the publishers of a player or of `ros2 topic
    /// pub` count as part of the robot. A renamed recorder is recognized by its process or its services.
    pub fn of(end: Endpoint<'_>) -> Role {
        if end.detail.kind != Kind::Subscription {
            return Role::Node;
        }
        let node = end.node();
        let is_command = end.process().is_some_and(|process| process.name == "shoal");
        let is_recorder = end.domain.endpoints(Kind::Service, &format!("{node}/split_bagfile")).next().is_some();
        if end.detail.is_passive() || is_command || is_recorder {
            Role::Tool
        } else if end.is_tf_listener() {
            let owners = end.domain.nodes_of(end.detail.ctx_id);
            owners.iter().map(|owner| Role::of_name(owner)).max().unwrap_or(Role::Node)
        } else {
            Role::of_name(&node)
        }
    }
}

/// Whether a node or endpoint belongs to a viewer or a tool.
pub fn is_watcher(end: Endpoint<'_>) -> bool {
    let node = if end.detail.kind == Kind::Node { end.detail.full_name() } else { end.node() };
    Role::of(end) != Role::Node || Role::of_name(&node) != Role::Node
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_role_follows_from_the_name_without_its_namespace() {
        let names = ["/_ros2cli_17", "/robot/shoal_black_box", "/rviz2", "/rviz/base", "/_hidden"];
        assert_eq!(names.map(Role::of_name), [Role::Tool, Role::Tool, Role::Viewer, Role::Node, Role::Node]);
    }
}
