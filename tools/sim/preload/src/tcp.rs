//! TCP between the processes of a run.
//!
//! The kernel holds bytes back until its timers expire or acknowledgements arrive, on the real clock. So a sender waits
//! until its bytes have reached the receiver, while virtual time stands still. A full connection would hold a different
//! amount in each run. To avoid that, receive buffers are enlarged, and senders yield regularly.

use crate::idle::sleep_until;
use crate::peers::{SOL_SOCKET, option, set_option};
use crate::protocol::request;
use crate::supervisor::{ask, await_kernel, now, page};
use crate::system::{EAGAIN, call, number, output};
use core::ffi::c_int;
use core::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// A sender yields after this many bytes.
pub const PORTION: usize = 256 << 10;

const IPPROTO_TCP: usize = 6;
const TCP_NODELAY: usize = 1;
const TCP_QUICKACK: usize = 12;

/// Whether this is a TCP socket, in a run that does not follow real time anyway.
pub fn is_controlled(socket: c_int) -> bool {
    const SO_PROTOCOL: usize = 38;
    !page().follows_real_time.load(Relaxed) && option::<c_int>(socket, SOL_SOCKET, SO_PROTOCOL) == IPPROTO_TCP as c_int
}

/// Enlarges the receive buffer, unless the program has chosen a size. Briefly raising `SO_RCVLOWAT` does that beyond
/// `rmem_max` and without privileges, unlike `SO_RCVBUF`.
pub fn enlarge_buffer(socket: c_int) {
    const SO_RCVLOWAT: usize = 18;
    if is_controlled(socket) {
        let mark = option(socket, SOL_SOCKET, SO_RCVLOWAT);
        set_option(socket, SOL_SOCKET, SO_RCVLOWAT, c_int::MAX);
        set_option(socket, SOL_SOCKET, SO_RCVLOWAT, mark);
    }
}

fn has_unsent_bytes(socket: c_int) -> bool {
    const SIOCOUTQNSD: usize = 0x894b;
    const TCP_INFO: usize = 11;
    const CLOSED: u8 = 7;
    let mut count: c_int = 0;
    // SAFETY: the kernel writes an `int`.
    unsafe { call(number::IOCTL, [socket as usize, SIOCOUTQNSD, output(&mut count)]) };
    count > 0 && option::<u8>(socket, IPPROTO_TCP, TCP_INFO) != CLOSED
}

/// Sends what Nagle's algorithm or a cork holds back.
fn push(socket: c_int) {
    let no_delay = option(socket, IPPROTO_TCP, TCP_NODELAY);
    set_option(socket, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(socket, IPPROTO_TCP, TCP_NODELAY, no_delay);
}

/// Sends `length` bytes, and waits until they have arrived. `attempt` gets the number of bytes that have been sent, and
/// must not sleep. The result is that of a non-blocking `send`.
pub fn deliver(socket: c_int, length: usize, mut attempt: impl FnMut(usize) -> isize) -> isize {
    const FIRST_PAUSE: u64 = 20_000;
    /// Longer than the kernel's delayed acknowledgements and its first retransmission.
    const MAX_PAUSE: u64 = 400_000_000;
    let mut done = 0;
    let mut pause = FIRST_PAUSE;
    while done < length || has_unsent_bytes(socket) {
        match if done < length { attempt(done) } else { EAGAIN } {
            EAGAIN => push(socket),
            error @ ..=0 => return if done > 0 { done as isize } else { error },
            count => {
                done += count as usize;
                pause = FIRST_PAUSE;
                continue;
            }
        }
        if pause > MAX_PAUSE {
            ask(request::CONGESTED, []);
            return if done > 0 { done as isize } else { EAGAIN };
        }
        if done < length || has_unsent_bytes(socket) {
            await_kernel(pause);
            pause *= 2;
        }
    }
    // After a send, the kernel would delay the acknowledgement of the answer.
    set_option(socket, IPPROTO_TCP, TCP_QUICKACK, 1);
    done as isize
}

/// Lets the receivers read after each [`PORTION`] that this process has sent. Sizes are rounded up to pages, so that
/// the length of a path or a PID in a message does not shift that moment.
pub fn yield_after_portion(sent: usize) {
    const PAGE: usize = 4096;
    static PAGES: AtomicUsize = AtomicUsize::new(0);
    let pages = sent.div_ceil(PAGE);
    if PAGES.fetch_add(pages, Relaxed) + pages >= PORTION / PAGE {
        PAGES.store(0, Relaxed);
        sleep_until(now() + 1000);
    }
}
