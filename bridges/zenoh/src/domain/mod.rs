//! The bridge's local side: reading from and publishing into the domain's shared memory.
//!
//! - `ring`: a publisher of the domain, as the sender of a feed (its stream to another bridge) reads it
//! - `message`: what came from the network, on its way into the domain
//! - `stand_in`: publishes the messages of a remote publisher in the domain

pub(crate) mod message;
pub(crate) mod ring;
pub(crate) mod stand_in;
