//! Passes the UDP datagrams of Fast DDS through the [send queues](crate::send_queue), and records acknowledgements.
//!
//! The RMW API has no setting for a participant's transport, and the user's XML profiles have to keep working. So
//! sockets.cc replaces `sendto` and `sendmsg` in this process, and calls [`take_datagram`] instead. It also passes
//! incoming datagrams to [`record_received`]. A new participant's datagrams are held until its [`Mute`] is dropped.

use super::loopback;
use super::type_support::announces_for_humble;
use crate::acknowledgements::Acknowledgements;
use crate::entity::ParticipantId;
use crate::error::{Error, Result};
use crate::send_queue::{self, Datagram, Load, SendQueues, Socket, Transmission, Via, acknowledgements, sender};
use nix::errno::Errno;
use nix::libc;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::socket::{SockaddrLike, SockaddrStorage, getsockname, getsockopt, setsockopt, sockopt};
use parking_lot::{Condvar, Mutex};
use shoal_bridge_core::time::now;
use std::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::sync::{Arc, LazyLock};

#[cxx::bridge(namespace = "shoal_dds")]
mod ffi {
    extern "Rust" {
        fn take_datagram(socket: i32, address: &[u8], bytes: &[u8]) -> bool;
        fn prepare_receiving(socket: i32);
        fn record_received(address: &[u8], bytes: &[u8]);
    }

    unsafe extern "C++" {
        include!("shoal-bridge-dds/src/fast_dds/interposition/sockets.h");

        /// Whether the linker has exported this program's `sendto` and `sendmsg`.
        fn replaces_send_functions() -> bool;
    }
}

/// The most datagrams that are held for a muted participant. Fast DDS repeats its announcements, so more are dropped.
const MAX_HELD: usize = 1024;

/// On plain DDS, each process has its own sockets. Here many nodes share one, so it needs a larger buffer.
pub(super) const RECEIVE_BUFFER: usize = 4 << 20;

#[derive(Default)]
struct Sockets {
    queues: SendQueues<HostSocket>,
    /// The participants whose [`Mute`] has ended.
    unmuted: HashSet<ParticipantId>,
    /// The datagrams of the other participants, each with its socket and its address.
    held: HashMap<ParticipantId, Vec<(i32, SocketAddr, Vec<u8>)>>,
    /// The local address of each socket of Fast DDS.
    addresses: HashMap<(ParticipantId, i32), Option<IpAddr>>,
}

impl Sockets {
    /// Identifies the outgoing link: by the socket's local address, or for multicast by the socket itself.
    fn via(&mut self, participant: ParticipantId, socket: i32, to: SocketAddr) -> Via {
        let address = self.addresses.entry((participant, socket)).or_insert_with(|| Some(local_address(socket)?.ip()));
        match *address {
            Some(address) if !to.ip().is_multicast() => Via::Address(address),
            _ => Via::Socket(participant, socket),
        }
    }
}

/// The settings of Fast DDS that limit the size of datagrams.
const SIZE_SETTINGS: [&str; 3] = ["maxMessageSize", "max_msg_size", "max_message_size"];

static SOCKETS: LazyLock<Mutex<Sockets>> = LazyLock::new(Mutex::default);
static HAS_BACKLOG: Condvar = Condvar::new();

/// The threads of Fast DDS lock this, so its holder must not call into DDS.
pub(crate) static ACKNOWLEDGEMENTS: LazyLock<Mutex<Acknowledgements>> = LazyLock::new(Mutex::default);

thread_local! {
    /// The state of the message that this thread is writing, which records where the message's datagrams go.
    static TRANSMISSION: RefCell<Option<Transmission>> = const { RefCell::new(None) };
    /// Whether this thread has enlarged its socket's buffer. Fast DDS has one thread for each receiving socket.
    static IS_PREPARED: Cell<bool> = const { Cell::new(false) };
}

/// Starts the thread that sends the queued datagrams. Call this once per process.
pub(crate) fn start() -> Result<()> {
    if !ffi::replaces_send_functions() {
        return Err(Error::Linked);
    }
    let settings = crate::environment::fast_dds_settings();
    SOCKETS.lock().queues.has_size_limit = SIZE_SETTINGS.iter().any(|name| settings.contains(name));
    std::thread::Builder::new().name("send-queues".into()).spawn(send_backlogs)?;
    Ok(())
}

