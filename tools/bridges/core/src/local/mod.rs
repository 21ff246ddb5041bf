//! The local side of a bridge: the proxies of remote endpoints, whatever the network protocol is.
//!
//! For topics, start at [`outbound`] (to the network) and [`publisher`] (from it). For services, start at [`services`]
//! and [`client`]. The types here take the time as an argument, so their tests need no network and never wait.

pub mod action;
mod checkpoint;
pub mod client;
pub mod cursor;
pub mod graph;
pub mod leases;
pub mod outbound;
pub mod publisher;
pub mod recorded;
pub mod services;
pub mod stream;
#[cfg(test)]
mod tests;
