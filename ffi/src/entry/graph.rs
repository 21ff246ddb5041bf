//! rmw/rmw.h and rmw/get_*.h: graph queries for nodes, topics, services and their endpoints.
//!
//! rmw_shoal does not mangle names, so the arguments `no_demangle` and `no_mangle` have no effect. Topics and services
//! have their plain ROS names.

use std::ffi::c_char;

use shoal_rmw::graph::EndpointInfo;
use shoal_rmw::{Kind, graph};

use crate::boundary::{Failure, In, InOut, exports};
use crate::distribution::{report_hash, stored_gid};
use crate::strings::{
    allocator, check_empty, check_no_names, default_allocator, duplicate, names_and_types, not_empty, string_array,
};
use crate::{names, qos, sys};

exports! {
    /// The names and namespaces of all nodes.
    fn rmw_get_node_names(
        node: *const sys::rmw_node_t,
        node_names: *mut sys::rcutils_string_array_t,
        node_namespaces: *mut sys::rcutils_string_array_t,
    ) -> sys::rmw_ret_t = |node, names, namespaces| list_nodes(node, names, namespaces, None);
    /// The names, namespaces and enclaves of all nodes.
    fn rmw_get_node_names_with_enclaves(
        node: *const sys::rmw_node_t,
        node_names: *mut sys::rcutils_string_array_t,
        node_namespaces: *mut sys::rcutils_string_array_t,
        enclaves: *mut sys::rcutils_string_array_t,
    ) -> sys::rmw_ret_t = |node, names, namespaces, enclaves| list_nodes(node, names, namespaces, Some(enclaves));
    /// All topics, each with its types.
    fn rmw_get_topic_names_and_types(
        node: *const sys::rmw_node_t,
        allocator: *mut sys::rcutils_allocator_t,
        no_demangle: bool,
        topic_names_and_types: *mut sys::rmw_names_and_types_t,
    ) -> sys::rmw_ret_t = topics;
    /// All services, each with its types.
    fn rmw_get_service_names_and_types(
        node: *const sys::rmw_node_t,
        allocator: *mut sys::rcutils_allocator_t,
        service_names_and_types: *mut sys::rmw_names_and_types_t,
    ) -> sys::rmw_ret_t = services;
    /// The topics to which a node subscribes.
    fn rmw_get_subscriber_names_and_types_by_node(
        node: *const sys::rmw_node_t,
        allocator: *mut sys::rcutils_allocator_t,
        node_name: *const c_char,
        node_namespace: *const c_char,
        no_demangle: bool,
        topic_names_and_types: *mut sys::rmw_names_and_types_t,
    ) -> sys::rmw_ret_t = |node, allocator, name, namespace, _no_demangle, out| {
        query_node(NodeQuery { node, allocator, name, namespace, out }, Kind::Subscription)
    };
    /// The topics on which a node publishes.
    fn rmw_get_publisher_names_and_types_by_node(
        node: *const sys::rmw_node_t,
        allocator: *mut sys::rcutils_allocator_t,
        node_name: *const c_char,
        node_namespace: *const c_char,
        no_demangle: bool,
        topic_names_and_types: *mut sys::rmw_names_and_types_t,
    ) -> sys::rmw_ret_t = |node, allocator, name, namespace, _no_demangle, out| {
        query_node(NodeQuery { node, allocator, name, namespace, out }, Kind::Publisher)
    };
    /// The services that a node offers.
    fn rmw_get_service_names_and_types_by_node(
        node: *const sys::rmw_node_t,
        allocator: *mut sys::rcutils_allocator_t,
        node_name: *const c_char,
        node_namespace: *const c_char,
        service_names_and_types: *mut sys::rmw_names_and_types_t,
    ) -> sys::rmw_ret_t = |node, allocator, name, namespace, out| {
        query_node(NodeQuery { node, allocator, name, namespace, out }, Kind::Service)
    };
    /// The services of which a node has clients.
    fn rmw_get_client_names_and_types_by_node(
        node: *const sys::rmw_node_t,
        allocator: *mut sys::rcutils_allocator_t,
        node_name: *const c_char,
        node_namespace: *const c_char,
        service_names_and_types: *mut sys::rmw_names_and_types_t,
    ) -> sys::rmw_ret_t = |node, allocator, name, namespace, out| {
        query_node(NodeQuery { node, allocator, name, namespace, out }, Kind::Client)
    };
    /// The number of publishers of a topic.
    fn rmw_count_publishers(node: *const sys::rmw_node_t, topic_name: *const c_char, count: *mut usize)
        -> sys::rmw_ret_t = |node, name, out| count_of(node, name, out, Kind::Publisher);
    /// The number of subscriptions of a topic.
    fn rmw_count_subscribers(node: *const sys::rmw_node_t, topic_name: *const c_char, count: *mut usize)
        -> sys::rmw_ret_t = |node, name, out| count_of(node, name, out, Kind::Subscription);
    /// The number of clients of a service.
    fn rmw_count_clients(node: *const sys::rmw_node_t, service_name: *const c_char, count: *mut usize)
        -> sys::rmw_ret_t = |node, name, out| count_of(node, name, out, Kind::Client);
    /// The number of servers of a service.
    fn rmw_count_services(node: *const sys::rmw_node_t, service_name: *const c_char, count: *mut usize)
        -> sys::rmw_ret_t = |node, name, out| count_of(node, name, out, Kind::Service);
    /// The publishers of a topic.
    fn rmw_get_publishers_info_by_topic(
        node: *const sys::rmw_node_t,
        allocator: *mut sys::rcutils_allocator_t,
        topic_name: *const c_char,
        no_mangle: bool,
        publishers_info: *mut sys::rmw_topic_endpoint_info_array_t,
    ) -> sys::rmw_ret_t = |node, memory, topic, _no_mangle, out| {
        query_endpoints(node, memory, topic, out, Kind::Publisher)
    };
    /// The subscriptions of a topic.
    fn rmw_get_subscriptions_info_by_topic(
        node: *const sys::rmw_node_t,
        allocator: *mut sys::rcutils_allocator_t,
        topic_name: *const c_char,
        no_mangle: bool,
        subscriptions_info: *mut sys::rmw_topic_endpoint_info_array_t,
    ) -> sys::rmw_ret_t = |node, memory, topic, _no_mangle, out| {
        query_endpoints(node, memory, topic, out, Kind::Subscription)
    };
}

