//! rmw/rmw.h: subscriptions and their content filters.

use std::ffi::c_char;

use parking_lot::Mutex;
use shoal_rmw::{ArrayUse, Gid, Kind, Qos, Reliability, ReservedGid, Subscription, SubscriptionOptions};

use super::endpoints;
use crate::boundary::{Failure, In, InOut, exports};
use crate::content_filter::Condition;
use crate::devices::Receiver;
use crate::distribution::take_buffer_backends;
use crate::handle::{NodeData, SubscriptionData};
use crate::typesupport::test_device;
use crate::{content_filter, names, qos, strings, sys, trace};

exports! {
    /// Creates a subscription and adds it to the graph.
    fn rmw_create_subscription(
        node: *const sys::rmw_node_t,
        type_support: *const sys::rosidl_message_type_support_t,
        topic_name: *const c_char,
        qos_policies: *const sys::rmw_qos_profile_t,
        subscription_options: *const sys::rmw_subscription_options_t,
    ) -> *mut sys::rmw_subscription_t = create;
    /// Removes a subscription from the graph and frees it.
    fn rmw_destroy_subscription(
        node: *mut sys::rmw_node_t,
        subscription: *mut sys::rmw_subscription_t,
    ) -> sys::rmw_ret_t = destroy;
    /// The number of matching publishers.
    fn rmw_subscription_count_matched_publishers(
        subscription: *const sys::rmw_subscription_t,
        publisher_count: *mut usize,
    ) -> sys::rmw_ret_t = count_matched;
    /// The QoS profile in use.
    fn rmw_subscription_get_actual_qos(
        subscription: *const sys::rmw_subscription_t,
        qos: *mut sys::rmw_qos_profile_t,
    ) -> sys::rmw_ret_t = actual_qos;
    /// Sets the content filter of a subscription.
    fn rmw_subscription_set_content_filter(
        subscription: *mut sys::rmw_subscription_t,
        options: *const sys::rmw_subscription_content_filter_options_t,
    ) -> sys::rmw_ret_t = set_content_filter;
    /// The content filter of a subscription.
    fn rmw_subscription_get_content_filter(
        subscription: *const sys::rmw_subscription_t,
        allocator: *mut sys::rcutils_allocator_t,
        options: *mut sys::rmw_subscription_content_filter_options_t,
    ) -> sys::rmw_ret_t = get_content_filter;
}

fn create(
    node: In<sys::rmw_node_t>,
    type_support: In<sys::rosidl_message_type_support_t>,
    topic: In<c_char>,
    profile: In<sys::rmw_qos_profile_t>,
    options: In<sys::rmw_subscription_options_t>,
) -> Result<*mut sys::rmw_subscription_t, Failure> {
    let node = node.handle()?;
    type_support.pointer()?;
    let (profile, mut options) = (*profile.get()?, *options.get()?);
    let topic = names::endpoint(topic, &profile)?;
    let flow = options.require_unique_network_flow_endpoints;
    endpoints::check_options("rmw_create_subscription", topic, flow, options.rmw_specific_subscription_payload)?;
    let message = endpoints::message_type(type_support)?;
    let qos = resolve_qos(node, topic, profile)?;
    let backends = test_device::accepted().unwrap_or(take_buffer_backends(&mut options));
    // SAFETY: NULL, or a string that the caller keeps during the call.
    let backends = unsafe { In::from_raw(backends, "acceptable_buffer_backends") };
    let backends = if backends.pointer_or_null().is_null() { "" } else { backends.text()? };
    let condition = condition(&options)?;
    let filter = condition.as_ref().map(|condition| condition.compile(&message)).transpose()?;
    let info = endpoints::message_info(&message);
    let mut devices = None;
    let mut queue_qos = qos;
    // A workaround for recorders, which may get another queue than they asked for (see `programs/recorders.rs`).
    let expects_all = node.recorder.on_subscribe(topic, &mut queue_qos);
    let created = node.node.get().and_then(|node| {
        endpoints::described_keys(&node, &message)?;
        // The receiver of device buffers must announce itself under the GID before the subscription joins.
        let reserved = ReservedGid::new(&node);
        devices = Receiver::new(node.context(), reserved.gid(), topic, &message, backends, filter.clone());
        let rust_options = SubscriptionOptions {
            ignore_local_publications: options.ignore_local_publications,
            filter,
            reserved: Some(reserved),
            expects_all,
        };
        Subscription::new(&node, topic, info, queue_qos, rust_options)
    });
    // For the tools: this type could be taken zero-copy, but is copied so far.
    if let Ok(subscription) = &created
        && message.has_numbers()
    {
        subscription.set_array_use(ArrayUse::Copied);
    }
    let gid = created.as_ref().map_or(Gid::default(), |subscription| subscription.gid());
    let subscription = node.node.add_new_sibling(created)?;
    let topic = names::to_c(topic)?;
    let condition = Mutex::new(condition);
    let data = SubscriptionData { subscription, devices, profile: actual_profile(qos), message, condition, topic };
    let handle = data.expose(stored_options(options));
    trace::subscription_init(handle, gid);
    Ok(handle)
}

