//! A message that the plugin owns, into which it deserializes samples to read their fields.

use std::sync::Arc;

use shoal_message::cdr::{DecodeError, EncodeError};
use shoal_rmw::Incoming;

use super::introspection::{TypeSupportError, broken};
use super::types::MessageType;

/// An initialized message. Its type support has created it, and finalizes it when this value is dropped.
#[derive(Debug)]
pub struct Scratch {
    message: Arc<MessageType>,
    /// Units of 16 bytes, so that every type is aligned. The box keeps the message at a fixed address.
    memory: Box<[u128]>,
}

impl Scratch {
    /// Makes a message, as its type support initializes it.
    ///
    /// # Errors
    /// The type support cannot initialize or finalize messages, or has no memory for one.
    pub fn new(message: &Arc<MessageType>) -> Result<Scratch, TypeSupportError> {
        let members = message.introspection.members();
        let failure = |what: &str| broken(&message.name, what.to_owned());
        let init = members.init_function.ok_or_else(|| failure("it has no function to initialise a message"))?;
        members.fini_function.ok_or_else(|| failure("it has no function to finalise a message"))?;
        let mut memory = vec![0_u128; message.size_of.div_ceil(size_of::<u128>()).max(1)].into_boxed_slice();
        // SAFETY: the type's own function, called with zeroed memory of the type's size, aligned for every type.
        let is_initialized = unsafe { (message.introspection.binding().call_init)(init, memory.as_mut_ptr().cast()) };
        if is_initialized {
            Ok(Scratch { message: message.clone(), memory })
        } else {
            Err(failure("a message could not be initialised"))
        }
    }

    /// Deserializes into the message.
    ///
    /// # Errors
    /// The sample is not a message of this type. The message stays valid.
    pub fn fill(&mut self, sample: Incoming) -> Result<(), DecodeError> {
        let (encapsulation, ptr, len) = (sample.encapsulation, sample.body.as_ptr(), sample.body.len());
        // SAFETY: the body is readable for `len` bytes during this call. The message is initialized and of the type
        // that `plan` decodes, and `&mut self` excludes other users.
        unsafe { self.message.plan.decode(encapsulation, ptr, len, self.memory.as_mut_ptr().cast()) }
    }

    /// The message's CDR body.
    ///
    /// # Errors
    /// The message cannot be serialized.
    pub fn body(&self) -> Result<Vec<u8>, TypeSupportError> {
        let plan = &self.message.plan;
        let to_error = |e: EncodeError| broken(&self.message.name, e.to_string());
        // SAFETY: the message is initialized and of the type that `plan` encodes, and nothing writes it.
        let mut body = vec![0; unsafe { plan.size(self.ptr()) }.map_err(to_error)?];
        // SAFETY: the message is initialized and of the type that `plan` encodes, and nothing writes it.
        unsafe { plan.encode(self.ptr(), &mut body) }.map_err(to_error)?;
        Ok(body)
    }

    /// The first byte of the message, for a caller that keeps the message valid.
    pub(crate) fn as_mut_ptr(&mut self) -> *mut u8 {
        self.memory.as_mut_ptr().cast()
    }

    /// The first byte of the message.
    pub(super) fn ptr(&self) -> *const u8 {
        self.memory.as_ptr().cast()
    }
}

impl MessageType {
    /// The bytes with which each chunk of a stream begins, and the bound of the chunk's data. The type's last field
    /// must be a sequence of bytes that is empty by default; otherwise this returns `None`. The prefix is the
    /// serialized default message, which ends with the length 0 of that sequence.
    ///
    /// # Errors
    /// The type support cannot make a message, or the message cannot be serialized.
    pub fn chunk_prefix(self: &Arc<Self>) -> Result<Option<(Vec<u8>, usize)>, TypeSupportError> {
        let Some(max_bytes) = self.plan.trailing_bytes_bound() else { return Ok(None) };
        let prefix = Scratch::new(self)?.body()?;
        let empty = prefix.last_chunk() == Some(&0_u32.to_le_bytes());
        Ok(empty.then_some((prefix, max_bytes)))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Some(fini) = self.message.introspection.members().fini_function {
            // SAFETY: an initialized message of this type, which is not used afterwards. Finalizing does not throw.
            unsafe { fini(self.memory.as_mut_ptr().cast()) };
        }
    }
}
