//! Reading and writing one descriptor.

use crate::clock::Timeval;
use crate::protocol::{event, request, FileId};
use crate::supervisor::{ask, page, report_io, Wait};
use crate::system::{call, number, output, to_c, EAGAIN};
use core::ffi::c_int;
use core::sync::atomic::Ordering::Relaxed;

pub const SOL_SOCKET: usize = 1;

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
enum Kind {
    /// A file, or an invalid descriptor. A call never waits for another thread.
    File,
    Random,
    /// A pipe or a socket that the command has inherited.
    Outer,
    /// Hardware.
    Device,
    Socket,
    /// A pipe, a pseudo terminal, an eventfd and the like.
    Channel,
}

fn kind_of(descriptor: c_int) -> Kind {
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
        (CHARACTER_DEVICE, [5 | 136..=143, _]) => Kind::Channel,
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
}

impl Transfer {
    pub fn input(descriptor: c_int) -> Self {
        Self { descriptor, is_output: false, may_wait: true }
    }

    pub fn output(descriptor: c_int) -> Self {
        Self { descriptor, is_output: true, may_wait: true }
    }

    /// Makes the system call `attempt`, and waits in virtual time where it would sleep.
    pub fn once(self, attempt: impl FnMut() -> isize) -> isize {
        self.on(kind_of(self.descriptor), attempt)
    }

    /// Like [`once`](Self::once), for a call that blocks until it has moved all of `length` bytes. `attempt` gets the
    /// number of bytes that have been moved.
    pub fn whole(self, length: usize, mut attempt: impl FnMut(usize) -> isize) -> isize {
        let kind = kind_of(self.descriptor);
        let mut done = 0;
        loop {
            let result = self.on(kind, || attempt(done));
            if result <= 0 {
                return if done > 0 { done as isize } else { result };
            }
            done += result as usize;
            if done >= length || !matches!(kind, Kind::Socket | Kind::Channel) {
                return done as isize;
            }
        }
    }

    fn on(self, kind: Kind, mut attempt: impl FnMut() -> isize) -> isize {
        if kind == Kind::Device || (kind == Kind::Outer && !self.is_output) {
            ask(request::OUTSIDE, [self.descriptor as usize, 0, 0]);
        }
        match kind {
            Kind::File | Kind::Random => attempt(),
            Kind::Outer if self.is_output => {
                page().is_outside.store(true, Relaxed);
                let result = attempt();
                page().is_outside.store(false, Relaxed);
                result
            }
            _ => self.without_sleeping(kind, attempt),
        }
    }

    fn without_sleeping(self, kind: Kind, mut attempt: impl FnMut() -> isize) -> isize {
        const F_GETFL: usize = 3;
        const F_SETFL: usize = 4;
        const O_NONBLOCK: usize = 0o4000;
        // SAFETY: these commands take no pointers.
        let control =
            |command, flags| unsafe { call(number::FCNTL, [self.descriptor as usize, command, flags]) as usize };
        let is_blocking = self.may_wait && control(F_GETFL, 0) & O_NONBLOCK == 0;
        let timeout = if is_blocking && kind == Kind::Socket { self.socket_timeout() } else { None };
        let result = timeout.unwrap_or(Wait::blocking(is_blocking, event::IO)).retry(EAGAIN, || {
            if !is_blocking {
                return attempt();
            }
            // No other thread runs, so none sees the changed flag.
            let flags = control(F_GETFL, 0);
            control(F_SETFL, flags | O_NONBLOCK);
            let result = attempt();
            control(F_SETFL, flags);
            result
        });
        if result >= 0 {
            report_io();
        }
        result
    }

    fn socket_timeout(self) -> Option<Wait> {
        const SO_RCVTIMEO: usize = 20;
        const SO_SNDTIMEO: usize = 21;
        let option = if self.is_output { SO_SNDTIMEO } else { SO_RCVTIMEO };
        let mut timeout = Timeval::default();
        let mut size = size_of::<Timeval>() as u32;
        let arguments = [self.descriptor as usize, SOL_SOCKET, option, output(&mut timeout), output(&mut size)];
        // SAFETY: `timeout` has this size.
        unsafe { call(number::GETSOCKOPT, arguments) };
        let timeout = timeout.to_timespec();
        if timeout.total() == Some(0) {
            return None;
        }
        Wait::for_io(Some(&timeout))
    }
}

#[no_mangle]
pub unsafe extern "C" fn read(descriptor: c_int, buffer: usize, length: usize) -> isize {
    let kind = kind_of(descriptor);
    // SAFETY: the caller passes a buffer of this length.
    to_c(Transfer::input(descriptor).on(kind, || unsafe {
        match kind {
            Kind::Random => call(number::GETRANDOM, [buffer, length, 0]),
            _ => call(number::READ, [descriptor as usize, buffer, length]),
        }
    }))
}

#[no_mangle]
pub unsafe extern "C" fn write(descriptor: c_int, buffer: usize, length: usize) -> isize {
    // SAFETY: this is the rest of the caller's buffer.
    let attempt = |done| unsafe { call(number::WRITE, [descriptor as usize, buffer + done, length - done]) };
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
    let all = match usize::try_from(count) {
        // SAFETY: the caller passes so many `iovec`s, each an address and a length.
        Ok(count @ 1..) => unsafe { core::slice::from_raw_parts(parts, count) },
        _ => &[],
    };
    // SAFETY: these are the caller's arguments, or the rest of one of the buffers.
    let attempt = |mut done| unsafe {
        if done == 0 {
            return call(number::WRITEV, [descriptor as usize, parts as usize, count as usize]);
        }
        for &[buffer, length] in all {
            if done < length {
                return call(number::WRITE, [descriptor as usize, buffer + done, length - done]);
            }
            done -= length;
        }
        0
    };
    to_c(Transfer::output(descriptor).whole(all.iter().map(|[_, length]| length).sum(), attempt))
}

#[no_mangle]
extern "C" fn close(descriptor: c_int) -> c_int {
    report_io();
    // SAFETY: there are no pointers.
    to_c(unsafe { call(number::CLOSE, [descriptor as usize]) }) as c_int
}
