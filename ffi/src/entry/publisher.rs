//! rmw/rmw.h: publishers.

use std::ffi::c_char;

use shoal_rmw::{Gid, Kind, Outcome, Publisher, Qos};

use super::endpoints::{self, to_gid};
use crate::boundary::{Failure, In, InOut, exports};
use crate::distribution::gid_in;
use crate::handle::{NodeData, PublisherData};
use crate::{names, qos, sys, trace};

exports! {
    /// Creates a publisher and adds it to the graph.
    fn rmw_create_publisher(
        node: *const sys::rmw_node_t,
        type_support: *const sys::rosidl_message_type_support_t,
        topic_name: *const c_char,
        qos_profile: *const sys::rmw_qos_profile_t,
        publisher_options: *const sys::rmw_publisher_options_t,
    ) -> *mut sys::rmw_publisher_t = create;
    /// Removes a publisher from the graph and frees it.
    fn rmw_destroy_publisher(node: *mut sys::rmw_node_t, publisher: *mut sys::rmw_publisher_t) -> sys::rmw_ret_t
        = destroy;
    /// The number of matching subscriptions.
    fn rmw_publisher_count_matched_subscriptions(
        publisher: *const sys::rmw_publisher_t,
        subscription_count: *mut usize,
    ) -> sys::rmw_ret_t = count_matched;
    /// The QoS profile in use.
    fn rmw_publisher_get_actual_qos(
        publisher: *const sys::rmw_publisher_t,
        qos: *mut sys::rmw_qos_profile_t,
    ) -> sys::rmw_ret_t = actual_qos;
    /// The publisher's GID, which is unique in the domain.
    fn rmw_get_gid_for_publisher(publisher: *const sys::rmw_publisher_t, gid: *mut sys::rmw_gid_t) -> sys::rmw_ret_t
        = own_gid;
    /// Asserts that the publisher is alive. With automatic liveliness this is not needed: its process being alive is
    /// enough.
    fn rmw_publisher_assert_liveliness(publisher: *const sys::rmw_publisher_t) -> sys::rmw_ret_t = assert_liveliness;
    /// Waits until every reliable subscription has received all published messages. On this computer, a message is in
    /// the subscriptions' shared memory when its publish returns. So this waits only for other computers.
    fn rmw_publisher_wait_for_all_acked(
        publisher: *const sys::rmw_publisher_t,
        wait_timeout: sys::rmw_time_t,
    ) -> sys::rmw_ret_t = wait_for_all_acked;
}

fn create(
    node: In<sys::rmw_node_t>,
    type_support: In<sys::rosidl_message_type_support_t>,
    topic: In<c_char>,
    profile: In<sys::rmw_qos_profile_t>,
    options: In<sys::rmw_publisher_options_t>,
) -> Result<*mut sys::rmw_publisher_t, Failure> {
    let context = node.get()?.context;
    let node = node.handle()?;
    let type_support_pointer = type_support.pointer()?;
    let (profile, options) = (*profile.get()?, *options.get()?);
    let topic = names::endpoint(topic, &profile)?;
    let flow = options.require_unique_network_flow_endpoints;
    endpoints::check_options("rmw_create_publisher", topic, flow, options.rmw_specific_publisher_payload)?;
    let message = endpoints::message_type(type_support)?;
    let qos = resolve_qos(node, topic, profile)?;
    let created = node.node.get().and_then(|node| {
        let keys = endpoints::described_keys(&node, &message)?;
        let publisher = Publisher::new(&node, topic, endpoints::message_info(&message), qos)?;
        if let Some(keys) = keys {
            publisher.keep_by_key(keys.into())?;
        }
        Ok(publisher)
    });
    let gid = to_gid(created.as_ref().map_or(Gid::default(), |publisher| publisher.gid()));
    // Report the publisher's own QoS: its durability changes if the configuration file gives it a journal.
    let profile = qos::to_profile(created.as_ref().map_or(&qos, |publisher| publisher.qos()));
    // After a shutdown this still succeeds, with a publisher that does nothing.
    let publisher = node.node.add_new_sibling(created)?;
    let topic = names::to_c(topic)?;
    let data = PublisherData {
        publisher,
        devices: message.plan.has_buffers().then(Default::default),
        profile,
        gid,
        loans_after_shutdown: Default::default(),
        margins: Default::default(),
        message,
        type_support: type_support_pointer,
        context,
        topic,
    };
    let handle = data.expose(options);
    trace::publisher_init(handle, gid_in(&gid.data));
    Ok(handle)
}

fn resolve_qos(node: &NodeData, topic: &str, mut profile: sys::rmw_qos_profile_t) -> Result<Qos, Failure> {
    if qos::wants_best_available(&profile) {
        qos::for_publisher(&mut profile, &endpoints::profiles_of(node, Kind::Subscription, topic)?);
    }
    Ok(node.overridden(Kind::Publisher, topic, qos::resolve(&profile)?))
}

fn destroy(node: InOut<sys::rmw_node_t>, publisher: InOut<sys::rmw_publisher_t>) -> Result<(), Failure> {
    node.handle()?;
    drop(publisher.reclaim()?);
    Ok(())
}

fn count_matched(publisher: In<sys::rmw_publisher_t>, count: InOut<usize>) -> Result<(), Failure> {
    let publisher = publisher.handle()?;
    count.write(0)?;
    count.write(publisher.publisher.get()?.matched_subscriptions()?)
}

fn actual_qos(publisher: In<sys::rmw_publisher_t>, profile: InOut<sys::rmw_qos_profile_t>) -> Result<(), Failure> {
    profile.write(publisher.handle()?.profile)
}

fn own_gid(publisher: In<sys::rmw_publisher_t>, gid: InOut<sys::rmw_gid_t>) -> Result<(), Failure> {
    gid.write(publisher.handle()?.gid)
}

fn assert_liveliness(publisher: In<sys::rmw_publisher_t>) -> Result<(), Failure> {
    Ok(publisher.handle()?.publisher.get()?.assert_liveliness()?)
}

fn wait_for_all_acked(publisher: In<sys::rmw_publisher_t>, timeout: sys::rmw_time_t) -> Result<(), Failure> {
    let outcome = publisher.handle()?.publisher.get()?.wait_for_arrival(super::wait::finite_duration(timeout))?;
    if outcome != Outcome::Ready {
        return Err(Failure::timed_out());
    }
    Ok(())
}
