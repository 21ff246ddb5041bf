//! The Rust value behind a `rmw_node_t`.

use std::ffi::CString;
use std::sync::Arc;

use shoal_rmw::{Kind, Node, Qos};

use super::c_struct::{IDENTIFIER, expose, handle};
use super::entity::{Entities, Entity};
use super::guard_condition::{OwnedGuard, Owner};
use crate::programs::recorders::RecorderDetector;
use crate::sys;

/// The Rust value that the `data` field of a `rmw_node_t` points to.
pub struct NodeData {
    pub node: Entity<Node>,
    name: CString,
    namespace: CString,
    graph_guard: OwnedGuard,
    /// Detects whether the node is a recorder such as rosbag2, which needs a workaround.
    pub recorder: RecorderDetector,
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
        let recorder = RecorderDetector::new(&name);
        let data = NodeData { node, name, namespace, graph_guard, recorder };
        expose::<sys::rmw_node_t>(data, |private, data| sys::rmw_node_t {
            implementation_identifier: IDENTIFIER.as_ptr(),
            data: private,
            name: data.name.as_ptr(),
            namespace_: data.namespace.as_ptr(),
            context,
        })
    }

    /// The QoS profile of a new endpoint, after the overrides of `SHOAL_CONFIG`.
    pub fn overridden(&self, kind: Kind, topic: &str, mut qos: Qos) -> Qos {
        // If the node is gone after a shutdown, the profile does not matter: the endpoint never enters the graph.
        if let Ok(node) = self.node.get() {
            let (namespace, name) = (self.namespace.to_string_lossy(), self.name.to_string_lossy());
            node.context().override_qos(kind, &format!("{}/{name}", namespace.trim_end_matches('/')), topic, &mut qos);
        }
        qos
    }

    /// The handle of the graph guard condition, which is valid as long as the node.
    pub fn graph_guard(&self) -> *const sys::rmw_guard_condition_t {
        self.graph_guard.as_ptr()
    }
}
