//! rmw/event.h and rmw/events_statuses: events of publishers and subscriptions.
//!
//! An event is a view of a publisher or subscription, which rcl keeps as long as the event. `data` points to the Rust
//! value behind that publisher or subscription, and the event type determines which of the two it is. An event owns no
//! memory, so finalizing it frees nothing.

use std::ffi::c_void;
use std::sync::Arc;

use shoal_rmw::{Event, EventKind, PolicyKind, Publisher, Status, Subscription, Totals};

use crate::boundary::{Failure, In, InOut, exports};
use crate::distribution::IS_HUMBLE;
use crate::entry::callbacks::callback_of;
use crate::entry::unsupported::refuse;
use crate::handle::{IDENTIFIER, PublisherData, SubscriptionData, check_ours};
use crate::sys;

exports! {
    /// Whether the plugin has events of a type.
    fn rmw_event_type_is_supported(rmw_event_type: sys::rmw_event_type_t) -> bool
        = |event_type| Ok(publisher_kind(event_type).or(subscription_kind(event_type)).is_some());
    /// Initializes an event of a publisher.
    fn rmw_publisher_event_init(
        rmw_event: *mut sys::rmw_event_t,
        publisher: *const sys::rmw_publisher_t,
        event_type: sys::rmw_event_type_t,
    ) -> sys::rmw_ret_t = init_publisher_event;
    /// Initializes an event of a subscription.
    fn rmw_subscription_event_init(
        rmw_event: *mut sys::rmw_event_t,
        subscription: *const sys::rmw_subscription_t,
        event_type: sys::rmw_event_type_t,
    ) -> sys::rmw_ret_t = init_subscription_event;
    /// Takes the status of an event, with its changes since the last take. The status may be unchanged.
    fn rmw_take_event(event_handle: *const sys::rmw_event_t, event_info: *mut c_void, taken: *mut bool)
        -> sys::rmw_ret_t = take;
    /// Sets the callback for an event.
    fn rmw_event_set_callback(
        event: *mut sys::rmw_event_t,
        callback: sys::rmw_event_callback_t,
        user_data: *const c_void,
    ) -> sys::rmw_ret_t = set_callback;
}

fn publisher_kind(event_type: sys::rmw_event_type_t) -> Option<EventKind> {
    match event_type {
        sys::RMW_EVENT_OFFERED_DEADLINE_MISSED => Some(EventKind::DeadlineMissed),
        sys::RMW_EVENT_OFFERED_QOS_INCOMPATIBLE => Some(EventKind::IncompatibleQos),
        sys::RMW_EVENT_PUBLISHER_INCOMPATIBLE_TYPE => Some(EventKind::IncompatibleType),
        sys::RMW_EVENT_PUBLICATION_MATCHED => Some(EventKind::Matched),
        sys::RMW_EVENT_LIVELINESS_LOST => Some(EventKind::Liveliness),
        _ => None,
    }
}

fn subscription_kind(event_type: sys::rmw_event_type_t) -> Option<EventKind> {
    match event_type {
        sys::RMW_EVENT_REQUESTED_DEADLINE_MISSED => Some(EventKind::DeadlineMissed),
        sys::RMW_EVENT_REQUESTED_QOS_INCOMPATIBLE => Some(EventKind::IncompatibleQos),
        sys::RMW_EVENT_SUBSCRIPTION_INCOMPATIBLE_TYPE => Some(EventKind::IncompatibleType),
        sys::RMW_EVENT_SUBSCRIPTION_MATCHED => Some(EventKind::Matched),
        sys::RMW_EVENT_LIVELINESS_CHANGED => Some(EventKind::Liveliness),
        sys::RMW_EVENT_MESSAGE_LOST => Some(EventKind::MessageLost),
        _ => None,
    }
}

fn init_publisher_event(
    event: InOut<sys::rmw_event_t>,
    publisher: In<sys::rmw_publisher_t>,
    event_type: sys::rmw_event_type_t,
) -> Result<(), Failure> {
    event.pointer()?;
    let data: &PublisherData = publisher.handle()?;
    let kind = publisher_kind(event_type).ok_or_else(|| refuse("rmw_publisher_event_init"))?;
    // The first call of `event` registers interest, so that other processes wake this one when the event occurs.
    if let Ok(publisher) = data.publisher.get() {
        for kind in kinds_to_watch(kind) {
            publisher.event(kind);
        }
    }
    init(event, std::ptr::from_ref(data).cast(), event_type)
}

