//! What `tests/c/rmw/graph.c` does not check of graph queries.

use std::ffi::CStr;

use crate::common::{Pair, World, ok, take_error};
use rmw_shoal::sys;

fn strings(array: &sys::rcutils_string_array_t) -> Vec<String> {
    // SAFETY: an initialized array has `size` NUL-terminated strings.
    (0..array.size).map(|i| unsafe { CStr::from_ptr(*array.data.add(i)) }.to_string_lossy().into_owned()).collect()
}

#[test]
fn nodes_are_listed_with_their_enclaves_and_errors_name_the_argument() {
    let world = World::new();
    // SAFETY: a live node, and arrays that are finalized here.
    unsafe {
        let zero = || sys::rcutils_get_zero_initialized_string_array();
        let (mut names, mut namespaces, mut enclaves) = (zero(), zero(), zero());
        ok(sys::rmw_get_node_names_with_enclaves(world.node, &mut names, &mut namespaces, &mut enclaves));
        assert_eq!([&names, &namespaces, &enclaves].map(strings), [["tester"], ["/"], ["/"]]);
        assert_eq!(sys::rmw_get_node_names(world.node, &mut names, &mut zero()), sys::RMW_RET_INVALID_ARGUMENT);
        assert!(take_error().contains("node_names is not zero-initialized"));
        for array in [&mut names, &mut namespaces, &mut enclaves] {
            assert_eq!(sys::rcutils_string_array_fini(array), 0);
        }
        let memory = &mut sys::rcutils_get_default_allocator();
        let found = &mut sys::rmw_get_zero_initialized_names_and_types();
        let (name, namespace) = (c"absent".as_ptr(), c"/".as_ptr());
        let code = sys::rmw_get_publisher_names_and_types_by_node(world.node, memory, name, namespace, false, found);
        assert_eq!(code, sys::RMW_RET_NODE_NAME_NON_EXISTENT);
        assert!(take_error().contains("absent"));
    }
}

#[test]
fn the_graph_has_the_gid_of_a_publisher_and_its_resolved_reliability() {
    let pair = Pair::new();
    // SAFETY: live handles, and an array that is finalized here.
    unsafe {
        let mut allocator = sys::rcutils_get_default_allocator();
        let mut infos = sys::rmw_get_zero_initialized_topic_endpoint_info_array();
        let node = pair.world.node;
        let code = sys::rmw_get_publishers_info_by_topic(node, &mut allocator, c"/t".as_ptr(), false, &mut infos);
        assert_eq!((code, infos.size), (sys::RMW_RET_OK, 1), "{}", take_error());
        let info = &*infos.info_array;
        assert_eq!(info.qos_profile.reliability, sys::RMW_QOS_POLICY_RELIABILITY_RELIABLE);
        let mut own: sys::rmw_gid_t = std::mem::zeroed();
        assert_eq!(sys::rmw_get_gid_for_publisher(pair.publisher, &mut own), sys::RMW_RET_OK);
        assert_eq!(info.endpoint_gid, own.data);
        assert_eq!(sys::rmw_topic_endpoint_info_array_fini(&mut infos, &mut allocator), sys::RMW_RET_OK);
    }
}
