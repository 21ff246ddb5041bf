//! Buffers that stay on their device, such as images on a GPU. `docs/internals/device-buffer-protocol.md` has the
//! argument.
//!
//! A sample carries a *descriptor* of each such buffer for each subscription that accepts the buffer's *back end*, and
//! the bytes only if some reader needs them.
//!
//! - `backend`: ROS's back ends, behind the functions of `backends.h`
//! - `importer`: the thread that turns descriptors into buffers, because a back end may block
//! - `kept`: the buffers that a publisher keeps for unread samples
//! - `sender`, `receiver`: what a publish and a take do

mod backend;
mod importer;
mod kept;
mod receiver;
mod sender;

pub use receiver::Receiver;
pub use sender::Sender;
