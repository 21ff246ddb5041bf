//! Waits for the entities of a session.

use super::entities::{Client, Service, Subscription};
use super::error::{Result, check};
use super::session::Session;
use rmw_shoal::sys;
use smallvec::SmallVec;
use std::ffi::c_void;
use std::ptr::null_mut;
use std::time::Duration;

/// The result of a wait: which entities are ready.
pub struct Ready {
    /// Whether anything is ready, including the guard condition and the graph. False means that the wait timed out.
    pub any: bool,
    /// Whether each subscription is ready, in the order in which they were passed.
    pub subscriptions: Few<bool>,
    /// Whether each service is ready, in the order in which they were passed.
    pub services: Few<bool>,
}

/// A vector that stays on the stack for the few entities of a measured loop, so that a wait does not allocate.
type Few<T> = SmallVec<T, 8>;

impl Subscription<'_> {
    /// Waits for this subscription alone, without a time-out, and with the least work outside the RMW.
    ///
    /// # Errors
    /// The RMW's.
    #[inline]
    pub fn wait(&self) -> Result<()> {
        // SAFETY: the handles are live. The arrays and their counts belong together and live across the call.
        let code = unsafe {
            let mut subscriber = (*self.handle).data;
            (self.session.api().rmw_wait)(
                &mut sys::rmw_subscriptions_t { subscriber_count: 1, subscribers: &mut subscriber },
                &mut sys::rmw_guard_conditions_t { guard_condition_count: 0, guard_conditions: null_mut() },
                &mut sys::rmw_services_t { service_count: 0, services: null_mut() },
                &mut sys::rmw_clients_t { client_count: 0, clients: null_mut() },
                &mut sys::rmw_events_t { event_count: 0, events: null_mut() },
                self.session.wait_set,
                std::ptr::null(),
            )
        };
        // An RMW may report a wake-up without a message as a time-out.
        if code == sys::RMW_RET_TIMEOUT {
            return Ok(());
        }
        check("rmw_wait", code)
    }
}

impl Session {
    /// Waits for messages, requests, the guard condition, or the time-out (`None`: no time-out).
    ///
    /// # Errors
    /// The RMW's.
    pub fn wait(
        &self,
        subscriptions: &[&Subscription<'_>],
        services: &[Service<'_>],
        clients: &[Client<'_>],
        timeout: Option<Duration>,
    ) -> Result<Ready> {
        // SAFETY: the handles are live; each `data` is what the RMW put into its handle.
        let (mut subscribers, mut service_data, mut client_data, mut guards) = unsafe {
            (
                subscriptions.iter().map(|s| (*s.handle).data).collect::<Few<*mut c_void>>(),
                services.iter().map(|s| (*s.handle).data).collect::<Few<*mut c_void>>(),
                clients.iter().map(|c| (*c.handle).data).collect::<Few<*mut c_void>>(),
                [self.guard.cast_const(), self.graph]
                    .iter()
                    .filter_map(|g| g.as_ref())
                    .map(|g| g.data)
                    .collect::<Few<_>>(),
            )
        };
        let mut subscribers_t =
            sys::rmw_subscriptions_t { subscriber_count: subscribers.len(), subscribers: subscribers.as_mut_ptr() };
        let mut services_t =
            sys::rmw_services_t { service_count: service_data.len(), services: service_data.as_mut_ptr() };
        let mut clients_t = sys::rmw_clients_t { client_count: client_data.len(), clients: client_data.as_mut_ptr() };
        let mut guards_t =
            sys::rmw_guard_conditions_t { guard_condition_count: guards.len(), guard_conditions: guards.as_mut_ptr() };
        let time = timeout.map(|t| sys::rmw_time_t { sec: t.as_secs(), nsec: t.subsec_nanos().into() });
        // SAFETY: arrays and counts that belong together and live across the call.
        let code = unsafe {
            (self.api().rmw_wait)(
                &mut subscribers_t,
                &mut guards_t,
                &mut services_t,
                &mut clients_t,
                null_mut(),
                self.wait_set,
                time.as_ref().map_or(std::ptr::null(), std::ptr::from_ref),
            )
        };
        if code != sys::RMW_RET_TIMEOUT {
            check("rmw_wait", code)?;
        }
        let is_ready = |data: &*mut c_void| !data.is_null();
        Ok(Ready {
            any: code != sys::RMW_RET_TIMEOUT,
            subscriptions: subscribers.iter().map(is_ready).collect(),
            services: service_data.iter().map(is_ready).collect(),
        })
    }
}
