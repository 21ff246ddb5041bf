//! Which endpoints match: those with the same name and type, and with compatible QoS profiles.
//!
//! - `hash`: hashes of names and types, the same in every process
//! - `qos`: QoS profiles, and the rules by which they match
//! - `hot_qos`: a QoS profile in one word, which peers read for every sample
//! - `peer_search`: finding the peers of one slot, or of many

pub(crate) mod hash;
pub(crate) mod hot_qos;
pub(crate) mod peer_search;
pub mod qos;
