//! Buffers that stay on their device, such as images on a GPU.
//!
//! ROS has a plugin, called a back end, for each kind of device. A sample carries a descriptor of each such buffer for
//! each subscription that accepts the buffer's back end, and the bytes only if some reader needs them. Start at
//! `sender.rs` for a publish, and at `receiver.rs` for a take.
//!
//! `kept.rs` explains how long a buffer stays valid, and `message/src/devices.rs` has the formats. The crate `rmw` only
//! carries them, as the attachment of a sample and as the note of an endpoint. Buffers add no crash step: an attachment
//! is committed with its sample, and a note is replaced by a rename and removed with its context's files.
//!
//! The back ends are reached through the functions of `backends.h`. `tests/c/test_device.c` implements these functions
//! with files, and `cargo xtask cases --only device` runs the cases that use it.

mod backend;
mod importer;
mod kept;
mod receiver;
mod room;
mod sender;

pub use receiver::Receiver;
pub use sender::Sender;
