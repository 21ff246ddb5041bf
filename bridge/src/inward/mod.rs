//! From the network to the domain.
//!
//! - `stand_in`: a publisher of the domain that stands for one on the network
//! - `order`, `inlet`, `arrivals`: topics from `rmw_zenoh_cpp`
//! - `delivery`, `reception`, `receptions`: feeds from other bridges
//! - `requests`: requests to services of the domain

pub(crate) mod arrivals;
mod delivery;
mod inlet;
mod order;
mod reception;
pub(crate) mod receptions;
pub(crate) mod requests;
pub(crate) mod stand_in;
