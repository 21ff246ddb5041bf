//! What `rmw_zenoh_cpp` writes into keys, tokens and attachments. These are plain functions without I/O.
//!
//! With `rmw_zenoh_cpp`, a bridge uses that RMW's liveliness tokens for the graph, its queries for services, and its
//! samples and history queries for topics. Two bridges use the same tokens with `/shoal<release>:<site>` at the end,
//! the same queries, and feeds for topics.
//!
//! Start at [`token`], with which a node or endpoint describes itself. [`frame`] is the protocol between two bridges.

pub mod attachment;
pub mod history;
pub mod names;
pub mod profile;
pub mod token;

pub use shoal_bridge_feed::frame;
