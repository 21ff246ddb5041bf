//! rmw/rmw.h, rmw/get_topic_names_and_types.h and rmw/get_service_names_and_types.h: all nodes, topics and services.

use shoal_rmw::graph;

use crate::boundary::{exports, Failure, In, InOut};
use crate::strings::{allocator, check_empty, check_no_names, default_allocator, names_and_types, string_array};
use crate::sys;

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
    let own = node.node.get()?;
    let context = own.context();
    let nodes = graph::node_names(context)?;
    let named = enclaves.map(|array| (array, nodes.iter().map(|node| node.enclave(context)).collect::<Vec<_>>()));
    let mut columns = vec![
        (names, nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>()),
        (namespaces, nodes.iter().map(|node| node.namespace.as_str()).collect()),
    ];
    if let Some((array, enclaves)) = &named {
        columns.push((*array, enclaves.iter().map(String::as_str).collect()));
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
                    take_back(*written);
                }
                return Err(failure);
            }
        }
    }
    Ok(())
}

fn take_back(array: InOut<sys::rcutils_string_array_t>) {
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
