//! What a filter needs to know of a message type and of a message.

use super::value::{Type, Value};
use crate::path::FieldPath;

/// The fields of a message type, for compiling.
pub trait Schema {
    /// A field that was found, for reading it later.
    type Field;

    /// Finds a field that holds one value.
    ///
    /// # Errors
    /// There is no such field, or the field does not hold a single value.
    fn resolve(&self, path: &FieldPath) -> Result<(Self::Field, Type), Unresolved>;
}

/// Why a path is not a field that holds one value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unresolved {
    /// The index of the [segment](FieldPath::segments) that is wrong.
    pub segment: usize,
    /// What is wrong with that part, and what to write instead.
    pub why: String,
}

/// The values of one message, for evaluating.
pub trait Fields<F> {
    /// The value of a field; `None` when it is an element that the message does not have.
    fn value(&self, field: &F) -> Option<Value<'_>>;
}
