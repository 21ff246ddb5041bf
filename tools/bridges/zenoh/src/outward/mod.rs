//! From the domain to the network.
//!
//! For topics, start at `senders`. It has a `route` for each topic and site, and a route has a `publication` for each
//! local publisher. For the requests of local clients, start at `calls`.

mod attempts;
pub(crate) mod calls;
mod publication;
mod query;
mod route;
mod sample_sender;
pub(crate) mod senders;
pub(crate) mod silence;
