//! From the domain to the network.
//!
//! - `cursor`: what comes next in the stream of a publisher
//! - `work`, `feed`: that stream on its way to another bridge
//! - `outlet`: the same on its way to `rmw_zenoh_cpp`
//! - `source`: one of the two, and the subscriptions for which it sends
//! - `ledger`: what a bridge leaves to its successor
//! - `route`, `departures`: the publishers of a topic, and all topics
//! - `calls`: requests to services on the network

pub(crate) mod calls;
mod cursor;
pub(crate) mod departures;
mod feed;
mod ledger;
mod outlet;
mod route;
mod source;
mod work;
