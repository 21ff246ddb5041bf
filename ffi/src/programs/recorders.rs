//! A workaround for recorders that copy their queue depth from a publisher's QoS in the graph, as rosbag2 0.26.9 and
//! its library do. Fast DDS reports a depth of 0, for which they choose KEEP_ALL. With the true depth they would miss
//! much of a burst.
//!
//! The plugin therefore reports a depth of 0 to rosbag2's recorder, too. Other recorders cannot be told from ordinary
//! nodes. If a node queries a topic's publishers and then subscribes, the plugin only warns, once, when that
//! subscription skips messages.
//!
//! Tests: `tests/ros/cases/other_programs.py`, and the depths in `tests/ros/cases/graph.py`.

use std::collections::HashSet;
use std::ffi::CStr;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use shoal_rmw::graph::EndpointInfo;
use shoal_rmw::{History, KEEP_ALL_DEPTH, Kind, Qos};

/// The default name of the node of `ros2 bag record`, and the type of a service that it offers under any name.
const ROSBAG2_NAME: &CStr = c"rosbag2_recorder";
const ROSBAG2_SERVICE: &str = "rosbag2_interfaces/srv/SplitBagfile";

/// The set of queried topics is cleared at this size. That is harmless: a recorder subscribes right after its query.
const MAX_TOPICS: usize = 1024;

/// Detects from its name and its calls whether a node is a recorder.
pub struct RecorderDetector {
    is_rosbag2: AtomicBool,
    /// Hidden nodes are never treated as recorders: that of `ros2 topic echo` also queries and then subscribes.
    is_hidden: bool,
    /// The topics whose publishers the node has queried.
    queried_topics: Mutex<HashSet<String>>,
}

impl RecorderDetector {
    pub fn new(node_name: &CStr) -> Self {
        let is_hidden = node_name.to_bytes().starts_with(b"_");
        Self { is_rosbag2: AtomicBool::new(node_name == ROSBAG2_NAME), is_hidden, queried_topics: Mutex::default() }
    }

    pub fn on_service(&self, type_name: &str) {
        self.is_rosbag2.fetch_or(type_name == ROSBAG2_SERVICE, Ordering::Relaxed);
    }

    /// Call this with the result of the node's query for a topic's endpoints. For rosbag2, this changes their depths.
    pub fn on_graph_query(&self, topic: &str, kind: Kind, endpoints: &mut [EndpointInfo]) {
        if self.is_rosbag2.load(Ordering::Relaxed) {
            for EndpointInfo { qos, .. } in endpoints {
                qos.depth = if qos.history == History::KeepAll { KEEP_ALL_DEPTH } else { 0 };
            }
            return;
        }
        if kind == Kind::Publisher && !endpoints.is_empty() && !self.is_hidden {
            let mut queried_topics = self.queried_topics.lock();
            if queried_topics.len() >= MAX_TOPICS {
                queried_topics.clear();
            }
            queried_topics.insert(topic.to_owned());
        }
    }

    /// Prepares the QoS profile of a new subscription. Returns whether the node seems to expect every message.
    pub fn on_subscribe(&self, topic: &str, qos: &mut Qos) -> bool {
        if self.is_rosbag2.load(Ordering::Relaxed) && qos.history == History::KeepAll {
            // The queue holds as many samples as with KEEP_ALL, but a full queue does not block the publishers.
            qos.history = History::KeepLast;
            qos.depth = KEEP_ALL_DEPTH;
            return true;
        }
        // A subscription of depth 1 wants only the newest message, so skipping is expected.
        qos.history == History::KeepLast && qos.depth > 1 && self.queried_topics.lock().remove(topic)
    }
}
