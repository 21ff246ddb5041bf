//! The bridge's local side: publishing into the domain's shared memory.
//!
//! - `files`: what a bridge leaves in the domain's folder for its successor
//! - `message`: what came from the network, on its way into the domain
//! - `stand_in`: publishes the messages of a remote publisher in the domain

pub(crate) mod files;
pub(crate) mod message;
pub(crate) mod stand_in;
