//! rmw/get_service_endpoint_info.h: the clients and servers of a service, with their types and QoS profiles.

use std::ffi::c_char;

use shoal_rmw::graph::{self, EndpointInfo};
use shoal_rmw::{Kind, TypeHash};

use crate::boundary::{Failure, In, InOut, exports};
use crate::strings::{allocator, duplicate, not_empty};
use crate::{qos, sys};

exports! {
    /// The clients of a service.
    fn rmw_get_clients_info_by_service(
        node: *const sys::rmw_node_t,
        allocator: *mut sys::rcutils_allocator_t,
        service_name: *const c_char,
        no_mangle: bool,
        clients_info: *mut sys::rmw_service_endpoint_info_array_t,
    ) -> sys::rmw_ret_t = |node, memory, service, _no_mangle, out| query(node, memory, service, out, Kind::Client);
    /// The servers of a service.
    fn rmw_get_servers_info_by_service(
        node: *const sys::rmw_node_t,
        allocator: *mut sys::rcutils_allocator_t,
        service_name: *const c_char,
        no_mangle: bool,
        servers_info: *mut sys::rmw_service_endpoint_info_array_t,
    ) -> sys::rmw_ret_t = |node, memory, service, _no_mangle, out| query(node, memory, service, out, Kind::Service);
}

type Array = sys::rmw_service_endpoint_info_array_t;
type Entry = sys::rmw_service_endpoint_info_t;
type Allocator = sys::rcutils_allocator_t;

fn query(
    node: In<sys::rmw_node_t>,
    memory: InOut<Allocator>,
    service: In<c_char>,
    out: InOut<Array>,
    kind: Kind,
) -> Result<(), Failure> {
    let node = node.handle()?;
    let memory = allocator(memory)?;
    let service = service.text()?;
    let given = out.shared().get()?;
    if given.size != 0 || !given.info_array.is_null() {
        return Err(not_empty(out.shared().name(), given.size));
    }
    out.write(array(&graph::endpoints(node.node.get()?.context(), kind, service)?, &memory)?)
}

/// Makes an array of the endpoints, which the caller frees with `rmw_service_endpoint_info_array_fini`.
///
/// This does not call librmw's functions for such arrays. Distributions before Lyrical lack them, and the plugin must
/// still load there to report that it was built for another distribution.
fn array(endpoints: &[EndpointInfo], memory: &Allocator) -> Result<Array, Failure> {
    let mut built = PartialEndpoints { entries: zeroed(endpoints.len(), memory)?, filled: 0, memory };
    for endpoint in endpoints {
        // SAFETY: the array has a zeroed entry for each endpoint.
        let entry = unsafe { &mut *built.entries.add(built.filled) };
        built.filled += 1;
        fill(entry, endpoint, memory)?;
    }
    let (size, info_array) = (built.filled, built.entries);
    std::mem::forget(built);
    Ok(Array { size, info_array })
}

/// A partly filled array of endpoints. Dropping it frees the filled entries.
struct PartialEndpoints<'a> {
    entries: *mut Entry,
    filled: usize,
    memory: &'a Allocator,
}

impl Drop for PartialEndpoints<'_> {
    fn drop(&mut self) {
        for index in 0..self.filled {
            // SAFETY: the entries up to `index` are initialized.
            let entry = unsafe { &*self.entries.add(index) };
            free(entry.node_name, self.memory);
            free(entry.node_namespace, self.memory);
            free(entry.service_type, self.memory);
            free(entry.endpoint_gids, self.memory);
            free(entry.qos_profiles, self.memory);
        }
        free(self.entries, self.memory);
    }
}

/// Fills one entry of the array. Each allocation is stored before the next is made, so that the array owns all of them
/// if one fails.
fn fill(entry: &mut Entry, endpoint: &EndpointInfo, memory: &Allocator) -> Result<(), Failure> {
    entry.node_name = duplicate(&endpoint.node_name, memory)?;
    entry.node_namespace = duplicate(&endpoint.node_namespace, memory)?;
    entry.service_type = duplicate(&endpoint.type_name, memory)?;
    let TypeHash { version, value } = endpoint.type_hash;
    entry.service_type_hash = sys::rosidl_type_hash_t { version, value };
    entry.endpoint_type = match endpoint.kind {
        Kind::Client => sys::RMW_ENDPOINT_CLIENT,
        Kind::Service => sys::RMW_ENDPOINT_SERVER,
        Kind::Node | Kind::Publisher | Kind::Subscription => sys::RMW_ENDPOINT_INVALID,
    };
    // A client or server has one GID and one QoS profile for both requests and responses.
    entry.endpoint_count = 1;
    entry.endpoint_gids = zeroed(1, memory)?;
    // SAFETY: the memory was just allocated for one GID.
    unsafe { entry.endpoint_gids.write(endpoint.gid.0) };
    entry.qos_profiles = zeroed(1, memory)?;
    // SAFETY: the memory was just allocated for one QoS profile.
    unsafe { entry.qos_profiles.write(qos::to_profile(&endpoint.qos)) };
    Ok(())
}

/// Allocates zeroed memory for `count` values. Returns NULL if `count` is 0.
fn zeroed<T>(count: usize, memory: &Allocator) -> Result<*mut T, Failure> {
    if count == 0 {
        return Ok(std::ptr::null_mut());
    }
    // SAFETY: the functions of a valid allocator, with its own state.
    let pointer = memory.zero_allocate.map(|allocate| unsafe { allocate(count, size_of::<T>(), memory.state) });
    match pointer {
        Some(pointer) if !pointer.is_null() => Ok(pointer.cast()),
        _ => Err(Failure::bad_alloc(format!("no memory for {count} descriptions of an endpoint"))),
    }
}

fn free<T>(pointer: *const T, memory: &Allocator) {
    if pointer.is_null() {
        return;
    }
    if let Some(deallocate) = memory.deallocate {
        // SAFETY: this allocator has allocated the memory, and no other pointer to it is in use.
        unsafe { deallocate(pointer.cast_mut().cast(), memory.state) };
    }
}
