//! The errors of each operation. They name a field by its path, such as `poses[].header.frame_id`.

use thiserror::Error;

/// No serialization plan can be compiled for a layout: the type support library is broken, or newer than this
/// middleware.
#[derive(Debug, Error)]
pub enum CompileError {
    /// A field extends beyond the end of its structure, or is not aligned for its type.
    #[error(
        "type {message}: field '{field}' at offset {offset} with {len} bytes is misaligned or outside its structure of {size_of} bytes; rebuild the interface package"
    )]
    Misplaced {
        /// Type name.
        message: String,
        /// The path of the field.
        field: String,
        /// Bytes from the start of the structure.
        offset: usize,
        /// Bytes the field takes.
        len: usize,
        /// Bytes of the structure.
        size_of: usize,
    },
    /// A primitive has a width that CDR does not have.
    #[error("type {message}: field '{field}' is {width} bytes wide; only 1, 2, 4 and 8 can be serialized")]
    Width {
        /// Type name.
        message: String,
        /// The path of the field.
        field: String,
        /// The width in bytes.
        width: usize,
    },
    /// A sequence that may be in the memory of a device has elements that are not bytes.
    #[error(
        "type {message}: field '{field}' may be stored in the memory of a device, but its elements are not bytes, as this middleware expects there; use a plugin for the type's ROS 2 distribution"
    )]
    NotBytes {
        /// Type name.
        message: String,
        /// The path of the field.
        field: String,
    },
    /// Messages are nested more deeply than in any real type.
    #[error("type {message}: field '{field}' is nested more than {limit} deep")]
    TooDeep {
        /// Type name.
        message: String,
        /// The path of the field.
        field: String,
        /// The maximum depth.
        limit: usize,
    },
    /// A structure has no fields, or more than 4 GiB. (ROS types always have at least one field.)
    #[error(
        "type {message}: {size_of} bytes with {fields} fields cannot be serialized (at least one field, under 4 GiB)"
    )]
    Unusable {
        /// Type name.
        message: String,
        /// Bytes of the structure.
        size_of: usize,
        /// Number of fields.
        fields: usize,
    },
}

/// A message cannot be encoded.
#[derive(Debug, Error, Eq, PartialEq)]
pub enum EncodeError {
    /// Encoding needs more room than was measured, because another thread changed the message meanwhile.
    #[error(
        "field '{field}': needs {needed} more bytes where {left} are left; was the message changed while it was being published?"
    )]
    NoRoom {
        /// The path of the field.
        field: String,
        /// Bytes needed.
        needed: usize,
        /// Bytes left.
        left: usize,
    },
    /// A C container claims to have elements, but has no memory.
    #[error(
        "field '{field}': says {size} elements but its data pointer is NULL; initialise the message with its __init function"
    )]
    NullData {
        /// The path of the field.
        field: String,
        /// Elements claimed.
        size: usize,
    },
    /// A C++ string contains a NUL. Its receiver would take that for the end.
    #[error("field '{field}': byte {at} of the string is NUL; a ROS string cannot hold NUL, use uint8[]")]
    NulInString {
        /// The path of the field.
        field: String,
        /// The byte of the string at which the NUL is.
        at: usize,
    },
    /// There are more elements than the type allows.
    #[error("field '{field}': {len} elements, but its type allows {bound}")]
    OverBound {
        /// The path of the field.
        field: String,
        /// Elements in the message.
        len: usize,
        /// Elements allowed.
        bound: usize,
    },
    /// The bytes are in the memory of a device, and could not be copied from there.
    #[error(
        "field '{field}': its {len} bytes are in the memory of a device and could not be copied from there: {reason}; copy them to CPU memory before publishing"
    )]
    OnDevice {
        /// The path of the field.
        field: String,
        /// Bytes in the message.
        len: usize,
        /// The error message of the device's driver.
        reason: String,
    },
    /// There are more than 2^32 - 1 elements or bytes.
    #[error("field '{field}': {len} elements do not fit the 32-bit count of the wire format")]
    TooLong {
        /// The path of the field.
        field: String,
        /// Elements in the message.
        len: usize,
    },
}

/// A serialized message cannot be decoded. The message stays valid, so that it can be finalised, with
/// unspecified values.
#[derive(Debug, Error, Eq, PartialEq)]
pub enum DecodeError {
    /// The body is not plain CDR.
    #[error("encapsulation {0:02x?} is not plain CDR (00 01 little endian or 00 00 big endian)")]
    Encapsulation([u8; 4]),
    /// The body ends inside a field.
    #[error(
        "field '{field}': needs {needed} bytes where {left} are left; sender and receiver disagree about the type, or the data is cut off"
    )]
    Truncated {
        /// The path of the field.
        field: String,
        /// Bytes needed at least.
        needed: usize,
        /// Bytes left.
        left: usize,
    },
    /// There are more elements than the type allows.
    #[error("field '{field}': {len} elements, but its type allows {bound}")]
    OverBound {
        /// The path of the field.
        field: String,
        /// Elements announced.
        len: usize,
        /// Elements allowed.
        bound: usize,
    },
    /// A string has no terminator.
    #[error("field '{field}': the string does not end with NUL")]
    NotTerminated {
        /// The path of the field.
        field: String,
    },
    /// A value is not one of its type: a boolean that is neither 0 nor 1, a wide character of more than 16 bits, or
    /// half of a surrogate pair.
    #[error("field '{field}': {value} is not a value of its type")]
    Value {
        /// The path of the field.
        field: String,
        /// The value.
        value: u32,
    },
    /// The sample only describes a buffer on a device, and that buffer cannot be imported.
    #[error("its buffer on a device cannot be imported: {0}")]
    Device(String),
    /// There is not enough memory for the field.
    #[error("field '{field}': no memory for {len} elements")]
    Allocation {
        /// The path of the field.
        field: String,
        /// The number of elements.
        len: usize,
    },
}
