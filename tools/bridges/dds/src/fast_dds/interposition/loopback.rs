//! Sends to the DDS processes of this computer, and reads how full their receive buffers are.
//!
//! The loopback device hands a datagram over at once, and drops it if the receiver's buffer is full. Linux's default
//! buffer is smaller than most images. So the send queues treat that buffer as the link.

use crate::send_queue::Load;
use nix::libc;
use nix::sys::socket::{AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, socket};
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::{Arc, LazyLock};

/// From sock_diag(7). A reply's attributes follow its `nlmsghdr` (16 bytes) and its `inet_diag_msg` (72 bytes).
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const INET_DIAG_SKMEMINFO: u16 = 7;
const REQUEST_LENGTH: u32 = 72;
const ATTRIBUTES_OFFSET: usize = 88;

/// One socket serves all local ports, because a send to them never blocks.
pub(super) static SENDER: LazyLock<Option<Arc<UdpSocket>>> =
    LazyLock::new(|| UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).ok().map(Arc::new));

static DIAGNOSTICS: LazyLock<Option<OwnedFd>> = LazyLock::new(|| {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    socket(AddressFamily::Netlink, SockType::Datagram, flags, SockProtocol::NetlinkSockDiag).ok()
});

/// The receive buffer of a local socket. `None`: there is no such socket, or the kernel lacks `udp_diag`.
///
/// Only one thread at a time may call this. The kernel replies before the request's `send` returns.
pub(super) fn receive_buffer(address: SocketAddrV4) -> Option<Load> {
    let diagnostics = DIAGNOSTICS.as_ref()?.as_raw_fd();
    send(diagnostics, &request(address), MsgFlags::empty()).ok()?;
    let mut reply = [0; 512];
    let length = recv(diagnostics, &mut reply, MsgFlags::empty()).ok()?;
    parse(&reply[..length])
}

/// Whether [`receive_buffer`] works on this kernel.
pub(super) fn is_supported() -> bool {
    let port = SENDER.as_ref().and_then(|sender| sender.local_addr().ok()).map(|address| address.port());
    port.and_then(|port| receive_buffer(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port))).is_some()
}

/// An `nlmsghdr` and an `inet_diag_req_v2`, for the socket that a datagram to this address would reach.
fn request(address: SocketAddrV4) -> Vec<u8> {
    let host = [address.ip().octets(), [0; 4], [0; 4], [0; 4]].concat();
    // The header: length, type, flags, and zeros for the sequence number and the port ID.
    let mut request = Vec::from(REQUEST_LENGTH.to_ne_bytes());
    request.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    request.extend((libc::NLM_F_REQUEST as u16).to_ne_bytes());
    request.extend([0; 8]);
    // The family, the protocol, a mask of the wanted attributes, and padding.
    request.extend([libc::AF_INET as u8, libc::IPPROTO_UDP as u8, 1 << (INET_DIAG_SKMEMINFO - 1), 0]);
    // Any state, and any source port. Then the destination port, and the host as both source and destination.
    request.extend([0xff, 0xff, 0xff, 0xff, 0, 0]);
    request.extend(address.port().to_be_bytes());
    request.extend(host.repeat(2));
    // Any interface, and no cookie.
    request.extend([0; 4]);
    request.extend([0xff; 8]);
    request
}

/// Reads the first two values of the attribute `INET_DIAG_SKMEMINFO`: the used bytes and the size of the buffer.
fn parse(reply: &[u8]) -> Option<Load> {
    let half_word = |offset: usize| Some(u16::from_ne_bytes(*reply.get(offset..)?.first_chunk()?));
    let word = |offset: usize| Some(u32::from_ne_bytes(*reply.get(offset..)?.first_chunk()?) as usize);
    if half_word(4)? != SOCK_DIAG_BY_FAMILY {
        return None;
    }
    // Each attribute begins with its length and its type, 16 bits each, and is padded to 4 bytes.
    let mut attribute = ATTRIBUTES_OFFSET;
    while half_word(attribute + 2)? != INET_DIAG_SKMEMINFO {
        attribute += usize::from(half_word(attribute)?.max(4)).next_multiple_of(4);
    }
    Some(Load { waiting: word(attribute + 4)?, capacity: Some(word(attribute + 8)?) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sys::socket::{getsockopt, sockopt};

    #[test]
    fn the_load_of_a_local_socket_is_what_it_has_not_received() {
        if !is_supported() {
            return println!("skipped: the kernel lacks udp_diag");
        }
        let receiver = UdpSocket::bind("127.0.0.1:0").expect("a socket");
        let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, receiver.local_addr().expect("an address").port());
        let load = || receive_buffer(address).expect("the socket exists");
        assert_eq!((load().waiting, load().capacity), (0, getsockopt(&receiver, sockopt::RcvBuf).ok()));
        receiver.send_to(&[0; 9000], address).expect("sent");
        receiver.peek(&mut [0]).expect("arrived");
        assert!(load().waiting >= 9000);
    }
}
