//! ROS 2 message types and their serialized form, without ROS headers.
//!
//! **Types**
//! - `field`: the type of one field, with the numbers of REP 2011
//! - `model`: a type with all types that it uses, and its hash
//! - [`msg`], [`idl`]: read a model from `.msg` files and from IDL
//! - `versions`: what differs between two versions of a type
//! - `path`: names one field of a message, such as `poses[0].position`
//!
//! **Serialized messages**
//! - `incoming`: a serialized message in the memory of its publisher
//! - `cursor`: checked reading of plain CDR in both byte orders, for all code that has no type support
//! - `key`: the key of a message, for types with `@key` fields
//! - [`cdr`]: compiled plans that convert between C or C++ messages and CDR. This is the fast path of nodes, and the
//!   only unsafe code
//! - [`devices`]: descriptors of buffers that stay on a device
//! - [`filter`]: content filters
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

pub use cdr::incoming::{Encapsulation, Incoming, CDR_LITTLE_ENDIAN};
pub use cursor::{ByteOrder, CdrCursor, CdrWriter, Number, MAX_NESTING};
pub use field::{Container, Element, Field, FieldType, Scalar};
pub use key::{Key, KeyEncoding, KeyFields};
pub use model::{TypeModel, PLACEHOLDER};
pub use path::{FieldPath, PathStep, Segment};
pub use shoal_registry::TypeHash;
pub use versions::describe_differences;
