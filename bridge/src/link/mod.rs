//! The Zenoh side.
//!
//! - `reasons`, `session`, `failures`: opening it, and why that fails
//! - `ask`: a query whose answers come all at once
//! - `lane`, `post`: sending without waiting for the link
//! - `sockets`, `links`: when connections come and go
//! - `clocks`: round-trip times, and clocks that differ
//! - `latched`: the messages that a late joiner gets from here

pub(crate) mod ask;
pub(crate) mod clocks;
pub(crate) mod failures;
pub(crate) mod lane;
pub(crate) mod latched;
pub(crate) mod links;
pub(crate) mod post;
mod reasons;
pub mod session;
mod sockets;
