//! Makes a blocking call on a descriptor wait in virtual time: the call is tried with `O_NONBLOCK`, and retried
//! whenever the supervisor reports I/O, until it succeeds or times out.

use crate::clock::Timeval;
use crate::idle::Wait;
use crate::kinds::{Kind, kind_of};
use crate::peers::{SOL_SOCKET, option};
use crate::protocol::{Timespec, event};
use crate::supervisor::{outside, page, report_io};
use crate::system::{EAGAIN, PollFd, call, number, output};
use crate::{preemption, tcp, terminals};
use core::ffi::{c_int, c_short};
use core::sync::atomic::Ordering::Relaxed;

const F_GETFL: usize = 3;
const F_SETFL: usize = 4;
const O_NONBLOCK: usize = 0o4000;

/// A call that moves data through a descriptor, or accepts a connection.
#[derive(Clone, Copy)]
pub struct Transfer {
    pub descriptor: c_int,
    pub is_output: bool,
    /// False for `MSG_DONTWAIT`.
    pub may_wait: bool,
    /// Ignored for a blocking socket, which has its own timeout.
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
            // TCP output goes in portions. `deliver` waits until one has arrived, and then the receivers may read.
            let is_tcp = self.is_output && kind == Kind::Socket && rest > 0 && tcp::is_controlled(self.descriptor);
            let result = self.on(kind, || {
                if !is_tcp || page().follows_real_time.load(Relaxed) {
                    return attempt(done, rest);
                }
                let portion = rest.min(tcp::PORTION);
                tcp::deliver(self.descriptor, portion, |sent| attempt(done + sent, portion - sent))
            });
            if result <= 0 {
                return if done > 0 { done as isize } else { result };
            }
            if is_tcp {
                tcp::yield_after_portion(result as usize);
            }
            done += result as usize;
            if done >= length || matches!(kind, Kind::File | Kind::Random | Kind::Inherited | Kind::Device) {
                return done as isize;
            }
        }
    }

    /// Like [`whole`](Self::whole), for a call with several buffers, such as `writev`. `all` makes that call if all
    /// bytes may move at once. Otherwise `one` moves a piece of one buffer, given its address and length.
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

    /// Like [`once`](Self::once), for a descriptor whose kind is known.
    pub fn on(self, kind: Kind, mut attempt: impl FnMut() -> isize) -> isize {
        match kind {
            Kind::File if self.is_output => {
                preemption::point();
                attempt()
            }
            Kind::File | Kind::Random => attempt(),
            // A pipe or socket from outside the run: the write may really sleep, while virtual time stands still.
            Kind::Inherited if self.is_output => outside(attempt),
            _ => {
                kind.report_use(self.descriptor);
                self.without_sleeping(kind, attempt)
            }
        }
    }

    pub fn is_blocking(self) -> bool {
        self.may_wait && control(self.descriptor, F_GETFL, 0) & O_NONBLOCK == 0
    }

    /// Calls `attempt` so that it cannot sleep. If the call is blocking, waits in virtual time after each `EAGAIN`.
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
            let is_at_end = result == EAGAIN && kind == Kind::Socket && !self.is_output && self.is_shut_down();
            if is_at_end { 0 } else { result }
        });
        // The call may have made another descriptor ready, so let the threads that wait for I/O try again.
        if result >= 0 {
            report_io();
        }
        if result > 0 && self.is_output && kind.is_terminal() {
            terminals::after_write(self.descriptor, kind);
        }
        // No preemption point after a send: the caller first has to report the socket's port, before the peer can run.
        if result > 0 && !(kind == Kind::Socket && self.is_output) {
            preemption::point();
        }
        result
    }

    /// After `shutdown`, a datagram socket reports its end only to a call that would sleep.
    fn is_shut_down(self) -> bool {
        const POLLRDHUP: c_short = 0x2000;
        let mut polled = PollFd { descriptor: self.descriptor, events: POLLRDHUP, found: 0 };
        // SAFETY: the pointers are those to one `pollfd`, and to the timeout.
        unsafe { call(number::PPOLL, [output(&mut polled), 1, output(&mut Timespec::default())]) };
        polled.found & POLLRDHUP != 0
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
