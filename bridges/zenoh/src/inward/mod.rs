//! From the network to the domain.
//!
//! - `order`, `sample_receiver`, `sample_receivers`: topics from `rmw_zenoh_cpp`
//! - `tallies`, `feed_receivers`: the streams of publishers that other bridges send
//! - `executed`, `requests`: requests to services of the domain, each at most once

mod executed;
pub(crate) mod feed_receivers;
mod order;
pub(crate) mod requests;
pub(crate) mod sample_receiver;
pub(crate) mod sample_receivers;
mod tallies;
