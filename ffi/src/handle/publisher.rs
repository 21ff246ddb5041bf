//! `rmw_publisher_t`.

use std::ffi::CString;
use std::sync::Arc;

use shoal_rmw::Publisher;

use super::c_struct::{expose, handle, IDENTIFIER};
use super::entity::Entity;
use super::late_loans::LoansAfterShutdown;
use crate::devices::Sender;
use crate::in_place::Margins;
use crate::sys;
use crate::typesupport::MessageType;

/// The Rust value that the `data` field of a `rmw_publisher_t` points to.
pub struct PublisherData {
    /// The publisher, which its context owns.
    pub publisher: Entity<Publisher>,
    /// Only for a type that can have buffers on devices. It is dropped after the publisher has ended.
    pub devices: Option<Sender>,
    /// The actual QoS profile of the publisher.
    pub profile: sys::rmw_qos_profile_t,
    /// The GID of the publisher.
    pub gid: sys::rmw_gid_t,
    /// Heap memory for the messages that the user borrows after the context was shut down. They are never sent.
    pub late_loans: LoansAfterShutdown,
    /// For zero-copy publishing: how many serialized bytes came before and after the array in the last message whose
    /// array the user wrote directly into shared memory.
    pub margins: Margins,
    /// The type of the publisher's messages.
    pub message: Arc<MessageType>,
    /// The type support with which the publisher was created. The pointer is only compared, never dereferenced.
    pub type_support: *const sys::rosidl_message_type_support_t,
    /// The context in which the publisher was created.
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
