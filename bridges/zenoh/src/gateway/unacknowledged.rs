//! Asks the kernel how much of what was written to a TCP socket has not arrived.
#![allow(unsafe_code, reason = "no crate that the bridge uses has a safe form of this call")]

use std::os::fd::{AsRawFd, OwnedFd};

/// The bytes that the peer has not acknowledged, whether or not they were sent. `None`: the kernel does not report it.
pub(super) fn bytes(socket: &OwnedFd) -> Option<usize> {
    let mut count: libc::c_int = 0;
    // SAFETY: The descriptor is open while it is borrowed. TIOCOUTQ writes one `int`, and `count` is a valid place for
    // it.
    let status = unsafe { libc::ioctl(socket.as_raw_fd(), libc::TIOCOUTQ, &raw mut count) };
    usize::try_from(count).ok().filter(|_| status == 0)
}
