//! A serialized message in the memory of its publisher.

use shoal_shm::ring::{Payload, SlotMeta};

use super::bulk;

/// The 4 bytes before a CDR body: representation identifier and options.
pub type Encapsulation = [u8; 4];

/// Plain CDR, little endian: what this middleware writes.
pub const CDR_LITTLE_ENDIAN: Encapsulation = [0, 1, 0, 0];

/// A serialized message that is being taken. It borrows the memory of its body, which may belong to another process.
#[derive(Clone, Copy, Debug)]
pub struct Incoming<'a> {
    /// The encapsulation header.
    pub encapsulation: Encapsulation,
    /// The CDR bytes without the encapsulation header, which a sample stores separately.
    pub body: Payload<'a>,
}

impl<'a> Incoming<'a> {
    /// The message of a ring's slot.
    #[inline]
    pub fn of(meta: &SlotMeta, body: Payload<'a>) -> Self {
        Self { encapsulation: meta.encapsulation.to_le_bytes(), body }
    }

    /// Appends the encapsulation header and the body to `out`.
    #[inline]
    pub fn append_to(self, out: &mut Vec<u8>) {
        let len = self.body.len();
        out.extend_from_slice(&self.encapsulation);
        out.reserve(len);
        // SAFETY: a payload is readable for its length. The spare capacity has at least as many bytes, and is borrowed
        // exclusively. If the publisher changes the body meanwhile, the copy has any bytes, which are valid for `u8`.
        unsafe {
            bulk::copy(self.body.as_ptr(), out.spare_capacity_mut().as_mut_ptr().cast(), len);
            out.set_len(out.len() + len);
        }
    }
}
