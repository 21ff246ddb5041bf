//! From the network to the domain.
//!
//! Topics arrive in `feed_receivers` from other bridges, and in `sample_receivers` from `rmw_zenoh_cpp`. The requests
//! of remote clients arrive in `calls`.

pub(crate) mod calls;
mod executed;
pub(crate) mod feed_receivers;
mod order;
pub(crate) mod sample_receiver;
pub(crate) mod sample_receivers;
pub(crate) mod watermarks;
