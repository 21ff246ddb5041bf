//! The Zenoh side.
//!
//! - `failures`, `session`: opening it
//! - `ask`: a query whose answers come all at once
//! - `lane`, `post`: sending without waiting for the link
//! - `links`: when connections come and go
//! - `clocks`: round-trip times, and clocks that differ
//! - `latched`: the messages that a late joiner gets from here

pub(crate) mod ask;
pub(crate) mod clocks;
mod failures;
pub(crate) mod lane;
pub(crate) mod latched;
pub(crate) mod links;
pub(crate) mod post;
pub mod session;
