//! Replaces `read`, `write` and their relatives. Each passes its raw system call as the closure `attempt` to a
//! `Transfer`, which retries it in virtual time instead of sleeping in the kernel.

use crate::kinds::{Kind, kind_of};
use crate::protocol::{SECOND, Timespec};
use crate::supervisor::{outside, report_io};
use crate::system::{EAGAIN, POLLOUT, PollFd, call, number, output, to_c};
use crate::transfer::Transfer;
use crate::{sockets, terminals};
use core::ffi::{c_int, c_uint};

/// Reads a terminal as its `VMIN` and `VTIME` demand. `attempt` gets the number of bytes that have been read.
fn read_terminal(descriptor: c_int, kind: Kind, length: usize, mut attempt: impl FnMut(usize) -> isize) -> isize {
    let (is_canonical, minimum, time) = terminals::reading_rules(descriptor, kind);
    let mut transfer = Transfer::input(descriptor);
    if is_canonical {
        return transfer.on(kind, || attempt(0));
    }
    let mut done = 0;
    loop {
        // `VTIME`, in tenths of a second, limits the wait after a byte, or the whole wait if `VMIN` is 0.
        if time > 0 && (minimum == 0 || done > 0) {
            transfer.timeout = Some(Timespec::new(u64::from(time) * SECOND / 10));
        }
        let result = transfer.on(kind, || {
            let first = attempt(done);
            let mut count = first;
            while count > 0 {
                done += count as usize;
                count = if done < length { attempt(done) } else { 0 };
            }
            first
        });
        let has_timed_out = result == EAGAIN && transfer.is_blocking();
        if result <= 0 || done >= length.min(minimum.into()) || !transfer.is_blocking() {
            return if done > 0 || has_timed_out { done as isize } else { result };
        }
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn read(descriptor: c_int, buffer: usize, length: usize) -> isize {
    // SAFETY: this is the rest of the caller's buffer.
    let attempt = |done| unsafe { call(number::READ, [descriptor as usize, buffer + done, length - done]) };
    to_c(match kind_of(descriptor) {
        // SAFETY: the caller passes a buffer of this length.
        Kind::Random => unsafe { call(number::GETRANDOM, [buffer, length, 0]) },
        // SAFETY: these are the caller's arguments. `recv` also reports the sender of a datagram.
        Kind::Socket if length > 0 => return unsafe { sockets::recv(descriptor, buffer, length, 0) },
        kind if kind.is_terminal() => read_terminal(descriptor, kind, length, attempt),
        kind => Transfer::input(descriptor).on(kind, || attempt(0)),
    })
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn write(descriptor: c_int, buffer: usize, length: usize) -> isize {
    // SAFETY: this is a part of the caller's buffer.
    let attempt = |done, count| unsafe { call(number::WRITE, [descriptor as usize, buffer + done, count]) };
    to_c(Transfer::output(descriptor).whole(length, attempt))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn readv(descriptor: c_int, parts: usize, count: c_int) -> isize {
    // SAFETY: these are the caller's arguments.
    to_c(
        Transfer::input(descriptor)
            .once(|| unsafe { call(number::READV, [descriptor as usize, parts, count as usize]) }),
    )
}

#[unsafe(no_mangle)]
unsafe extern "C" fn writev(descriptor: c_int, parts: *const [usize; 2], count: c_int) -> isize {
    // SAFETY: these are the caller's arguments, or a part of one of the buffers.
    to_c(unsafe {
        Transfer::output(descriptor).gathered(
            (parts, count as usize),
            || call(number::WRITEV, [descriptor as usize, parts as usize, count as usize]),
            |buffer, length| call(number::WRITE, [descriptor as usize, buffer, length]),
        )
    })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sendfile(to: c_int, from: c_int, offset: usize, length: usize) -> isize {
    // The length is often far beyond the end of the file.
    const MAX_LENGTH: usize = 0x7fff_f000;
    // SAFETY: these are the caller's arguments, with a part of the length.
    let attempt = |_, count| unsafe { call(number::SENDFILE, [to as usize, from as usize, offset, count]) };
    to_c(Transfer::output(to).whole(length.min(MAX_LENGTH), attempt))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sendfile64(to: c_int, from: c_int, offset: usize, length: usize) -> isize {
    // SAFETY: these are the caller's arguments.
    unsafe { sendfile(to, from, offset, length) }
}

/// A call that moves data from one descriptor to another, of which one is a pipe. `attempt` gets the flags.
fn through_pipe(from: c_int, to: c_int, flags: c_uint, attempt: impl Fn(usize) -> isize) -> isize {
    const SPLICE_F_NONBLOCK: c_uint = 2;
    let [input, output] = [Transfer::input(from), Transfer::output(to)];
    let may_wait = flags & SPLICE_F_NONBLOCK == 0;
    let attempt = || attempt((flags | SPLICE_F_NONBLOCK) as usize);
    match (kind_of(from), kind_of(to)) {
        // The flag does not keep a socket from sleeping.
        (_, Kind::Socket) => Transfer { may_wait, ..output }.on(Kind::Socket, attempt),
        (Kind::File | Kind::Random, _) => Transfer { may_wait, ..output }.on(Kind::Channel, || await_room(to, attempt)),
        (kind, _) => Transfer { may_wait, ..input }.on(kind, || await_room(to, attempt)),
    }
}

/// Waits in real time for room in an inherited pipe, such as the run's output, which is emptied from outside the run.
fn await_room(descriptor: c_int, attempt: impl FnOnce() -> isize) -> isize {
    if kind_of(descriptor) == Kind::Inherited {
        let mut polled = PollFd { descriptor, events: POLLOUT, found: 0 };
        // SAFETY: the only pointer is that to one `pollfd`.
        outside(|| unsafe { call(number::PPOLL, [output(&mut polled), 1]) });
    }
    attempt()
}

#[unsafe(no_mangle)]
unsafe extern "C" fn splice(from: c_int, at: usize, to: c_int, to_at: usize, length: usize, flags: c_uint) -> isize {
    // SAFETY: these are the caller's arguments.
    let attempt = |flags| unsafe { call(number::SPLICE, [from as usize, at, to as usize, to_at, length, flags]) };
    to_c(through_pipe(from, to, flags, attempt))
}

#[unsafe(no_mangle)]
extern "C" fn tee(from: c_int, to: c_int, length: usize, flags: c_uint) -> isize {
    // SAFETY: there are no pointers.
    to_c(through_pipe(from, to, flags, |flags| unsafe {
        call(number::TEE, [from as usize, to as usize, length, flags])
    }))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn vmsplice(pipe: c_int, parts: usize, count: usize, flags: c_uint) -> isize {
    // SAFETY: these are the caller's arguments.
    let attempt = |flags| unsafe { call(number::VMSPLICE, [pipe as usize, parts, count, flags]) };
    to_c(through_pipe(-1, pipe, flags, attempt))
}

#[unsafe(no_mangle)]
extern "C" fn close(descriptor: c_int) -> c_int {
    report_io();
    // SAFETY: there are no pointers.
    to_c(unsafe { call(number::CLOSE, [descriptor as usize]) }) as c_int
}