fn list_nodes(
    node: In<sys::rmw_node_t>,
    names: InOut<sys::rcutils_string_array_t>,
    namespaces: InOut<sys::rcutils_string_array_t>,
    enclaves: Option<InOut<sys::rcutils_string_array_t>>,
) -> Result<(), Failure> {
    let node = node.handle()?;
    for array in [Some(names), Some(namespaces), enclaves].into_iter().flatten() {
        check_empty(array)?;
    }
    let nodes = graph::node_names(node.node.get()?.context())?;
    let mut columns = vec![
        (names, nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>()),
        (namespaces, nodes.iter().map(|node| node.namespace.as_str()).collect()),
    ];
    if let Some(array) = enclaves {
        columns.push((array, nodes.iter().map(|node| node.enclave.as_str()).collect()));
    }
    write_columns(&columns)
}

/// Writes a string array to each output argument. If one fails, finalizes the arrays that were written before.
fn write_columns(columns: &[(InOut<sys::rcutils_string_array_t>, Vec<&str>)]) -> Result<(), Failure> {
    let allocator = default_allocator();
    for (index, (array, column)) in columns.iter().enumerate() {
        match string_array(column, &allocator) {
            Ok(built) => array.write(built)?,
            Err(failure) => {
                for (written, _) in &columns[..index] {
                    finalize_array(*written);
                }
                return Err(failure);
            }
        }
    }
    Ok(())
}

fn finalize_array(array: InOut<sys::rcutils_string_array_t>) {
    if let Ok(written) = array.pointer() {
        // SAFETY: `string_array` has just initialized the array, so finalizing cannot fail. The array is
        // zero-initialized afterwards.
        let _ = unsafe { sys::rcutils_string_array_fini(written) };
    }
}

fn topics(
    node: In<sys::rmw_node_t>,
    memory: InOut<sys::rcutils_allocator_t>,
    _no_demangle: bool,
    out: InOut<sys::rmw_names_and_types_t>,
) -> Result<(), Failure> {
    let node = node.handle()?;
    let memory = allocator(memory)?;
    check_no_names(out)?;
    out.write(names_and_types(&graph::topic_names_and_types(node.node.get()?.context())?, &memory)?)
}

fn services(
    node: In<sys::rmw_node_t>,
    memory: InOut<sys::rcutils_allocator_t>,
    out: InOut<sys::rmw_names_and_types_t>,
) -> Result<(), Failure> {
    let node = node.handle()?;
    let memory = allocator(memory)?;
    check_no_names(out)?;
    out.write(names_and_types(&graph::service_names_and_types(node.node.get()?.context())?, &memory)?)
}

