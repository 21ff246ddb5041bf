//! The control services of the recorder and the player, with the names and types that rosbag2 uses.
//!
//! - `fields`: requests and responses, by the names of their fields
//! - `interfaces`: the types of `rosbag2_interfaces`
//! - `server`: the thread that answers

pub(crate) mod interfaces;
pub(crate) mod server;
