//! From the network to the domain.
//!
//! - `order`, `sample_receiver`, `sample_receivers`: topics from `rmw_zenoh_cpp`
//! - `feed_receivers`: the streams of publishers that other bridges send
//! - `tallies`: which losses of both kinds are counted
//! - `executed`, `requests`: requests to services of the domain, each at most once

mod executed;
pub(crate) mod feed_receivers;
mod order;
pub(crate) mod requests;
pub(crate) mod sample_receiver;
pub(crate) mod sample_receivers;
pub(crate) mod tallies;
