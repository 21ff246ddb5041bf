//! What `rmw_zenoh_cpp` writes into keys, tokens and attachments. These are plain functions without I/O.
//!
//! Start at [`token`], with which a node or endpoint describes itself. [`frame`] is the protocol between two bridges.

pub mod attachment;
pub mod history;
pub mod names;
pub mod profile;
pub mod token;

pub use shoal_bridge_feed::frame;
