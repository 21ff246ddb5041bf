//! Passes the UDP datagrams of Fast DDS through the [send queues](crate::send_queue).
//!
//! The RMW API has no setting for a participant's transport, and the user's XML profiles have to keep working. So
//! sockets.cc replaces `sendto` and `sendmsg` in this process. It also shows this module the datagrams that arrive.

use crate::acknowledgements::Acknowledgements;
use crate::entity::{Guid, ParticipantId};
use crate::environment::has_datagram_limit;
use crate::error::{Error, Result};
use crate::send_queue::{acknowledgements, sender, Audience, Datagram, Receipt, SendQueues, Socket, Via, PIECE};
use nix::errno::Errno;
use nix::libc;
use nix::poll::{poll, PollFd, PollFlags};
use nix::sys::socket::{getsockname, SockaddrLike, SockaddrStorage};
use parking_lot::{Condvar, Mutex};
use shoal_bridge_core::time::now;
use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::sync::{Arc, LazyLock};

#[cxx::bridge(namespace = "shoal_dds")]
mod ffi {
    extern "Rust" {
        fn take_datagram(socket: i32, address: &[u8], bytes: &[u8]) -> bool;
        fn note_received(bytes: &[u8]);
    }

    unsafe extern "C++" {
        include!("shoal-bridge-dds/src/fast_dds/sockets.h");

        /// Whether the linker has exported this program's `sendto` and `sendmsg`.
        fn replaces_send_functions() -> bool;
    }
}

/// Fast DDS repeats its announcements, so more than this many need not be kept during a [`Silence`].
const MAX_HELD: usize = 1024;

#[derive(Default)]
struct Sockets {
    queues: SendQueues<HostSocket>,
    /// The participants whose [`Silence`] has ended.
    revealed: HashSet<ParticipantId>,
    /// The datagrams of the other participants, each with its socket and its address.
    held: HashMap<ParticipantId, Vec<(i32, SocketAddr, Vec<u8>)>>,
    /// The local address of each socket of Fast DDS.
    addresses: HashMap<(ParticipantId, i32), Option<IpAddr>>,
}

impl Sockets {
    fn via(&mut self, participant: ParticipantId, socket: i32, to: SocketAddr) -> Via {
        let address = self.addresses.entry((participant, socket)).or_insert_with(|| Some(local_address(socket)?.ip()));
        address.filter(|_| !to.ip().is_multicast()).map_or(Via::Socket(participant, socket), Via::Address)
    }
}

static SOCKETS: LazyLock<Mutex<Sockets>> = LazyLock::new(Mutex::default);
static HAS_BACKLOG: Condvar = Condvar::new();

/// The threads of Fast DDS lock this, so its holder must not call into DDS.
pub(crate) static ACKNOWLEDGEMENTS: LazyLock<Mutex<Acknowledgements>> = LazyLock::new(Mutex::default);

thread_local! {
    /// Belongs to the message that this thread is writing.
    static RECEIPT: RefCell<Option<Receipt>> = const { RefCell::new(None) };
}

/// Starts the thread that sends the queued datagrams. Call this once per process.
pub(super) fn start() -> Result<()> {
    if !ffi::replaces_send_functions() {
        return Err(Error::Linked);
    }
    SOCKETS.lock().queues.may_join = !has_datagram_limit();
    std::thread::Builder::new().name("send-queues".into()).spawn(send_backlogs)?;
    Ok(())
}

fn send_backlogs() {
    let mut has_warned = false;
    loop {
        let mut sockets = SOCKETS.lock();
        HAS_BACKLOG.wait_while(&mut sockets, |sockets| sockets.queues.is_idle());
        sockets.queues.fill_sockets(now());
        let full: Vec<_> = sockets.queues.full_sockets().map(|full| full.socket.clone()).collect();
        let delayed_host = sockets.queues.delayed_host().filter(|_| !has_warned);
        drop(sockets);
        if let Some(host) = delayed_host {
            has_warned = true;
            log::warn!(
                "the link to {host} is so slow that short messages wait behind single datagrams of long ones. If an XML \
                 profile sets the QoS of writers, give it the property fastdds.max_message_size with the value {PIECE}"
            );
        }
        let mut waits: Vec<_> = full.iter().map(|socket| PollFd::new(socket.as_fd(), PollFlags::POLLOUT)).collect();
        // An interruption only shortens the millisecond.
        let _ = poll(&mut waits, 1_u8);
    }
}

fn note_received(bytes: &[u8]) {
    for received in acknowledgements(bytes) {
        ACKNOWLEDGEMENTS.lock().note_received(now(), received);
    }
}

