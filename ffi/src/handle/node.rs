//! `rmw_node_t`.

use std::ffi::{CStr, CString};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;

use shoal_rmw::Node;

use super::c_struct::{expose, handle, IDENTIFIER};
use super::entity::{Entities, Entity};
use super::guard_condition::{OwnedGuard, Owner};
use crate::sys;

/// The default name of the node of `ros2 bag record`, and the type of a service that it offers under any name.
const RECORDER_NAME: &CStr = c"rosbag2_recorder";
const RECORDER_SERVICE: &str = "rosbag2_interfaces/srv/SplitBagfile";

/// The Rust value that the `data` field of a `rmw_node_t` points to.
pub struct NodeData {
    /// The node, which its context owns.
    pub node: Entity<Node>,
    name: CString,
    namespace: CString,
    graph_guard: OwnedGuard,
    is_recorder: AtomicBool,
}

handle!(sys::rmw_node_t => NodeData, data, "node");

impl NodeData {
    /// Gives a node to C as a handle, with its graph guard condition.
    pub fn expose(
        node: Arc<Node>,
        entities: &Arc<Entities>,
        context: *mut sys::rmw_context_t,
        name: CString,
        namespace: CString,
    ) -> *mut sys::rmw_node_t {
        let graph_guard = OwnedGuard::new(node.graph_guard(), entities, Owner::Node, context);
        let node = entities.add(node);
        let is_recorder = AtomicBool::new(name.as_c_str() == RECORDER_NAME);
        let data = NodeData { node, name, namespace, graph_guard, is_recorder };
        expose::<sys::rmw_node_t>(data, |private, data| sys::rmw_node_t {
            implementation_identifier: IDENTIFIER.as_ptr(),
            data: private,
            name: data.name.as_ptr(),
            namespace_: data.namespace.as_ptr(),
            context,
        })
    }

    /// Notes that the node offers a service of this type.
    pub fn note_service(&self, type_name: &str) {
        self.is_recorder.fetch_or(type_name == RECORDER_SERVICE, Ordering::Relaxed);
    }

    /// Whether this is a recorder of rosbag2.
    pub fn is_recorder(&self) -> bool {
        self.is_recorder.load(Ordering::Relaxed)
    }

    /// The handle of the graph guard condition, which is valid as long as the node.
    pub fn graph_guard(&self) -> *const sys::rmw_guard_condition_t {
        self.graph_guard.as_ptr()
    }
}
