//! The nodes of the rows with executors: what each node publishes, and what it reads.

/// The size of a command, a transform or another small message, in bytes.
const SMALL: usize = 128;

/// A topic on which a node publishes messages of one size.
#[derive(Clone, Copy)]
pub struct Output {
    pub topic: &'static str,
    pub size: usize,
}

/// A subscription. The node answers each of its messages with one on the output, which has the same stamp.
pub struct Input {
    pub topic: &'static str,
    pub output: Option<Output>,
}

/// A node. It has a process of its own, except in [`autoware`].
pub struct Node {
    pub name: &'static str,
    /// The rate in Hz and the output of each timer.
    pub timers: Vec<(f64, Output)>,
    /// Whether the timers ask for the number of subscriptions before each message.
    pub is_lazy: bool,
    /// Topics that have subscriptions, but on which the node never publishes.
    pub silent_outputs: Vec<Output>,
    /// The node measures the age of the messages of its first input.
    pub inputs: Vec<Input>,
    /// How many more subscriptions and publishers the node has that are never used.
    pub idle_topics: usize,
}

impl Node {
    fn new(name: &'static str, idle_topics: usize) -> Node {
        Node { name, timers: Vec::new(), is_lazy: false, silent_outputs: Vec::new(), inputs: Vec::new(), idle_topics }
    }

    fn publishes(mut self, topic: &'static str, size: usize, rate: f64) -> Node {
        self.timers.push((rate, Output { topic, size }));
        self
    }

    fn forwards(mut self, from: &'static str, topic: &'static str, size: usize) -> Node {
        self.inputs.push(Input { topic: from, output: Some(Output { topic, size }) });
        self
    }

    fn reads(mut self, topics: &[&'static str]) -> Node {
        self.inputs.extend(topics.iter().map(|topic| Input { topic, output: None }));
        self
    }

    /// The outputs of the timers, those of the inputs, and then the silent ones.
    pub fn outputs(&self) -> impl Iterator<Item = Output> + '_ {
        let timed = self.timers.iter().map(|(_, output)| *output);
        let answers = self.inputs.iter().filter_map(|input| input.output);
        timed.chain(answers).chain(self.silent_outputs.iter().copied())
    }
}

/// How many publishers a topic has.
pub fn publishers(nodes: &[Node], topic: &str) -> usize {
    nodes.iter().flat_map(Node::outputs).filter(|output| output.topic == topic).count()
}

/// How many subscriptions a topic has.
pub fn subscriptions(nodes: &[Node], topic: &str) -> usize {
    nodes.iter().flat_map(|node| &node.inputs).filter(|input| input.topic == topic).count()
}

/// The index of the node in a [`chain`] that forwards.
pub const FORWARDER: usize = 1;

/// A source with this rate, a node that forwards, and a sink.
pub fn chain(rate: f64) -> Vec<Node> {
    vec![
        Node::new("source", 0).publishes("/in", 64, rate),
        Node::new("forwarder", 0).forwards("/in", "/out", 64),
        Node::new("sink", 0).reads(&["/out"]),
    ]
}

/// A source of messages with this size and rate, and a sink.
pub fn camera(size: usize, rate: f64) -> Vec<Node> {
    vec![Node::new("camera", 0).publishes("/image", size, rate), Node::new("viewer", 0).reads(&["/image"])]
}

/// Nodes that each send 256 bytes to the next one, at 20 Hz.
pub fn ring(count: usize) -> Vec<Node> {
    let topic = |number: usize| -> &'static str { format!("/ring_{}", number % count).leak() };
    let node = |number| {
        Node::new(format!("node_{number}").leak(), 0).publishes(topic(number), 256, 20.0).reads(&[topic(number + 1)])
    };
    (0..count).map(node).collect()
}

