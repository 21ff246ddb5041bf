//! Reading and writing one descriptor.

use crate::clock::Timeval;
use crate::protocol::{event, request, FileId, Timespec};
use crate::sockets::{self, option, SOL_SOCKET};
use crate::supervisor::{ask, outside, page, report_io, Wait};
use crate::system::{call, number, output, to_c, EAGAIN};
use crate::waits::{Polled, POLLOUT};
use crate::{tcp, terminals};
use core::ffi::{c_int, c_uint};
use core::sync::atomic::Ordering::Relaxed;

const F_GETFL: usize = 3;
const F_SETFL: usize = 4;
const O_NONBLOCK: usize = 0o4000;

/// The fields of a `statx` that matter here. Unlike `stat`, it is the same on all architectures.
#[repr(C)]
#[derive(Default)]
struct Status {
    _before_mode: [u32; 7],
    mode: u16,
    inode: u64,
    _sizes_and_times: [u64; 11],
    device: [u32; 2],
    file_system: [u32; 2],
    _rest: [u64; 14],
}

#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    /// A file, or an invalid descriptor. A call never waits for another thread.
    File,
    Random,
    /// A pipe or a socket that the command has inherited.
    Outer,
    /// Hardware.
    Device,
    Socket,
    /// The ends of a pseudo terminal.
    Master,
    Slave,
    /// A pipe, an eventfd and the like.
    Channel,
}

impl Kind {
    pub fn is_terminal(self) -> bool {
        matches!(self, Self::Master | Self::Slave)
    }

    /// Reports that the thread uses a descriptor of this kind, or waits for it.
    pub fn report_use(self, descriptor: c_int) {
        match self {
            Self::Outer | Self::Device | Self::Slave => drop(ask(request::OUTSIDE, [descriptor as usize])),
            Self::Socket => sockets::report_use(descriptor),
            _ => {}
        }
    }
}

pub fn kind_of(descriptor: c_int) -> Kind {
    const AT_EMPTY_PATH: usize = 0x1000;
    const TYPE_AND_INODE: usize = 0x101;
    let mut status = Status::default();
    let path = c"".as_ptr() as usize;
    // SAFETY: the path is a C string, and `status` is as large as a `statx`.
    if unsafe { call(number::STATX, [descriptor as usize, path, AT_EMPTY_PATH, TYPE_AND_INODE, output(&mut status)]) }
        < 0
    {
        return Kind::File;
    }
    let is_this = |file: &FileId| {
        file.inode.load(Relaxed) == status.inode
            && [file.major.load(Relaxed), file.minor.load(Relaxed)] == status.file_system
    };
    const CHARACTER_DEVICE: u16 = 0o02;
    const DIRECTORY: u16 = 0o04;
    const BLOCK_DEVICE: u16 = 0o06;
    const REGULAR: u16 = 0o10;
    const SOCKET: u16 = 0o14;
    match (status.mode >> 12, status.device) {
        (REGULAR | DIRECTORY | BLOCK_DEVICE, _) => Kind::File,
        (CHARACTER_DEVICE, [1, 8 | 9]) => Kind::Random,
        (CHARACTER_DEVICE, [1, _]) => Kind::File,
        _ if page().outer.iter().any(is_this) => Kind::Outer,
        (CHARACTER_DEVICE, [5, 2]) => Kind::Master,
        (CHARACTER_DEVICE, [5 | 136..=143, _]) => Kind::Slave,
        (CHARACTER_DEVICE, _) => Kind::Device,
        (SOCKET, _) => Kind::Socket,
        _ => Kind::Channel,
    }
}

/// A call that moves data through a descriptor, or accepts a connection.
#[derive(Clone, Copy)]
pub struct Transfer {
    pub descriptor: c_int,
    pub is_output: bool,
    /// False for `MSG_DONTWAIT`.
    pub may_wait: bool,
    /// A socket has its own.
    pub timeout: Option<Timespec>,
}

impl Transfer {
    pub fn input(descriptor: c_int) -> Self {
        Self { descriptor, is_output: false, may_wait: true, timeout: None }
    }

    pub fn output(descriptor: c_int) -> Self {
        Self { is_output: true, ..Self::input(descriptor) }
    }

