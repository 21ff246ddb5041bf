//! Which datagrams share a [path](super::path).

use crate::entity::ParticipantId;
use std::net::IpAddr;

/// How Fast DDS wanted to send a datagram.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Via {
    /// From this local address. All participants share the path, because they share the link.
    Address(IpAddr),
    /// Through this socket. Only the socket knows the interface of a multicast.
    Socket(ParticipantId, i32),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct PathKey {
    pub(super) via: Via,
    pub(super) host: IpAddr,
    /// On this computer each port has its own path, because each has its own receive buffer.
    pub(super) local_port: Option<u16>,
}