fn init_subscription_event(
    event: InOut<sys::rmw_event_t>,
    subscription: In<sys::rmw_subscription_t>,
    event_type: sys::rmw_event_type_t,
) -> Result<(), Failure> {
    event.pointer()?;
    let data: &SubscriptionData = subscription.handle()?;
    let kind = subscription_kind(event_type).ok_or_else(|| refuse("rmw_subscription_event_init"))?;
    if let Ok(subscription) = data.subscription.get() {
        for kind in kinds_to_watch(kind) {
            subscription.event(kind);
        }
    }
    init(event, std::ptr::from_ref(data).cast(), event_type)
}

/// The kinds of events to watch for a client library that asks for `kind`. Client libraries watch for incompatible QoS
/// and types by default, but those of Humble know only the first. Watching both lets a Humble node log a changed type.
fn kinds_to_watch(kind: EventKind) -> impl Iterator<Item = EventKind> {
    let types = (IS_HUMBLE && kind == EventKind::IncompatibleQos).then_some(EventKind::IncompatibleType);
    std::iter::once(kind).chain(types)
}

fn init(event: InOut<sys::rmw_event_t>, data: *const c_void, event_type: sys::rmw_event_type_t) -> Result<(), Failure> {
    event.write(sys::rmw_event_t { implementation_identifier: IDENTIFIER.as_ptr(), data: data.cast_mut(), event_type })
}

/// An event, with its publisher or subscription kept alive during a call.
enum OwnedEvent {
    OfPublisher(Arc<Publisher>, EventKind),
    OfSubscription(Arc<Subscription>, EventKind),
}

impl OwnedEvent {
    fn event(&self) -> Event<'_> {
        match self {
            OwnedEvent::OfPublisher(publisher, kind) => publisher.event(*kind),
            OwnedEvent::OfSubscription(subscription, kind) => subscription.event(*kind),
        }
    }
}

