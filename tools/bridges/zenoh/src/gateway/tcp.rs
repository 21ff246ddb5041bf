//! Asks the kernel about a TCP socket, and limits the pauses between its retransmissions.
#![allow(unsafe_code, reason = "no crate that the bridge uses has a safe form of these calls")]

use std::os::fd::{AsRawFd, OwnedFd};
use std::time::Duration;

/// The bytes that the peer has not acknowledged, whether or not they were sent. `None`: the kernel does not report it.
pub(super) fn unacknowledged(socket: &OwnedFd) -> Option<usize> {
    let mut count: libc::c_int = 0;
    // SAFETY: The descriptor is open while it is borrowed. TIOCOUTQ writes one `int`, and `count` is a valid place for
    // it.
    let status = unsafe { libc::ioctl(socket.as_raw_fd(), libc::TIOCOUTQ, &raw mut count) };
    usize::try_from(count).ok().filter(|_| status == 0)
}

/// The state of a connection. The counts are totals since its start.
#[derive(Clone, Copy)]
pub(super) struct Info {
    pub(super) round_trip: Duration,
    pub(super) least_round_trip: Duration,
    pub(super) since_acknowledgement: Duration,
    pub(super) acknowledged_bytes: u64,
    pub(super) segments: u32,
    pub(super) retransmitted_segments: u32,
}

/// `None`: the kernel does not report it.
pub(super) fn info(socket: &OwnedFd) -> Option<Info> {
    let mut length = size_of::<libc::tcp_info>() as libc::socklen_t;
    // SAFETY: `tcp_info` has only integers. The descriptor is open, and the kernel writes at most `length` bytes.
    let (status, info) = unsafe {
        let mut info: libc::tcp_info = std::mem::zeroed();
        let place = (&raw mut info).cast();
        (libc::getsockopt(socket.as_raw_fd(), libc::IPPROTO_TCP, libc::TCP_INFO, place, &raw mut length), info)
    };
    (status == 0).then_some(Info {
        round_trip: Duration::from_micros(info.tcpi_rtt.into()),
        least_round_trip: Duration::from_micros(info.tcpi_min_rtt.into()),
        since_acknowledgement: Duration::from_millis(info.tcpi_last_ack_recv.into()),
        acknowledged_bytes: info.tcpi_bytes_acked,
        segments: info.tcpi_data_segs_out,
        retransmitted_segments: info.tcpi_total_retrans,
    })
}

/// Keeps TCP from doubling its pauses beyond a second, or beyond four round trips. Linux before 6.15 refuses this.
pub(super) fn limit_pauses(socket: &OwnedFd, round_trip: Duration) {
    const TCP_RTO_MAX_MS: libc::c_int = 44;
    let millis = (4 * round_trip).as_millis().clamp(1000, 120_000) as libc::c_int;
    let (place, length) = ((&raw const millis).cast(), size_of_val(&millis) as libc::socklen_t);
    // SAFETY: The descriptor is open, and the kernel reads one `int`.
    unsafe { libc::setsockopt(socket.as_raw_fd(), libc::IPPROTO_TCP, TCP_RTO_MAX_MS, place, length) };
}
