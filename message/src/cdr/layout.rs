//! The input from which a serialization plan is compiled: where the fields of a message are in memory, and what they
//! contain.

use std::sync::Arc;

use super::access::{BoolVectorFunctions, SequenceAccess, StringAccess};
use super::borrowed::ContainerLayout;

/// The memory of one message type.
#[derive(Debug)]
pub struct Layout {
    /// Type name, for messages to the user: "geometry_msgs/msg/Point".
    pub name: String,
    /// Bytes the structure takes.
    pub size_of: usize,
    /// Fields in declaration order, which is the order on the wire.
    pub fields: Vec<Field>,
}

/// One field.
#[derive(Debug)]
pub struct Field {
    /// Field name.
    pub name: String,
    /// Bytes from the start of the structure.
    pub offset: usize,
    /// The type of one element.
    pub kind: Kind,
    /// How many elements there are.
    pub extent: Extent,
}

/// The type of one element of a field.
#[derive(Clone, Debug)]
pub enum Kind {
    /// An integer, float or character of 1, 2, 4 or 8 bytes.
    Primitive {
        /// Bytes, in memory and on the wire.
        width: usize,
    },
    /// A boolean of one byte.
    Bool,
    /// A string of bytes, and how to access them.
    String(StringAccess),
    /// A string of 16-bit units, and how to access them.
    WString(StringAccess),
    /// A nested message.
    Message(Arc<Layout>),
}

/// How many elements a field has.
#[derive(Clone, Debug)]
pub enum Extent {
    /// A single element.
    One,
    /// This many elements, inside the structure itself.
    Array(usize),
    /// A counted sequence.
    Sequence {
        /// How many elements are allowed. `None` when there is no bound.
        bound: Option<usize>,
        /// How to access the elements.
        access: SequenceAccess,
        /// How the sequence stores the address, number and capacity of its elements in three pointer-sized fields.
        /// `Some` only for a sequence of numbers that may be made to point to memory that it does not own, such as
        /// a received message, to avoid a copy.
        layout: Option<ContainerLayout>,
    },
    /// A counted sequence of booleans that packs several into a byte. The field's kind is `Bool`.
    BoolVector {
        /// How many elements are allowed. `None` when there is no bound.
        bound: Option<usize>,
        /// How to access the elements.
        functions: &'static BoolVectorFunctions,
    },
}