/// The content filter in the options. `None` if there is none, or if its expression is empty.
fn condition(options: &sys::rmw_subscription_options_t) -> Result<Option<Condition>, Failure> {
    // SAFETY: NULL, or options that the caller keeps during the call.
    let given = unsafe { In::from_raw(options.content_filter_options.cast_const(), "content_filter_options") };
    match given.get() {
        Ok(filter) if !filter.filter_expression.is_null() => Condition::read(given),
        _ => Ok(None),
    }
}

/// The options to store in the handle. The content filter is left out, because the caller owns its memory;
/// `rmw_subscription_get_content_filter` returns the filter.
fn stored_options(options: sys::rmw_subscription_options_t) -> sys::rmw_subscription_options_t {
    sys::rmw_subscription_options_t { content_filter_options: std::ptr::null_mut(), ..options }
}

fn resolve_qos(node: &NodeData, topic: &str, mut profile: sys::rmw_qos_profile_t) -> Result<Qos, Failure> {
    if qos::wants_best_available(&profile) {
        qos::for_subscription(&mut profile, &endpoints::profiles_of(node, Kind::Publisher, topic)?);
    }
    // With Fast DDS, the system default means best effort, which matches every publisher. Here it means reliable, so
    // the subscription is made lenient: it also matches best-effort publishers.
    let is_lenient = profile.reliability == sys::RMW_QOS_POLICY_RELIABILITY_SYSTEM_DEFAULT;
    Ok(node.overridden(Kind::Subscription, topic, Qos { is_lenient, ..qos::resolve(&profile)? }))
}

/// The profile to report to the user, in which a lenient subscription is best effort. rclcpp matches endpoints of one
/// process by this profile, and drops what the middleware delivers between them. If the profile said reliable, messages
/// of a best-effort publisher in the same process would arrive on neither path.
fn actual_profile(mut qos: Qos) -> sys::rmw_qos_profile_t {
    if qos.is_lenient {
        qos.reliability = Reliability::BestEffort;
    }
    qos::to_profile(&qos)
}

fn destroy(node: InOut<sys::rmw_node_t>, subscription: InOut<sys::rmw_subscription_t>) -> Result<(), Failure> {
    node.handle()?;
    drop(subscription.reclaim()?);
    Ok(())
}

fn count_matched(subscription: In<sys::rmw_subscription_t>, count: InOut<usize>) -> Result<(), Failure> {
    let subscription = subscription.handle()?;
    count.write(0)?;
    count.write(subscription.subscription.get()?.matched_publishers()?)
}

fn actual_qos(
    subscription: In<sys::rmw_subscription_t>,
    profile: InOut<sys::rmw_qos_profile_t>,
) -> Result<(), Failure> {
    profile.write(subscription.handle()?.profile)
}

fn set_content_filter(
    subscription: InOut<sys::rmw_subscription_t>,
    options: In<sys::rmw_subscription_content_filter_options_t>,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    let condition = Condition::read(options)?;
    // The lock makes the stored condition and the subscription's filter change together.
    let mut current = data.condition.lock();
    let filter = condition.as_ref().map(|condition| condition.compile(&data.message)).transpose()?;
    if let Ok(subscription) = data.subscription.get() {
        subscription.set_filter(filter.clone())?;
        if let Some(devices) = &data.devices {
            devices.set_filter(&subscription, filter);
        }
    }
    let enabled = condition.is_some();
    *current = condition;
    drop(current);
    let outer = subscription.pointer()?;
    // SAFETY: a live handle of this implementation, as `handle` has checked. Only this field is written, because other
    // threads may read the others.
    unsafe { (&raw mut (*outer).is_cft_enabled).write(enabled) };
    Ok(())
}

fn get_content_filter(
    subscription: In<sys::rmw_subscription_t>,
    allocator: InOut<sys::rcutils_allocator_t>,
    options: InOut<sys::rmw_subscription_content_filter_options_t>,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    let allocator = strings::allocator(allocator)?;
    options.pointer()?;
    let condition = data.condition.lock().clone();
    let condition = condition.ok_or_else(|| {
        Failure::error("the subscription has no content filter; set one with rmw_subscription_set_content_filter")
    })?;
    content_filter::write(&condition, &allocator, options)
}
