//! The bridge's local side: publishing into the domain's shared memory.
//!
//! - `message`: what came from the network, on its way into the domain
//! - `proxy`: publishes the messages of a remote publisher in the domain

pub(crate) mod message;
pub(crate) mod proxy;