struct NodeQuery<'call> {
    node: In<'call, sys::rmw_node_t>,
    allocator: InOut<'call, sys::rcutils_allocator_t>,
    name: In<'call, c_char>,
    namespace: In<'call, c_char>,
    out: InOut<'call, sys::rmw_names_and_types_t>,
}

fn query_node(query: NodeQuery<'_>, kind: Kind) -> Result<(), Failure> {
    let node = query.node.handle()?;
    let memory = allocator(query.allocator)?;
    let (name, namespace) = (names::node_name(query.name)?, names::namespace(query.namespace)?);
    check_no_names(query.out)?;
    let found = graph::by_node(node.node.get()?.context(), name, namespace, kind)?;
    query.out.write(names_and_types(&found, &memory)?)
}

fn count_of(node: In<sys::rmw_node_t>, name: In<c_char>, out: InOut<usize>, kind: Kind) -> Result<(), Failure> {
    let node = node.handle()?;
    let name = names::full(name)?;
    out.write(0)?;
    out.write(graph::count(node.node.get()?.context(), kind, name)?)
}

type EndpointArray = sys::rmw_topic_endpoint_info_array_t;

fn query_endpoints(
    node: In<sys::rmw_node_t>,
    memory: InOut<sys::rcutils_allocator_t>,
    topic: In<c_char>,
    out: InOut<EndpointArray>,
    kind: Kind,
) -> Result<(), Failure> {
    let node = node.handle()?;
    let memory = allocator(memory)?;
    let topic = topic.text()?;
    let given = out.shared().get()?;
    if given.size != 0 || !given.info_array.is_null() {
        return Err(not_empty(out.shared().name(), given.size));
    }
    let mut endpoints = graph::endpoints(node.node.get()?.context(), kind, topic)?;
    // A workaround for rosbag2, which needs to see other queue depths (see `programs/recorders.rs`).
    node.recorder.on_graph_query(topic, kind, &mut endpoints);
    out.write(endpoint_array(&endpoints, memory)?)
}

/// Makes an array of the endpoints, which the caller frees.
fn endpoint_array(endpoints: &[EndpointInfo], mut memory: sys::rcutils_allocator_t) -> Result<EndpointArray, Failure> {
    // SAFETY: the C function only returns a struct by value.
    let mut out = unsafe { sys::rmw_get_zero_initialized_topic_endpoint_info_array() };
    if endpoints.is_empty() {
        return Ok(out);
    }
    // SAFETY: a zero-initialized array and a valid allocator.
    let code = unsafe { sys::rmw_topic_endpoint_info_array_init_with_size(&mut out, endpoints.len(), &mut memory) };
    if code != sys::RMW_RET_OK {
        return Err(Failure::of_library(code, "rmw_topic_endpoint_info_array_init_with_size"));
    }
    for (index, endpoint) in endpoints.iter().enumerate() {
        // SAFETY: the initialization made room for this many entries, all zero.
        let filled = fill_endpoint(unsafe { &mut *out.info_array.add(index) }, endpoint, &memory);
        if let Err(failure) = filled {
            // SAFETY: the array was initialized above, and unfilled entries are zero. The result is ignored, so that
            // the caller gets the first error.
            let _ = unsafe { sys::rmw_topic_endpoint_info_array_fini(&mut out, &mut memory) };
            return Err(failure);
        }
    }
    Ok(out)
}

/// Fills one entry of the array. Each string is stored before the next is allocated, so that the array owns all strings
/// if an allocation fails.
fn fill_endpoint(
    entry: &mut sys::rmw_topic_endpoint_info_t,
    endpoint: &EndpointInfo,
    memory: &sys::rcutils_allocator_t,
) -> Result<(), Failure> {
    entry.node_name = duplicate(&endpoint.node_name, memory)?;
    entry.node_namespace = duplicate(&endpoint.node_namespace, memory)?;
    entry.topic_type = duplicate(&endpoint.type_name, memory)?;
    report_hash(entry, endpoint.type_hash);
    entry.endpoint_type = match endpoint.kind {
        Kind::Publisher => sys::RMW_ENDPOINT_PUBLISHER,
        Kind::Subscription => sys::RMW_ENDPOINT_SUBSCRIPTION,
        Kind::Node | Kind::Service | Kind::Client => sys::RMW_ENDPOINT_INVALID,
    };
    entry.endpoint_gid = stored_gid(endpoint.gid);
    entry.qos_profile = qos::to_profile(&endpoint.qos);
    Ok(())
}
