//! What a connection knows of its other end.

use super::links::{Addresses, Link};
use super::tcp;
use socket2::{Domain, SockRef, Socket, Type};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::OwnedFd;
use std::time::SystemTime;

/// The other end of a stream.
pub(super) struct Peer {
    pub(super) address: SocketAddr,
    /// The peer's address as it appears in the log.
    pub(super) endpoint: String,
    /// This side has opened the stream.
    pub(super) was_dialed: bool,
    pub(super) tls_info: Option<TlsInfo>,
    /// The TCP socket below the stream.
    pub(super) socket: Option<OwnedFd>,
}

/// What TLS has established.
pub(super) struct TlsInfo {
    /// The common name in the peer's certificate.
    pub(super) name: Option<String>,
    /// The earliest expiry time of the two sides' certificates.
    pub(super) expiry: SystemTime,
    pub(super) secret: [u8; 32],
}

impl Peer {
    pub(super) fn tcp(&self) -> Option<tcp::Info> {
        self.socket.as_ref().and_then(tcp::info)
    }

    pub(super) fn addresses(&self) -> Addresses {
        let own = self.socket.as_ref().and_then(|socket| own_address(SockRef::from(socket)));
        (own, self.address.ip().to_canonical())
    }

    /// Whether this side would now connect from another address, as after a change from a cable to Wi-Fi.
    pub(super) fn has_new_route(&self) -> bool {
        let source_now = || {
            let socket = Socket::new(Domain::for_address(self.address), Type::DGRAM, None).ok()?;
            // This looks the route up, and sends nothing.
            socket.connect(&self.address.into()).ok()?;
            own_address(SockRef::from(&socket))
        };
        self.was_dialed && source_now().is_some_and(|source| Some(source) != self.addresses().0)
    }

    /// Whether this connection may be the standby of a link to the same session.
    pub(super) fn may_replace(&self, link: &Link) -> bool {
        let certificate = self.tls_info.as_ref().and_then(|tls_info| tls_info.name.as_ref());
        link.addresses != self.addresses() && link.certificate.as_ref() == certificate
    }

    /// The peer's name for quotas and logs. It is the same for all connections of one peer.
    pub(super) fn name(&self) -> String {
        let certified = self.tls_info.as_ref().and_then(|tls_info| tls_info.name.clone());
        certified.unwrap_or_else(|| self.address.ip().to_canonical().to_string())
    }
}

fn own_address(socket: SockRef<'_>) -> Option<IpAddr> {
    Some(socket.local_addr().ok()?.as_socket()?.ip().to_canonical())
}
