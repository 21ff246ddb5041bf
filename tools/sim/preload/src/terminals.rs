//! Makes pseudo terminals between the processes of a `shoal sim` run repeatable.
//!
//! A kernel worker thread moves the bytes between the two ends, master and slave, on the real clock. So whether a
//! reader finds them just after a write is a race. The kernel's `read` and `poll` wait for that worker if they find
//! nothing, but other calls do not. So this library reads until nothing is left, and calls `poll` before `epoll` or
//! `FIONREAD`. Where that is not enough, `await_kernel` sleeps for some real time.

use crate::descriptor_set::DescriptorSet;
use crate::kinds::{Kind, kind_of};
use crate::protocol::Timespec;
use crate::supervisor::{await_kernel, page};
use crate::system::{POLLIN, PollFd, call, number, output, to_c};
use core::ffi::{c_int, c_ulong};
use core::sync::atomic::Ordering::Relaxed;

/// The real time in ns that the worker gets where no call waits for it.
const WORKER_TIME: u64 = 2_000_000;

const FIONREAD: u32 = 0x541b;
const ISIG: u32 = 1;
const ICANON: u32 = 2;
const ECHO: u32 = 8;

/// The kernel's `termios`.
#[repr(C)]
#[derive(Default)]
struct Termios {
    _other_flags: [u32; 3],
    local_flags: u32,
    _discipline_and_keys: [u8; 6],
    time: u8,
    minimum: u8,
    _other_keys: [u8; 12],
}

/// Both ends return the settings of the slave.
fn settings(descriptor: c_int) -> Termios {
    const TCGETS: usize = 0x5401;
    let mut settings = Termios::default();
    // SAFETY: `settings` is a `termios`.
    unsafe { call(number::IOCTL, [descriptor as usize, TCGETS, output(&mut settings)]) };
    settings
}

/// Polls with a zero timeout. If nothing is readable, the kernel lets the worker finish before it returns.
fn await_worker(descriptor: c_int) {
    let mut polled = PollFd { descriptor, events: POLLIN, found: 0 };
    // SAFETY: the pointers are those to one `pollfd` and to a timeout.
    unsafe { call(number::PPOLL, [output(&mut polled), 1, output(&mut Timespec::default())]) };
}

/// Call this after a write. It waits for the echo or signal that a write to the master causes, as no other call does.
pub fn after_write(descriptor: c_int, kind: Kind) {
    page().has_terminal_output.store(true, Relaxed);
    if kind == Kind::Master && settings(descriptor).local_flags & (ECHO | ISIG) != 0 {
        await_kernel(WORKER_TIME);
    }
}

/// Returns whether the terminal is in canonical (line) mode, its `VMIN`, and its `VTIME` in tenths of a second.
pub fn reading_rules(descriptor: c_int, kind: Kind) -> (bool, u8, u8) {
    if kind == Kind::Master {
        return (false, 1, 0);
    }
    let Termios { local_flags, minimum, time, .. } = settings(descriptor);
    (local_flags & ICANON != 0, minimum, time)
}

/// The descriptors that were terminals when they were added to an epoll.
pub static IN_EPOLL: DescriptorSet = DescriptorSet::new();

/// Waits until epoll knows of all written bytes. `poll` alone is not enough: the worker makes the bytes readable before
/// it notifies epoll, and `poll` does not wait once they are readable. So `FIONREAD` follows, which needs a lock that
/// the worker holds until it has done both.
pub fn before_epoll() {
    for descriptor in IN_EPOLL.members() {
        await_worker(descriptor);
        // SAFETY: the request stores one `int`.
        unsafe { call(number::IOCTL, [descriptor as usize, FIONREAD as usize, output(&mut 0_i32)]) };
    }
}

/// Replaces the C library's `ioctl`, so that `FIONREAD` on a terminal counts all written bytes. If some are readable
/// already, `poll` does not wait for the rest, so the first such call after a write sleeps.
#[unsafe(no_mangle)]
unsafe extern "C" fn ioctl(descriptor: c_int, command: c_ulong, argument: usize) -> c_int {
    // SAFETY: these are the caller's arguments.
    let attempt = || unsafe { call(number::IOCTL, [descriptor as usize, command as usize, argument]) };
    if command as u32 == FIONREAD {
        let kind = kind_of(descriptor);
        kind.report_use(descriptor);
        if kind.is_terminal() {
            // SAFETY: the call has stored an `int`.
            let has_bytes = attempt() == 0 && unsafe { *(argument as *const c_int) } > 0;
            if has_bytes && page().has_terminal_output.swap(false, Relaxed) {
                await_kernel(WORKER_TIME);
            }
            await_worker(descriptor);
        }
    }
    to_c(attempt()) as c_int
}
