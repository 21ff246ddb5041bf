//! The ROS graph: each node and endpoint has a slot, which its context writes and all other contexts read.
//!
//! - `identity`: GIDs and type hashes
//! - `entity`: kinds, slot ids, and what a node or endpoint registers
//! - `snapshot`: owned copies of slots
//! - `topic_index`: the context's private index of the endpoints of each topic
//! - `lookup`: searching the directory, and reading slots and contexts
//! - `end_state`: how a publisher's stream has ended, and whether an entity has left or died
//! - `own_slot`: what an endpoint of this context stores for its peers
//! - `slots`: claiming, publishing, closing and withdrawing this context's slots

pub(crate) mod end_state;
pub(crate) mod entity;
pub(crate) mod identity;
pub(crate) mod lookup;
pub(crate) mod own_slot;
pub(crate) mod slots;
pub(crate) mod snapshot;
pub(crate) mod topic_index;
