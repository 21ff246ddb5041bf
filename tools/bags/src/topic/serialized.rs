//! A message that is serialized already.

use shoal_rmw::{Encapsulation, Error, Outgoing, Result};

/// A CDR message: the encapsulation header followed by the body.
pub(crate) struct Serialized<'a>(pub(crate) &'a [u8]);

impl Outgoing for Serialized<'_> {
    fn size(&self) -> Result<usize> {
        let size = self.0.len();
        let wrong = || Error::InvalidArgument(format!("a message in the bag has {size} bytes, and no CDR header"));
        size.checked_sub(size_of::<Encapsulation>()).ok_or_else(wrong)
    }

    fn encapsulation(&self) -> Encapsulation {
        self.0.first_chunk().copied().unwrap_or_default()
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        out.copy_from_slice(&self.0[size_of::<Encapsulation>()..]);
        Ok(out.len())
    }
}
