//! From the network to the domain.
//!
//! - `order`, `sample_receiver`, `sample_receivers`: topics from `rmw_zenoh_cpp`
//! - `feed_receivers`: the streams of publishers that other bridges send
//! - `watermarks`: which losses of both kinds are counted
//! - `executed`, `requests`: requests to services of the domain, each at most once

pub(crate) mod calls;
mod executed;
pub(crate) mod feed_receivers;
mod order;
pub(crate) mod sample_receiver;
pub(crate) mod sample_receivers;
pub(crate) mod watermarks;
