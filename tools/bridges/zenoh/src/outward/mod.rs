//! From the domain to the network.
//!
//! - `sample_sender`: the messages of a publisher on their way to `rmw_zenoh_cpp`
//! - `publication`: one local publisher, and the remote subscriptions that match it
//! - `checkpoint`: the file in which a bridge records for its successor how far its messages have arrived
//! - `route`, `senders`: the publishers of a topic, and all topics
//! - `silence`: the sites that have stopped answering, and the detour to them
//! - `query`, `attempts`, `calls`: requests to services on the network

mod attempts;
pub(crate) mod calls;
mod publication;
mod query;
mod route;
mod sample_sender;
pub(crate) mod senders;
pub(crate) mod silence;
