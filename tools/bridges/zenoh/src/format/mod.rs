//! What `rmw_zenoh_cpp` writes into keys, tokens and attachments. Plain functions, which open nothing.
//!
//! - `names`: types and their hashes
//! - `profile`: QoS
//! - `token`: how an entity describes itself
//! - `attachment`: what goes with each message
//! - `call`: what a bridge adds to a request
//! - `history`: how latched messages are asked for
//! - `frame`: the protocol between two bridges

pub mod attachment;
pub mod history;
pub mod names;
pub mod profile;
pub mod token;

pub use shoal_bridge_feed::frame;