fn send_backlogs() {
    loop {
        let mut sockets = SOCKETS.lock();
        HAS_BACKLOG.wait_while(&mut sockets, |sockets| sockets.queues.is_idle());
        sockets.queues.fill_sockets(now());
        let full: Vec<_> = sockets.queues.full_sockets().map(|full| full.socket.clone()).collect();
        drop(sockets);
        let mut waits: Vec<_> = full.iter().map(|socket| PollFd::new(socket.as_fd(), PollFlags::POLLOUT)).collect();
        // Wait up to 1 ms for room in a full socket. A signal only shortens that wait.
        let _ = poll(&mut waits, 1_u8);
    }
}

/// Enlarges a receive buffer as far as Linux allows, and returns its size. Linux doubles each size for its own use.
fn enlarge_receive_buffer(socket: &impl AsFd) -> nix::Result<usize> {
    if getsockopt(socket, sockopt::RcvBuf)? / 2 < RECEIVE_BUFFER {
        setsockopt(socket, sockopt::RcvBuf, &RECEIVE_BUFFER)?;
    }
    Ok(getsockopt(socket, sockopt::RcvBuf)? / 2)
}

pub(super) fn granted_receive_buffer() -> usize {
    let socket = UdpSocket::bind("0.0.0.0:0").ok();
    socket.and_then(|socket| enlarge_receive_buffer(&socket).ok()).unwrap_or(0)
}

/// Whether the send queues see how full the sockets of this computer's DDS processes are.
pub(super) fn sees_local_buffers() -> bool {
    let _only_caller = SOCKETS.lock();
    loopback::is_supported()
}

fn prepare_receiving(socket: i32) {
    if !IS_PREPARED.replace(true) && socket >= 0 {
        // SAFETY: Fast DDS is about to receive through this descriptor, so it is open.
        let socket = unsafe { BorrowedFd::borrow_raw(socket) };
        // On failure, `checks` warns the user that the buffer is too small.
        let _ = enlarge_receive_buffer(&socket);
    }
}

/// Records the sender, the acknowledgements and the new readers in an incoming datagram. `address` is a `sockaddr`.
fn record_received(address: &[u8], bytes: &[u8]) {
    let (Some(participant), Some(from)) = (sender(bytes), parse_address(address)) else { return };
    for reader in send_queue::described_readers(bytes) {
        let queues = &mut SOCKETS.lock().queues;
        queues.type_filter.add_described(&reader, now());
        if !announces_for_humble() {
            queues.announcement_filter.add_described(&reader, now());
        }
    }
    let mut all = ACKNOWLEDGEMENTS.lock();
    all.record_sender(now(), participant, from.ip());
    for received in acknowledgements(bytes) {
        all.record_received(now(), received);
    }
}

/// Returns false if the caller has to send the datagram itself. `address` is a `sockaddr`.
fn take_datagram(socket: i32, address: &[u8], bytes: &[u8]) -> bool {
    let (Some(participant), Some(to)) = (sender(bytes), parse_address(address)) else { return false };
    for sent in acknowledgements(bytes) {
        ACKNOWLEDGEMENTS.lock().record_sent(now(), sent);
    }
    let mut sockets = SOCKETS.lock();
    if !sockets.unmuted.contains(&participant) {
        let held = sockets.held.entry(participant).or_default();
        if held.len() < MAX_HELD {
            held.push((socket, to, bytes.to_vec()));
        }
        return true;
    }
    let via = sockets.via(participant, socket, to);
    let is_taken = TRANSMISSION.with_borrow_mut(|transmission| {
        sockets.queues.send(Datagram { via, to, bytes }, transmission.as_mut(), now(), || HostSocket::open(socket, to))
    });
    if !sockets.queues.is_idle() {
        HAS_BACKLOG.notify_one();
    }
    is_taken
}

fn parse_address(address: &[u8]) -> Option<SocketAddr> {
    // SAFETY: the function copies at most the given length, and checks the family.
    ip_address(&unsafe { SockaddrStorage::from_raw(address.as_ptr().cast(), Some(address.len() as _)) }?)
}

fn local_address(socket: i32) -> Option<SocketAddr> {
    ip_address(&getsockname(socket).ok()?)
}

