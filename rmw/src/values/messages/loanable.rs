//! Which messages can be loaned: those whose memory layout equals their CDR body.

use std::any::Any;
use std::sync::Arc;

use crate::values::error::{Error, Result};
use crate::values::messages::message::TypeInfo;

/// The bytes of a message in shared memory, and a value that keeps them mapped.
#[derive(Clone)]
pub struct SharedBytes {
    /// Where the message is.
    pub bytes: *const [u8],
    /// Dropping this may unmap the bytes.
    pub mapping: Arc<dyn Any>,
}

/// The error of a caller that sends or returns a message that it does not have on loan.
pub(crate) fn not_on_loan(at: *const u8, whose: &str) -> Error {
    Error::Other(format!(
        "the message at {at:p} is not on loan from this {whose}: it comes from elsewhere, or was given back already"
    ))
}

/// Refuses types whose messages cannot be loaned.
///
/// # Errors
/// [`Error::Unsupported`], with the reason.
pub fn check_loanable(ty: &TypeInfo) -> Result<()> {
    Loanable::of(ty).size().map(drop)
}

/// Whether messages of a type can be loaned, and how long they are.
pub(crate) struct Loanable {
    size: Option<usize>,
    type_name: String,
}

impl Loanable {
    pub(crate) fn of(ty: &TypeInfo) -> Self {
        Self { size: ty.loanable_size, type_name: ty.name.clone() }
    }

    /// The size of a loaned message in bytes.
    ///
    /// # Errors
    /// The type cannot be loaned.
    pub(crate) fn size(&self) -> Result<usize> {
        self.size.ok_or_else(|| {
            Error::Unsupported(format!(
                "a message can be loaned only if it lies in memory as it is sent, which those of '{}' do not (they have a \
                 string, a sequence, or padding after the last field); publish and take copies",
                self.type_name
            ))
        })
    }
}
