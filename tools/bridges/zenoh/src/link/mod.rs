//! The Zenoh side.
//!
//! - `session`: opening it behind the gateway, which owns the network connections
//! - `ask`, `callers`: queries
//! - `outbox`: sending protocol messages to other bridges
//! - `clocks`: round-trip times, and clocks that differ
//! - `latched`: the messages that a late joiner gets from here

pub(crate) mod callers;
pub(crate) mod clocks;
pub(crate) mod latched;
pub(crate) mod outbox;
pub(crate) mod session;