fn ip_address(address: &SockaddrStorage) -> Option<SocketAddr> {
    let version_4 = address.as_sockaddr_in().map(|address| SocketAddr::from(*address));
    version_4.or_else(|| address.as_sockaddr_in6().map(|address| SocketAddr::from(*address)))
}

/// Sends without blocking, and without passing through sockets.cc again.
fn send_directly(socket: i32, to: SocketAddr, bytes: &[u8]) -> nix::Result<()> {
    let to = SockaddrStorage::from(to);
    let flags = libc::MSG_DONTWAIT;
    // SAFETY: both pointers are valid for the lengths that follow them.
    let sent =
        unsafe { libc::syscall(libc::SYS_sendto, socket, bytes.as_ptr(), bytes.len(), flags, to.as_ptr(), to.len()) };
    Errno::result(sent).map(drop)
}

/// The socket through which the send queues reach one host.
pub(crate) struct HostSocket {
    socket: Arc<UdpSocket>,
    host: SocketAddr,
}

impl HostSocket {
    /// Opens a socket with the same local address as the socket `original` of Fast DDS.
    fn open(original: i32, host: SocketAddr) -> Option<Self> {
        if host.is_ipv4() && host.ip().is_loopback() {
            return Some(Self { socket: loopback::SENDER.clone()?, host });
        }
        let mut local = local_address(original)?;
        if host.ip().is_multicast() {
            // Fast DDS has a socket for each interface's multicast, and only that socket knows the interface.
            // SAFETY: Fast DDS is sending through this descriptor, so it is open.
            let same = unsafe { BorrowedFd::borrow_raw(original) }.try_clone_to_owned().ok()?;
            return Some(Self { socket: Arc::new(same.into()), host });
        }
        local.set_port(0);
        Some(Self { socket: Arc::new(UdpSocket::bind(local).ok()?), host })
    }
}

impl Socket for HostSocket {
    fn send(&self, port: u16, datagram: &[u8]) -> bool {
        let mut to = self.host;
        to.set_port(port);
        // Fast DDS ignores other errors, too: it sends to each address of a peer, and some are unreachable.
        send_directly(self.socket.as_raw_fd(), to, datagram) != Err(Errno::EAGAIN)
    }

    fn load(&self) -> Load {
        if let (SocketAddr::V4(receiver), true) = (self.host, self.host.ip().is_loopback()) {
            return loopback::receive_buffer(receiver).unwrap_or(Load { waiting: 0, capacity: None });
        }
        let mut bytes: libc::c_int = 0;
        // SAFETY: the socket is open, and this request writes one `int`.
        unsafe { libc::ioctl(self.socket.as_raw_fd(), libc::TIOCOUTQ, &mut bytes) };
        Load { waiting: bytes.try_into().unwrap_or(0), capacity: None }
    }
}

/// Calls a function that writes one message, and records where the message has gone.
pub(crate) fn with_transmission<R>(transmission: Transmission, write: impl FnOnce() -> R) -> (R, Transmission) {
    TRANSMISSION.set(Some(transmission));
    let result = write();
    let mut transmission = TRANSMISSION.take().unwrap_or_default();
    let mut sockets = SOCKETS.lock();
    sockets.queues.finish(&mut transmission, now());
    if !sockets.queues.is_idle() {
        HAS_BACKLOG.notify_one();
    }
    (result, transmission)
}

/// Calls `access` while the send queues are locked, so `access` must not call into DDS.
pub(crate) fn with_queues<R>(access: impl FnOnce(&mut SendQueues<HostSocket>) -> R) -> R {
    access(&mut SOCKETS.lock().queues)
}

/// A participant sends no datagram from its start until this is dropped. So no peer discovers the participant, and no
/// remote reader matches its writers. Drop this before the participant.
pub(crate) struct Mute(ParticipantId);

impl Mute {
    pub(crate) fn of(participant: ParticipantId) -> Self {
        Self(participant)
    }
}

impl Drop for Mute {
    fn drop(&mut self) {
        let mut sockets = SOCKETS.lock();
        sockets.unmuted.insert(self.0);
        let held = sockets.held.remove(&self.0);
        drop(sockets);
        for (socket, to, bytes) in held.unwrap_or_default() {
            // Fast DDS repeats an announcement that is lost.
            let _ = send_directly(socket, to, &bytes);
        }
    }
}
