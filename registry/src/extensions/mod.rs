//! What the extensions of ROS 2's API keep in the registry.
//!
//! - `counters`: counters that the domain shares
//! - `lock_step`: the turn cells and the player's lock of a lock-step run
//! - `work_queue`: naming the consumers of work queues

pub(crate) mod counters;
pub(crate) mod lock_step;
pub(crate) mod work_queue;
