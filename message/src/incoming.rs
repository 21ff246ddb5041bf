//! A serialized message in the memory of its publisher.

use shoal_shm::ring::{Payload, SlotMeta};

/// The 4 bytes before a CDR body: representation identifier and options.
pub type Encapsulation = [u8; 4];

/// Plain CDR, little endian: what this middleware writes.
pub const CDR_LITTLE_ENDIAN: Encapsulation = [0, 1, 0, 0];

/// A serialized message that is being taken. It borrows the memory of its body, which may belong to another process.
#[derive(Clone, Copy, Debug)]
pub struct Incoming<'a> {
    /// The encapsulation header.
    pub encapsulation: Encapsulation,
    /// The *body*: the CDR bytes without the encapsulation header, which a sample stores apart.
    pub body: Payload<'a>,
}

impl<'a> Incoming<'a> {
    /// The message of a ring's slot.
    #[inline]
    pub fn of(meta: &SlotMeta, body: Payload<'a>) -> Self {
        Self { encapsulation: meta.encapsulation.to_le_bytes(), body }
    }
}
