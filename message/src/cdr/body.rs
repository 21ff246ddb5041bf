//! Copying a whole body out of its publisher's memory, as it is.

use super::bulk;
use crate::incoming::Incoming;

impl Incoming<'_> {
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
