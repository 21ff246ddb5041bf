//! The bridge's own connections. Zenoh talks only to this gateway, through local sockets.
//!
//! Zenoh waits while a link is busy, sometimes with its routing lock held. The gateway always takes what Zenoh writes,
//! and queues it for each link. So Zenoh never waits for one peer. Whatever a peer sends is checked before Zenoh sees it.
//!
//! - `failure`: error messages for connections
//! - `batch`: Zenoh's messages on the wire
//! - `keys`, `inspector`: quotas and rules for one link
//! - `tcp`, `meter`: what the kernel knows of a connection
//! - `pacer`, `pieces`: long messages go out in pieces, and only as fast as the link takes them
//! - `queue`: what waits for one link
//! - `datagrams`: best-effort frames over UDP
//! - `links`: what the rest of the bridge knows of the links
//! - `handshake`, `connection`: one link, from its handshake to its end
//! - `tls`, `local`, `sockets`: making connections

mod batch;
mod connection;
mod datagrams;
mod failure;
mod handshake;
pub(crate) mod inspector;
mod keys;
pub(crate) mod links;
mod local;
mod pacer;
mod peer;
mod pieces;
mod queue;
pub(crate) mod sockets;
mod tcp;
mod tls;