/// Returns false if the caller has to send the datagram itself. `address` is a `sockaddr`.
fn take_datagram(socket: i32, address: &[u8], bytes: &[u8]) -> bool {
    let Some(participant) = sender(bytes) else { return false };
    // SAFETY: the function copies at most the given length, and checks the family.
    let address = unsafe { SockaddrStorage::from_raw(address.as_ptr().cast(), Some(address.len() as _)) };
    let Some(to) = address.as_ref().and_then(ip_address) else { return false };
    for sent in acknowledgements(bytes) {
        ACKNOWLEDGEMENTS.lock().note_sent(now(), sent);
    }
    let mut sockets = SOCKETS.lock();
    if !sockets.revealed.contains(&participant) {
        let held = sockets.held.entry(participant).or_default();
        if held.len() < MAX_HELD {
            held.push((socket, to, bytes.to_vec()));
        }
        return true;
    }
    let via = sockets.via(participant, socket, to);
    let is_taken = RECEIPT.with_borrow_mut(|receipt| {
        sockets.queues.send(Datagram { via, to, bytes }, receipt.as_mut(), now(), || HostSocket::open(socket, to))
    });
    if !sockets.queues.is_idle() {
        HAS_BACKLOG.notify_one();
    }
    is_taken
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

struct HostSocket {
    socket: Arc<UdpSocket>,
    host: SocketAddr,
}

impl HostSocket {
    /// Opens a socket with the same local address as the socket `original` of Fast DDS.
    fn open(original: i32, host: SocketAddr) -> Option<Self> {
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

    fn unsent(&self) -> usize {
        let mut bytes: libc::c_int = 0;
        // SAFETY: the socket is open, and this request writes one `int`.
        unsafe { libc::ioctl(self.socket.as_raw_fd(), libc::TIOCOUTQ, &mut bytes) };
        bytes.try_into().unwrap_or(0)
    }
}

/// Calls a function that writes one message, and records where the message has gone.
pub(super) fn with_receipt<R>(receipt: Receipt, write: impl FnOnce() -> R) -> (R, Receipt) {
    RECEIPT.set(Some(receipt));
    let result = write();
    let mut receipt = RECEIPT.take().unwrap_or_default();
    if receipt.is_unfinished() {
        let queues = &mut SOCKETS.lock().queues;
        queues.finish(&mut receipt, now());
        if !queues.is_idle() {
            HAS_BACKLOG.notify_one();
        }
    }
    (result, receipt)
}

/// Keeps the message with this number, which the writer is about to send, from these readers.
pub(super) fn withhold(writer: Guid, sequence: u64, readers: Vec<Guid>) {
    SOCKETS.lock().queues.withheld.add(writer, sequence, readers);
}

/// Keeps all messages of the writer from all readers but these.
pub(super) fn withhold_from_others(writer: Guid, readers: Vec<Guid>) {
    SOCKETS.lock().queues.withheld.close(writer, readers);
}

/// Sends the message with this number, which the writer is about to send, only to the included readers.
pub(super) fn reserve(writer: Guid, sequence: u64, audience: Audience) {
    SOCKETS.lock().queues.reserved.add(writer, sequence, audience, now());
}

pub(super) fn add_to_reservations(writer: &Guid, reader: Guid, is_included: bool) {
    SOCKETS.lock().queues.reserved.add_reader(writer, reader, is_included);
}

/// Call this after the writer was destroyed.
pub(super) fn forget_withheld(writer: &Guid) {
    let queues = &mut SOCKETS.lock().queues;
    queues.withheld.remove(writer);
    queues.reserved.remove(writer);
}

/// Whether the writer of this message should pause.
pub(super) fn is_congested(receipt: &Receipt) -> bool {
    SOCKETS.lock().queues.is_congested(receipt, now())
}

/// Whether datagrams of the writer of this message are still queued.
pub(super) fn is_queued(receipt: &Receipt) -> bool {
    SOCKETS.lock().queues.is_queued(receipt, now())
}

/// A participant sends no datagram from its start until this is dropped. So no peer discovers the participant, and no
/// remote reader matches its writers. Drop this before the participant.
pub(crate) struct Silence(ParticipantId);

impl Silence {
    pub(crate) fn of(participant: ParticipantId) -> Self {
        Self(participant)
    }
}

impl Drop for Silence {
    fn drop(&mut self) {
        let mut sockets = SOCKETS.lock();
        sockets.revealed.insert(self.0);
        let held = sockets.held.remove(&self.0);
        drop(sockets);
        for (socket, to, bytes) in held.unwrap_or_default() {
            // Fast DDS repeats an announcement that is lost.
            let _ = send_directly(socket, to, &bytes);
        }
    }
}