    /// Makes the system call `attempt`, and waits in virtual time where it would sleep.
    pub fn once(self, attempt: impl FnMut() -> isize) -> isize {
        self.on(kind_of(self.descriptor), attempt)
    }

    /// Like [`once`](Self::once), for a call that blocks until it has moved all of `length` bytes. `attempt` gets the
    /// number of bytes that have been moved, and the number that it may move.
    pub fn whole(self, length: usize, mut attempt: impl FnMut(usize, usize) -> isize) -> isize {
        let kind = kind_of(self.descriptor);
        let mut done = 0;
        loop {
            let rest = length - done;
            let is_tcp = self.is_output && kind == Kind::Socket && rest > 0 && tcp::is_controlled(self.descriptor);
            let result = self.on(kind, || {
                if !is_tcp || page().is_connected.load(Relaxed) {
                    return attempt(done, rest);
                }
                let portion = rest.min(tcp::PORTION);
                tcp::deliver(self.descriptor, portion, |sent| attempt(done + sent, portion - sent))
            });
            if result <= 0 {
                return if done > 0 { done as isize } else { result };
            }
            if is_tcp {
                tcp::give_way(result as usize);
            }
            done += result as usize;
            if done >= length || matches!(kind, Kind::File | Kind::Random | Kind::Outer | Kind::Device) {
                return done as isize;
            }
        }
    }

    /// Like [`whole`](Self::whole), for a call with several buffers. `all` makes that call, and `one` moves one buffer.
    ///
    /// # Safety
    /// `parts` must point to `count` `iovec`s, each an address and a length.
    pub unsafe fn gathered(
        self,
        (parts, count): (*const [usize; 2], usize),
        mut all: impl FnMut() -> isize,
        mut one: impl FnMut(usize, usize) -> isize,
    ) -> isize {
        const MAX_PARTS: usize = 1024;
        if parts.is_null() || count > MAX_PARTS {
            return self.once(all);
        }
        // SAFETY: the caller vouches for the parts.
        let parts = unsafe { core::slice::from_raw_parts(parts, count) };
        let total = parts.iter().map(|[_, length]| length).sum();
        self.whole(total, |mut done, limit| {
            if limit == total {
                return all();
            }
            for &[buffer, length] in parts {
                if done < length {
                    return one(buffer + done, limit.min(length - done));
                }
                done -= length;
            }
            0
        })
    }

    pub fn on(self, kind: Kind, mut attempt: impl FnMut() -> isize) -> isize {
        match kind {
            Kind::File | Kind::Random => attempt(),
            Kind::Outer if self.is_output => outside(attempt),
            _ => {
                kind.report_use(self.descriptor);
                self.without_sleeping(kind, attempt)
            }
        }
    }

    pub fn is_blocking(self) -> bool {
        self.may_wait && control(self.descriptor, F_GETFL, 0) & O_NONBLOCK == 0
    }

    fn without_sleeping(self, kind: Kind, mut attempt: impl FnMut() -> isize) -> isize {
        let is_blocking = self.is_blocking();
        let timeout = if kind == Kind::Socket && is_blocking { self.socket_timeout() } else { self.timeout };
        let timed = timeout.filter(|_| is_blocking).and_then(|timeout| Wait::for_io(Some(&timeout)));
        let result = timed.unwrap_or(Wait::blocking(is_blocking, event::IO)).retry(EAGAIN, || {
            if !is_blocking {
                return attempt();
            }
            // No other thread runs, so none sees the changed flag.
            let flags = control(self.descriptor, F_GETFL, 0);
            control(self.descriptor, F_SETFL, flags | O_NONBLOCK);
            let result = attempt();
            control(self.descriptor, F_SETFL, flags);
            result
        });
        if result >= 0 {
            report_io();
        }
        if result > 0 && self.is_output && kind.is_terminal() {
            terminals::after_write(self.descriptor, kind);
        }
        result
    }

    fn socket_timeout(self) -> Option<Timespec> {
        const SO_RCVTIMEO: usize = 20;
        const SO_SNDTIMEO: usize = 21;
        let name = if self.is_output { SO_SNDTIMEO } else { SO_RCVTIMEO };
        let timeout = option::<Timeval>(self.descriptor, SOL_SOCKET, name).to_timespec();
        (timeout.total() != Some(0)).then_some(timeout)
    }
}

