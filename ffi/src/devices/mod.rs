//! Buffers that stay on their device, such as images on a GPU. `docs/internals/device-buffer-protocol.md` explains the
//! protocol.
//!
//! ROS has a plugin, called a back end, for each kind of device. A sample carries a descriptor of each such buffer for
//! each subscription that accepts the buffer's back end, and the bytes only if some reader needs them. Start at
//! `sender.rs` for a publish, and at `receiver.rs` for a take.

mod backend;
mod importer;
mod kept;
mod receiver;
mod sender;

pub use receiver::Receiver;
pub use sender::Sender;
