//! rmw/rmw.h: service clients.

use std::ffi::{c_char, c_void};
use std::sync::atomic::{AtomicI64, Ordering};

use shoal_rmw::{Client, Error, Gid};

use super::endpoints::{self, to_gid};
use super::service::to_info;
use crate::boundary::{Failure, In, InOut, exports};
use crate::distribution::gid_in;
use crate::handle::ClientData;
use crate::message::{Target, Typed};
use crate::trace::{self, Traced};
use crate::{names, qos, sys};

exports! {
    /// Creates a client and adds it to the graph.
    fn rmw_create_client(
        node: *const sys::rmw_node_t,
        type_support: *const sys::rosidl_service_type_support_t,
        service_name: *const c_char,
        qos_policies: *const sys::rmw_qos_profile_t,
    ) -> *mut sys::rmw_client_t = create;
    /// Removes a client from the graph and frees it.
    fn rmw_destroy_client(node: *mut sys::rmw_node_t, client: *mut sys::rmw_client_t) -> sys::rmw_ret_t = destroy;
    /// Sends a request, and returns its number.
    fn rmw_send_request(
        client: *const sys::rmw_client_t,
        ros_request: *const c_void,
        sequence_id: *mut i64,
    ) -> sys::rmw_ret_t = send_request;
    /// Takes the next response.
    fn rmw_take_response(
        client: *const sys::rmw_client_t,
        request_header: *mut sys::rmw_service_info_t,
        ros_response: *mut c_void,
        taken: *mut bool,
    ) -> sys::rmw_ret_t = take_response;
    /// The QoS profile with which requests are sent.
    fn rmw_client_request_publisher_get_actual_qos(
        client: *const sys::rmw_client_t,
        qos: *mut sys::rmw_qos_profile_t,
    ) -> sys::rmw_ret_t = actual_qos;
    /// The QoS profile with which responses are received.
    fn rmw_client_response_subscription_get_actual_qos(
        client: *const sys::rmw_client_t,
        qos: *mut sys::rmw_qos_profile_t,
    ) -> sys::rmw_ret_t = actual_qos;
    /// The client's GID, which is unique in the domain.
    fn rmw_get_gid_for_client(client: *const sys::rmw_client_t, gid: *mut sys::rmw_gid_t) -> sys::rmw_ret_t = own_gid;
    /// Whether a server would receive a request that this client sends now.
    fn rmw_service_server_is_available(
        node: *const sys::rmw_node_t,
        client: *const sys::rmw_client_t,
        is_available: *mut bool,
    ) -> sys::rmw_ret_t = server_is_available;
}

fn create(
    node: In<sys::rmw_node_t>,
    type_support: In<sys::rosidl_service_type_support_t>,
    name: In<c_char>,
    profile: In<sys::rmw_qos_profile_t>,
) -> Result<*mut sys::rmw_client_t, Failure> {
    let node = node.handle()?;
    type_support.pointer()?;
    let mut profile = *profile.get()?;
    let name = names::endpoint(name, &profile)?;
    let types = endpoints::service_type(type_support)?;
    qos::for_service(&mut profile);
    let qos = qos::resolve(&profile)?;
    let created = node.node.get().and_then(|node| Client::new(&node, name, endpoints::service_info(&types), qos));
    let gid = to_gid(created.as_ref().map_or(Gid::default(), |client| client.gid()));
    // After a shutdown this still succeeds, with a client that does nothing.
    let client = node.node.add_new_sibling(created)?;
    let handle = ClientData { client, profile: qos::to_profile(&qos), gid, types, name: names::to_c(name)? }.expose();
    trace::client_init(handle, gid_in(&gid.data));
    Ok(handle)
}

fn destroy(node: InOut<sys::rmw_node_t>, client: InOut<sys::rmw_client_t>) -> Result<(), Failure> {
    node.handle()?;
    drop(client.reclaim()?);
    Ok(())
}

/// A sequence number for a request that is dropped because its context was shut down. The number is unique, because
/// client libraries find pending requests by their numbers.
fn sequence_for_dropped_request() -> i64 {
    // These numbers start so high that they cannot collide with those of sent requests.
    static NEXT: AtomicI64 = AtomicI64::new(1 << 62);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

fn send_request(client: In<sys::rmw_client_t>, request: In<c_void>, sequence: InOut<i64>) -> Result<(), Failure> {
    let data = client.handle()?;
    let traced = |stamp| trace::send_request(client, request, stamp);
    let message = Traced(Typed::new(&data.types.request.plan, request)?, traced);
    sequence.pointer()?;
    sequence.write(match data.client.get().and_then(|client| client.send(&message)) {
        Err(Error::ShutDown) => sequence_for_dropped_request(),
        sent => sent?,
    })
}

fn take_response(
    client: In<sys::rmw_client_t>,
    header: InOut<sys::rmw_service_info_t>,
    response: InOut<c_void>,
    taken: InOut<bool>,
) -> Result<(), Failure> {
    let data = client.handle()?;
    header.pointer()?;
    let target = Target::new(&data.types.response.plan, response)?;
    taken.write(false)?;
    let found = data.client.get()?.take(&mut |incoming| target.fill(incoming))?;
    trace::take_response(client, target.address(), found.as_ref());
    if let Some(info) = found {
        header.write(to_info(&info))?;
        taken.write(true)?;
    }
    Ok(())
}

fn actual_qos(client: In<sys::rmw_client_t>, profile: InOut<sys::rmw_qos_profile_t>) -> Result<(), Failure> {
    profile.write(client.handle()?.profile)
}

fn own_gid(client: In<sys::rmw_client_t>, gid: InOut<sys::rmw_gid_t>) -> Result<(), Failure> {
    gid.write(client.handle()?.gid)
}

fn server_is_available(
    node: In<sys::rmw_node_t>,
    client: In<sys::rmw_client_t>,
    is_available: InOut<bool>,
) -> Result<(), Failure> {
    node.handle().map_err(Failure::with_conformance_code)?;
    let client = client.handle().map_err(Failure::with_conformance_code)?;
    is_available.write(false).map_err(Failure::with_conformance_code)?;
    is_available.write(client.client.get()?.server_available()?)
}
