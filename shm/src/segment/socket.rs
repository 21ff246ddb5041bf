//! Unix sockets in a domain's directory, over which processes pass open files to each other. Only processes that may
//! enter the directory reach such a socket, whatever network namespace they are in.

use super::sys;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, RawFd};
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::time::{Duration, Instant};

/// The control data of a message with `N` descriptors.
#[repr(C)]
struct Rights<const N: usize> {
    header: libc::cmsghdr,
    descriptors: [RawFd; N],
}

pub(super) fn bind(dir: &File, name: &str) -> io::Result<UnixDatagram> {
    let socket = UnixDatagram::bind(short_path(dir, name))?;
    // The socket's group may differ from the directory's, so allow all. The directory's mode keeps strangers out.
    sys::chmod_at(dir, name, 0o666)?;
    Ok(socket)
}

pub(super) fn connect(dir: &File, name: &str) -> io::Result<UnixDatagram> {
    let socket = UnixDatagram::unbound()?;
    socket.connect(short_path(dir, name))?;
    Ok(socket)
}

/// The address of a socket has at most 107 bytes, and the directory's own path may be longer.
fn short_path(dir: &File, name: &str) -> String {
    format!("/proc/self/fd/{}/{name}", dir.as_raw_fd())
}

/// Sends open files, without waiting.
///
/// # Errors
/// An I/O error, for example because the receiver is gone or its queue is full.
pub fn send_files<const N: usize>(socket: impl AsFd, files: [BorrowedFd<'_>; N]) -> io::Result<()> {
    let mut rights = Rights::<N>::empty();
    rights.header.cmsg_len = Rights::<N>::len(N) as _;
    rights.header.cmsg_level = libc::SOL_SOCKET;
    rights.header.cmsg_type = libc::SCM_RIGHTS;
    rights.descriptors = files.map(|file| file.as_raw_fd());
    let flags = libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL;
    // SAFETY: an open socket, and a message whose buffers live through the call.
    rights.transfer(|message| unsafe { libc::sendmsg(socket.as_fd().as_raw_fd(), message, flags) })
}

/// Receives one message of [`send_files`]. `None` if the socket was closed, or the number of files is not `N`.
///
/// # Errors
/// An I/O error, for example `WouldBlock` when the socket's read timeout has passed.
pub fn receive_files<const N: usize>(socket: impl AsFd) -> io::Result<Option<[File; N]>> {
    let mut rights = Rights::<N>::empty();
    // SAFETY: an open socket, and a message whose buffers live through the call.
    rights.transfer(|message| unsafe { libc::recvmsg(socket.as_fd().as_raw_fd(), message, libc::MSG_CMSG_CLOEXEC) })?;
    if rights.header.cmsg_level != libc::SOL_SOCKET || rights.header.cmsg_type != libc::SCM_RIGHTS {
        return Ok(None);
    }
    let count = (0..=N).find(|count| rights.header.cmsg_len as u64 == Rights::<N>::len(*count) as u64).unwrap_or(0);
    // SAFETY: the kernel has opened this many descriptors for this process, and nothing else owns them.
    let files: Vec<File> = rights.descriptors[..count].iter().map(|fd| unsafe { File::from_raw_fd(*fd) }).collect();
    Ok(files.try_into().ok())
}

/// Waits for one message of [`send_files`], until `timeout` has passed or all senders have closed the socket.
pub fn await_files<const N: usize>(socket: &UnixStream, timeout: Duration) -> Option<[File; N]> {
    let end = Instant::now() + timeout;
    loop {
        socket.set_read_timeout(Some(end.checked_duration_since(Instant::now())?)).ok()?;
        match receive_files(socket) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            answer => return answer.ok()?,
        }
    }
}

impl<const N: usize> Rights<N> {
    fn empty() -> Self {
        // SAFETY: the struct has only integers.
        unsafe { std::mem::zeroed() }
    }

    const fn len(count: usize) -> usize {
        size_of::<libc::cmsghdr>() + count * size_of::<RawFd>()
    }

    /// Makes a system call with a message of one byte and this control data.
    fn transfer(&mut self, call: impl Fn(&mut libc::msghdr) -> isize) -> io::Result<()> {
        let mut byte = 0_u8;
        let mut body = libc::iovec { iov_base: std::ptr::from_mut(&mut byte).cast(), iov_len: 1 };
        // SAFETY: the struct has only integers and pointers.
        let mut message: libc::msghdr = unsafe { std::mem::zeroed() };
        message.msg_iov = &mut body;
        message.msg_iovlen = 1;
        message.msg_control = std::ptr::from_mut(self).cast();
        message.msg_controllen = Self::len(N) as _;
        if call(&mut message) < 0 {
            return Err(io::Error::last_os_error());
        }
        Ok(())
    }
}
