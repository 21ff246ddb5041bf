//! What the bridge needs of Zenoh's TCP sockets, and Zenoh has no settings for.

use filedescriptor::FileDescriptor;
use socket2::{SockAddr, SockRef};
use std::net::Shutdown;
use std::os::fd::RawFd;
use std::os::unix::fs::FileTypeExt;
use std::time::Duration;
use zenoh::config::Locator;
use zenoh::session::Link;

/// The kernel holds at most so many bytes that it has not sent yet. It knows no priorities: without this, a short
/// message waits behind megabytes of a long one.
const UNSENT: u32 = 64 << 10;

/// A link that takes no byte for this long is lost, whatever lease the other side has.
const SILENCE: Duration = Duration::from_secs(10);

/// How long Zenoh's sending task is given to find that its socket is shut down.
const NOTICE: Duration = Duration::from_millis(100);

/// Looks through the descriptors of this process.
fn socket_of(link: &Link) -> Option<FileDescriptor> {
    let is = |address: std::io::Result<SockAddr>, end: &Locator| {
        address.ok().and_then(|address| address.as_socket()).is_some_and(|at| at.to_string() == end.address().as_str())
    };
    let open = std::fs::read_dir("/proc/self/fd").ok()?.flatten();
    let sockets = open.filter(|entry| entry.path().metadata().is_ok_and(|file| file.file_type().is_socket()));
    let mut sockets =
        sockets.filter_map(|entry| FileDescriptor::dup(&entry.file_name().to_str()?.parse::<RawFd>().ok()?).ok());
    sockets.find(|socket| {
        is(SockRef::from(socket).local_addr(), link.src()) && is(SockRef::from(socket).peer_addr(), link.dst())
    })
}

/// For a link that has come.
pub(super) fn tune(link: &Link) {
    let Some(socket) = socket_of(link) else { return };
    let socket = SockRef::from(&socket);
    // Zenoh lets sockets linger. Then the thread that closes a dead one stands still, and the other links with it.
    let set = socket.set_linger(None).and(socket.set_tcp_user_timeout(Some(SILENCE)));
    if let Err(reason) = set.and(socket.set_tcp_notsent_lowat(UNSENT)) {
        log::warn!("cannot set the options of the link with {}: {reason}", link.dst());
    }
}

/// For a link that is lost, before Zenoh closes it. Unless its socket has failed, Zenoh waits for the lanes that wait
/// for this link, in the thread that sends on all links.
pub(super) fn abort(link: &Link) {
    // A socket that has failed already has no peer, and is not found.
    socket_of(link).inspect(|socket| drop(SockRef::from(socket).shutdown(Shutdown::Both)));
    std::thread::sleep(NOTICE);
}
