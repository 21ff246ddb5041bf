//! The control services of the recorder and the player, with the names and types that rosbag2 uses.
//!
//! Start at `server`, the thread that answers. The recorder and the player each give it a table of their handlers.

pub(crate) mod interfaces;
pub(crate) mod server;
