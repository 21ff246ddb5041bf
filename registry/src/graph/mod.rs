//! The ROS graph: each node and endpoint has a slot, which its context writes and all other contexts read.
//!
//! Start at `entity`, which describes what a node or endpoint registers. Then `slots` shows how a context claims and
//! frees its slots, and `lookup` how it finds those of others.

pub(crate) mod end_state;
pub(crate) mod entity;
pub(crate) mod identity;
pub(crate) mod lookup;
pub(crate) mod own_slot;
pub(crate) mod slots;
pub(crate) mod snapshot;
pub(crate) mod topic_index;
