//! `rmw_subscription_t`.

use std::ffi::CString;
use std::sync::Arc;

use parking_lot::Mutex;
use shoal_rmw::Subscription;

use super::c_struct::{expose, handle, IDENTIFIER};
use super::entity::Entity;
use crate::content_filter::Condition;
use crate::devices::Receiver;
use crate::distribution::offer_content_filter;
use crate::sys;
use crate::typesupport::MessageType;

/// The Rust value that the `data` field of a `rmw_subscription_t` points to.
pub struct SubscriptionData {
    /// The subscription, which its context owns.
    pub subscription: Entity<Subscription>,
    /// Only for a subscription that accepts buffers on devices.
    pub devices: Option<Box<Receiver>>,
    /// The actual QoS profile of the subscription.
    pub profile: sys::rmw_qos_profile_t,
    /// The type of the subscription's messages.
    pub message: Arc<MessageType>,
    /// The content filter as the user gave it, if any. A thread that changes the filter holds this lock.
    pub condition: Mutex<Option<Condition>>,
    /// The topic, which `rmw_subscription_t` points to.
    pub topic: CString,
}

handle!(sys::rmw_subscription_t => SubscriptionData, data, "subscription");

impl SubscriptionData {
    /// Returns a C handle that owns this value.
    pub fn expose(self, options: sys::rmw_subscription_options_t) -> *mut sys::rmw_subscription_t {
        expose::<sys::rmw_subscription_t>(self, |private, data| {
            // SAFETY: zero is a valid value of every field, because all are pointers, numbers and flags.
            let mut handle: sys::rmw_subscription_t = unsafe { std::mem::zeroed() };
            handle.implementation_identifier = IDENTIFIER.as_ptr();
            handle.data = private;
            handle.topic_name = data.topic.as_ptr();
            handle.options = options;
            handle.can_loan_messages = data.message.loanable_size().is_some();
            handle.is_cft_enabled = data.condition.lock().is_some();
            offer_content_filter(&mut handle);
            handle
        })
    }
}
