//! Waits as rclcpp's executors do: each wait lists all entities of a node, and their default events.

use std::ffi::c_void;
use std::ptr::{null, null_mut};
use std::time::Duration;

use rmw_shoal::sys;

use super::entities::{Publisher, Service, Subscription};
use super::error::{Result, check};
use super::session::Session;

/// One array of `rmw_wait`. Each wait gets a copy of the entries, because it clears those that are not ready.
#[derive(Default)]
struct Array {
    entries: Vec<*mut c_void>,
    results: Vec<*mut c_void>,
}

impl Array {
    fn refill(&mut self) -> (usize, *mut *mut c_void) {
        self.results.clone_from(&self.entries);
        (self.results.len(), self.results.as_mut_ptr())
    }
}

/// The entities that an executor waits for.
pub struct WaitSet<'a> {
    session: &'a Session,
    subscriptions: Array,
    services: Array,
    events: Vec<sys::rmw_event_t>,
    event_results: Vec<*mut c_void>,
}

impl<'a> WaitSet<'a> {
    /// A wait set with only the session's guard condition, if it has one.
    pub fn new(session: &'a Session) -> Self {
        let (subscriptions, services) = Default::default();
        WaitSet { session, subscriptions, services, events: Vec::new(), event_results: Vec::new() }
    }

    /// Adds a subscription and its events.
    ///
    /// # Errors
    /// The RMW's.
    pub fn add_subscription(&mut self, subscription: &'a Subscription<'_>) -> Result<()> {
        // SAFETY: the handle is live.
        self.subscriptions.entries.push(unsafe { (*subscription.handle).data });
        let init = self.session.api().rmw_subscription_event_init;
        for kind in [sys::RMW_EVENT_REQUESTED_QOS_INCOMPATIBLE, sys::RMW_EVENT_SUBSCRIPTION_INCOMPATIBLE_TYPE] {
            // SAFETY: a live handle, and an unused event.
            self.add_event(|event| unsafe { init(event, subscription.handle, kind) })?;
        }
        Ok(())
    }

    /// Adds the events of a publisher.
    ///
    /// # Errors
    /// The RMW's.
    pub fn add_publisher(&mut self, publisher: &'a Publisher<'_>) -> Result<()> {
        let init = self.session.api().rmw_publisher_event_init;
        for kind in [sys::RMW_EVENT_OFFERED_QOS_INCOMPATIBLE, sys::RMW_EVENT_PUBLISHER_INCOMPATIBLE_TYPE] {
            // SAFETY: a live handle, and an unused event.
            self.add_event(|event| unsafe { init(event, publisher.handle, kind) })?;
        }
        Ok(())
    }

    /// Adds a service.
    pub fn add_service(&mut self, service: &'a Service<'_>) {
        // SAFETY: the handle is live.
        self.services.entries.push(unsafe { (*service.handle).data });
    }

    fn add_event(&mut self, init: impl FnOnce(&mut sys::rmw_event_t) -> sys::rmw_ret_t) -> Result<()> {
        // SAFETY: pointers and an integer, for which zeros are valid. An event owns nothing, so it needs no clean-up.
        let mut event = unsafe { std::mem::zeroed() };
        let code = init(&mut event);
        // rclcpp, too, goes on without a default event that the RMW lacks.
        if code != sys::RMW_RET_UNSUPPORTED {
            check("the initialization of an event", code)?;
            self.events.push(event);
        }
        Ok(())
    }

    /// Waits until an entity is ready or the time is over.
    ///
    /// # Errors
    /// The RMW's.
    pub fn wait(&mut self, timeout: Option<Duration>) -> Result<()> {
        let (subscriber_count, subscribers) = self.subscriptions.refill();
        let (service_count, services) = self.services.refill();
        self.event_results.clear();
        self.event_results.extend(self.events.iter_mut().map(|event| std::ptr::from_mut(event).cast::<c_void>()));
        // SAFETY: the guard condition is NULL or live.
        let mut guard = unsafe { self.session.guard.as_ref() }.map_or(null_mut(), |guard| guard.data);
        let guard_condition_count = usize::from(!guard.is_null());
        let time = timeout.map(|time| sys::rmw_time_t { sec: time.as_secs(), nsec: time.subsec_nanos().into() });
        // SAFETY: arrays and counts that belong together and live across the call.
        let code = unsafe {
            (self.session.api().rmw_wait)(
                &mut sys::rmw_subscriptions_t { subscriber_count, subscribers },
                &mut sys::rmw_guard_conditions_t { guard_condition_count, guard_conditions: &mut guard },
                &mut sys::rmw_services_t { service_count, services },
                &mut sys::rmw_clients_t { client_count: 0, clients: null_mut() },
                &mut sys::rmw_events_t { event_count: self.events.len(), events: self.event_results.as_mut_ptr() },
                self.session.wait_set,
                time.as_ref().map_or(null(), std::ptr::from_ref),
            )
        };
        if code == sys::RMW_RET_TIMEOUT {
            return Ok(());
        }
        check("rmw_wait", code)
    }

    /// Whether the last wait has reported the subscription that was added as number `index`.
    pub fn is_ready(&self, index: usize) -> bool {
        !self.subscriptions.results[index].is_null()
    }
}
