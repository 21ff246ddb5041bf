//! Publishes in the domain's shared memory what has arrived from the network. Start at `proxy`.

pub(crate) mod message;
pub(crate) mod proxy;
