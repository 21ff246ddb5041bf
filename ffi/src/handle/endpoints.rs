//! The handles of endpoints: `rmw_publisher_t`, `rmw_subscription_t`, `rmw_service_t` and `rmw_client_t`.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::ptr::NonNull;
use std::sync::Arc;

use parking_lot::Mutex;
use shoal_rmw::{Client, Publisher, Service, Subscription};

use super::c_struct::{IDENTIFIER, expose, handle};
use super::entity::Entity;
use crate::content_filter::Condition;
use crate::devices::{Receiver, Sender};
use crate::distribution::offer_content_filter;
use crate::in_place::Margins;
use crate::sys;
use crate::typesupport::{MessageType, ServiceType};

/// The Rust value that the `data` field of a `rmw_publisher_t` points to.
pub struct PublisherData {
    pub publisher: Entity<Publisher>,
    /// Only for a type that can have buffers on devices. Declared after `publisher`, so that it is dropped after it.
    pub devices: Option<Sender>,
    pub profile: sys::rmw_qos_profile_t,
    pub gid: sys::rmw_gid_t,
    pub loans_after_shutdown: LoansAfterShutdown,
    /// For zero-copy publishing: how many serialized bytes came before and after the array in the last message whose
    /// array the user wrote directly into shared memory.
    pub margins: Margins,
    pub message: Arc<MessageType>,
    /// The type support with which the publisher was created. The pointer is only compared, never dereferenced.
    pub type_support: *const sys::rosidl_message_type_support_t,
    pub context: *mut sys::rmw_context_t,
    /// The topic, which `rmw_publisher_t` points to.
    pub topic: CString,
}

handle!(sys::rmw_publisher_t => PublisherData, data, "publisher");

impl PublisherData {
    /// Returns a C handle that owns this value.
    pub fn expose(self, options: sys::rmw_publisher_options_t) -> *mut sys::rmw_publisher_t {
        expose::<sys::rmw_publisher_t>(self, |private, data| sys::rmw_publisher_t {
            implementation_identifier: IDENTIFIER.as_ptr(),
            data: private,
            topic_name: data.topic.as_ptr(),
            options,
            can_loan_messages: data.message.loanable_size().is_some(),
        })
    }
}

/// The heap messages that one publisher has lent after its context was shut down, by address. A program borrows them
/// until it notices the shutdown. They are never sent.
#[derive(Default)]
pub struct LoansAfterShutdown(Mutex<BTreeMap<usize, Box<[u128]>>>);

impl LoansAfterShutdown {
    /// Lends zeroed memory of at least `size` bytes, aligned for every field.
    pub fn lend(&self, size: usize) -> NonNull<u8> {
        let mut memory = vec![0_u128; size.div_ceil(16).max(1)].into_boxed_slice();
        let at = NonNull::from(&mut *memory).cast();
        self.0.lock().insert(at.addr().get(), memory);
        at
    }

    /// Frees a lent message. Returns false if the message is not one of these.
    pub fn take_back(&self, at: *const u8) -> bool {
        self.0.lock().remove(&at.addr()).is_some()
    }
}

/// The Rust value that the `data` field of a `rmw_subscription_t` points to.
pub struct SubscriptionData {
    pub subscription: Entity<Subscription>,
    /// Only for a subscription that accepts buffers on devices.
    pub devices: Option<Box<Receiver>>,
    pub profile: sys::rmw_qos_profile_t,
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

/// The Rust value that the `data` field of a `rmw_service_t` points to.
pub struct ServiceData {
    pub service: Entity<Service>,
    pub profile: sys::rmw_qos_profile_t,
    pub types: Arc<ServiceType>,
    /// The service name, which `rmw_service_t` points to.
    pub name: CString,
    /// Whether a shutdown gives the service's requests a [grace period](crate::programs::rclcpp::Grace): a short wait,
    /// in which an action server can finish the request that it has taken.
    pub has_grace: bool,
}

handle!(sys::rmw_service_t => ServiceData, data, "service");

impl ServiceData {
    /// Returns a C handle that owns this value.
    pub fn expose(self) -> *mut sys::rmw_service_t {
        expose::<sys::rmw_service_t>(self, |private, data| sys::rmw_service_t {
            implementation_identifier: IDENTIFIER.as_ptr(),
            data: private,
            service_name: data.name.as_ptr(),
        })
    }
}

/// The Rust value that the `data` field of a `rmw_client_t` points to.
pub struct ClientData {
    pub client: Entity<Client>,
    pub profile: sys::rmw_qos_profile_t,
    pub gid: sys::rmw_gid_t,
    pub types: Arc<ServiceType>,
    /// The service name, which `rmw_client_t` points to.
    pub name: CString,
}

handle!(sys::rmw_client_t => ClientData, data, "client");

impl ClientData {
    /// Returns a C handle that owns this value.
    pub fn expose(self) -> *mut sys::rmw_client_t {
        expose::<sys::rmw_client_t>(self, |private, data| sys::rmw_client_t {
            implementation_identifier: IDENTIFIER.as_ptr(),
            data: private,
            service_name: data.name.as_ptr(),
        })
    }
}
