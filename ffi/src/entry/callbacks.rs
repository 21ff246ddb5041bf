//! rmw/rmw.h: callbacks for new messages, requests and responses, which event-driven executors use instead of waits.
//!
//! A message is reported once. So if a node moves to another events executor while N reported messages are not yet
//! taken, the node stays N messages behind, as on Fast DDS.
//!
//! These bugs of client libraries can show the plugin's functions in a backtrace. They occur on Fast DDS too:
//! - rclcpp 28.1.21 destroys a subscription's callback without clearing it, which crashes an events executor while
//!   messages arrive. Calling `clear_on_new_message_callback()` first avoids that.
//! - rclcpp 28.1.21 frees the services of a lifecycle node while `EventsCBGExecutor` sets their callbacks. Calling
//!   `remove_node` before the node is destroyed avoids that.
//! - rclpy 10.0.10 clears a callback while it holds the interpreter's lock, which a running callback needs. So
//!   `AsyncNode` hangs if it destroys a subscription while messages arrive.
//! - rclcpp 28.1.21 identifies entities by their addresses, so `EventsExecutor` may never call one that replaces an old
//!   one. To avoid that, clear the old entity's callback, destroy it, call `trigger_notify_guard_condition()`, and let
//!   the executor run before creating the new one.

use std::ffi::c_void;
use std::sync::Arc;

use shoal_rmw::Callback;

use crate::boundary::{In, InOut, exports};
use crate::programs::signal_handler::check_may_destroy;
use crate::sys;

exports! {
    /// Sets the callback for new messages.
    fn rmw_subscription_set_on_new_message_callback(
        subscription: *mut sys::rmw_subscription_t,
        callback: sys::rmw_event_callback_t,
        user_data: *const c_void,
    ) -> sys::rmw_ret_t = |subscription: InOut<sys::rmw_subscription_t>, callback, user_data| {
        Ok(subscription.handle()?.subscription.get()?.on_new_message(callback_of(callback, user_data)?)?)
    };
    /// Sets the callback for new requests.
    fn rmw_service_set_on_new_request_callback(
        service: *mut sys::rmw_service_t,
        callback: sys::rmw_event_callback_t,
        user_data: *const c_void,
    ) -> sys::rmw_ret_t = |service: InOut<sys::rmw_service_t>, callback, user_data| {
        Ok(service.handle()?.service.get()?.on_new_request(callback_of(callback, user_data)?)?)
    };
    /// Sets the callback for new responses.
    fn rmw_client_set_on_new_response_callback(
        client: *mut sys::rmw_client_t,
        callback: sys::rmw_event_callback_t,
        user_data: *const c_void,
    ) -> sys::rmw_ret_t = |client: InOut<sys::rmw_client_t>, callback, user_data| {
        Ok(client.handle()?.client.get()?.on_new_response(callback_of(callback, user_data)?)?)
    };
}

/// The `user_data` pointer that a C callback receives with the number of events.
struct UserData(*const c_void);

// SAFETY: this crate never dereferences it. By rmw.h, a user who sets a callback allows other threads to call it with
// this pointer.
unsafe impl Send for UserData {}
// SAFETY: this crate never dereferences the pointer, so threads can share it.
unsafe impl Sync for UserData {}

impl UserData {
    fn pointer(&self) -> *const c_void {
        self.0
    }
}

/// Wraps a C callback in a Rust closure; `None` for NULL.
///
/// `check_may_destroy` fails once a signal handler has called `exit` in the middle of a call of the plugin. The
/// callback thread could then block forever on that call. So callbacks are no longer invoked, set or cleared.
pub(super) fn callback_of(
    callback: sys::rmw_event_callback_t,
    user_data: In<'_, c_void>,
) -> shoal_rmw::Result<Option<Callback>> {
    check_may_destroy()?;
    let Some(callback) = callback else { return Ok(None) };
    let user_data = UserData(user_data.pointer_or_null());
    Ok(Some(Arc::new(move |count| {
        if check_may_destroy().is_ok() {
            // SAFETY: the user has registered the callback with this `user_data`. When the user clears the callback or
            // destroys the entity, the plugin waits for a running call and makes no further call.
            unsafe { callback(user_data.pointer(), count) }
        }
    })))
}
