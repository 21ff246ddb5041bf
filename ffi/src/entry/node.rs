//! rmw/rmw.h: nodes.

use std::ffi::c_char;

use shoal_rmw::Node;

use crate::boundary::{Failure, In, InOut, exports};
use crate::exit;
use crate::handle::NodeData;
use crate::names;
use crate::sys;

exports! {
    /// Creates a node and adds it to the graph.
    fn rmw_create_node(
        context: *mut sys::rmw_context_t,
        name: *const c_char,
        namespace_: *const c_char,
    ) -> *mut sys::rmw_node_t = create;
    /// Removes a node from the graph and frees it. Endpoints that it still has leave the graph with it.
    fn rmw_destroy_node(node: *mut sys::rmw_node_t) -> sys::rmw_ret_t = destroy;
    /// The guard condition that is triggered when the graph changes. It belongs to the node.
    fn rmw_node_get_graph_guard_condition(node: *const sys::rmw_node_t) -> *const sys::rmw_guard_condition_t
        = graph_guard;
}

fn create(
    context: InOut<sys::rmw_context_t>,
    name: In<c_char>,
    namespace: In<c_char>,
) -> Result<*mut sys::rmw_node_t, Failure> {
    let running = context.shared().running()?;
    let (name, namespace) = (names::node_name(name)?, names::namespace(namespace)?);
    let (c_name, c_namespace) = (names::to_c(name)?, names::to_c(namespace)?);
    let node = Node::new(&running.context()?, name, namespace)?;
    exit::record_node(node.context(), name, namespace);
    Ok(NodeData::expose(node, &running.entities, context.pointer()?, c_name, c_namespace))
}

fn destroy(node: InOut<sys::rmw_node_t>) -> Result<(), Failure> {
    let data = node.reclaim()?;
    if let Some(node) = data.node.end() {
        let is_shut_down = node.context().is_shut_down() && !node.context().is_forked();
        node.leave();
        // The process may exit without finalizing its context, so destroy the other entities with the last node.
        if is_shut_down {
            data.node.owner().end_if_without_nodes();
        }
    }
    Ok(())
}

fn graph_guard(node: In<sys::rmw_node_t>) -> Result<*const sys::rmw_guard_condition_t, Failure> {
    Ok(node.handle()?.graph_guard())
}
