//! The bridge's use of Zenoh: its sessions, and what it sends and answers through them.
//!
//! Start at `session`, which opens Zenoh behind the gateway, and `outbox`, which sends frames to other bridges.

pub(crate) mod clocks;
pub(crate) mod latched;
pub(crate) mod outbox;
pub(crate) mod session;
