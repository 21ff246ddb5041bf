//! Message and service types as the rest of the plugin uses them.

use std::ptr::NonNull;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use shoal_message::TypeHash;
use shoal_message::cdr::{Layout, Plan};

use super::introspection::{Introspection, TypeSupportError, layout};
use crate::sys;

/// A message type that can be encoded and decoded.
#[derive(Debug)]
pub struct MessageType {
    /// For example `std_msgs/msg/String`.
    pub name: String,
    /// REP-2011 hash.
    pub hash: TypeHash,
    /// The compiled steps that serialize and deserialize messages of this type.
    pub plan: Plan,
    /// The size of a message in memory, in bytes.
    pub size_of: usize,
    pub(super) introspection: Introspection,
    pub(super) is_kept: AtomicBool,
}

/// A lent message of at most this many bytes has all its fields initialized, not only those with default values.
const MAX_FULLY_INITIALIZED_BYTES: usize = 16 << 10;

/// A service type.
#[derive(Debug)]
pub struct ServiceType {
    /// For example `std_srvs/srv/Empty`.
    pub name: String,
    /// REP-2011 hash of the service.
    pub hash: TypeHash,
    /// The message type of the requests.
    pub request: Arc<MessageType>,
    /// The message type of the responses.
    pub response: Arc<MessageType>,
}

impl MessageType {
    /// Whether messages of this type are C++ objects.
    pub fn is_cpp(&self) -> bool {
        self.introspection.binding().identifier == super::cpp::BINDING.identifier
    }

    /// The offsets and types of the fields of this type's messages.
    ///
    /// # Errors
    /// The introspection is broken.
    pub fn layout(&self) -> Result<Layout, TypeSupportError> {
        // SAFETY: the members and the binding come from the same `Introspection`, so they are for the same language.
        unsafe { layout(self.introspection.binding(), self.introspection.members()) }
    }

    /// Initializes a message that is lent: fields with defaults get them, all others become zero.
    ///
    /// A message of more than 16 KiB only gets its defaults, so that lending costs the same for every size. Its other
    /// fields hold arbitrary numbers, which the borrower overwrites.
    ///
    /// # Safety
    /// `at` points to aligned, writable memory for one message. The type can be loaned, so all bytes are valid in every
    /// field but a boolean.
    pub unsafe fn init(&self, at: NonNull<u8>) {
        // A type with booleans is always zeroed, because an arbitrary byte is not a valid boolean.
        let how = if self.size_of <= MAX_FULLY_INITIALIZED_BYTES || !self.plan.readable_in_place() {
            // SAFETY: the caller guarantees what `# Safety` of this function requires.
            unsafe { at.write_bytes(0, self.size_of) };
            sys::ROSIDL_RUNTIME_C_MSG_INIT_ALL
        } else {
            sys::ROSIDL_RUNTIME_C_MSG_INIT_DEFAULTS_ONLY
        };
        if let Some(init) = self.introspection.members().init_function {
            // SAFETY: the type's own function; types without strings and sequences allocate nothing and throw nothing.
            unsafe { init(at.as_ptr().cast(), how) };
        }
    }

    /// The size of a message if the type can be loaned, which requires that a message in memory is also its CDR body.
    pub fn loanable_size(&self) -> Option<usize> {
        self.plan.has_cdr_layout().then_some(self.size_of)
    }
}
