//! What the bridge knows about the nodes and endpoints on both sides.
//!
//! Each node and endpoint of one side appears on the other side, and a topic crosses while it has a subscription there.
//! The proxies are marked as remote and are never exported, so any number of bridges makes no loop.
//!
//! - `inbox`: the events that other threads send to the main loop
//! - `tokens`: applies the rules and the namespace to liveliness tokens
//! - `peer_rules`: enforces the rules for the peer of one link
//! - `exports`: the local nodes and endpoints, as the network sees them
//! - `sites`, `nodes`, `entity`: the remote bridges, nodes and endpoints

pub(crate) mod entity;
pub(crate) mod exports;
pub(crate) mod inbox;
pub(crate) mod nodes;
pub(crate) mod peer_rules;
pub(crate) mod sites;
pub(crate) mod tokens;
