//! Serialization: messages to plain CDR (XCDR1) and back, by a plan that is compiled for each type. This is the only
//! part of the crate that touches raw memory.
//!
//! Start at [`Layout`], which has the offset of each field of a message in memory. [`Plan::compile`] turns it into a
//! flat list of operations, which [`Plan::encode`] and [`Plan::decode`] run. Neighbouring fields whose bytes in memory
//! equal their CDR become one copy. Alignment counts from the start of the [body](crate::Incoming::body).
//!
//! The bound of a string (`string<=22`) is checked neither when encoding nor when decoding. C and C++ messages can
//! contain longer strings, and the other ROS middlewares send them whole, so a program that works with those must not
//! fail here. The bound of a sequence is checked: C++ messages cannot contain more elements, and the other middlewares
//! refuse them too.

mod access;
mod borrowed;
mod bulk;
mod compile;
mod decode;
mod encode;
mod error;
mod in_place;
pub(crate) mod incoming;
mod layout;
mod program;
mod read_ahead;
mod resize;
#[cfg(test)]
mod tests;

pub use access::{
    BoolVectorFunctions, BufferFunctions, MAX_REASON_BYTES, RawSequence, Resize, SequenceAccess, Span, StringAccess,
    StringFunctions,
};
pub use borrowed::{BorrowedArray, ContainerLayout};
pub use encode::Progress;
pub use error::{CompileError, DecodeError, EncodeError};
pub use layout::{Extent, Field, Kind, Layout};
pub use read_ahead::{ArrayBuffer, BufferUse, Heap, MIN_ARRAY_BYTES};

use program::{FieldId, Program};

#[cfg(not(target_endian = "little"))]
compile_error!("rmw_shoal copies memory to the wire as it is and so needs a little-endian machine");

/// The encapsulation header of every body that is encoded here: plain CDR, little endian, no options.
pub const ENCAPSULATION: [u8; 4] = [0, 1, 0, 0];

/// The steps that serialize and deserialize one message type.
#[derive(Debug)]
pub struct Plan {
    native: Program,
    /// The program for bodies of the other byte order. It merges no fields, so that each operation knows the width of
    /// its values.
    swapped: Program,
    /// The paths of the fields, for error messages.
    names: Box<[Box<str>]>,
    fixed_size: Option<usize>,
    memory_is_cdr: bool,
    has_cdr_layout: bool,
    readable_in_place: bool,
    checks_utf16: bool,
}

impl Plan {
    /// Compiles a layout.
    ///
    /// # Errors
    /// The layout contradicts itself; see [`CompileError`].
    pub fn compile(layout: &Layout) -> Result<Plan, CompileError> {
        let mut names = Vec::new();
        let native = compile::compile(layout, /* merge */ true, &mut names)?;
        let swapped = compile::compile(layout, /* merge */ false, &mut names)?;
        let fixed_size = native.end_if_fixed(0);
        let memory_is_cdr = native.as_run(layout.size_of).is_some();
        let has_cdr_layout = native.end_in_place(0, 0) == Some(layout.size_of);
        let readable_in_place = has_cdr_layout && !native.has_booleans();
        Ok(Plan {
            native,
            swapped,
            names: names.into(),
            fixed_size,
            memory_is_cdr,
            has_cdr_layout,
            readable_in_place,
            checks_utf16: false,
        })
    }

    /// Makes decoding fail if a wide string has half of a surrogate pair.
    pub fn check_utf16(&mut self) {
        self.checks_utf16 = true;
    }

    /// The length of the body, if it is the same for every message of the type.
    #[inline]
    pub fn fixed_size(&self) -> Option<usize> {
        self.fixed_size
    }

    /// Whether one copy encodes the whole structure: it equals its body byte for byte, and has no padding and no
    /// booleans.
    #[inline]
    pub fn memory_is_cdr(&self) -> bool {
        self.memory_is_cdr
    }

    /// Whether structure and body have the same length, and each field the same offset in both. Then a publisher may
    /// fill in a message directly in the shared memory from which it is sent.
    #[inline]
    pub fn has_cdr_layout(&self) -> bool {
        self.has_cdr_layout
    }

    /// Whether [`has_cdr_layout`](Self::has_cdr_layout) holds and any bytes that a peer writes are a valid message.
    /// Then a subscription may read it directly in shared memory. A type with a boolean is excluded: a value other than
    /// 0 and 1 is undefined behaviour in the reader.
    #[inline]
    pub fn readable_in_place(&self) -> bool {
        self.readable_in_place
    }

    /// The bound of the last field, if that is a sequence of bytes. The body then ends with the number of these bytes
    /// and the bytes themselves. `None` for any other last field.
    pub fn trailing_bytes_bound(&self) -> Option<usize> {
        self.native.trailing_bytes_bound()
    }

    /// Whether messages of this type can have buffers: sequences of bytes that may be in the memory of a device.
    pub fn has_buffers(&self) -> bool {
        self.native.has_buffers
    }

    /// Calls `visit` for each buffer in the order of the fields, with its address and its number of bytes on a device.
    ///
    /// # Safety
    /// As for [`Plan::size`].
    pub unsafe fn for_each_buffer(&self, msg: *const u8, visit: &mut dyn FnMut(*const u8, usize)) {
        // SAFETY: the caller promises that `msg` is a valid message of the plan's type.
        unsafe { self.native.for_each_buffer(msg, visit) }
    }

    fn field(&self, id: FieldId) -> String {
        self.names[id as usize].to_string()
    }
}
