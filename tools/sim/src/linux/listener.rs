//! Receives and answers the system calls that the seccomp filter hands to the supervisor (see seccomp_unotify(2)). A
//! thread sleeps in its call until it gets the answer, or until a signal or a debugger interrupts it.

use super::filter::ARCHITECTURE;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::unistd::Pid;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::time::Duration;

// The requests of `linux/seccomp.h`. Every kernel accepts this older number of ID_VALID.
const RECEIVE: u32 = 0xc050_2100;
const SEND: u32 = 0xc018_2101;
const ID_VALID: u32 = 0x8008_2102;
const ADD_DESCRIPTOR: u32 = 0x4018_2103;
const SET_FLAGS: u32 = 0x4008_2104;

/// A system call.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Call {
    /// -1 for a call of another architecture.
    pub number: i64,
    pub arguments: [u64; 6],
}

impl Call {
    /// The [request](crate::protocol::request) of the preloaded library, if this is one.
    pub fn request(&self) -> Option<i32> {
        (self.number == libc::SYS_sched_getparam).then_some(self.arguments[0] as i32)
    }
}

/// The name of a system call.
pub fn name_of(number: i64) -> &'static str {
    syscalls::Sysno::new(number as usize).map_or("an unknown system call", |call| call.name())
}

#[derive(Clone, Copy)]
pub struct Notification {
    pub id: u64,
    pub tid: Pid,
    pub call: Call,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Answer {
    Value(i64),
    Error(Errno),
    /// The kernel makes the call.
    Proceed,
}

pub struct Listener(pub OwnedFd);

impl Listener {
    /// # Safety
    /// `argument` must be what `request` expects.
    unsafe fn control<T>(&self, request: u32, argument: *mut T) -> nix::Result<i32> {
        loop {
            // SAFETY: the caller vouches for the argument.
            let result = Errno::result(unsafe { libc::ioctl(self.0.as_raw_fd(), request as _, argument) });
            if result != Err(Errno::EINTR) {
                return result;
            }
        }
    }

    /// Asks the kernel to switch between a thread and the supervisor on one CPU. Returns false before Linux 6.6.
    pub fn enable_sync_wake_up(&self) -> bool {
        const SYNC_WAKE_UP: usize = 1;
        // SAFETY: this request takes its argument by value.
        unsafe { self.control(SET_FLAGS, std::ptr::without_provenance_mut::<u8>(SYNC_WAKE_UP)) }.is_ok()
    }

    /// The next call, if one comes in time.
    pub fn receive(&self, timeout: Duration) -> Option<Notification> {
        let mut polled = [PollFd::new(self.0.as_fd(), PollFlags::POLLIN)];
        ppoll(&mut polled, Some(timeout.into()), None).ok()?;
        polled[0].revents().filter(|events| events.contains(PollFlags::POLLIN))?;
        let data = libc::seccomp_data { nr: 0, arch: 0, instruction_pointer: 0, args: [0; 6] };
        let mut raw = libc::seccomp_notif { id: 0, pid: 0, flags: 0, data };
        // SAFETY: this request fills a `seccomp_notif` that is all zero.
        unsafe { self.control(RECEIVE, &mut raw) }.ok()?;
        let number = if raw.data.arch == ARCHITECTURE { raw.data.nr.into() } else { -1 };
        let call = Call { number, arguments: raw.data.args };
        Some(Notification { id: raw.id, tid: Pid::from_raw(raw.pid as i32), call })
    }

    /// Returns false if the thread has left the call.
    pub fn answer(&self, id: u64, answer: Answer) -> bool {
        let mut raw = libc::seccomp_notif_resp { id, val: 0, error: 0, flags: 0 };
        match answer {
            Answer::Value(value) => raw.val = value,
            Answer::Error(error) => raw.error = -(error as i32),
            Answer::Proceed => raw.flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32,
        }
        // SAFETY: this request reads a `seccomp_notif_resp`.
        unsafe { self.control(SEND, &mut raw) }.is_ok()
    }

    /// Whether the thread still sleeps in this call.
    pub fn is_pending(&self, mut id: u64) -> bool {
        // SAFETY: this request reads an ID.
        unsafe { self.control(ID_VALID, &mut id) }.is_ok()
    }

    /// Gives the process that sleeps in a call a copy of a descriptor, and returns the number of that copy.
    pub fn add_fd(&self, id: u64, file: BorrowedFd, closes_on_exec: bool) -> nix::Result<i64> {
        let newfd_flags = if closes_on_exec { libc::O_CLOEXEC as u32 } else { 0 };
        let mut raw = libc::seccomp_notif_addfd { id, flags: 0, srcfd: file.as_raw_fd() as u32, newfd: 0, newfd_flags };
        // SAFETY: this request reads a `seccomp_notif_addfd`.
        unsafe { self.control(ADD_DESCRIPTOR, &mut raw) }.map(i64::from)
    }
}
