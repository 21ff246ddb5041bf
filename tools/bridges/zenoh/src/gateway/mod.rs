//! The bridge's own connections. Zenoh talks only to this gateway, through local sockets.
//!
//! Zenoh waits while a link is busy, sometimes with its routing lock held. The gateway always takes what Zenoh writes,
//! and queues it for each link. So Zenoh never waits for one peer. Whatever a peer sends is checked before Zenoh sees it.
//!
//! Start at `sockets`, which makes the connections, and `connection`, which runs one link. A batch from Zenoh passes
//! the `inspector`, waits in the `queue`, and goes out when the `pacer` allows it. The `watchdog` decides when a link
//! is connected again. The rest of the bridge sees only `links`.
//!
//! Peers see Zenoh's ordinary protocol. The gateway uses Zenoh's internal codec crates, so review the gateway at each
//! update of Zenoh. The gateway can be removed once Zenoh keeps a busy link from blocking the others and lets a program
//! check each link's messages.
//!
//! Zenoh's QUIC link cannot replace the gateway. That link's congestion control, CUBIC, fills the network's queues, and
//! the priorities of QUIC streams have no effect in those queues. QUIC also backs off during a dropout, as TCP does.

mod batch;
mod connection;
mod datagrams;
pub(crate) mod failure;
mod handshake;
pub(crate) mod inspector;
mod keys;
pub(crate) mod links;
mod local;
mod pacer;
mod peer;
mod pieces;
mod queue;
mod release;
pub(crate) mod sockets;
mod tcp;
mod tls;
mod udp_limit;
mod watchdog;
