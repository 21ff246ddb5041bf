//! Message and service types: from a type support of rosidl to a [`shoal_message::cdr::Plan`].
//!
//! rcl passes a type support handle of some kind. Each handle can find the other kinds for the same type. The plugin
//! asks for introspection (C or C++), which describes where each field is. It compiles this once for each type and
//! process. Start at `MessageType::of` in `load.rs`.

mod arrays;
#[cfg_attr(not(ros_has = "is_rosidl_buffer_"), path = "no_buffers.rs")]
mod buffers;
mod c;
mod cpp;
mod filter;
pub(crate) mod heap;
mod introspection;
mod load;
mod lookup;
mod model;
mod scratch;
pub(crate) mod test_device;
mod types;

pub use arrays::{Array, ArrayPath};
pub use filter::Field;
pub use introspection::TypeSupportError;
pub(crate) use load::find_type;
pub use scratch::Scratch;
pub use types::{MessageType, ServiceType};
