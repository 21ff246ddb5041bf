//! rmw/rmw.h: service servers.

use std::ffi::{c_char, c_void};

use shoal_rmw::{Service, ServiceInfo};

use super::endpoints;
use crate::boundary::{Failure, In, InOut, exports};
use crate::distribution::{ResponsePointer, client_of, request_id};
use crate::handle::ServiceData;
use crate::message::{Target, Typed};
use crate::programs::rclcpp::Grace;
use crate::trace::{self, Traced};
use crate::{names, qos, sys};

exports! {
    /// Creates a service and adds it to the graph.
    fn rmw_create_service(
        node: *const sys::rmw_node_t,
        type_support: *const sys::rosidl_service_type_support_t,
        service_name: *const c_char,
        qos_profile: *const sys::rmw_qos_profile_t,
    ) -> *mut sys::rmw_service_t = create;
    /// Removes a service from the graph and frees it.
    fn rmw_destroy_service(node: *mut sys::rmw_node_t, service: *mut sys::rmw_service_t) -> sys::rmw_ret_t = destroy;
    /// Takes the next request.
    fn rmw_take_request(
        service: *const sys::rmw_service_t,
        request_header: *mut sys::rmw_service_info_t,
        ros_request: *mut c_void,
        taken: *mut bool,
    ) -> sys::rmw_ret_t = take_request;
    /// Sends the response to the request that `request_header` names.
    fn rmw_send_response(
        service: *const sys::rmw_service_t,
        request_header: *mut sys::rmw_request_id_t,
        ros_response: ResponsePointer,
    ) -> sys::rmw_ret_t = send_response;
    /// The QoS profile with which requests are received.
    fn rmw_service_request_subscription_get_actual_qos(
        service: *const sys::rmw_service_t,
        qos: *mut sys::rmw_qos_profile_t,
    ) -> sys::rmw_ret_t = actual_qos;
    /// The QoS profile with which responses are sent.
    fn rmw_service_response_publisher_get_actual_qos(
        service: *const sys::rmw_service_t,
        qos: *mut sys::rmw_qos_profile_t,
    ) -> sys::rmw_ret_t = actual_qos;
}

pub(super) fn to_info(info: &ServiceInfo) -> sys::rmw_service_info_t {
    sys::rmw_service_info_t {
        source_timestamp: info.source_timestamp,
        received_timestamp: info.received_timestamp,
        request_id: request_id(info.client, info.sequence),
    }
}

fn create(
    node: In<sys::rmw_node_t>,
    type_support: In<sys::rosidl_service_type_support_t>,
    name: In<c_char>,
    profile: In<sys::rmw_qos_profile_t>,
) -> Result<*mut sys::rmw_service_t, Failure> {
    let node = node.handle()?;
    type_support.pointer()?;
    let mut profile = *profile.get()?;
    let name = names::endpoint(name, &profile)?;
    let types = endpoints::service_type(type_support)?;
    qos::for_service(&mut profile);
    let qos = qos::resolve(&profile)?;
    let created = node.node.get().and_then(|node| Service::new(&node, name, endpoints::service_info(&types), qos));
    // Two workarounds: rosbag2 is recognized by one of its services, and a shutdown gives rclcpp's action servers a
    // grace period to finish the requests that they have taken.
    node.recorder.on_service(&types.name);
    let has_grace = Grace::covers(name, &types);
    let service = node.node.add_new_sibling(created)?;
    Ok(ServiceData { service, profile: qos::to_profile(&qos), types, name: names::to_c(name)?, has_grace }.expose())
}

fn destroy(node: InOut<sys::rmw_node_t>, service: InOut<sys::rmw_service_t>) -> Result<(), Failure> {
    node.handle()?;
    drop(service.reclaim()?);
    Ok(())
}

fn take_request(
    service: In<sys::rmw_service_t>,
    header: InOut<sys::rmw_service_info_t>,
    request: InOut<c_void>,
    taken: InOut<bool>,
) -> Result<(), Failure> {
    let data = service.handle()?;
    header.pointer()?;
    let target = Target::new(&data.types.request.plan, request)?;
    taken.write(false)?;
    if data.has_grace {
        data.service.owner().grace.begin();
    }
    let found = data.service.get()?.take(&mut |incoming| target.fill(incoming))?;
    trace::take_request(service, target.address(), found.as_ref());
    if let Some(info) = found {
        header.write(to_info(&info))?;
        taken.write(true)?;
    }
    Ok(())
}

fn send_response<'call>(
    service: In<sys::rmw_service_t>,
    header: InOut<sys::rmw_request_id_t>,
    response: impl Into<In<'call, c_void>>,
) -> Result<(), Failure> {
    let response = response.into();
    let data = service.handle()?;
    let request = header.read()?;
    let traced = |stamp| trace::send_response(service, response, &request, stamp);
    let message = Traced(Typed::new(&data.types.response.plan, response)?, traced);
    Ok(data.service.get()?.respond(client_of(&request), request.sequence_number, &message)?)
}

fn actual_qos(service: In<sys::rmw_service_t>, profile: InOut<sys::rmw_qos_profile_t>) -> Result<(), Failure> {
    profile.write(service.handle()?.profile)
}