/// A mobile robot with a lidar, a camera and a depth camera. A scan passes five nodes on its way to the last one.
pub fn robot() -> Vec<Node> {
    const IMAGE: usize = 640 * 480 * 3;
    vec![
        Node::new("lidar", 1).publishes("/scan", 6 << 10, 15.0).publishes("/diagnostics", 512, 1.0),
        Node::new("camera", 4).publishes("/image", IMAGE, 30.0).publishes("/camera_info", 400, 30.0),
        Node::new("depth_camera", 4).publishes("/points", 1 << 20, 10.0),
        Node::new("imu", 1).publishes("/imu/raw", 320, 200.0),
        Node::new("battery", 1).publishes("/battery", SMALL, 1.0).publishes("/diagnostics", 512, 1.0),
        Node::new("imu_filter", 1).forwards("/imu/raw", "/imu/data", 320),
        Node::new("state_publisher", 2).forwards("/joint_states", "/tf", 512),
        Node::new("ekf", 3)
            .reads(&["/imu/data", "/wheel_odom"])
            .publishes("/odom", 720, 50.0)
            .publishes("/tf", SMALL, 50.0),
        Node::new("scan_filter", 1).forwards("/scan", "/scan_filtered", 6 << 10),
        Node::new("localization", 6).forwards("/scan_filtered", "/tf", SMALL).reads(&["/tf"]),
        Node::new("rectifier", 3).forwards("/image", "/image_rect", IMAGE).reads(&["/camera_info"]),
        Node::new("detector", 2).forwards("/image_rect", "/detections", 2 << 10),
        Node::new("voxel_filter", 2).forwards("/points", "/obstacles", 64 << 10).reads(&["/tf"]),
        Node::new("costmap", 10).forwards("/scan_filtered", "/costmap", 40 << 10).reads(&["/obstacles", "/tf"]),
        Node::new("planner", 10).reads(&["/costmap", "/tf"]).publishes("/plan", 32 << 10, 1.0),
        Node::new("controller", 15).forwards("/costmap", "/cmd_vel_nav", SMALL).reads(&["/plan", "/odom", "/tf"]),
        Node::new("smoother", 3).forwards("/cmd_vel_nav", "/cmd_vel_smooth", SMALL).reads(&["/odom"]),
        Node::new("collision_monitor", 5).forwards("/cmd_vel_smooth", "/cmd_vel", SMALL).reads(&["/scan", "/tf"]),
        Node::new("navigator", 20).reads(&["/odom", "/detections", "/battery", "/diagnostics", "/tf"]),
        Node::new("base", 4).reads(&["/cmd_vel"]).publishes("/wheel_odom", 720, 50.0).publishes(
            "/joint_states",
            256,
            100.0,
        ),
    ]
}

/// The number of processes that the nodes of [`autoware`] share.
pub const AUTOWARE_PROCESSES: usize = 60;

/// A graph of Autoware's size: 115 nodes, each with 6 topics of its own and 21 subscriptions. Every second node
/// publishes small messages at 10 Hz on its first topic. The other topics are silent.
pub fn autoware() -> Vec<Node> {
    const NODES: usize = 115;
    const OUTPUTS: usize = 6;
    const INPUTS: usize = 21;
    let topic = |node: usize, output: usize| -> &'static str { format!("/node_{node}/out_{output}").leak() };
    let node = |number: usize| {
        // Each input comes from another node. The distance of 5 spreads those nodes over the whole graph.
        let inputs: Vec<_> =
            (0..INPUTS).map(|input| topic((number + 2 + 5 * input) % NODES, input % OUTPUTS)).collect();
        let mut node = Node::new(format!("node_{number}").leak(), 0).reads(&inputs);
        node.is_lazy = true;
        for index in 0..OUTPUTS {
            let output = Output { topic: topic(number, index), size: SMALL };
            if index == 0 && number % 2 == 1 {
                node.timers.push((10.0, output));
            } else {
                node.silent_outputs.push(output);
            }
        }
        node
    };
    (0..NODES).map(node).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_topic_has_a_publisher_and_a_subscription() {
        for nodes in [robot(), chain(1.0), ring(3), autoware()] {
            for node in &nodes {
                assert!(node.inputs.iter().all(|input| publishers(&nodes, input.topic) > 0), "{}", node.name);
                assert!(node.outputs().all(|output| subscriptions(&nodes, output.topic) > 0), "{}", node.name);
            }
        }
    }

    #[test]
    fn autoware_has_about_5000_endpoints_with_a_recorder() {
        // An rclcpp node has seven services, two publishers and a subscription of its own.
        const OWN: usize = 10;
        let nodes = autoware();
        let topics = nodes.iter().flat_map(Node::outputs).count();
        let inputs: usize = nodes.iter().map(|node| node.inputs.len()).sum();
        let recorder = OWN + topics + 2;
        assert_eq!(topics, 690);
        assert_eq!(nodes.len() * OWN + topics + inputs + recorder, 4957);
    }
}