/// The handle to which an event belongs, and the kind of the event.
pub(super) enum Source<'a> {
    Publisher(&'a PublisherData, EventKind),
    Subscription(&'a SubscriptionData, EventKind),
}

impl<'a> Source<'a> {
    /// Checks that this implementation initialized the event and that it was not finalized.
    #[inline(always)]
    pub(super) fn of(event: &'a sys::rmw_event_t, name: &str) -> Result<Self, Failure> {
        // SAFETY: the identifier comes from a struct of the RMW API.
        unsafe { check_ours(event.implementation_identifier, name) }?;
        if event.data.is_null() {
            return Err(was_finalized(name));
        }
        if let Some(kind) = publisher_kind(event.event_type) {
            // SAFETY: this implementation initialized the event, so `init_publisher_event` wrote both fields. rcl
            // finalizes events before their publisher.
            return Ok(Source::Publisher(unsafe { &*event.data.cast_const().cast() }, kind));
        }
        let kind = subscription_kind(event.event_type).ok_or_else(|| has_unknown_type(event, name))?;
        // SAFETY: `init_subscription_event` wrote both fields. rcl finalizes events before their subscription.
        Ok(Source::Subscription(unsafe { &*event.data.cast_const().cast() }, kind))
    }
}

#[cold]
fn was_finalized(name: &str) -> Failure {
    Failure::invalid(format!("{name} was finalized; initialize it before using it again"))
}

#[cold]
fn has_unknown_type(event: &sys::rmw_event_t, name: &str) -> Failure {
    Failure::invalid(format!("{name} has the unknown event type {}; initialize it before using it", event.event_type))
}

/// Validates a C event with [`Source::of`], and takes a reference to its endpoint.
fn resolve_event(event: &sys::rmw_event_t, name: &str) -> Result<OwnedEvent, Failure> {
    Ok(match Source::of(event, name)? {
        Source::Publisher(data, kind) => OwnedEvent::OfPublisher(data.publisher.get()?, kind),
        Source::Subscription(data, kind) => OwnedEvent::OfSubscription(data.subscription.get()?, kind),
    })
}

fn take(event: In<sys::rmw_event_t>, info: InOut<c_void>, taken: InOut<bool>) -> Result<(), Failure> {
    info.pointer()?;
    taken.write(false)?;
    let event_type = event.get()?.event_type;
    let status = match resolve_event(event.get()?, event.name()) {
        // Client libraries take each event that a wait has reported, also after a shutdown, and then need a status. So
        // report a status without changes instead of an error.
        Err(failure) if failure.is_after_shutdown() => unchanged_status(event_type),
        owned => owned?.event().take()?,
    };
    write_status(status, event_type, info)?;
    taken.write(true)
}

fn unchanged_status(event_type: sys::rmw_event_type_t) -> Status {
    match event_type {
        sys::RMW_EVENT_PUBLICATION_MATCHED | sys::RMW_EVENT_SUBSCRIPTION_MATCHED => Status::Matched(Default::default()),
        sys::RMW_EVENT_OFFERED_QOS_INCOMPATIBLE | sys::RMW_EVENT_REQUESTED_QOS_INCOMPATIBLE => {
            Status::IncompatibleQos(Default::default(), None)
        }
        sys::RMW_EVENT_LIVELINESS_CHANGED => Status::Liveliness(Default::default()),
        _ => Status::Counted(Default::default()),
    }
}

/// Writes a status in the struct that rmw/events_statuses defines for this event type.
fn write_status(status: Status, event_type: sys::rmw_event_type_t, info: InOut<c_void>) -> Result<(), Failure> {
    match status {
        Status::Matched(matched) => info.cast().write(sys::rmw_matched_status_t {
            total_count: matched.ever.total as usize,
            total_count_change: matched.ever.change as usize,
            current_count: matched.current as usize,
            current_count_change: matched.current_change as i32,
        }),
        Status::IncompatibleQos(Totals { total, change }, policy) => {
            info.cast().write(sys::rmw_qos_incompatible_event_status_t {
                total_count: saturating_i32(total),
                total_count_change: saturating_i32(change),
                last_policy_kind: policy.map_or(sys::RMW_QOS_POLICY_INVALID, policy_kind),
            })
        }
        Status::Liveliness(now) => info.cast().write(sys::rmw_liveliness_changed_status_t {
            alive_count: saturating_i32(now.alive),
            not_alive_count: saturating_i32(now.not_alive),
            alive_count_change: now.alive_change as i32,
            not_alive_count_change: now.not_alive_change as i32,
        }),
        Status::Counted(Totals { total, change }) => match event_type {
            sys::RMW_EVENT_MESSAGE_LOST => info.cast().write(sys::rmw_message_lost_status_t {
                total_count: total as usize,
                total_count_change: change as usize,
            }),
            // All other statuses have only two counts, and the same layout as this struct.
            _ => info.cast().write(sys::rmw_requested_deadline_missed_status_t {
                total_count: saturating_i32(total),
                total_count_change: saturating_i32(change),
            }),
        },
    }
}

fn saturating_i32(count: u64) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}

fn policy_kind(policy: PolicyKind) -> sys::rmw_qos_policy_kind_t {
    match policy {
        PolicyKind::Reliability => sys::RMW_QOS_POLICY_RELIABILITY,
        PolicyKind::Durability => sys::RMW_QOS_POLICY_DURABILITY,
        PolicyKind::Deadline => sys::RMW_QOS_POLICY_DEADLINE,
        // In DDS the lease duration is part of the liveliness policy, and rclcpp has no name for it as a separate one.
        PolicyKind::Liveliness | PolicyKind::LivelinessLeaseDuration => sys::RMW_QOS_POLICY_LIVELINESS,
    }
}

fn set_callback(
    event: InOut<sys::rmw_event_t>,
    callback: sys::rmw_event_callback_t,
    user_data: In<c_void>,
) -> Result<(), Failure> {
    let owned = resolve_event(event.shared().get()?, event.shared().name())?;
    Ok(owned.event().on_new(callback_of(callback, user_data)?)?)
}

/// Checks that these status structs have the same layout, because `write_status` writes them all as one type.
const _: () = {
    const SIZE: usize = size_of::<sys::rmw_requested_deadline_missed_status_t>();
    assert!(SIZE == size_of::<sys::rmw_offered_deadline_missed_status_t>());
    assert!(SIZE == size_of::<sys::rmw_liveliness_lost_status_t>());
    assert!(SIZE == size_of::<sys::rmw_incompatible_type_status_t>());
};