fn control(descriptor: c_int, command: usize, flags: usize) -> usize {
    // SAFETY: the two commands take no pointers.
    unsafe { call(number::FCNTL, [descriptor as usize, command, flags]) as usize }
}

#[no_mangle]
pub unsafe extern "C" fn read(descriptor: c_int, buffer: usize, length: usize) -> isize {
    // SAFETY: this is the rest of the caller's buffer.
    let attempt = |done| unsafe { call(number::READ, [descriptor as usize, buffer + done, length - done]) };
    to_c(match kind_of(descriptor) {
        // SAFETY: the caller passes a buffer of this length.
        Kind::Random => unsafe { call(number::GETRANDOM, [buffer, length, 0]) },
        kind if kind.is_terminal() => terminals::read(descriptor, kind, length, attempt),
        kind => Transfer::input(descriptor).on(kind, || attempt(0)),
    })
}

#[no_mangle]
pub unsafe extern "C" fn write(descriptor: c_int, buffer: usize, length: usize) -> isize {
    // SAFETY: this is a part of the caller's buffer.
    let attempt = |done, count| unsafe { call(number::WRITE, [descriptor as usize, buffer + done, count]) };
    to_c(Transfer::output(descriptor).whole(length, attempt))
}

#[no_mangle]
unsafe extern "C" fn readv(descriptor: c_int, parts: usize, count: c_int) -> isize {
    // SAFETY: these are the caller's arguments.
    to_c(
        Transfer::input(descriptor)
            .once(|| unsafe { call(number::READV, [descriptor as usize, parts, count as usize]) }),
    )
}

#[no_mangle]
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

#[no_mangle]
unsafe extern "C" fn sendfile(to: c_int, from: c_int, offset: usize, length: usize) -> isize {
    // The length is often far beyond the end of the file.
    const MAX_LENGTH: usize = 0x7fff_f000;
    // SAFETY: these are the caller's arguments, with a part of the length.
    let attempt = |_, count| unsafe { call(number::SENDFILE, [to as usize, from as usize, offset, count]) };
    to_c(Transfer::output(to).whole(length.min(MAX_LENGTH), attempt))
}

#[no_mangle]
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

/// The supervisor empties the pipes of the run's output in real time.
fn await_room(descriptor: c_int, attempt: impl FnOnce() -> isize) -> isize {
    if kind_of(descriptor) == Kind::Outer {
        let mut polled = Polled { descriptor, events: POLLOUT, found: 0 };
        // SAFETY: the only pointer is that to one `pollfd`.
        outside(|| unsafe { call(number::PPOLL, [output(&mut polled), 1]) });
    }
    attempt()
}

#[no_mangle]
unsafe extern "C" fn splice(from: c_int, at: usize, to: c_int, to_at: usize, length: usize, flags: c_uint) -> isize {
    // SAFETY: these are the caller's arguments.
    let attempt = |flags| unsafe { call(number::SPLICE, [from as usize, at, to as usize, to_at, length, flags]) };
    to_c(through_pipe(from, to, flags, attempt))
}

#[no_mangle]
extern "C" fn tee(from: c_int, to: c_int, length: usize, flags: c_uint) -> isize {
    // SAFETY: there are no pointers.
    to_c(through_pipe(from, to, flags, |flags| unsafe {
        call(number::TEE, [from as usize, to as usize, length, flags])
    }))
}

#[no_mangle]
unsafe extern "C" fn vmsplice(pipe: c_int, parts: usize, count: usize, flags: c_uint) -> isize {
    // SAFETY: these are the caller's arguments.
    let attempt = |flags| unsafe { call(number::VMSPLICE, [pipe as usize, parts, count, flags]) };
    to_c(through_pipe(-1, pipe, flags, attempt))
}

#[no_mangle]
extern "C" fn close(descriptor: c_int) -> c_int {
    report_io();
    // SAFETY: there are no pointers.
    to_c(unsafe { call(number::CLOSE, [descriptor as usize]) }) as c_int
}
