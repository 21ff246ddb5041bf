//! What the bridge knows about the nodes and endpoints on both sides.
//!
//! Each node and endpoint of one side appears on the other side, and a topic crosses while it has a subscription there.
//! The proxies are marked as remote and are never exported, so any number of bridges makes no loop.
//!
//! Start at `exports` for the local side, and at `entity` for the remote side.

pub(crate) mod entity;
pub(crate) mod exports;
pub(crate) mod inbox;
pub(crate) mod nodes;
pub(crate) mod peer_rules;
pub(crate) mod sites;
pub(crate) mod tokens;
