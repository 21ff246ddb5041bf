//! ROS 2 message types and their serialized form, without ROS headers.
//!
//! Start at [`TypeModel`], which describes a type with all types that it uses, and computes its hash. [`msg`] and
//! [`idl`] read a model from a definition. With a model, [`CdrCursor`] reads serialized messages safely; tools,
//! bridges, [`KeyFields`] and the portable content filters of [`filter`] do that.
//!
//! Nodes take a faster path: [`cdr`] compiles a plan that converts between C or C++ messages and CDR. It is the only
//! unsafe code. [`devices`] has the formats that describe buffers on a device, such as a GPU.
#![deny(unsafe_code)]

#[allow(unsafe_code)]
pub mod cdr;
mod cursor;
pub mod devices;
mod field;
pub mod filter;
pub mod idl;
mod key;
mod model;
pub mod msg;
mod path;
mod versions;

pub use cdr::incoming::{CDR_LITTLE_ENDIAN, Encapsulation, Incoming};
pub use cursor::{ByteOrder, CdrCursor, CdrWriter, MAX_NESTING, Number};
pub use field::{Container, Element, Field, FieldType, Scalar};
pub use key::{Key, KeyEncoding, KeyFields};
pub use model::{PLACEHOLDER, TypeModel};
pub use path::{FieldPath, PathStep, Segment};
pub use shoal_registry::TypeHash;
pub use versions::describe_differences;
